//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A mishap is what happens to a member.
type mishap string

const (
	killed  mishap = "killed"
	stopped mishap = "stopped" // for longer than its lease
	cut     mishap = "cut"     // alive, but without its link and given up by the hub
	paused  mishap = "paused"  // stopped, and continued within its lease
	left    mishap = "left"    // asked to leave
)

// hasSurvival reports whether members can take checkpoints on the architecture under test.
func hasSurvival() bool { return runtime.GOARCH == "amd64" && !*arm64 }

// mustSurvive reports whether the run's members take checkpoints all the time.
func (r *run) mustSurvive() bool { return hasSurvival() && r.Survive == launch.SurviveAlways }

// rotateSurvival gives consecutive runs each value of the setting in turn.
func (r *run) rotateSurvival() {
	r.rotateAmong(launch.SurviveAlways, launch.SurviveOff, launch.SurviveAuto)
}

func (r *run) rotateAmong(values ...launch.Survival) {
	if !hasSurvival() {
		return // always would be refused
	}
	r.Survive = values[r.number%uint64(len(values))]
}

// Whenever members die, the program gives the right output. Without checkpoints it may instead end as
// after a panic, with nothing wrong printed, and name what was lost. A member that pauses or leaves
// loses nothing.
func TestDeaths(t *testing.T) {
	t.Parallel()
	names := sample(t, 1, []string{"death", "waves"})
	binaries := build(t, woven, corpus, names...)
	for _, name := range names {
		subtest := func(what mishap) string { return name + "/" + string(what) }
		for _, what := range append([]mishap{killed}, sampleNamed(t, 1, []mishap{stopped, cut, paused, left}, subtest)...) {
			t.Run(subtest(what), func(t *testing.T) {
				t.Parallel()
				testMishap(t, filepath.Join(binaries, name), loadProgram(t, name).stdout, what)
			})
		}
	}
}

// testMishap makes runs with each value of the setting survive, the default first. In each of them the mishap
// hits a member before the program's last output.
func testMishap(t *testing.T, binary, want string, what mishap) {
	var missed, survived, ended int
	repeatSized(t, binary, 3, 12, func(calm *run) {
		// An undisturbed run with the same settings measures the time within which to strike.
		var began time.Time
		calm.Stdout = onWrite(sync.OnceFunc(func() { began = time.Now() }))
		calm.execute()
		calm.wantStdout(want)
		length := time.Since(began)

		// A strike that comes too late shows nothing, so the next one comes sooner.
		const mostMisses = 20
		for misses := range mostMisses {
			r := drawRun(t, binary, calm.seed, calm.number)
			delays := map[int]time.Duration{}
			for range pick(r.random, 1, 1, 2) {
				delays[r.drawMember()] = time.Duration(r.random.Float64()*float64(length)) >> misses
			}
			r.Modes = nil // explanations name goroutines too
			r.rotateAmong(launch.SurviveAuto, launch.SurviveAlways, launch.SurviveOff)
			struck, printed := r.executeWith(what, delays)

			if r.exit == protocol.ExitFatal && struck && what != paused && what != left && !r.mustSurvive() {
				ended++
				r.wantStderr(`lost`, `main\.\S+ .*main\.go:\d+`)
				r.wantStdout(want[:min(len(want), r.stdout.Len())])
				if hasSurvival() && r.Survive == launch.SurviveAuto {
					r.wantLossByChoice()
				}
				return
			}

			r.wantExit(0)
			r.wantStdout(want)
			if struck && printed < len(want) {
				survived++
				return
			}
			missed++
		}
		calm.fatalf("the program was over before each of %d mishaps", mostMisses)
	})
	t.Logf("%d runs survived, %d named their loss, %d were over before the mishap", survived, ended, missed)
}

// lostGoroutine matches a line of the message after a loss.
var lostGoroutine = regexp.MustCompile(`(?m)^\t.*\.go:\d+\).*$`)

// savedCost matches the reasons of an exposure that members accept in order to save time, unless survive is always.
var savedCost = regexp.MustCompile(`: (checkpoints took more than|it shares private objects with a goroutine|it has written .* without synchronising)`)

// fileCall matches a lost call by which another process uses or closes a file that the member has opened. Unless the
// member has paused its checkpoints, home opens such a file.
var fileCall = regexp.MustCompile(`^\tthe (use of a file or socket|change of a finalizer) in `)

// wantLossByChoice checks that the run has lost only goroutines that the setting survive: always would have kept.
func (r *run) wantLossByChoice() {
	r.t.Helper()
	lost := lostGoroutine.FindAllString(r.stderr.String(), -1)
	hasPaused := strings.Contains(r.stderr.String(), "would not survive the loss of its process: checkpoints took more than")
	isNeedless := func(line string) bool {
		return !savedCost.MatchString(line) && (!hasPaused || !fileCall.MatchString(line))
	}
	if len(lost) == 0 || slices.ContainsFunc(lost, isNeedless) {
		r.fatalf("the program has ended for a loss that it should have survived")
	}
}

// Goroutines that have only computed start again elsewhere. The program is given the id of the
// victim, in which its goroutines never finish.
func TestRestart(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	binary := filepath.Join(build(t, woven, corpus, "death"), "death")
	for _, what := range []mishap{killed, stopped, cut, left} {
		t.Run(string(what), func(t *testing.T) {
			want := loadProgram(t, "death").stdout
			repeatSized(t, binary, 1, 5, func(r *run) {
				stdin, input, err := os.Pipe()
				must(t, err)
				defer stdin.Close()
				defer input.Close()

				victim := r.drawMember()
				r.spreadAll()
				r.rotateSurvival()
				r.Stdin, r.Grace = stdin, 100*time.Millisecond // the victim reaches no checkpoint
				r.Started = func(number int, p *os.Process) {
					if number == victim {
						fmt.Fprintln(input, p.Pid)
					}
				}

				struck, _ := r.executeWith(what, map[int]time.Duration{victim: time.Duration(r.random.IntN(300)) * time.Millisecond})
				r.wantExit(0)
				r.wantStdout(want)
				if !struck {
					r.fatalf("process %d never had a goroutine", victim)
				}
			})
		})
	}
}

// What a lost member has done in an iterator, or has left to a timer, ends the program.
func TestIndirectEffects(t *testing.T) {
	binary := filepath.Join(build(t, woven, probes, "effects"), "effects")
	for _, effect := range []string{"iterator", "timer"} {
		t.Run(effect, func(t *testing.T) {
			repeatSized(t, binary, 1, 5, func(r *run) {
				r.spreadAll()
				r.Args, r.Modes = []string{effect}, nil
				r.execute()
				r.wantExit(protocol.ExitFatal)
				r.wantStdout("")
				r.wantStderr(`process \d \(.+\) was lost`, `main\.go:\d+`)
			})
		})
	}
}

func (r *run) drawMember() int { return protocol.Home + 1 + r.random.IntN(r.Processes-1) }

// executeWith executes the run, and strikes each member in delays that long after the program's
// first output. It reports whether any of them was still there to be struck, and how many bytes the
// program had printed at the first such strike.
func (r *run) executeWith(what mishap, delays map[int]time.Duration) (struck bool, printed int) {
	if what == stopped {
		r.Lease = testkit.ShortTTL
	}

	var strikers sync.WaitGroup
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	begun, noteBegun := context.WithCancel(ctx)
	var length atomic.Int64
	r.Stdout = onWrite(func() {
		length.Store(int64(r.stdout.Len())) // the same goroutine has just written to it
		noteBegun()
	})

	hits := make(chan int, len(delays)) // at most one for each victim
	started := r.Started
	r.Started = func(number int, p *os.Process) {
		started(number, p)
		if delay, victim := delays[number]; victim {
			l, _ := r.links.Load(number)
			strikers.Go(func() {
				<-begun.Done()
				if !elapses(ctx, delay) {
					return
				}
				before := length.Load()
				if !what.strike(ctx, p, l.(link)) {
					return
				}

				// A program that does not need the member ends during its pause, so that counts from its beginning.
				if what == paused {
					hits <- int(before)
				} else {
					hits <- int(length.Load())
				}
			})
		}
	}

	r.execute()
	cancel()
	strikers.Wait()
	close(hits)
	printed, struck = <-hits
	return struck, printed
}

// strike makes the mishap happen to p, and reports whether p was still running.
func (m mishap) strike(ctx context.Context, p *os.Process, l link) bool {
	switch m {
	case killed:
		return p.Kill() == nil
	case left:
		running := p.Signal(syscall.Signal(0)) == nil
		l.Leave()
		return running
	case cut:
		running := p.Signal(syscall.Signal(0)) == nil
		l.Lost()
		l.conn.Close()
		return running
	}

	err := p.Signal(syscall.SIGSTOP)
	if m == paused && elapses(ctx, 100*time.Millisecond) {
		_ = p.Signal(syscall.SIGCONT) // the program may have ended without p
	}
	return err == nil
}

// elapses waits for d, and reports whether it passed before ctx ended.
func elapses(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// onWrite is a writer that calls itself and discards the bytes.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}
