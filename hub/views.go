package hub

import (
	"maps"
	"time"

	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// maxViewsInFlight is how many nodes get their first view at the same time. If a fleet got them all
// at once, the hub would buffer a view for each node, and beats would wait behind the views until
// their nodes were lost.
const maxViewsInFlight = 16

// firstViews holds the requests of nodes that have no view, or a very old one. The authority's loop owns it.
type firstViews struct {
	waiting  []viewRequest        // oldest first
	inFlight map[uint64]time.Time // by life: when the view was sent; the node's next beat confirms it
	encoded  []byte               // the Update with all members; nil after a change and after a tick
}

type viewRequest struct {
	in *transport.Inbound
	at time.Time
}

// handleCompactView answers a request for an Update, or queues it for sendFirstViews if it needs all
// members.
func (a *authority) handleCompactView(in *transport.Inbound, q membership.ViewRequest, now time.Time) {
	if r := a.changes(q); r.Partial {
		in.Reply(wire.Report{Outcome: wire.OK, Over: true, Payload: a.encodeView(r)})
		return
	}
	a.views.waiting = append(a.views.waiting, viewRequest{in, now})
}

// sendFirstViews answers as many waiting requests as may be in flight.
func (a *authority) sendFirstViews() {
	v := &a.views
	for len(v.waiting) > 0 && len(v.inFlight) < maxViewsInFlight {
		q := v.waiting[0]
		v.waiting[0], v.waiting = viewRequest{}, v.waiting[1:]
		if time.Since(q.at) > max(a.cfg.TTL, time.Second) { // the node has asked again, or has ended
			q.in.Reply(neverRan("too many nodes ask for the view"))
			continue
		}

		if v.encoded == nil {
			v.encoded = a.encodeView(a.view(membership.ViewRequest{}))
		}
		v.inFlight[uint64(q.in.From())] = time.Now()
		q.in.Reply(wire.Report{Outcome: wire.OK, Over: true, Payload: v.encoded})
	}
}

// expire stops waiting for the confirmation of views that were sent before a time, and drops the
// encoded view, whose loads are getting old.
func (v *firstViews) expire(before time.Time) {
	maps.DeleteFunc(v.inFlight, func(_ uint64, sent time.Time) bool { return sent.Before(before) })
	v.encoded = nil
}

// viewPart is the whole view, or the changes since the version that was asked for.
type viewPart struct {
	Version uint64
	Members []members.Member
	Partial bool // Changes is set instead of Members
	Changes []members.Changed
}

// changes returns the stored changes after q.Since. Partial is false if they are not available.
func (a *authority) changes(q membership.ViewRequest) (r viewPart) {
	r.Version = a.roster.Version()
	if q.Hub == a.term.ledgerID && q.Since != 0 {
		r.Changes, r.Partial = a.roster.Since(q.Since)
	}
	for i := range r.Changes {
		a.setLoad(&r.Changes[i].Member)
	}
	return r
}

// view returns the changes after q.Since or, if they are not available, all members.
func (a *authority) view(q membership.ViewRequest) viewPart {
	r := a.changes(q)
	if r.Partial {
		return r
	}

	r.Members = a.roster.Members()
	for i := range r.Members {
		a.setLoad(&r.Members[i])
	}
	return r
}

func (a *authority) encodeView(r viewPart) []byte {
	u := membership.Update{Hub: a.term.ledgerID, Term: a.term.number, Version: r.Version, Whole: !r.Partial}
	for i := range r.Changes {
		c := &r.Changes[i]
		u.Changes = append(u.Changes, membership.Change{Version: c.Version, Dropped: c.Dropped, Member: &c.Member})
	}
	for i := range r.Members {
		u.Changes = append(u.Changes, membership.Change{Version: r.Version, Member: &r.Members[i]})
	}
	return u.Encode()
}

// setLoad gives a stored member the load of its last beat.
func (a *authority) setLoad(m *members.Member) {
	if current, ok := a.machine.Member(m.Life); ok && current.Incarnation == m.Incarnation {
		m.Load = current.Load
	}
}

// loads answers the query in a beat, which may be nil.
func (a *authority) loads(q *membership.LoadQuery) (data []byte, at uint64) {
	if q == nil {
		return nil, 0
	}

	since := q.Since
	if q.Term != a.term.number {
		since = 0
	}
	return membership.AppendLoads(nil, a.machine.LoadsSince(since, q.Whole), q.Whole), a.machine.LoadsAt()
}
