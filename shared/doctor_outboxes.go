package shared

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/txwork"
)

// checkOutboxes adds findings about what the forwarders of package outbox have reported.
func (h *Health) checkOutboxes(ctx context.Context, n *distgear.Node) {
	troubles := readTroubles(ctx, n)
	slices.SortFunc(troubles, func(a, b txwork.Trouble) int {
		return cmp.Or(cmp.Compare(a.Table, b.Table), cmp.Compare(a.Node, b.Node))
	})

	// All forwarders of a table say the same, so each finding comes from the first.
	stuck, refused := map[string]bool{}, map[string]bool{}
	for _, t := range troubles {
		name := fmt.Sprintf("outbox %q at node %s", t.Table, t.Node)
		if t.Stuck != "" && !stuck[t.Table] {
			stuck[t.Table] = true
			h.addFinding("backlog", name+" is held up; "+t.Stuck, "remove the cause; the rows stay in the table, and are then forwarded automatically")
		}
		if t.Refused > 0 && !refused[t.Table] {
			refused[t.Table] = true
			h.addFinding("parked", fmt.Sprintf("%s has %d refused rows: they wait for an operator", name, t.Refused),
				"Outbox.Refused lists them, and so does the table's column `reason`; then call Outbox.Retry or Discard")
		}
	}
}

// readTroubles returns fewer troubles if the hub does not answer in time, which only makes a report shorter.
func readTroubles(ctx context.Context, n *distgear.Node) (troubles []txwork.Trouble) {
	ctx, cancel := context.WithTimeout(ctx, stuckPatience)
	defer cancel()

	// Opening the map would write to the ledger, and show the map in a cluster that has no outbox.
	exists := false
	for o, err := range Objects(ctx, n, txwork.TroublesMap) {
		exists = exists || err == nil && o.Name == txwork.TroublesMap
	}
	if !exists {
		return nil
	}

	for e, err := range NewMap[string, txwork.Trouble](n, txwork.TroublesMap).All(ctx) {
		if err == nil {
			e.Value.Stuck = fault.Quotable(ctx, e.Value.Stuck)
			troubles = append(troubles, e.Value)
		}
	}
	return troubles
}
