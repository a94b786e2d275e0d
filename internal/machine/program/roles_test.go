package program

import (
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func inPhase(p protocol.Phase) *protocol.Message {
	return &protocol.Message{Kind: protocol.Role, Count: uint64(p)}
}

// standBy adds a copy that wants to be the active one. Its number is one more than its session.
func (f *stateFixture) standBy(session machine.Session, build string) {
	var body protocol.Writer
	body.Candidate(protocol.Candidate{Build: build, Door: []byte{byte(session)}})
	f.attach(session)
	f.send(session, &protocol.Message{Kind: protocol.Role, Count: uint64(protocol.Starting), Body: body}, inPhase(protocol.StandsBy))
}

// expectTurn checks which of the sessions has been given the turn since the last call. 0 means none.
func (f *stateFixture) expectTurn(want machine.Session) {
	f.t.Helper()
	f.settle()

	var got machine.Session
	for session, stream := range f.streams {
		for ; len(stream) > 0; stream = stream[protocol.FrameSize(stream):] {
			if protocol.Kind(stream[protocol.HeaderSize]) != protocol.Enter {
				continue
			}
			if got != 0 {
				f.t.Fatalf("the sessions %d and %d have both got the turn", got, session)
			}
			got = session
		}
	}
	if clear(f.streams); got != want {
		f.t.Fatalf("session %d has got the turn, want %d", got, want)
	}
}

func TestRoles_TheLastStandbyTakesOverOnceTheActiveCopyIsLost(t *testing.T) {
	f := newStateFixture(t, 1)
	f.standBy(1, "a")
	f.expectTurn(1)
	f.standBy(2, "a")
	f.standBy(3, "a")
	f.attach(4) // it has started later, and is not ready

	// A dismissed copy may answer until its lease is over.
	f.End(1, 2, "")
	f.expectTurn(0)

	f.Detach(1)
	f.expectTurn(3)
	if roles := f.Roles(); roles.Active != 4 || roles.Standbys != 1 {
		t.Errorf("the roles are %+v", roles)
	}
}

func TestRoles_ABuildThatDiesOnTakingOverIsPassedOver(t *testing.T) {
	for name, c := range map[string]struct {
		last protocol.Phase
		next machine.Session
	}{"at once": {protocol.TakesOver, 2}, "soon": {protocol.Serves, 2}, "later": {protocol.Settled, 3}, "in good order": {protocol.Drains, 3}} {
		t.Run(name, func(t *testing.T) {
			f := newStateFixture(t, 1)
			f.standBy(1, "new")
			f.expectTurn(1)
			f.standBy(2, "old")
			f.standBy(3, "new")

			f.send(1, inPhase(c.last))
			f.Detach(1)
			f.expectTurn(c.next)

			// The build is not barred.
			f.Detach(c.next)
			f.expectTurn(5 - c.next)
		})
	}
}

func TestRoles_AStateChangesItsModeInBothDirections(t *testing.T) {
	enter, leaveTurn := &protocol.Message{Kind: protocol.Enter}, &protocol.Message{Kind: protocol.Enter, Write: true}
	f := newStateFixture(t, 1)
	f.join(1)
	f.standBy(2, "one")
	f.expectTurn(0)
	f.Detach(1)
	f.expectTurn(2)

	// Copies that serve all at once wait for the active one, also if one of them leaves.
	f.standBy(3, "one")
	for _, session := range []machine.Session{4, 5, 6} {
		f.attach(session)
		f.send(session, enter)
	}
	f.Detach(4)
	f.expectTurn(0)

	// They have started last, so the standby goes on waiting.
	f.Detach(2)
	f.expectTurn(5)
	f.send(5, leaveTurn)
	f.expectTurn(6)
	f.Detach(5)
	f.expectTurn(0)
	f.Detach(6)
	f.expectTurn(3)
	if !f.HasRoots() {
		t.Error("the state has lost its roots")
	}
}

func TestRoles_HandOverNeedsAStandby(t *testing.T) {
	f := newStateFixture(t, 1)
	f.standBy(1, "a")
	if f.HandOver() {
		t.Error("the only copy is asked to hand over")
	}

	f.standBy(2, "a")
	f.expectTurn(1)
	if !f.HandOver() {
		t.Error("the handover is refused")
	}
	f.expect(1, protocol.Role)
	f.expect(2)
}

func TestRoles_AStandbyCannotTakeTheRole(t *testing.T) {
	f := newStateFixture(t, 1)
	f.standBy(1, "a")
	f.standBy(2, "a")
	f.standBy(3, "a")

	f.send(2, inPhase(protocol.Serves))
	f.expectNotice(2, Ended, "went from phase 2 to phase 4")
	f.send(3, &protocol.Message{Kind: protocol.Enter})
	f.expectNotice(3, Ended, "wants to serve alone")
}
