//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// maxPatiences times its patience ends a run that prints for ever.
	maxPatiences = 10

	// timeForStacks limits the wait for the stacks of the members, and then for those of home.
	timeForStacks = 10 * time.Second
)

// A watchdog decides that a run hangs, and collects the stacks of its processes.
//
// It limits the time without progress, because the length of a whole run depends on the load of the
// machine. Progress is a write to standard output. Messages to the hub and processor time do not
// count: a program that polls for something that never comes has plenty of both.
type watchdog struct {
	patience time.Duration
	hung     context.Context // its cause is the verdict
	giveUp   context.CancelCauseFunc
	silence  *time.Timer
	endless  *time.Timer
	began    time.Time
	traced   chan struct{} // a member has been added to traces

	mu             sync.Mutex
	progressAt     time.Time
	longestSilence time.Duration
	processes      map[int]*os.Process
	traces         map[int]string // of members
}

func newWatchdog(patience time.Duration) *watchdog {
	w := &watchdog{
		patience: patience, began: time.Now(), progressAt: time.Now(),
		traced:    make(chan struct{}, 1), // one signal stands for any number of traces
		processes: map[int]*os.Process{}, traces: map[int]string{},
	}
	w.hung, w.giveUp = context.WithCancelCause(context.Background())

	w.silence = time.AfterFunc(patience, func() {
		w.giveUp(fmt.Errorf("no output for %v, %v after the start", patience, time.Since(w.began).Round(time.Second)))
	})
	w.endless = time.AfterFunc(maxPatiences*patience, func() {
		w.giveUp(fmt.Errorf("still printing after %v", maxPatiences*patience))
	})
	return w
}

func (w *watchdog) noteProgress() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.longestSilence = max(w.longestSilence, time.Since(w.progressAt))
	w.progressAt = time.Now()
	w.silence.Reset(w.patience)
}

// stop ends the watch, and returns the longest time without progress.
func (w *watchdog) stop() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.silence.Stop()
	w.endless.Stop()
	return max(w.longestSilence, time.Since(w.progressAt))
}

// verdict returns why the run counts as hung, or nil.
func (w *watchdog) verdict() error { return context.Cause(w.hung) }

func (w *watchdog) addProcess(number int, p *os.Process) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.processes[number] = p
}

func (w *watchdog) addTrace(number int, trace string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.traces[number] = trace
	select {
	case w.traced <- struct{}{}:
	default:
	}
}

func (w *watchdog) hasTrace(number int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.traces[number] != ""
}

// quitIfHung waits for a verdict, and then makes all processes print their stacks and exit. It
// returns when ctx ends, or when the processes have had their time.
func (w *watchdog) quitIfHung(ctx context.Context) {
	select {
	case <-w.hung.Done():
	case <-ctx.Done():
		return
	}

	w.mu.Lock()
	members := maps.Clone(w.processes)
	w.mu.Unlock()
	home := members[protocol.Home]
	delete(members, protocol.Home)
	if home == nil {
		return
	}

	// Home quits last, because its exit ends the members. It is stopped meanwhile: otherwise it
	// would run on until it needs a dead member, and its stacks would show a hang that we have made.
	_ = home.Signal(syscall.SIGSTOP)
	maps.DeleteFunc(members, func(_ int, p *os.Process) bool { return !quit(p) })
	w.awaitTraces(ctx, members)

	quit(home)
	elapses(ctx, timeForStacks)
}

func (w *watchdog) awaitTraces(ctx context.Context, members map[int]*os.Process) {
	ctx, cancel := context.WithTimeout(ctx, timeForStacks)
	defer cancel()

	for number := range members {
		for !w.hasTrace(number) {
			select {
			case <-w.traced:
			case <-ctx.Done():
				return
			}
		}
	}
}

// quit makes a process print its stacks and exit, even if it is stopped. It reports whether the
// process was still there. After SIGQUIT, home would run on and wait for the stacks of dead members.
func quit(p *os.Process) bool {
	err := p.Signal(syscall.SIGABRT)
	_ = p.Signal(syscall.SIGCONT)
	return err == nil
}

func TestWatchdog_LimitsSilence(t *testing.T) {
	for _, test := range []struct {
		name    string
		outputs int // one every 59 s
		verdict string
	}{
		{"silent", 0, "no output for 1m0s, 1m0s after the start"},
		{"slow, then silent", 5, "no output for 1m0s, 5m55s after the start"},
		{"endless", 20, "still printing after 10m0s"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWatchdog(time.Minute)
				defer w.stop()
				for range test.outputs {
					time.Sleep(59 * time.Second)
					w.noteProgress()
				}

				<-w.hung.Done()
				if got := w.verdict().Error(); got != test.verdict {
					t.Errorf("the verdict is %q, want %q", got, test.verdict)
				}
			})
		})
	}
}

// The report of a hung run begins with the program's goroutines in all processes, and is short.
func TestWatchdog_ReportsAllProcesses(t *testing.T) {
	repeat(t, filepath.Join(build(t, woven, probes, "stuck"), "stuck"), 1, func(r *run) {
		r.spreadAll()
		r.Processes, r.Modes = 3, nil
		r.Stdout = onWrite(func() { r.watchdog.giveUp(context.Canceled) })
		must(t, r.launch())

		stacks, _ := r.stacks()
		program, _, _ := strings.Cut(stacks, "member.serveLink")
		for process := 1; process <= r.Processes; process++ {
			if !regexp.MustCompile(fmt.Sprintf(`process %d, .*\n(\t.*\n)*\tmain\.waitForEver stuck/main\.go:\d+\n`, process)).MatchString(program) {
				t.Errorf("the goroutines of process %d are not at the beginning", process)
			}
		}

		// The number of lines depends on what a goroutine happens to do.
		if strings.Contains(stacks, "forcegchelper") || strings.Count(stacks, ", goroutine ") > 5*r.Processes {
			t.Error("the report is not compact")
		}
		if strings.Contains(stacks, " +0x") || strings.Contains(stacks, "\n\n") {
			t.Error("the report does not have one line for each frame")
		}
		if t.Failed() {
			t.Log(stacks)
		}
	})
}
