package distgear

import (
	"fmt"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport"
)

// Handlers of NodeJoin and NodeLost trust their input, so a confined node must not raise these
// events. A node that receives such a command refuses it, whatever program has sent it. A durable run
// reaches its handler through the ledger, which all nodes may change. So only the library of the
// confined node can refuse it, and the handling node warns of that.

// isHubEvent reports whether kind is an event that the hub raises.
func isHubEvent(kind string) bool { return kind == NodeJoin || kind == NodeLost }

func hubEventError(kind string) error {
	return fmt.Errorf("%w: %s can be raised only by the hub", ErrInvalid, kind)
}

// refuseHubEvent refuses the command of a confined node. It is separate to keep the stack frame of
// serveInbound small.
func refuseHubEvent(in *transport.Inbound) { in.Reply(fault.NeverRan(hubEventError(in.Kind), 0)) }

// checkDurableRaise returns an error if n must not begin a durable run of an event on its own account.
func (n *Node) checkDurableRaise(kind string) error {
	if isHubEvent(kind) && n.conn != nil && n.conn.Confined() {
		return hubEventError(kind)
	}
	return nil
}

// hubEventWarning is the key under which a node records that it has warned of an event.
type hubEventWarning string

// warnOfDurableHubEvent warns, once for each kind, if kind is a hub's event and n is in a cluster.
func (n *Node) warnOfDurableHubEvent(kind string) {
	if !isHubEvent(kind) || n.conn == nil {
		return
	}
	n.api.Value(hubEventWarning(kind), func() any {
		n.cfg.Logger.Warn("an event of the hub is durable, so a changed program on a confined node could forge its runs; if the rights file admits nodes that you do not trust, remove Durable", "event", kind)
		return true
	})
}
