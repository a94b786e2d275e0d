package fsm

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit"
)

// listIDs returns the sorted IDs of the runs in all pages of a query that keep accepts. The states answer in turns.
func listIDs(q proto.Query, keep func(*proto.TaskState) bool, states ...*State) (ids []string) {
	q.What, q.Executor = proto.QueryTasks, proto.RunsExecutor
	for i := 0; i == 0 || q.After != ""; i++ {
		p, _ := states[i%len(states)].Page(q)
		for _, t := range p.Tasks {
			if keep(&t) {
				ids = append(ids, t.ID)
			}
		}
		q.After = p.Next
	}
	slices.Sort(ids)
	return ids
}

// The shortcuts of a search rely on counts that no snapshot has, and on the order of the runs' times.
func TestSearch_AReplicaContinuesItAndItLacksNoRun(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	l := newRunsLedger(t)
	for range 8 {
		replica := l.replicateDuring(1000, func() { l.randomStep(rng) })
		for _, states := range [][]string{{proto.StuckRuns}, {"delayed", "ready"}, {"leased", "ok"}, {"ok", "failed", proto.StuckRuns}} {
			from := l.now - rng.Int64N(2*day)
			before := from + 1 + rng.Int64N(2*day)
			want := listIDs(proto.Query{Runs: &proto.RunQuery{}}, func(t *proto.TaskState) bool {
				return t.Submitted >= from && t.Submitted < before &&
					(slices.Contains(states, t.State) || t.Stuck && slices.Contains(states, proto.StuckRuns))
			}, l.State)

			q := proto.Query{Limit: 2, Runs: &proto.RunQuery{States: states, From: from, Before: before}}
			if got := listIDs(q, func(*proto.TaskState) bool { return true }, replica.State, l.State); !slices.Equal(got, want) {
				t.Fatalf("%q from %d before %d: %q, want %q", states, from, before, got, want)
			}
		}
	}
}

// A process that is alone holds its ledger's lock for a whole page.
func TestSearch_APageWithoutPausesHasOneSlice(t *testing.T) {
	l := newRunsLedger(t)
	l.others(0)

	// The first slice looks at the queue, and the second at the archive.
	q := proto.Query{What: proto.QueryTasks, Executor: proto.RunsExecutor, Runs: &proto.RunQuery{}}
	if p, _ := l.Page(q); len(p.Tasks) == 10 || p.Next == "" {
		t.Errorf("without pauses the page has %d runs, and the next is %q", len(p.Tasks), p.Next)
	}
	if p, _ := l.PageInSlices(q, func() bool { return true }); len(p.Tasks) != 10 || p.Next != "" {
		t.Errorf("with pauses the page has %d runs, and the next is %q", len(p.Tasks), p.Next)
	}
}
