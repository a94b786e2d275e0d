//go:build linux && (amd64 || arm64)

package conformance

import (
	"os"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// tableOfFour matches the table of the goroutines that the probe process runs before its ending.
var tableOfFour = regexp.MustCompile(`go statement the function literal in corpus/internal/steps.Together.*\n.* ran +2 at home, 2 in members\n`)

// However the program ends, it prints the tables once, and has its own exit code and message.
func TestExplain_EveryEndingHasItsTables(t *testing.T) {
	binary := buildProbe(t, woven, "process")
	const lastGoroutine = `steps.InTurn.*\n.* ran +\d at home, 1 in members\n(?s:.*)`

	for ending, want := range map[string]struct {
		exit   int
		stderr string
	}{
		"return":            {0, ""},
		"exit at home":      {3, ""},
		"exit in a member":  {3, lastGoroutine},
		"panic at home":     {2, `in members\n(?s:.*)panic: on purpose\n`},
		"panic in a member": {2, lastGoroutine + `panic: on purpose`},
		"fatal error":       {2, `fatal error: sync: unlock of unlocked mutex`},
		"deadlock":          {2, `all goroutines are asleep`},
	} {
		t.Run(ending, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.spreadAll()
				r.Args, r.Processes = []string{"ending", ending}, 2
				r.execute()
				r.wantExit(want.exit)
				r.wantStderr(want.stderr)
				if tables := len(tableOfFour.FindAllString(r.stderr.String(), -1)); tables != 1 {
					r.fatalf("the table is printed %d times", tables)
				}
			})
		})
	}
}

// A signal prints the tables of a moment before, so the pause before it grows until they are complete.
func TestExplain_ASignalPrintsTheTables(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "process")
	for _, sent := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		t.Run(sent.String(), func(t *testing.T) {
			t.Parallel()
			for pause := 250 * time.Millisecond; ; pause *= 2 {
				r := runUntilSignal(t, binary, "server", sent, pause)
				if tableOfFour.MatchString(r.stderr.String()) {
					return
				}
				if pause > testkit.Patience {
					r.fatalf("there is no table")
				}
			}
		})
	}
}

// A signal ends the program even if the tables cannot be printed.
func TestExplain_TablesDoNotHinderASignal(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "process")
	for _, ending := range []string{"server with a full pipe", "server with a broken pipe"} {
		t.Run(ending, func(t *testing.T) {
			t.Parallel()
			runUntilSignal(t, binary, ending, syscall.SIGTERM, 0)
		})
	}
}

// runUntilSignal sends home a signal, some time after the first output, and checks that home dies of it.
func runUntilSignal(t *testing.T, binary, ending string, sent syscall.Signal, pause time.Duration) *run {
	if signal.Ignored(sent) { // the program would inherit that, for instance from a shell's background job
		sent = syscall.SIGTERM
	}

	r := drawRun(t, binary, testkit.Seed(t), 0)
	r.Args, r.Processes = []string{"ending", ending}, 2
	home := make(chan *os.Process, 1)
	r.Started = func(number int, p *os.Process) {
		if number == protocol.Home {
			home <- p
		}
	}
	r.Stdout = onWrite(sync.OnceFunc(func() {
		testkit.Elapse(pause)
		_ = (<-home).Signal(sent) // the exit code tells if this has failed
	}))

	r.execute()
	r.wantExit(128 + int(sent))
	return r
}

// An anchor is found behind memory that is shared already. Only the first goroutine of a go statement is
// searched that far: a later one starts again at home, or the program ends and names the line.
func TestExplain_Anchors(t *testing.T) {
	binary := buildProbe(t, woven, "process")
	const (
		visitor = `the function literal in main\.visit \(anchor\.go:\d+\) `
		first   = visitor + stayedHome + `: it uses an os.Root\n`
		later   = visitor + ranElsewhere + `\n(?s:.*)further goroutines of ` + visitor + stayedLater + `: it uses an os.Root\n`
		limit   = `(?s:.*) limit +it uses an os.Root\n`
	)

	for use, want := range map[string]struct {
		exit           int
		stdout, stderr string
	}{
		"behind shared memory":                        {0, "2\n", first + limit},
		"behind shared memory, and sent":              {0, "2\n", first + limit},
		"new in a later goroutine":                    {0, "1\n2\n", later + limit},
		"behind shared memory, for a later goroutine": {0, "1\n2\n", later + limit},
		"behind shared memory, after an effect":       {2, "1\n", `anchor\.go:\d+\) uses an os.Root of another process; .* -home anchor\.go:\d+`},
	} {
		t.Run(use, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.spreadAll()
				r.Args, r.Processes = []string{"anchor", use}, 2
				r.Modes = append(r.Modes, protocol.ModeVerify)
				if want.exit != 0 {
					r.Survive = launch.SurviveOff // or it would go on at home from its checkpoint
				}
				r.execute()
				r.wantExit(want.exit)
				r.wantStdout(want.stdout)
				r.wantStderr(want.stderr)
				if want.stdout != "2\n" && strings.Contains(r.stderr.String(), stayedHome) {
					r.fatalf("goroutines have travelled from a statement that is said to stay at home")
				}
			})
		})
	}
}

// No change would make a pool that sleeps faster, or its feeder. Placement judges the pool by the CPU time of its
// first worker, so with members the workers may run anywhere. With some set-up they usually migrate.
func TestExplain_SleepersGetNoAdvice(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "process")
	for name, test := range map[string]struct {
		scene     string
		processes int
		stderr    string
	}{
		"without members": {"sleepers", 1, `ran +6 at home, 0 in members\n.*\n.* limit +it has next to no CPU work`},
		"with members":    {"sleepers, set up", 3, `go statement .*steps.Together.*\n.* ran +\d at home, \d in members\n`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newApartRun(t, binary, test.scene)
			r.Modes, r.Spread, r.Processes = []string{protocol.ModeExplain}, nil, test.processes
			r.Env = append(r.Env, "GOMAXPROCS=1") // so that workers wait to be placed
			r.execute()
			r.wantExit(0)
			r.wantStderr(test.stderr)
			if strings.Contains(r.stderr.String(), " change ") {
				r.fatalf("a table has advice")
			}
		})
	}
}
