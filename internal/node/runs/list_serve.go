package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// A page of a node's runs has at most maxListed runs, and ends before its JSON exceeds maxPageBytes:
// runs with long errors would not fit into a message.
const (
	maxListed    = 1000
	maxPageBytes = wire.MaxPayload - 4<<10
)

// listCursor is the place of a run in a node's list. The zero value precedes all runs.
type listCursor struct {
	Started int64 // ns since 1970
	ID      record.RunID
}

// compare orders the newest run first.
func (c listCursor) compare(other listCursor) int {
	return cmp.Or(cmp.Compare(other.Started, c.Started), cmp.Compare(c.ID, other.ID))
}

// pageRequest asks a node for the runs that follow a cursor.
type pageRequest struct {
	listCursor

	Only record.RunState `json:",omitempty"` // the state of the runs; empty: any

	Count bool `json:",omitempty"` // asks for runsPage.Counts instead of runs
}

// runsPage is a part of the runs that a node remembers, without their plans.
type runsPage struct {
	Runs []record.Run
	Next *listCursor // nil on the last page

	// Durable says of each run whether it is durable. Run.Durable would be taken for the word of the ledger.
	Durable []bool `json:",omitempty"`

	Counts *nodeCounts `json:",omitempty"`
}

// page returns the runs that a request asks for.
func (g *Registry) page(req pageRequest) runsPage {
	if req.Count {
		return runsPage{Counts: g.countRuns()}
	}

	after := req.listCursor
	placeOf := func(r *Run) listCursor { return listCursor{r.started, r.id} } // neither changes once the run is registered
	runs := slices.DeleteFunc(g.localRuns(), func(r *Run) bool { return after != (listCursor{}) && placeOf(r).compare(after) <= 0 })
	if req.Only != "" {
		runs = slices.DeleteFunc(runs, func(r *Run) bool {
			r.mu.Lock()
			defer r.mu.Unlock()
			return r.state() != req.Only
		})
	}
	slices.SortFunc(runs, func(a, b *Run) int { return placeOf(a).compare(placeOf(b)) })

	page, size := runsPage{Runs: []record.Run{}}, 0
	for i, r := range runs {
		rec := r.Record(false)
		encoded, _ := json.Marshal(rec) // an error recurs when the page is encoded
		if size += len(encoded) + len(",false,"); i == maxListed || i > 0 && size > maxPageBytes {
			last := placeOf(runs[i-1])
			page.Next = &last
			break
		}

		r.mu.Lock()
		page.Runs, page.Durable = append(page.Runs, rec), append(page.Durable, r.durable != nil)
		r.mu.Unlock()
	}
	return page
}

func (g *Registry) servePage(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	var req pageRequest
	if err := json.Unmarshal(c.Input, &req); err != nil {
		return nil, fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}
	return json.Marshal(g.page(req))
}
