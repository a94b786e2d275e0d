package shared

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
)

// checkQueues reports the items that consumers pass over, because they cannot decode them.
func (h *Health) checkQueues(ctx context.Context, n *distgear.Node) {
	ctx, cancel := context.WithTimeout(ctx, stuckPatience) // a hub that does not answer only makes the report shorter
	defer cancel()

	for q, err := range Queues(ctx, n, "") {
		if err == nil && q.Rejected > 0 {
			h.addFinding("parked", fmt.Sprintf("queue %q has %d items that its consumers cannot decode", q.Name, q.Rejected),
				"run a consumer whose type fits them; or, once no other items are left, `distgear queues purge "+q.Name+"`")
		}
	}
}
