//go:build linux && (amd64 || arm64)

package conformance

import (
	"os"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// SIGQUIT to home prints the goroutines of each process under its heading, and names a member that
// does not answer.
func TestQuit_PrintsAllProcesses(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "stuck")

	const (
		stacks = `\):\n\n(?:(?:[^d\n].*)?\n)*main\.waitForEver\((?s:.*)` // before the next heading
		second = `\Adistgear: the goroutines of process 2 \(.*` + stacks
		third  = `distgear: the goroutines of process 3 \(.*` + stacks
		silent = `distgear: process 3 \(.*\) has not responded, so its goroutines are missing\n\n`
		home   = `distgear: the goroutines of process 1 \(.*\):\n\nSIGQUIT: quit\n(?s:.*)main\.waitForEver\(`
	)
	for name, want := range map[string]string{"all answer": second + third + home, "one is stopped": second + silent + home} {
		t.Run(name, func(t *testing.T) {
			// Home's patience is a time, which a busy machine may exceed.
			for attemptsLeft := 5; ; attemptsLeft-- {
				r := drawRun(t, binary, testkit.Seed(t), *from)
				r.spreadAll()
				r.Processes, r.Modes = 3, nil
				r.executeAndQuitWhenReady(func(processes map[int]*os.Process) {
					if name == "one is stopped" {
						stopAllThreads(processes[3])
					}
				})

				r.wantExit(protocol.ExitFatal)
				if attemptsLeft == 0 || regexp.MustCompile(want).MatchString(r.stderr.String()) {
					r.wantStderr(want)
					return
				}
				r.wantStderr(`has not responded|home is stuck`)
			}
		})
	}
}

// stopAllThreads returns when a child has stopped or exited. SIGSTOP goes to one thread, and the others
// run on until that has had a processor.
func stopAllThreads(p *os.Process) {
	const byPID, events = 1, syscall.WSTOPPED | syscall.WEXITED | syscall.WNOWAIT
	_ = p.Signal(syscall.SIGSTOP)

	var info [128]byte
	for errno := syscall.EINTR; errno == syscall.EINTR; {
		_, _, errno = syscall.Syscall6(syscall.SYS_WAITID, byPID, uintptr(p.Pid), uintptr(unsafe.Pointer(&info)), events, 0, 0)
	}
}

// A home that cannot run the link's goroutine still prints its own goroutines.
func TestQuit_AStuckHomeEnds(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "tools"), 1, func(r *run) {
		r.Args, r.Processes, r.Modes = []string{"sticks"}, 2, nil
		r.Env = []string{"GOMAXPROCS=1", "GODEBUG=asyncpreemptoff=1"}
		r.executeAndQuitWhenReady(func(map[int]*os.Process) {})

		r.wantExit(protocol.ExitFatal)
		r.wantStderr(`\nSIGQUIT: quit\n(?s:.*)main\.main`)
	})
}

func TestQuit_AProgramMayCatchIt(t *testing.T) {
	repeat(t, buildProbe(t, woven, "tools"), 1, func(r *run) {
		r.Args, r.Processes, r.Modes = []string{"catches"}, 2, nil
		r.executeAndQuitWhenReady(func(map[int]*os.Process) {})

		r.wantExit(0)
		r.wantStdout("ready\nquit\n")
		r.wantStderr(`\A\z`)
	})
}

// executeAndQuitWhenReady calls before at the program's first output, and then sends SIGQUIT to home.
func (r *run) executeAndQuitWhenReady(before func(map[int]*os.Process)) {
	processes, allStarted := map[int]*os.Process{}, make(chan struct{})
	r.Started = func(number int, p *os.Process) {
		if processes[number] = p; len(processes) == r.Processes {
			close(allStarted)
		}
	}
	r.Stdout = onWrite(sync.OnceFunc(func() {
		<-allStarted
		before(processes)
		_ = processes[protocol.Home].Signal(syscall.SIGQUIT)
	}))
	r.execute()
}
