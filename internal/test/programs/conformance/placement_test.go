//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

const probes = corpus + "/probes"

// Without configuration, goroutines that compute use all processes, and partners stay at home.
func TestPlacement_Default(t *testing.T) {
	binary := filepath.Join(build(t, woven, probes, "placement"), "placement")
	for pattern, used := range map[string]int{"siblings": 3, "NumCPU": 3, "GOMAXPROCS": 3, "pingpong": 1, "pipeline": 1} {
		t.Run(pattern, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.Args, r.Processes, r.Env, r.Spread = []string{pattern}, 3, []string{"GOMAXPROCS=1"}, nil
				r.execute()
				r.wantExit(0)
				r.wantStdout(fmt.Sprintln(used))
			})
		})
	}
}

// runGain runs the probe gain on two processes.
func runGain(t *testing.T, number uint64, args ...string) *run {
	t.Helper()
	r := drawRun(t, buildProbe(t, woven, "gain"), testkit.Seed(t), number)
	r.Args, r.Processes, r.Env, r.Spread = args, 2, []string{"GOMAXPROCS=1"}, nil
	r.execute()
	r.wantExit(0)
	return r
}

// judgeRate requires that placement decides a use of the probe gain rightly at its first try, in nine of ten runs.
// A busy machine can spoil any number of runs, so it does nothing without DISTGEAR_TIMED=1.
func judgeRate(t *testing.T, use string, isRight func(*run) bool) {
	t.Helper()
	if os.Getenv("DISTGEAR_TIMED") != "1" {
		return
	}

	const runs, mostWrong = 20, 2
	var wrong []*run
	for number := range uint64(runs) {
		if r := runGain(t, number, use); !isRight(r) {
			wrong = append(wrong, r)
		}
	}
	t.Logf("%d of %d runs were decided wrongly", len(wrong), runs)
	if len(wrong) > mostWrong {
		wrong[0].fatalf("want at most %d such runs; this is the first", mostWrong)
	}
}

// wantFileUnsent checks that nothing of the probe's file of 8 MiB has passed the hub.
func (r *run) wantFileUnsent() {
	r.t.Helper()
	if sent := r.host.Traffic().Out.Bytes; sent > 100<<10 {
		r.fatalf("the hub has sent %d bytes", sent)
	}
}

// Without configuration a goroutine travels if that pays. Otherwise the explanation names the reason. Package
// placement tests the decisions with a clock of its own; this test shows that it gets the right counts and costs.
func TestPlacement_ByGain(t *testing.T) {
	for _, use := range []string{"tiny first", "private lock", "own processors", "file at hand", "read at", "mapping"} {
		t.Run(use, func(t *testing.T) {
			r := runGain(t, *from, use, "persist")
			r.wantStdout("true\n")
			r.wantFileUnsent()
			judgeRate(t, use, func(r *run) bool { return r.stdout.String() == "true\n" })
		})
	}

	for use, limit := range map[string]string{
		"many locks":   `it uses a lock or atomic word in the variable main.shards at main.go:\d+, once in `,
		"small writes": `it uses a file at main.go:\d+, once in `,
		"large heap":   `sharing the data reachable from its goroutines would take `,

		"large variable":  `sharing the data reachable from the variable main.forest would take `,
		"unused variable": `sharing the program's variables would take `,
	} {
		t.Run(use, func(t *testing.T) {
			table := `go statement the function literal in main.runUntil \(main.go:\d+\)\n.* ran +2 at home, 0 in members\n.* work .*\n.* limit +` + limit + `.*\n.* change `
			r := runGain(t, *from, use)
			r.wantStdout("false\n")
			r.wantStderr(table)
			r.wantFileUnsent()
			judgeRate(t, use, func(r *run) bool { return regexp.MustCompile(table).MatchString(r.stderr.String()) })
		})
	}
}

// A member must not compute many results before it finds out what they cost. Each has about 400 kB.
func TestPlacement_LargeResultsStayAtHome(t *testing.T) {
	const most = 6 << 20
	isCheap := func(r *run) bool { return r.host.Traffic().In.Bytes < most }

	r := runGain(t, *from, "large results")
	if !isCheap(r) {
		r.fatalf("the hub has received %d bytes, want less than %d", r.host.Traffic().In.Bytes, most)
	}
	judgeRate(t, "large results", isCheap)
}

// A job whose data would cost more to share than it is worth starts again at home, and its siblings stay there. Each of their
// trees has about 400 kB.
func TestPlacement_HeavyJobsStayAtHome(t *testing.T) {
	r := runGain(t, *from, "heavy jobs")
	r.wantStdout("24\n")
	if received := r.host.Traffic().In.Bytes; received > 1<<20 {
		r.fatalf("the hub has received %d bytes", received)
	}
}

// The goroutine that starts Go's first garbage collection waits on a channel for each of the collector's
// workers. If it is being measured, that must not start the collection a second time.
func TestPlacement_AProbeStartsTheFirstCollection(t *testing.T) {
	repeat(t, buildProbe(t, woven, "gain"), 1, func(r *run) {
		r.Args, r.Env, r.Spread = []string{"first collection"}, []string{"GOMAXPROCS=4"}, nil
		r.execute()
		r.wantExit(0)
		r.wantStdout("false\n")
	})
}

// A member that is apart reads home's open file in large pieces, and once. It cannot have its mapping.
func TestPlacement_FilesOfAMemberThatIsApart(t *testing.T) {
	binary := buildProbe(t, woven, "gain")

	r := newApartRun(t, binary, "read at")
	r.execute()
	r.wantExit(0)
	r.wantStdout("true\n")
	if frames, bytes := r.host.Traffic().In.Frames, r.toMembers.Load(); frames > 2048/4 || bytes > 17<<20 {
		r.fatalf("twice 2048 reads of 8 MiB in all take %d frames and %d bytes", frames, bytes)
	}

	r = newApartRun(t, binary, "mapping")
	r.execute()
	r.wantExit(0)
	r.wantStdout("false\n")
}

// Two workers in two processes take turns once they contend for one lock.
func TestPlacement_ContendersTakeTurns(t *testing.T) {
	// On a busy machine they may hardly meet. Later workers would stay at home, so each attempt is a new run.
	var r *run
	for range 40 {
		r = runGain(t, *from, "one lock")
		r.wantStdout("true\n")
		if strings.Contains(r.stderr.String(), "rested for") {
			break
		}
	}
	r.wantStderr(`at home, [1-9]\d* in members`, `rested for`)

	tookTurns := regexp.MustCompile(`1 at home, 1 in members(?s:.*)rested for`)
	judgeRate(t, "one lock", func(r *run) bool { return tookTurns.MatchString(r.stderr.String()) })
}

// An entry of spread sends away exactly the goroutines that it names, and one of home keeps them.
func TestPlacement_Entries(t *testing.T) {
	binary := filepath.Join(build(t, woven, probes, "placement"), "placement")
	source, err := os.ReadFile(probes + "/placement/main.go")
	must(t, err)
	before, _, _ := strings.Cut(string(source), `go report("line")`)
	line := fmt.Sprint("main.go:", strings.Count(before, "\n")+1)

	const all = "function\nmethod\ngeneric\nstarter\nline\nlibrary\n"
	for _, test := range []struct{ name, entries, selected string }{
		{"all", "all", all},
		{"function", "main.function", "function\n"},
		{"method", "main.(*server).serve", "method\n"},
		{"generic", "main.generic", "generic\n"},
		{"starter", "main.starter", "starter\n"},
		{"line", line, "line\n"},
		{"folder and line", "./placement/" + line, "line\n"},
		{"package", "steps", "library\n"},
		{"import path", "corpus/internal/steps", "library\n"},
		{"several", "main.starter " + line, "starter\nline\n"},
		{"parts of names", "main.funct step " + line[1:], ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			wantAway := func(home, spread, away string) {
				repeat(t, binary, 1, func(r *run) {
					r.Args, r.Home, r.Spread = []string{"kinds"}, strings.Fields(home), strings.Fields(spread)
					r.execute()
					r.wantExit(0)
					r.wantStdout(away)
				})
			}
			wantAway("", test.entries, test.selected)
			wantAway(test.entries, "all", strings.Replace(all, test.selected, "", 1))
		})
	}
}
