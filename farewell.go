package distgear

import (
	"context"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/membership/members"
	"github.com/distgear/distgear/internal/transport"
	"github.com/distgear/distgear/internal/transport/wire"
)

// kindLeaveAck is the last command that a member sends to a node that has left.
const kindLeaveAck = "_heard"

// serveLeaveAck records that the sender knows that this node has left.
func (n *Node) serveLeaveAck(_ context.Context, from cluster.NodeName, _ *wire.Command) ([]byte, error) {
	n.farewell.Heard(string(from))
	return nil, nil
}

// otherAliveMembers returns the members whose acknowledgement Leave waits for. Until they know of
// the leave they may send commands, and this node must report that those never ran.
func (n *Node) otherAliveMembers() (names []string) {
	for _, m := range n.placement.Members() {
		if transport.ID(m.Life) != n.id && m.State == members.Alive {
			names = append(names, m.Name)
		}
	}
	return names
}

// acknowledgeLeave sends kindLeaveAck to a node that has left, and stops sending to it.
func (n *Node) acknowledgeLeave(id transport.ID) {
	// Do not block. If the link is full, the leaving node waits until its timeout.
	noWait, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.endpoint.Send(noWait, id, &wire.Command{Kind: kindLeaveAck})

	n.endpoint.Leaving(id)
}
