package distgear

import (
	"context"

	"github.com/distgear/distgear/internal/ledger"
)

// lastingLook is a task of the node: see warnInMemory.
type lastingLook struct{ n *Node }

// warnInMemory warns, once, if the hub keeps what this node raises durably in memory only.
// It does not wait for the hub's answer.
func (n *Node) warnInMemory() {
	n.room.Value(lastingLook{}, func() any {
		if !n.room.Ledger.Alone() {
			n.pool.Go(lastingLook{n})
		}
		return true
	})
}

// Run implements runner.Task.
func (l lastingLook) Run() {
	ctx, cancel := context.WithTimeout(context.Background(), hubPatience)
	defer cancel()

	in, err := l.n.room.Inspect(ctx, ledger.Query{What: ledger.Status})
	if err == nil && in.Hub != nil && in.Hub.Ledger.Tier == "memory" {
		l.n.cfg.Logger.Warn("durable events are raised, and the hub keeps them in memory: they are lost when it ends; give it a directory (Config.Dir, distgear hub --dir)", "hub", in.Hub.Name)
	}
}
