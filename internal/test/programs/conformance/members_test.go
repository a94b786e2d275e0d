//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A member that joins a running program finds its memory, maps, channels, locks and paged maps as
// they are, and meets the goroutines that were waiting before it came.
func TestMembers_ALateOneHasAllState(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "members"), 1, 4, func(r *run) {
		r.spreadAll()
		r.Args, r.Paged, r.Modes = []string{"joins"}, []string{"main.accounts"}, nil
		input := r.openInput()

		ctx, cancel := context.WithCancel(t.Context())
		var late sync.WaitGroup
		defer late.Wait()
		defer cancel()

		options := launch.Options{Binary: r.Binary, Hub: r, Env: append(os.Environ(), r.Env...)}
		options.Started = func(_ int, p *os.Process) { fmt.Fprintln(input, p.Pid) }
		r.Stdout = onWrite(sync.OnceFunc(func() {
			late.Go(func() { _, _ = launch.Run(ctx, options) }) // home reports what becomes of it
		}))

		r.execute()
		r.wantExit(0)
		r.wantStdout("ready\n7 5000 map[error:file does not exist] true\n2 3 4 8 0\nfalse 42 green 23\n100 100 true\n7\n7 9 99\n")
	})
}

// Goroutines that were only waiting in a lost member start again. What was offered or granted to
// that member meanwhile reaches them once.
func TestMembers_WaitersOfALostOneStartAgain(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "members"), 1, 4, func(r *run) {
		r.spreadAll()
		r.Args, r.Modes = []string{"dies"}, nil
		input, victim := r.openInput(), r.drawMember()
		r.Started = func(number int, p *os.Process) {
			if number == victim {
				fmt.Fprintln(input, p.Pid)
			}
		}

		r.execute()
		r.wantExit(0)
		r.wantStdout("f ffff\n")
	})
}

// Without checkpoints, a member that is asked to leave stays for a goroutine whose operation home has,
// or that rests, and leaves afterwards. If it is killed, the program ends and names that goroutine.
func TestMembers_OneGoesWhileItsWorkerWaitsForHome(t *testing.T) {
	testWorkerWaitsForHome(t, launch.SurviveOff)
}

// With checkpoints, that goroutine goes on at home.
func TestMembers_AWorkerThatWaitsForHomeSurvives(t *testing.T) {
	testWorkerWaitsForHome(t, launch.SurviveAlways)
}

func testWorkerWaitsForHome(t *testing.T, survive launch.Survival) {
	binary := buildProbe(t, woven, "members")
	for state, result := range map[string]string{"served unbuffered": "285\n", "served buffered": "285\n", "rests": "0\n"} {
		for _, what := range []mishap{left, killed} {
			t.Run(state+"/"+string(what), func(t *testing.T) {
				repeat(t, binary, 1, func(r *run) {
					r.spreadAll()
					r.Args, r.Processes, r.Modes = strings.Fields(state), 2, []string{protocol.ModeVerify}
					if state == "rests" { // the checks of invariants would count as work
						r.Spread, r.Modes, r.Env = nil, nil, []string{"GOMAXPROCS=1"}
					}
					r.Survive = survive
					r.executeAndStrikeWhenReady(what)

					// The worker that rests has set a timer, whose function may still be running.
					if what == left || r.mustSurvive() && (state != "rests" || r.exit == 0) {
						r.wantExit(0)
						r.wantStdout("ready\n" + result)
						return
					}
					r.wantExit(protocol.ExitFatal)
					r.wantStdout("ready\n")
					r.wantStderr(`process 2 \(.+\) was lost`, `\tthe function literal in main\.`+r.Args[0]+` \(leaves\.go:\d+\)`)
				})
			})
		}
	}
}

// executeAndStrikeWhenReady gives the program the id of its only member. At the first output it strikes
// that member, and lets the program go on.
func (r *run) executeAndStrikeWhenReady(what mishap) {
	input, member := r.openInput(), make(chan *os.Process, 1)
	r.Started = func(number int, p *os.Process) {
		if number != protocol.Home {
			member <- p
			fmt.Fprintln(input, p.Pid)
		}
	}
	r.Stdout = onWrite(sync.OnceFunc(func() {
		l, _ := r.links.Load(protocol.Home + 1)
		what.strike(r.t.Context(), <-member, l.(link))
		fmt.Fprintln(input, "on")
	}))
	r.execute()
}

// Home does not go on alone, with the locks and values of the others missing.
func TestMembers_HomeEndsWithoutItsHub(t *testing.T) {
	repeat(t, buildProbe(t, woven, "members"), 1, func(r *run) {
		r.spreadAll()
		r.Args, r.Modes = []string{"joins"}, nil
		r.openInput()
		r.Stdout = onWrite(func() {
			home, _ := r.links.Load(protocol.Home)
			home.(link).conn.Close()
		})

		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStdout("ready\n")
		r.wantStderr("the connection to the hub is lost")
	})
}

// openInput gives the run a standard input that stays open until the test ends.
func (r *run) openInput() io.Writer {
	stdin, input, err := os.Pipe()
	must(r.t, err)
	r.t.Cleanup(func() {
		stdin.Close()
		input.Close()
	})
	r.Stdin = stdin
	return input
}
