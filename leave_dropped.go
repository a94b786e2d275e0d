package distgear

import (
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// ErrDropped means that [Node.Leave] has dropped work that was accepted, and that no other process will do. The error
// counts that work. Wait for such work before the node leaves, or make it durable and store it in a directory.
var ErrDropped = nodeapi.ErrDropped

// noteDroppedRuns records the runs that end with this node although they no longer hold up its leave.
func (n *Node) noteDroppedRuns() {
	n.api.Drops().Add(n.runs.CountStuckOrdinary(), "stuck runs that are not durable")
	if !n.api.Ledger.Alone() {
		return
	}

	for _, e := range n.api.Ledger.Page(ledger.Query{What: proto.QueryExecutors, Prefix: proto.RunsExecutor}).Executors {
		n.api.Drops().Add(e.Line+e.Delayed+e.Ready+e.Leased+e.Parked, "open durable runs in memory")
	}
}

// noteDroppedSend records a send that this node has refused, if it leaves. The sender gets no report.
func (n *Node) noteDroppedSend(rep *wire.Report) {
	if rep.Outcome == wire.NeverRan && n.draining.Load() {
		n.api.Drops().Add(1, "sends to this node")
	}
}

// noteDroppedRaise records an ordinary event that Raise has accepted and that will never run, if this node leaves.
func (n *Node) noteDroppedRaise() {
	if n.draining.Load() {
		n.api.Drops().Add(1, "raises of events that are not durable")
	}
}

// localSend is the transport.Receiver of a send to this node.
type localSend struct{ node *Node }

// Report implements transport.Receiver.
func (s localSend) Report(rep wire.Report) { s.node.noteDroppedSend(&rep) }
