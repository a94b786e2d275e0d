//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const together = "the function literal in corpus/internal/steps.Together"

// newWatchedRun returns a run with the mode of one at a real hub, in which all goroutines are spread.
func newWatchedRun(t *testing.T, binary string, processes int, args ...string) *run {
	r := drawRun(t, binary, testkit.Seed(t), *from)
	r.spreadAll()
	r.Args, r.Processes, r.Modes = args, processes, []string{protocol.ModeWatched}
	return r
}

func statementNamed(a protocol.Activity, name string) protocol.Statement {
	if i := slices.IndexFunc(a.Statements, func(s protocol.Statement) bool { return s.Name == name }); i >= 0 {
		return a.Statements[i]
	}
	return protocol.Statement{}
}

func lockMatching(a protocol.Activity, pattern string) protocol.Lock {
	matches := regexp.MustCompile(pattern).MatchString
	if i := slices.IndexFunc(a.Locks, func(l protocol.Lock) bool { return matches(l.Name) }); i >= 0 {
		return a.Locks[i]
	}
	return protocol.Lock{}
}

// wantStatement checks the last report. The goroutines are listed as "process:count".
func (r *run) wantStatement(name, goroutines, why string) {
	r.t.Helper()
	s := statementNamed(r.host.Activity(), name)
	var ran []string
	for _, share := range s.Ran {
		ran = append(ran, fmt.Sprintf("%d:%d", share.Process, share.Goroutines))
	}

	if strings.Join(ran, " ") != goroutines || !strings.Contains(s.Why, why) {
		r.fatalf("want %s with goroutines %s, because %q; the activity is %+v", name, goroutines, why, r.host.Activity())
	}
}

func TestActivity_CountsGoroutinesAndLocks(t *testing.T) {
	r := newWatchedRun(t, filepath.Join(build(t, woven, "testdata", "rounds"), "rounds"), 3)
	r.Stdin = strings.NewReader(strings.Repeat("\n", 10))
	r.execute()
	r.wantExit(0)
	r.wantStatement("main.worker", "1:20 2:20 3:20", "the setting spread names it")

	a := r.host.Activity()
	worker := statementNamed(a, "main.worker")
	if worker.Place != "main.go:39" || slices.ContainsFunc(worker.Ran, func(s protocol.Share) bool { return s.Work == 0 }) {
		r.fatalf("the place is wrong, or a process has no work: %+v", worker)
	}

	lock := lockMatching(a, `^a lock or atomic word in a main\.tally at main\.go:\d+$`)
	mostFirst := slices.IsSortedFunc(a.Locks, func(a, b protocol.Lock) int { return int(b.Moves) - int(a.Moves) })
	if lock.Moves == 0 || lock.Waited == 0 || lock.Channel || !mostFirst {
		r.fatalf("the locks are %+v", a.Locks)
	}
}

// A run that is over at once has its report, and the reports do not hide a deadlock.
func TestActivity_IsReportedAtTheEnd(t *testing.T) {
	binary := buildProbe(t, woven, "process")
	for ending, exit := range map[string]int{"return": 0, "exit at home": 3, "exit in a member": 3, "panic in a member": 2, "deadlock": 2} {
		t.Run(ending, func(t *testing.T) {
			r := newWatchedRun(t, binary, 2, "ending", ending)
			r.execute()
			r.wantExit(exit)
			r.wantStatement(together, "1:2 2:2", "the setting spread names it")
		})
	}
}

// If that work grew, the members' reports of it would keep the hub from finding a deadlock.
func TestActivity_OfABlockedIteratorDoesNotGrow(t *testing.T) {
	r := newWatchedRun(t, buildProbe(t, woven, "process"), 2, "iterator")
	r.execute()
	r.wantExit(0)
	r.wantStatement("main.pull", "1:1 2:1", "")

	most, err := strconv.ParseUint(r.stdout.String(), 10, 64)
	must(t, err)
	for _, share := range statementNamed(r.host.Activity(), "main.pull").Ran {
		if share.Work > most {
			r.fatalf("process %d has worked for %d ns", share.Process, share.Work)
		}
	}
}

func TestActivity_SaysWhyGoroutinesStay(t *testing.T) {
	binary := buildProbe(t, woven, "process")

	few := newWatchedRun(t, binary, 2, "unused")
	few.Spread = nil
	few.execute()
	few.wantStatement(together, "1:1", "It stays at home, because it has started only one goroutine.")

	listed := newWatchedRun(t, binary, 2, "ending", "return")
	listed.Home = []string{"all"}
	listed.execute()
	listed.wantStatement(together, "1:4", "because the setting home names it")

	anchored := newWatchedRun(t, binary, 2, "anchor", "behind shared memory")
	anchored.execute()
	anchored.wantStatement("the function literal in main.visit", "1:2", "because it uses an os.Root")
}

// Home reports while its only processor computes, also of a lock and a channel that only members use.
func TestActivity_IsFreshWhileHomeComputes(t *testing.T) {
	t.Parallel()
	r := newWatchedRun(t, buildProbe(t, woven, "process"), 3, "busy")
	r.Env = []string{"GOMAXPROCS=1"}

	var home *os.Process
	r.Started = func(number int, p *os.Process) {
		if number == protocol.Home {
			home = p
		}
		if number < r.Processes {
			return
		}

		testkit.Eventually(t, "a report of all three goroutines, the lock and the channel", func() bool {
			a := r.host.Activity()
			working := slices.DeleteFunc(slices.Clone(statementNamed(a, together).Ran), func(s protocol.Share) bool { return s.Work == 0 })
			lock := lockMatching(a, `^a lock or atomic word in the variable main\.turn at busy\.go:\d+$`)
			channel := lockMatching(a, `^a channel of int at busy\.go:\d+$`)
			return len(working) == 3 && lock.Moves > 4 && channel.Moves > 4 && channel.Channel
		})
		must(t, home.Kill())
	}
	r.execute()
}
