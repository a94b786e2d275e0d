package fsm

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// searchAll reads all pages of a search, and counts their runs and their slices. The archive takes one slice.
func (l *runsLedger) searchAll(state string, runs proto.RunQuery) (found, pages, slices int) {
	q := proto.Query{What: proto.QueryTasks, Executor: proto.RunsExecutor, State: state, Runs: &runs, Limit: maxListed}
	for more := true; more; more = q.After != "" {
		p, _ := l.PageInSlices(q, func() bool { slices++; return true })
		found, pages, slices, q.After = found+len(p.Tasks), pages+1, slices+1, p.Next
	}
	return found, pages, slices
}

func TestSearch_CostsWhatItsQueryNeeds(t *testing.T) {
	const open, perMillisecond = 2*workPerSlice + 1000, 8
	l := newTimingLedger(t)
	first := l.now + 1
	for i := range open {
		l.now, l.log = first+int64(i/perMillisecond), nil
		l.raise(strconv.Itoa(i), "order", 0)
	}
	middle := (first + l.now) / 2

	for name, c := range map[string]struct {
		state         string
		runs          proto.RunQuery
		found, slices int
	}{
		"the latest":         {runs: proto.RunQuery{From: l.now}, found: perMillisecond, slices: 2},
		"the earliest":       {runs: proto.RunQuery{Before: first + 1}, found: perMillisecond, slices: 2},
		"some in the middle": {runs: proto.RunQuery{From: middle, Before: middle + 2}, found: 2 * perMillisecond, slices: 2},
		"before all":         {runs: proto.RunQuery{Before: first}, slices: 2},
		"none is parked":     {state: "parked", slices: 1},
		"none is stuck":      {state: proto.StuckRuns, slices: 1},
		"none has ended":     {state: taskqueue.NotOK, slices: 2},
		"none of two states": {runs: proto.RunQuery{States: []string{"parked", proto.StuckRuns}}, slices: 1},
		"a label":            {runs: proto.RunQuery{Labels: "customer=ann"}, slices: open*workOfReadingRun/workPerSlice + 2},
	} {
		if found, _, slices := l.searchAll(c.state, c.runs); found != c.found || slices != c.slices {
			t.Errorf("%s: %d runs in %d slices, want %d in %d", name, found, slices, c.found, c.slices)
		}
	}

	// Each page begins where the one before has ended.
	if found, pages, slices := l.searchAll("", proto.RunQuery{Before: l.now + 1}); found != open || slices != pages+1 || pages > open/400 {
		t.Errorf("all runs: %d in %d pages and %d slices", found, pages, slices)
	}

	// A process that is alone holds its ledger's lock for a whole page.
	p, _ := l.Page(proto.Query{What: proto.QueryTasks, Executor: proto.RunsExecutor, Runs: &proto.RunQuery{Labels: "customer=ann"}})
	if next, _ := strconv.Atoi(p.Next); next != int(l.executor(proto.RunsExecutor).queue.LastNumber())+1-workPerSlice/workOfReadingRun {
		t.Errorf("a page without pauses has gone on to %q", p.Next)
	}
}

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
