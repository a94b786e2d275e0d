package hub

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
)

// Nodes up to release 0.5.0 state their feature level only in beats. So the hub answers their join as if they still
// had to wait for their admission. They send the first beat immediately, and its response admits or refuses them.

// nodeTooOld returns the reason for refusing a node below proto.MinLevel.
func nodeTooOld() string {
	return fmt.Sprintf("it is below feature level %d: build it with release %s of DistGear or a later one", proto.MinLevel, proto.MinRelease)
}

// isTooOld reports whether a node that asks to join is known to be below proto.MinLevel.
func (a *authority) isTooOld(q *membership.JoinRequest) bool {
	if q.Level != 0 {
		return proto.Level(q.Level) < proto.MinLevel
	}

	// A node that was running before the hub's upgrade asks again after its beat was refused.
	m, known := a.machine.Member(q.Life)
	return known && m.Refused() && m.Reason == nodeTooOld()
}

// A node that was running before the hub's upgrade has a session with the ledger, which does not depend on its
// membership. The writer ignores the entries of such a node, so its session expires as if the node had been cut off.

// noteMember records whether the writer must ignore the sessions that have a member's name. It is called with mu held.
func (srv *ledgerServer) noteMember(m *members.Member) {
	switch {
	case m.Refused() && m.Reason == nodeTooOld():
		srv.tooOld[m.Name] = m.Life
	case !m.State.Over() && srv.tooOld[m.Name] != m.Life: // a later process has taken the name
		delete(srv.tooOld, m.Name)
	}
}

// noteMembers begins the record of noteMember for a term. It is called with mu held.
func (srv *ledgerServer) noteMembers(all []members.Member) {
	srv.tooOld = map[string]uint64{}
	slices.SortFunc(all, func(a, b members.Member) int { return cmp.Compare(a.Incarnation, b.Incarnation) })
	for i := range all {
		srv.noteMember(&all[i])
	}
}

// isFromTooOld reports whether an entry is from a node below proto.MinLevel. p is nil for an unknown session. It is
// called with mu held.
func (srv *ledgerServer) isFromTooOld(e *proto.Entry, p *liveness) bool {
	if p != nil {
		return srv.tooOld[p.node] != 0
	}
	return e.Type == proto.EntryOpen && srv.tooOld[string(e.Name)] != 0
}

// noteMember passes a change of the view on to the ledger's server.
func (t *term) noteMember(m *members.Member) {
	if t.server != nil {
		t.server.mu.Lock()
		defer t.server.mu.Unlock()
		t.server.noteMember(m)
	}
}
