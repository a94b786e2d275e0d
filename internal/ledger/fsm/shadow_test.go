package fsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/base/assert"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
	"github.com/distgear/distgear/internal/test/testkit"
)

// shadows are further replicas of a test's state. They get its entries, and fail the test if a digest differs.
//
// Each computes its digests at its own pace while the entries go on. The test's state takes part in a check unless
// it is writing a snapshot.
type shadows struct {
	t      *testing.T
	rng    *rand.Rand
	source *State

	writer   *State // cuts rounds and answers queries
	standby  *State // keeps maps, tables and heaps on disk
	restored *State // is restored from the writer's snapshot after each check

	check    uint64
	pause    int // entries until the next check begins; negative during one
	compared int
}

const testRelease = 1

// compareDigests gives a state shadows. It must not be restored from then on.
func compareDigests(t *testing.T, source *State) {
	t.Helper()
	x := &shadows{t: t, rng: rand.New(rand.NewPCG(testkit.Seed(t), 77)), source: source}
	x.writer, x.standby = x.copyOf(source, Config{}), x.copyOf(source, Config{Engine: &tabletest.Engine{}, Memory: 200, ProgramMemory: 1 << 20})
	x.restored = x.copyOf(source, Config{})
	x.writer.Lead(1)

	source.cfg.Compared, source.lacksOutput, source.cfg.applied = true, true, x.apply
	source.JoinChecks(testRelease)
	t.Cleanup(func() {
		for _, s := range x.all() {
			s.dropCheck()
		}
		if x.compared == 0 && !t.Failed() {
			t.Error("no digests were compared")
		}
	})
}

func (x *shadows) all() []*State { return []*State{x.source, x.writer, x.standby, x.restored} }

func (x *shadows) copyOf(s *State, cfg Config) *State {
	next, stop := s.Snapshot()
	defer stop()
	var parts [][]byte
	for last := false; !last; {
		var part []byte
		part, last = next(64 << 10)
		parts = append(parts, bytes.Clone(part))
	}

	cfg.Compared, cfg.Violated = true, assert.InOwnTests()
	restored := New(cfg)
	if err := restored.Restore(slices.Values(parts)); err != nil {
		x.t.Fatal(err)
	}
	restored.JoinChecks(testRelease)
	return restored
}

func (x *shadows) apply(now int64, entry []byte) {
	entry = bytes.Clone(entry)
	for _, s := range x.all()[1:] {
		s.Apply(now, entry)
	}
	x.actAsWriter()

	switch x.pause--; {
	case x.pause == -1:
		x.check++
		for _, s := range x.all() {
			s.applyCheck(&proto.Check{Release: testRelease, ID: x.check})
		}
	case x.pause < 0:
		x.advance()
	}
}

// actAsWriter does what only the writer does between entries.
func (x *shadows) actAsWriter() {
	switch x.rng.IntN(8) {
	case 0, 1, 2:
		x.writer.Cut()
		x.writer.Due()
	case 3:
		what := []string{proto.QuerySummary, proto.QueryObjects, proto.QueryExecutors, proto.QueryTasks}[x.rng.IntN(4)]
		x.writer.Page(proto.Query{What: what, Executor: proto.RunsExecutor, Limit: 5})
	}
}

// advance lets each replica take a few small steps, and after some entries ends the check.
func (x *shadows) advance() {
	for _, s := range x.all() {
		for n := x.rng.IntN(4); n > 0 && s.IsChecking() && !s.check.pass.ended; n-- {
			s.check.pass.writeNext(1 + x.rng.IntN(300))
		}
	}
	if x.rng.IntN(10) > 0 {
		return
	}

	for x.writer.StepCheck() {
	}
	result := &proto.Check{Release: testRelease, ID: x.check, Digest: x.writer.check.pass.digest.sums[:]}
	for i, s := range x.all() {
		s.applyCheck(result)
		if err := s.Difference(true); err != nil {
			x.t.Fatalf("check %d, %s: %v", x.check, []string{"the test's state", "the writer", "the standby", "the restored replica"}[i], err)
		}
	}
	x.compared++

	// A larger state is checked less often, so that the test stays quick.
	x.pause = x.rng.IntN(20) + x.writer.check.pass.digest.bytes/2000%200
	x.restored = x.copyOf(x.writer, Config{})
}
