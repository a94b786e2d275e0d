package hub

import (
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/membership"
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
