package distgear

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// NodeName is the name of a node, unique in its cluster. It is an alias, so that a program need not
// import package cluster for it.
type NodeName = cluster.NodeName

// publicMember converts a member to its public type. The states of both types have the same
// numbers.
func publicMember(m *members.Member) cluster.Member {
	return cluster.Member{
		Name:        cluster.NodeName(m.Name),
		Incarnation: m.Incarnation,
		State:       cluster.State(m.State),
		Since:       m.Since,
		Labels:      m.Labels,
		Kinds:       withoutTraits(m.Kinds),
		Version:     m.Version,
		Load:        cluster.Load(m.Load),
	}
}

// Members returns an iterator over the members that the node knows now: those that are alive or
// suspect and, for a while, those that have left or were lost. Members and [Node.Watch] omit the
// short-lived nodes of `distgear --dir`.
//
// In a cluster of more than 64 nodes, Members and [Node.Watch] first ask the hub for the loads, and
// wait up to 250 ms for them.
func (n *Node) Members(ctx context.Context) iter.Seq2[cluster.Member, error] {
	return func(yield func(cluster.Member, error) bool) {
		n.refreshLoads(ctx)
		for _, m := range n.placement.Members() {
			if ctx.Err() != nil {
				yield(cluster.Member{}, context.Cause(ctx))
				return
			}
			if !m.IsCommand() && !yield(publicMember(m), nil) {
				return
			}
		}
	}
}

// Watch returns an iterator that yields the members known now, and then every change in the order
// in which the hub made it. It stops without an error when ctx ends, and with [ErrLeft] when the
// node has left. A slow watcher may miss intermediate states of a member, but never the latest.
func (n *Node) Watch(ctx context.Context) iter.Seq2[cluster.Member, error] {
	return func(yield func(cluster.Member, error) bool) {
		n.refreshLoads(ctx)
		w := n.watchers.Add(n.placement.Members)
		defer n.watchers.Remove(w)

		for {
			for _, o := range w.Take() {
				if !o.IsCommand() && !yield(publicMember(o), nil) {
					return
				}
			}

			select {
			case <-w.More:
			case <-ctx.Done():
				return
			case <-n.done:
				yield(cluster.Member{}, ErrLeft)
				return
			}
		}
	}
}

func (n *Node) refreshLoads(ctx context.Context) {
	if s := n.session.Load(); s != nil {
		s.RefreshLoads(ctx)
	}
}

// selfMember describes this node as a member. For a node that is alone it is the whole view.
func (n *Node) selfMember() *members.Member {
	return &members.Member{
		Name:        string(n.name),
		Life:        uint64(n.id),
		Incarnation: uint64(n.id),
		State:       members.Alive,
		Since:       n.since,
		Labels:      n.cfg.Labels,
		Kinds:       n.offeredKinds(),
		Version:     Version,
		Load:        n.currentLoad(),
	}
}

// currentLoad returns the load that this node reports to the hub.
func (n *Node) currentLoad() members.Load {
	l := n.meter.Read()
	l.InFlight = n.active.Count()
	for k, o := range n.offers.Load().byKind {
		if c := o.inFlight.Load(); c > 0 {
			if l.Kinds == nil {
				l.Kinds = map[string]int{}
			}
			l.Kinds[k] = int(c)
		}
	}
	return members.Load(l)
}

// rivals implements runs.Host.Rivals.
func (n *Node) rivals(event string) (rivals []*members.Member, valid bool) {
	s := n.session.Load()
	if s == nil {
		return nil, false
	}
	return s.View().Rivals(event), s.Valid(time.Now())
}

// handleMemberChange passes a change of membership to the transport and the watchers. The session
// calls it for each change, in order.
func (n *Node) handleMemberChange(m *members.Member) {
	id := transport.ID(m.Life)
	if id != n.id {
		switch m.State {
		case members.Left:
			n.endpoint.PeerLeft(id)
		case members.Lost:
			n.endpoint.PeerEnded(id)
		case members.Alive, members.Joining:
			n.endpoint.PeerRejoined(id)
		}
	}

	if id == n.id || !n.cfg.isAlone() {
		n.watchers.Notify(m)
	}
}

// handleMemberBatch follows changes that came together. It wakes what looks at all members.
func (n *Node) handleMemberBatch() {
	n.farewell.Heard("") // a Leave in progress may have one member less to wait for
	n.api.NotifyChanged()
}

// mayConnect reports whether this node may have a direct connection to another. The hub must hear
// from both, so that a node that it no longer admits loses its direct connections too.
func (n *Node) mayConnect(id transport.ID) bool {
	s := n.session.Load()
	return !n.cfg.NoDirect && s != nil && s.Valid(time.Now()) && s.LifeState(uint64(id)) == membership.LifeAlive
}

// handleSessionLapse cancels the commands that this node runs for others. From now on the hub may
// declare the node lost, and its work may be repeated or undone elsewhere (S9). Runs continue,
// since they belong to this node.
func (n *Node) handleSessionLapse() {
	n.lapses.Add(1)

	offers := n.offers.Load().byKind
	n.endpoint.CancelRunning(func(in *transport.Inbound) bool {
		o := offers[in.Kind]
		return o != nil && !o.event || isBuiltin(in.Kind) && n.api.RawHandler(in.Kind) != nil
	})
}

// mustRefuseForLapse reports whether a command would begin new work while this node's session has lapsed.
func (n *Node) mustRefuseForLapse(w *wire.Command, now time.Time) bool {
	s := n.session.Load()
	return s != nil && beginsWork(w) && !s.Valid(now)
}

// mustRefuseInbound is mustRefuseForLapse for a command of another node. One that was sent before the lapse may get its turn
// only when the node has joined again, and its step may have been undone meanwhile (S9).
func (n *Node) mustRefuseInbound(in *transport.Inbound, now time.Time) bool {
	return n.mustRefuseForLapse(&in.Command, now) || in.PredatesSession() && beginsWork(&in.Command)
}

func beginsWork(w *wire.Command) bool { return w.Flags&wire.Undo == 0 && !w.Owner.Attach }

// lapsedReport returns the report for such a command.
func lapsedReport() wire.Report {
	return fault.NeverRan(fmt.Errorf("%w: its session with the hub has lapsed", ErrNoNode), fault.Refused)
}

// A Target selects the node on which a command runs. The zero value is Any().
type Target struct{ to membership.Target }

// On targets the node with the given name.
//
// A node that is alone matches every name and all labels, so that a program written for a cluster
// also runs in one process. If it has a [Config.Name] or [Config.Labels], it is meant to be one node of several, and
// matches only its own name and labels.
func On(name cluster.NodeName) Target { return Target{membership.Target{Name: name}} }

// Any targets the least loaded live node that handles the command's kind and has all the labels,
// each given as "key=value".
func Any(labels ...string) Target { return Target{membership.Target{Labels: labels}} }

// String returns the target as the records of runs show it.
func (t Target) String() string { return t.to.String() }

// newPlacement returns the map by which this node chooses the nodes for its commands.
func (n *Node) newPlacement(standsForAll bool) *membership.Placer {
	p := &membership.Placer{
		Here:     membership.Place{Node: n.name, Life: n.id},
		Labels:   n.cfg.Labels,
		Self:     n.selfMember,
		Draining: n.draining.Load,
		View: func() membership.PlaceView {
			if s := n.session.Load(); s != nil {
				return s.View()
			}
			return nil
		},
		Offers: func(kind string) bool { return n.offers.Load().byKind[kind] != nil },
		Load:   n.active.Count,
		Sent:   func(id transport.ID) int { return n.endpoint.Load(id) },
		Choosing: func() {
			if s := n.session.Load(); s != nil {
				s.NotePlacement()
			}
		},
		IsAlone:    n.cfg.isAlone(),
		MatchesAll: n.cfg.isAlone() && standsForAll,
	}
	if n.api.Keys != nil {
		p.HasKey = n.api.MaySendTo
	}
	return p
}
