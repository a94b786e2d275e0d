package fsm

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// semaphore adapts machine.Semaphore to stateMachine.
type semaphore struct {
	defaults
	machine.Semaphore
	askedSizes
	size int64
}

func newSemaphore(param, _ uint64) stateMachine { return &semaphore{size: int64(param)} }

func (x *semaphore) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbSemaphoreAcquire:
		x.Acquire(&c.effects, c.who(), x.size, int64(c.op.A), c.op.B != 0)
		x.assignTokens(c)
	case proto.VerbSemaphoreRelease:
		x.Release(&c.effects, c.who(), int64(c.op.A))
		x.assignTokens(c) // the answer to the release gets one too, which means nothing
	default:
		c.invalid()
	}
}

// assignTokens gives a token to each grant among the effects.
func (x *semaphore) assignTokens(c *call) {
	for i := range c.effects.Effects {
		if e := &c.effects.Effects[i]; e.Code == machine.OK {
			e.Aux = c.nextToken()
		}
	}
}

func (x *semaphore) abandon(c *call, who machine.Who) { x.Abandon(&c.effects, who); x.assignTokens(c) }
func (x *semaphore) destroy(c *call)                  { c.notifyGone(); x.Destroy(&c.effects) }

func (x *semaphore) expire(c *call) {
	c.withdrawSize(x)
	x.Expire(&c.effects, c.ses.id)
	x.assignTokens(c)
}

// barrier adapts machine.Barrier to stateMachine.
type barrier struct {
	defaults
	machine.Barrier
	parties int
}

func newBarrier(param, floor uint64) stateMachine {
	return &barrier{Barrier: *machine.NewBarrier(floor), parties: int(param)}
}

func (x *barrier) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbBarrierAwait:
		x.Await(&c.effects, c.who(), x.parties, c.op.A != 0)
	case proto.VerbBarrierTrip:
		x.Trip(&c.effects, machine.Who{Session: c.ses.id, Req: c.op.A}, c.op.B != 0)
	case proto.VerbBarrierReset:
		x.Reset(&c.effects, c.who())
	default:
		c.invalid()
	}
}

func (x *barrier) abandon(c *call, who machine.Who) { x.Abandon(&c.effects, who) }
func (x *barrier) expire(c *call)                   { x.Expire(&c.effects, c.ses.id) }
func (x *barrier) destroy(c *call)                  { c.notifyGone(); x.Destroy(&c.effects) }
func (x *barrier) floor() uint64                    { return x.Generation() }

// latch adapts machine.Latch to stateMachine.
type latch struct {
	defaults
	machine.Latch
	count int64
}

func newLatch(param, _ uint64) stateMachine { return &latch{count: int64(param)} }

func (x *latch) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbLatchCountDown:
		x.CountDown(&c.effects, c.who(), x.count, string(c.op.Key))
	case proto.VerbLatchWait:
		x.Wait(&c.effects, c.who(), x.count)
	case proto.VerbLatchLoad:
		if x.Missing() == 0 && !x.Open() { // the machine has not been given the count yet
			c.answer(machine.OK, uint64(x.count), 0)
			return
		}
		x.Load(&c.effects, c.who())
	default:
		c.invalid()
	}
}

func (x *latch) abandon(c *call, who machine.Who) { x.Abandon(&c.effects, who) }
func (x *latch) expire(c *call)                   { x.Expire(&c.effects, c.ses.id) }
func (x *latch) destroy(c *call)                  { x.Destroy(&c.effects) }

// waitGroup adapts machine.WaitGroup to stateMachine.
type waitGroup struct {
	defaults
	machine.WaitGroup
}

func newWaitGroup(uint64, uint64) stateMachine { return &waitGroup{} }

func (x *waitGroup) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbWaitGroupAdd:
		x.Add(&c.effects, c.who(), int64(c.op.A))
	case proto.VerbWaitGroupWait:
		x.Wait(&c.effects, c.who())
	default:
		c.invalid()
	}
}

func (x *waitGroup) abandon(c *call, who machine.Who) { x.Abandon(&c.effects, who) }
func (x *waitGroup) expire(c *call)                   { x.Expire(&c.effects, c.ses.id) }
func (x *waitGroup) destroy(c *call)                  { x.Destroy(&c.effects) }

// notifyGone notifies every session that has the object open that it is gone, along with anything
// the session held of it. It must be called before the waiters are answered.
func (c *call) notifyGone() {
	ids := make([]machine.Session, 0, c.obj.numOpeners())
	c.obj.eachOpener(func(ses *session, _ uint64) {
		if c.sessions[ses.id] == ses { // endSession deletes a session before it closes its objects
			ids = append(ids, ses.id)
		}
	})

	slices.Sort(ids) // all replicas must have the same outputs
	for _, id := range ids {
		c.effects.Emit(machine.Who{Session: id}, machine.Gone, 0)
	}
}
