//go:build linux

package conformance

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
)

const (
	loopProcesses = 4
	loopTasksEach = 50 // of a worker
)

// newLoopRun prepares a scene of the probe loop, with some workers in each process.
func newLoopRun(t *testing.T, scene string, workersEach int) *run {
	r := drawRun(t, buildProbe(t, woven, "loop"), testkit.Seed(t), *from)
	r.spreadAll()
	r.Processes, r.Env = loopProcesses, []string{"GOMAXPROCS=2"}
	r.Args = []string{scene, strconv.Itoa(workersEach * loopProcesses)}
	return r
}

func (r *run) slowDownLinks() { r.wrap = func(conn net.Conn) net.Conn { return lateConn{conn} } }

// explained returns the sum of the counts of a thing in the run's tables.
func (r *run) explained(thing string) (sum int) {
	for _, match := range regexp.MustCompile(`(\d+) `+thing).FindAllStringSubmatch(r.stderr.String(), -1) {
		n, _ := strconv.Atoi(match[1])
		sum += n
	}
	r.t.Logf("%d of %q", sum, thing)
	return sum
}

// A task's log line, and its own context, move no token. Each process only fetches some for reading, once.
func TestLoop_LinesAndContextsNeedNoHandOver(t *testing.T) {
	const mostEach = 12
	for _, scene := range []string{"log", "slog", "log by slog", "locked sink", "file", "contexts"} {
		t.Run(scene, func(t *testing.T) {
			r := newLoopRun(t, scene, 1)
			r.execute()
			r.wantExit(0)

			if lines := strings.Count(r.stdout.String(), "\n"); lines != loopProcesses*loopTasksEach {
				r.fatalf("%d lines, want one for each task", lines)
			}
			if n := r.explained("hand-over"); n > loopProcesses*mostEach {
				r.fatalf("%d hand-overs, want at most %d", n, loopProcesses*mostEach)
			}
		})
	}
}

func TestLoop_ATaskKeepsItsDeadlineAcrossALoss(t *testing.T) {
	for _, scene := range []string{"deadline", "deadline and parent"} {
		t.Run(scene, func(t *testing.T) {
			t.Parallel()
			l := newLoopRun(t, scene, 1).goLive()
			l.strike(killed, l.readNumber())
			fmt.Fprintln(l.input)

			rest := l.end()
			if l.wantExit(0); rest != "context deadline exceeded true true\n" {
				l.fatalf("the task has printed %q", rest)
			}
		})
	}
}

// One visit of a mutex serves the goroutines that have queued for it in a process.
func TestLoop_AVisitServesAllWaiters(t *testing.T) {
	t.Parallel()
	const workersEach = 8
	const locks = workersEach * loopProcesses * loopTasksEach

	r := newLoopRun(t, "line", workersEach)
	r.slowDownLinks()
	r.Survive = launch.SurviveOff // so that no goroutine makes trips
	r.execute()
	r.wantExit(0)
	r.wantStdout(fmt.Sprintln(locks))
	if n := r.explained("hand-over"); n > locks/4 {
		r.fatalf("%d hand-overs for %d locks", n, locks)
	}
}

// runPool runs a scene with a pool on slow links, and returns how many of its tasks there were, and how many ran in members.
func runPool(t *testing.T, scene string) (r *run, tasks, away int) {
	const workersEach = 2
	tasks = workersEach * loopProcesses * loopTasksEach

	r = newLoopRun(t, scene, workersEach)
	r.slowDownLinks()
	r.execute()
	r.wantExit(0)

	var done, atHome int
	if _, err := fmt.Sscan(r.stdout.String(), &done, &atHome); err != nil || done != tasks {
		r.fatalf("%d of %d tasks were done", done, tasks)
	}
	t.Logf("%d of %d tasks ran at home", atHome, tasks)
	return r, tasks, tasks - atHome
}

// On a slow link, the workers of a pool with several locks take those at home, and still compute in their members.
func TestLoop_WorkersMakeTrips(t *testing.T) {
	for _, scene := range []string{"pool", "pool with an RWMutex"} {
		t.Run(scene, func(t *testing.T) {
			t.Parallel()
			r, tasks, away := runPool(t, scene)
			trips, handOvers := r.explained("trip"), r.explained("hand-over")
			if away < tasks/8 || trips < away/2 || handOvers > tasks/2 {
				r.fatalf("%d tasks ran in members, with %d trips and %d hand-overs", away, trips, handOvers)
			}
		})
	}
}

// Home cannot tell the last round of a loop from the others, so the workers would go back too early, and then compute at home.
func TestLoop_TripsEndIfWorkersComputeAtHome(t *testing.T) {
	t.Parallel()
	r, tasks, away := runPool(t, "pool with a loop")
	if trips := r.explained("trip"); trips > tasks/2 {
		r.fatalf("%d tasks ran in members, with %d trips", away, trips)
	}
}

// Goroutines that would only queue at a semaphore do not begin, so that they can still go to any process.
func TestLoop_FewGoroutinesQueueAtASemaphore(t *testing.T) {
	t.Parallel()
	const workersEach = 2
	const tasks = workersEach * loopProcesses * loopTasksEach

	r := newLoopRun(t, "semaphore", workersEach)
	r.Spread = nil
	r.slowDownLinks()
	r.execute()
	r.wantExit(0)

	var queue, atHome int
	_, err := fmt.Sscan(r.stdout.String(), &queue, &atHome)
	t.Logf("at most %d of %d tasks have queued, and %d ran at home", queue, tasks, atHome)
	if err != nil || queue > tasks/4 || atHome == tasks {
		r.fatalf("%d tasks have queued at one time, and %d ran at home", queue, atHome)
	}
}

func TestLoop_StoredResultsGoOnlyToTheirReaders(t *testing.T) {
	t.Parallel()
	const processes, resultsEach, size = 6, 5, 100_000

	r := newLoopRun(t, "results", 0)
	r.Processes, r.Args[1] = processes, strconv.Itoa(processes)
	r.execute()
	r.wantExit(0)
	r.wantStdout(fmt.Sprintln(processes*resultsEach + 1))

	if sent := int(r.host.Traffic().Out.Bytes); sent > processes*resultsEach*size*3/2 {
		r.fatalf("the hub has sent %d bytes", sent)
	}
}

// Code that may ask for a descriptor keeps no goroutine at home. The goroutine goes there if it does ask.
func TestLoop_ADescriptorCountsOnlyWhenItIsUsed(t *testing.T) {
	for scene, want := range map[string]string{
		"unused descriptor": "away: true\n",
		"used descriptor":   "away: true\n<nil> away: false\n",
	} {
		t.Run(scene, func(t *testing.T) {
			r := newLoopRun(t, scene, 1)
			r.execute()
			r.wantExit(0)
			r.wantStdout(want)

			// Without checkpoints it could not go.
			r = newLoopRun(t, scene, 1)
			r.Survive = launch.SurviveOff
			r.execute()
			r.wantExit(0)
			r.wantStdout(strings.ReplaceAll(want, "true", "false"))
			r.wantStderr(stayedHome + ": it uses the descriptor of a file")
		})
	}
}
