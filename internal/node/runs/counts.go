package runs

import (
	"context"
	"fmt"
	"sync"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/record"
)

// nodeCounts is the number of a node's runs, by state.
type nodeCounts struct {
	Local map[record.RunState]int // those that are not durable
	Owned map[record.RunState]int // the durable ones that it works on; the ledger counts them as running
}

func (g *Registry) countRuns() *nodeCounts {
	counts := &nodeCounts{Local: map[record.RunState]int{}, Owned: map[record.RunState]int{}}
	for _, r := range g.localRuns() {
		r.mu.Lock()
		switch ds := r.durable; {
		case ds == nil:
			counts.Local[r.state()]++
		case r.end == nil && !ds.released && ds.stopErr == nil:
			counts.Owned[r.state()]++
		}
		r.mu.Unlock()
	}
	return counts
}

// Count returns how many runs List would yield in each state. It asks the ledger and each live node once, and none of
// them reads a stored run. Their responses are not of one moment, but each run counts once.
func (f Finder) Count(ctx context.Context) (nodeapi.RunCounts, error) {
	nodes := f.Registry.host.LiveNodes()
	pages, answered := make([]runsPage, len(nodes)), make([]bool, len(nodes))
	var wg sync.WaitGroup
	for i, at := range nodes {
		wg.Go(func() { pages[i], answered[i] = f.Registry.askForPage(ctx, at, pageRequest{Count: true}) })
	}

	bounded, cancel := context.WithTimeout(ctx, ledgerPatience)
	defer cancel()
	ledger, exists, err := f.Durable.Summary(bounded)
	wg.Wait()
	if err != nil { // such as ledgerPatience, which the caller must not take for its own deadline
		return nodeapi.RunCounts{}, fmt.Errorf("durable runs cannot be counted: %w: %s", fault.ErrNoNode, err.Error())
	}
	if exists && ledger.RunStates == nil {
		return nodeapi.RunCounts{}, fmt.Errorf("%w: the hub is of a release that does not count runs: upgrade it", fault.ErrInvalid)
	}

	counts := nodeapi.RunCounts{States: map[record.RunState]int{}, Uncounted: ledger.Uncounted, Paused: ledger.Paused}
	for _, state := range record.RunStates() {
		counts.States[state] = ledger.RunStates[state]
	}

	leased := ledger.RunStates[record.Running]
	for i, page := range pages {
		if page.Counts == nil {
			if !answered[i] || len(page.Runs) > 0 {
				counts.Missing = append(counts.Missing, string(nodes[i].Node))
			}
			continue
		}

		for state, n := range page.Counts.Local {
			counts.States[state] += n
		}
		for _, state := range [...]record.RunState{record.Stuck, record.RollingBack, record.Cancelling} {
			n := min(page.Counts.Owned[state], leased) // a run may have ended between the two responses
			leased -= n
			counts.States[record.Running] -= n
			counts.States[state] += n
		}
	}
	return counts, nil
}
