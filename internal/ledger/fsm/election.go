package fsm

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// election adapts machine.Election to stateMachine.
type election struct {
	defaults
	machine.Election
}

func newElection(uint64, uint64) stateMachine { return &election{} }

func (x *election) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbElectionCampaign:
		x.Campaign(&c.effects, c.nextToken, c.who(), string(c.op.Key), c.op.B != 0)
	case proto.VerbElectionResign:
		x.Resign(&c.effects, c.nextToken, machine.Who{Session: c.ses.id, Req: c.op.A})
		c.answer(machine.OK, 0, 0)
	case proto.VerbElectionLeader:
		x.Load(&c.effects, c.who())
	case proto.VerbElectionObserve:
		x.Watch(&c.effects, c.who())
	default:
		c.invalid()
	}
}

func (x *election) abandon(c *call, who machine.Who) { x.Abandon(&c.effects, who) }
func (x *election) expire(c *call)                   { x.Expire(&c.effects, c.nextToken, c.ses.id) }
func (x *election) destroy(c *call)                  { c.notifyGone(); x.Destroy(&c.effects) }
