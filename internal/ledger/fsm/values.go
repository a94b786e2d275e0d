package fsm

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// counter adapts machine.Counter to stateMachine.
type counter struct {
	defaults
	machine.Counter
}

func newCounter(uint64, uint64) stateMachine { return &counter{} }

func (x *counter) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbCounterLoad:
		x.Load(&c.effects, c.who())
	case proto.VerbCounterAdd:
		x.Add(&c.effects, c.who(), int64(c.op.A)+c.reservationGap(x.Value()))
	case proto.VerbCounterStore:
		x.Store(&c.effects, c.who(), int64(c.op.A))
	case proto.VerbCounterCompareAndSet:
		x.CompareAndSet(&c.effects, c.who(), int64(c.op.A), int64(c.op.B))
	default:
		c.invalid()
	}
}

func (x *counter) abandon(*call, machine.Who) {}
func (x *counter) expire(*call)               {}
func (x *counter) destroy(c *call)            { c.notifyGone(); x.Destroy(&c.effects) }

// topic adapts machine.Topic to stateMachine.
type topic struct {
	defaults
	machine.Topic[Value]
}

func newTopic(_, floor uint64) stateMachine { return &topic{Topic: *machine.NewTopic[Value](floor)} }

func (x *topic) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbTopicPublish:
		x.Publish(&c.valueEffects, c.who(), c.value())
	case proto.VerbTopicSubscribe:
		x.Subscribe(&c.valueEffects, c.who())
	case proto.VerbTopicUnsubscribe:
		x.Unsubscribe(&c.valueEffects, machine.Who{Session: c.ses.id, Req: c.op.A})
	default:
		c.invalid()
	}
}

func (x *topic) removeWatcher(out *machine.Out[Value], who machine.Who) { x.Unsubscribe(out, who) }

func (x *topic) abandon(*call, machine.Who) {}
func (x *topic) expire(c *call)             { x.Expire(&c.valueEffects, c.ses.id) }
func (x *topic) destroy(c *call)            { c.notifyGone(); x.Destroy(&c.valueEffects) }
func (x *topic) floor() uint64              { return x.Last() }
