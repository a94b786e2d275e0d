package copies

// This file explains the hangs that member/abandoned_channels.go finds.

import (
	"internal/distgear/image"
	"internal/distgear/member"
)

// IsOfStartUp implements member.Guard.
func (*answerGate) IsOfStartUp(o *member.Object) bool { return ownSpine.byStart[o.Address()] != nil }

// WarnOfHang implements member.Guard.
func (*answerGate) WarnOfHang(hang member.Hang) {
	var wait string
	switch hang {
	case member.HangsAtSend:
		wait = "to send on a channel of a copy that has ended, from which no other copy receives"
	case member.HangsAtReceive:
		wait = "at a channel of a copy that has ended, and hangs if only that copy would have sent on it or closed it"
	case member.HangsForReply:
		wait = "for the reply to a value that is in a channel of a copy that has ended, from which no other copy receives"
	}

	warnOnce(image.DescribeCaller() + " has waited 5 s " + wait + adviceForHangs)
}

// adviceForHangs says that an entry records work only from then on. It cannot bring back what an earlier build has lost.
const adviceForHangs = ". That copy's goroutines and deferred calls have ended with it; " +
	"list them in inherit: in distgear.yaml, which `distgear init` writes and `distgear check` names. " +
	"That helps from the next build on; what this state has lost stays lost until the program removes it or you begin a new state"
