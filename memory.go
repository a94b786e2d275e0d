package distgear

import (
	"context"

	"github.com/distgear/distgear/internal/ledger"
)

// storageCheck is the background task of warnIfHubInMemory. Its zero value is the key under which
// the node records that the check has been started.
type storageCheck struct{ node *Node }

// warnIfHubInMemory logs a warning, once per node, if the hub keeps durable runs only in memory. It
// does not wait for the hub's answer.
func (n *Node) warnIfHubInMemory() {
	n.api.Value(storageCheck{}, func() any {
		if !n.api.Ledger.Alone() {
			n.pool.Go(storageCheck{n})
		}
		return true
	})
}

// Run implements runner.Task.
func (c storageCheck) Run() {
	ctx, cancel := context.WithTimeout(context.Background(), hubTimeout)
	defer cancel()

	in, err := c.node.api.Inspect(ctx, ledger.Query{What: ledger.Status})
	if err == nil && in.Hub != nil && in.Hub.Ledger.Tier == "memory" {
		c.node.cfg.Logger.Warn("durable events are raised, and the hub keeps them in memory: they are lost when it ends; give it a directory (Config.Dir, distgear hub --dir)", "hub", in.Hub.Name)
	}
}
