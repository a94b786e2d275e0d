package distgear

import (
	"context"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// ErrDropped means that [Node.Leave] has dropped work that was accepted, and that no other process will do. The error
// describes that work. Wait for such work before the node leaves, or make it durable and store it in a directory.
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

// checkHostedData returns an ErrDropped if the hub that this node hosts has data only in memory, and the user has not
// asked for that. The error is void if otherHubsContinue.
func (n *Node) checkHostedData(ctx context.Context) error {
	if n.server == nil || n.cfg.Dir != "" || n.api.IsUnstored == nil {
		return nil
	}
	if n.cfg.Peers != "" && len(n.server.PeerNames()) == 0 { // the data have ended with the second of the three hubs
		return nil
	}

	const remedy = `add Dir: "data" to the Config, or start the hub with --dir data; to accept the loss, use Dir: distgear.InMemory or --dir :memory:`
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	switch data, err := n.describeData(ctx); {
	case err != nil:
		return fmt.Errorf("%w: this process hosts a hub without a directory, which may have had data: %s: %w", ErrDropped, remedy, err)
	case data != "":
		return fmt.Errorf("%w: this process hosts a hub without a directory, which had %s: %s", ErrDropped, data, remedy)
	}
	return nil
}

// otherHubsContinue reports whether two other hubs run, whose nodes have not left. The caller has ended this node's
// membership. The ledger orders the leaves, so of two hubs that stop at the same time, at least one knows of the other.
func (n *Node) otherHubsContinue(ctx context.Context) bool {
	const majority = 2
	if len(n.server.PeerNames()) < majority {
		return false
	}

	ctx, cancel := stopContext(ctx)
	defer cancel()
	in, err := n.api.Inspect(ctx, ledger.Query{What: ledger.Status})
	if err != nil {
		return false
	}

	peers := n.server.PeerNames()
	hasLeft := func(m ledger.NodeStatus) bool {
		return m.State == members.Left.String() && slices.Contains(peers, m.Name)
	}
	return len(peers) >= majority && !slices.ContainsFunc(in.Hub.Nodes, hasLeft)
}
