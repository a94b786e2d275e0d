package runs

import (
	"fmt"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// fetchResult fetches the result of a report that has only a reference to the object store. It reports whether it
// does so; the attempt then gets another report.
func (d *drive) fetchResult(a *attempt, r *wire.Report) bool {
	if _, stored := wire.ParseStepRef(r.Payload); !stored || d.host.FetchResult == nil || !d.host.InCluster || a.report == reportFinal {
		return false
	}

	ref := append([]byte(nil), r.Payload...)
	d.host.FetchResult(ref, func(result []byte, err error) {
		if err != nil {
			a.Report(fault.Report(fmt.Errorf("it has succeeded, but its result cannot be retrieved: %w", err)))
		} else if d := a.enterDrive(); d != nil {
			d.handleReport(a, &wire.Report{Outcome: wire.OK, Over: true, Payload: result})
			d.discardResult(ref)
			d.exit()
		}
	})
	return true
}

// discardResult deletes a result that the run has now from the object store. A durable run does so only when the
// result is in its journal: until then, the next owner may need the stored one.
func (d *drive) discardResult(ref []byte) {
	if d.durable == nil {
		d.host.DiscardResult(ref)
		return
	}

	d.durable.fetched = append(d.durable.fetched, ref)
	d.deferOp(opDiscard, nil)
}

// discardOldestResult performs opDiscard. Operations are performed in the order in which they were deferred.
func (d *drive) discardOldestResult() {
	d.host.DiscardResult(d.durable.fetched[0])
	d.durable.fetched = d.durable.fetched[1:]
}
