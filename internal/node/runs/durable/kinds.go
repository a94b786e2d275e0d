package durable

import (
	"github.com/distgear/distgear/internal/ledger/proto"
)

// Knowledge is what the cluster remembers of a kind of command.
type Knowledge uint8

// The degrees of knowledge.
const (
	NeverHandled Knowledge = iota
	MaybeHandled           // the ledger cannot tell
	OnceHandled
)

// Knows asks the ledger whether a member has ever handled a kind. This node may have joined after the last
// such member left.
func (c *Client) Knows(kind string) Knowledge {
	if c.node.Ledger.Alone() {
		return NeverHandled
	}
	if _, known := c.knownKinds.Load(kind); known {
		return OnceHandled
	}

	answer, err := c.request(c.exec.Context(), proto.Op{A: proto.RunsKnowKind, Key: []byte(kind)})
	switch {
	case err != nil, answer.Num == proto.KindMaybeKnown: // a run must not fail because the ledger has not answered
		return MaybeHandled
	case answer.Num == proto.KindKnown:
		c.knownKinds.Store(kind, true)
		return OnceHandled
	}
	return NeverHandled
}
