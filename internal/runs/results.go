package runs

import (
	"fmt"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/transport/wire"
)

// fetchResult fetches the result of a report that has only a reference to the object store. It reports whether it
// does so; the attempt then gets another report.
func (d *drive) fetchResult(a *attempt, r *wire.Report) bool {
	if _, stored := wire.ParseStepRef(r.Payload); !stored || d.host.FetchResult == nil || !d.host.InCluster || a.report == reportFinal {
		return false
	}

	ref, host := append([]byte(nil), r.Payload...), d.host
	host.FetchResult(ref, func(result []byte, err error) {
		if err != nil {
			a.Report(fault.Report(fmt.Errorf("it has succeeded, but its result cannot be had: %w", err)))
			return
		}

		a.Report(wire.Report{Outcome: wire.OK, Over: true, Payload: result})
		if a.run.awaitJournaled() {
			host.DiscardResult(ref)
		}
	})
	return true
}

// awaitJournaled waits until a durable run has no records that are not stored. It reports false if the node has
// stopped working on the run: the next owner may then need what the records were made of.
func (r *Run) awaitJournaled() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.durable == nil || r.durable.awaitStored() == nil
}
