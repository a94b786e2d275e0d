package work

import (
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// searchAll reads all pages of a search, and counts their runs and their slices. The archive takes one slice.
func (l *testLedger) searchAll(state string, runs proto.RunQuery) (found, pages, slices int) {
	q := proto.Query{State: state, Runs: &runs, Limit: 1000}
	for more := true; more; more = q.After != "" {
		search := NewSearch(&q, l.Node)
		for search.Continue(l.x) {
			slices++
		}

		page, next := search.Page()
		found, pages, slices, q.After = found+len(page), pages+1, slices+1, next
	}
	return found, pages, slices
}

func TestSearch_CostsWhatItsQueryNeeds(t *testing.T) {
	const open, perMillisecond = 2*workPerSlice + 1000, 8
	l := newRunsLedger(t)
	l.x.ensureTable(l.call(proto.Op{})) // so that there is an archive

	first := l.now + 1
	for i := range open {
		l.now = first + int64(i/perMillisecond)
		l.raise(strconv.Itoa(i))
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

	// A process that is alone holds its ledger's lock for a whole page, which so has one slice.
	search := NewSearch(&proto.Query{Runs: &proto.RunQuery{Labels: "customer=ann"}, Limit: 100}, l.Node)
	search.Continue(l.x)
	if _, next := search.Page(); next != strconv.FormatUint(l.x.Last()+1-workPerSlice/workOfReadingRun, 10) {
		t.Errorf("one slice has gone on to %q", next)
	}
}
