package fsm

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// lock adapts machine.Lock to stateMachine.
type lock struct {
	defaults
	machine.Lock
}

func newLock(uint64, uint64) stateMachine { return &lock{} }

func (c *call) at() machine.At { return machine.At{Now: c.now, Next: c.nextToken} }

func (x *lock) apply(c *call)              { x.Do(&c.effects, c.who(), c.at(), proto.DecodeLockOp(&c.op)) }
func (x *lock) abandon(*call, machine.Who) {}
func (x *lock) expire(c *call)             { x.Expire(&c.effects, c.at(), c.ses.id) }
func (x *lock) destroy(c *call)            { c.notifyGone(); x.Lock = machine.Lock{} } // that includes holders and waiters

// Restore implements stateMachine.
func (x *lock) Restore(b []byte) error {
	l, err := machine.ParseLock(b)
	if err == nil {
		x.Lock = *l
	}
	return err
}
