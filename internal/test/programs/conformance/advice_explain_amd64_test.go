//go:build linux

package conformance

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A limitCase is a scene of the probe limits.
type limitCase struct {
	scene, advice string // the advice is the name of a constant in member/limits.go

	// The goroutines are spread by the setting if there is a cost. It must fall to a quarter. Otherwise a member must get work.
	cost func(*run) int
}

var limitCases = []limitCase{
	{"locks", "adviceOnLocks", nil},
	{"files", "adviceOnFiles", nil},
	{"calls", "adviceOnCalls", nil},
	{"data", "adviceOnData", nil},
	{"anchors", "adviceOnAnchors", nil},
	{"length", "adviceOnLength", nil},
	{"batches", "adviceOnBatches", nil},
	{"number", "adviceOnNumber", nil},
	{"singles", "adviceOnSingles", nil},
	{"lines", "adviceOnLines", func(r *run) int { return r.explained("hand-over") }},
	{"objects", "adviceOnObjects", func(r *run) int { return r.explained("object") }},
	{"bytes", "adviceOnBytes", (*run).bytesOfHub},
	{"checkpoints", "adviceOnCheckpoints", (*run).bytesOfHub},
}

func (r *run) bytesOfHub() int { return int(r.host.Traffic().In.Bytes + r.host.Traffic().Out.Bytes) }

func (c limitCase) run(t *testing.T, args ...string) *run {
	r := drawRun(t, buildProbe(t, woven, "limits"), testkit.Seed(t), *from)
	r.Args, r.Processes, r.Env, r.Spread = append([]string{c.scene}, args...), 2, []string{"GOMAXPROCS=1"}, nil
	if c.cost != nil {
		r.spreadAll()
	}
	return r
}

// Each kind of advice in the tables of -explain is given for a program that needs it, and helps that program.
func TestAdvice_OfExplain(t *testing.T) {
	source, err := os.ReadFile("../../../woven/_src/internal/distgear/member/limits.go")
	must(t, err)

	for _, constant := range regexp.MustCompile(`(adviceOn\w+) += "(.*?)"`).FindAllStringSubmatch(string(source), -1) {
		name, advice := constant[1], constant[2]
		t.Run(name, func(t *testing.T) {
			i := slices.IndexFunc(limitCases, func(c limitCase) bool { return c.advice == name })
			if i < 0 {
				t.Fatal("no case follows this advice")
			}
			limitCases[i].follow(t, advice)
		})
	}
}

func (c limitCase) follow(t *testing.T, advice string) {
	// The tables rest on measured times, and a busy machine can make another cost the largest.
	row := regexp.MustCompile(`change +` + regexp.QuoteMeta(advice) + `(.*)`)
	var before *run
	for tries := 0; before == nil || !row.MatchString(before.stderr.String()); tries++ {
		if tries == 10 {
			before.fatalf("the advice is missing")
		}
		before = c.run(t)
		before.execute()
		before.wantExit(0)
	}

	after := c.run(t, "followed")
	if strings.HasSuffix(advice, "-spread ") {
		after = c.run(t)
		after.Spread = row.FindStringSubmatch(before.stderr.String())[1:]
	}
	after.execute()
	after.wantExit(0)
	after.wantStdout("true\n")
	if c.cost != nil && c.cost(after) > c.cost(before)/4 {
		after.fatalf("the cost has gone from %d to %d", c.cost(before), c.cost(after))
	}
}

// The bytes in the tables are those of all links, into the hub and out of it.
func TestExplain_CountsWhatTheHubPassesOn(t *testing.T) {
	t.Parallel()
	r := limitCase{scene: "bytes"}.run(t)
	r.spreadAll()
	r.execute()
	r.wantExit(0)

	if shown, passed := r.explained("MB"), r.bytesOfHub()/1e6; shown < passed*9/10 || shown > passed*11/10 {
		r.fatalf("the tables show %d MB, and the hub has counted %d", shown, passed)
	}
}

// A member fetches a large array in chunks, on a socket of its own.
func TestExplain_CountsChunks(t *testing.T) {
	t.Parallel()
	r := newLoopRun(t, "table", 1)
	r.execute()
	r.wantExit(0)

	// The table goes to the hub, and from there to each member.
	if shown, want := r.explained("MB"), loopProcesses*(8<<20)/1_000_000; shown < want*9/10 || shown > want*11/10 {
		r.fatalf("the tables show %d MB, want %d", shown, want)
	}
}

// To spread a goroutine that only feeds a channel would multiply the program's CPU time.
func TestExplain_DoesNotAdviseSpreadingAProducer(t *testing.T) {
	t.Parallel()
	r := limitCase{scene: "producer"}.run(t)
	r.execute()
	r.wantExit(0)
	r.wantStderr(`limit +it has started only one goroutine, which synchronises too often`)
	if strings.Contains(r.stderr.String(), "-spread") {
		r.fatalf("the table advises -spread")
	}
}

func TestExplain_NamesAMemberThatASmallPoolLeftIdle(t *testing.T) {
	t.Parallel()
	r := limitCase{scene: "pair"}.run(t)
	r.spreadAll()
	r.Processes = 4
	r.execute()
	r.wantExit(0)
	r.wantStderr(`limit +process \d.* has had no work, since there are fewer of these goroutines than processors`)
}

// A run that reports its progress does not wait for its end to say that a member is of no use.
func TestExplain_AMemberWithoutWorkSaysWhy(t *testing.T) {
	testkit.Long(t, "the member must be idle for seconds")
	t.Parallel()

	r := limitCase{scene: "small pool"}.run(t)
	r.Modes, r.Home = []string{protocol.ModeProgress}, nil
	var hasWarned atomic.Bool
	r.Stderr = onWrite(func() { hasWarned.Store(true) })
	l := r.goLive()
	testkit.Eventually(t, "a warning", hasWarned.Load)
	l.end()
	l.wantExit(0)
	l.wantStderr(`^distgear: process 2 .*gets no work: no goroutine waits for a processor at home; .*\n$`)
}
