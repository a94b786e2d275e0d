package fsm

import (
	"math"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// sharedMap adapts machine.Map to stateMachine.
type sharedMap struct {
	machine.Map[Value]
	counted budgetShare
}

func newMap(_, floor uint64) stateMachine {
	x := &sharedMap{Map: *machine.NewMap[Value](floor)}
	x.SetCodec(&valueCodec)
	return x
}

var valueCodec = machine.Codec[Value]{
	Encode: func(v Value) string { return v.S },
	Decode: func(s string) Value { return Value{S: s} },
}

func (x *sharedMap) apply(c *call) {
	o, who := &c.op, c.who()
	switch o.Verb {
	case proto.VerbMapLoad:
		x.Load(&c.valueEffects, who, string(o.Key), o.A != 0)
	case proto.VerbMapStore:
		x.Store(&c.valueEffects, who, string(o.Key), c.value(), c.now, int64(o.B))
	case proto.VerbMapLoadOrStore:
		x.LoadOrStore(&c.valueEffects, who, string(o.Key), c.value(), c.now, int64(o.B))
	case proto.VerbMapCompareAndSwap:
		x.CompareAndSwap(&c.valueEffects, who, string(o.Key), o.A, c.value(), c.now, int64(o.B))
	case proto.VerbMapDelete:
		x.Delete(&c.valueEffects, who, string(o.Key), o.A)
	case proto.VerbMapClear:
		x.Clear(&c.valueEffects, who)
	case proto.VerbMapLen:
		x.Len(&c.valueEffects, who)
	case proto.VerbMapRange:
		c.rangePage(x.Range)
	case proto.VerbMapWatch:
		x.Watch(&c.valueEffects, who, string(o.Key), o.A != 0)
	case proto.VerbMapUnwatch:
		x.Unwatch(&c.valueEffects, machine.Who{Session: who.Session, Req: o.A})
		c.valueEffects.Effects[len(c.valueEffects.Effects)-1].To = who // answer the request that ends the watch; its caller forgets the watcher
	case proto.VerbMapDrop:
		x.Drop(who.Session, string(o.Key))
	case proto.VerbMapTimeLeft:
		x.TTL(&c.valueEffects, who, string(o.Key), c.now)
	default:
		c.invalid()
	}
}

// An answer with several values ends once it has pageSize bytes, so that it fits in an outbox. The
// size is checked every pageStep values.
const (
	pageSize = 1 << 20
	pageStep = 8 // a value has a bit less than 1 MiB at most
)

// rangePage answers a VerbMapRange by calls of Map.Range, limited to about pageSize bytes.
func (c *call) rangePage(read func(out *machine.Out[Value], who machine.Who, cursor uint64, limit int)) {
	out, who, cursor, most := &c.valueEffects, c.who(), c.op.A, int(min(c.op.B, 10_000))
	if most == 0 {
		out.Emit(who, machine.Invalid, 0)
		return
	}

	first, size := len(out.Effects), 0
	for {
		n := len(out.Effects)
		read(out, who, cursor, min(most, pageStep))
		last := len(out.Effects) - 1
		cursor = out.Effects[last].Num
		out.Effects = out.Effects[:last]
		for _, e := range out.Effects[n:] {
			size += len(e.Key) + len(e.Val.S)
		}
		most -= last - n
		if cursor == 0 || last == n || most <= 0 || size >= pageSize {
			break
		}
	}

	n := len(out.Effects)
	for i := first; i < n; i++ {
		out.Effects[i].Aux = uint64(n - i)
	}
	out.Emit(who, machine.OK, cursor)
}

func (x *sharedMap) abandon(*call, machine.Who) {}

func (x *sharedMap) removeWatcher(out *machine.Out[Value], who machine.Who) { x.Unwatch(out, who) }

func (x *sharedMap) expire(c *call)  { x.Expire(&c.valueEffects, c.ses.id) }
func (x *sharedMap) destroy(c *call) { x.Destroy(&c.valueEffects) }
func (x *sharedMap) floor() uint64   { return x.Revision() }
func (x *sharedMap) due() int64      { return x.Due() }

func (x *sharedMap) tick(c *call) {
	most := math.MaxInt
	if c.rules.Sweeps {
		most = c.share
	}
	x.Sweep(&c.valueEffects, c.now, most)
}

// AppendBinary implements stateMachine.
func (x *sharedMap) AppendBinary(b []byte) []byte { return x.Map.AppendBinary(b, appendValue) }

// Restore implements stateMachine.
func (x *sharedMap) Restore(b []byte) error { return x.Map.Restore(b, parseValue) }

func (x *sharedMap) elements() int { return x.Slots() + x.Cachers() }

func (x *sharedMap) freeze(sink machine.Sink) frozen { return x.Freeze(sink, appendValue) }

func (x *sharedMap) thaw(part []byte) error { return x.Thaw(part, parseValue) }

func (x *sharedMap) thawed() error { return x.Thawed() }

func appendValue(b []byte, v Value) []byte { return append(b, v.S...) }

func parseValue(b []byte) (Value, error) { return Value{S: string(b)}, nil }

// maxItems is how many items a queue without a capacity may hold.
const maxItems = 10_000_000

// queue adapts machine.Queue to stateMachine.
type queue struct {
	defaults
	machine.Queue[Value]
	askedSizes
	bound   machine.Bound
	counted budgetShare
}

func newQueue(param, _ uint64) stateMachine {
	x := &queue{bound: machine.Bound{Capacity: int(min(param, maxItems)), Limit: maxItems}}
	x.SetCodec(&valueCodec)
	return x
}

func (x *queue) apply(c *call) {
	o, who := &c.op, c.who()
	switch o.Verb {
	case proto.VerbQueuePut:
		x.Put(&c.valueEffects, who, c.value(), x.bound, o.B == 0)
	case proto.VerbQueueTake:
		x.take(c, int(min(o.A, maxItems)), o.B == 0)
	case proto.VerbQueueDrain:
		most := int(min(o.A, maxItems))
		if most == 0 {
			most = maxItems
		}
		x.take(c, most, false)
	case proto.VerbQueueConfirm, proto.VerbQueueRelease, proto.VerbQueuePutBack:
		x.endClaim(c)
	case proto.VerbQueuePreview:
		x.preview(c)
	case proto.VerbQueuePeek:
		x.Peek(&c.valueEffects, who)
	case proto.VerbQueueLen:
		x.Len(&c.valueEffects, who)
	case proto.VerbQueuePeekAt:
		x.peekAt(c)
	case proto.VerbQueueExchange:
		if !c.isStep {
			c.invalid()
			return
		}
		x.exchange(c)
	case proto.VerbQueueTransfer:
		to := c.ses.object(o.A)
		if to == nil || to.kind != proto.KindQueue {
			c.invalid()
			return
		}
		if to.gone {
			c.answer(machine.Gone, 0, 0)
			return
		}

		c.beforeChange(to)
		t := to.stateMachine.(*queue)
		machine.Transfer(&c.valueEffects, &x.Queue, &t.Queue, who, t.bound, o.B == 0)
		c.wakeTransactions(to)
	default:
		c.invalid()
	}
}

// abandon also cancels a Transfer's wait at its destination queue, whose handle is in B.
func (x *queue) abandon(c *call, who machine.Who) {
	n := len(c.valueEffects.Effects)
	x.Abandon(&c.valueEffects, who)
	if to := c.ses.object(c.op.B); to != nil && to.kind == proto.KindQueue && !to.gone && len(c.valueEffects.Effects) == n {
		c.beforeChange(to)
		to.stateMachine.(*queue).Abandon(&c.valueEffects, who)
	}
}

func (x *queue) expire(c *call)  { c.withdrawSize(x); x.Expire(&c.valueEffects, c.ses.id) }
func (x *queue) destroy(c *call) { x.Destroy(&c.valueEffects) }

// AppendBinary implements stateMachine.
func (x *queue) AppendBinary(b []byte) []byte { return x.Queue.AppendBinary(b, appendValue) }

// Restore implements stateMachine.
func (x *queue) Restore(b []byte) error { return x.Queue.Restore(b, parseValue) }

func (x *queue) elements() int { return x.Length() }

func (x *queue) freeze(sink machine.Sink) frozen { return x.Freeze(sink, appendValue) }

func (x *queue) thaw(part []byte) error { return x.Thaw(part, parseValue) }

func (x *queue) thawed() error { return x.Thawed() }
