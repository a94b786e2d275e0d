package fsm

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// tupleSpace adapts tuples.Space to stateMachine.
type tupleSpace struct {
	tuples.Space
	written int // entries since settle
}

func newTupleSpace(_, floor uint64) stateMachine { return &tupleSpace{Space: *tuples.New(floor)} }

func (x *tupleSpace) apply(c *call) {
	o, out, who := &c.op, &c.recordEffects, c.who()
	version := tuples.Version{ID: o.A, Revision: o.B}

	switch o.Verb {
	case proto.VerbSpaceWrite:
		room := x.Room()
		x.Write(out, who, o.Val, c.now)
		x.written += room - x.Room()
	case proto.VerbSpaceFind, proto.VerbSpaceWatch:
		x.applyQuery(c)
	case proto.VerbSpaceRemove:
		x.Remove(out, who, version, c.now)
	case proto.VerbSpaceCancel:
		x.Cancel(out, who, o.A, c.now)
	case proto.VerbSpaceReplace:
		x.Replace(out, who, version, o.Val, c.now)
	case proto.VerbSpaceRenew:
		x.Renew(out, who, o.A, int64(o.B), c.now)
	case proto.VerbSpaceConfirm:
		x.Confirm(out, who, version, c.now)
	case proto.VerbSpaceRelease:
		x.Release(out, who, version, c.now)
	case proto.VerbSpaceExtend:
		lease, _ := binary.Uvarint(o.Val)
		x.Extend(out, who, version, int64(lease), c.now)
	case proto.VerbSpaceReceived:
		if !c.rules.Strict {
			c.invalid()
			return
		}
		x.Received(out, who, o.Val)
	case proto.VerbSpaceUnreserve:
		x.Unreserve(out, who.Session, o.A)
	default:
		c.invalid()
	}

	if !c.isStep {
		x.settle(c)
	}
}

// settle ends an operation, or the steps of a transaction.
func (x *tupleSpace) settle(c *call) {
	if x.written > 0 && c.rules.Sweeps {
		x.Sweep(&c.recordEffects, c.now, 2*x.written)
	}
	x.written = 0
	x.Settle(&c.recordEffects, c.now)
}

func (x *tupleSpace) applyQuery(c *call) {
	var q tuples.Query
	switch valid := c.parseQuery(&q, c.op.Val); {
	case valid && c.op.Verb == proto.VerbSpaceWatch:
		x.Watch(&c.recordEffects, c.who(), q.Pattern)
	case valid && (c.op.A != 0 || q.Mode == tuples.Read || q.Mode == tuples.Count): // A decides whether it may bypass the log
		if q.Mode == tuples.Take && c.takeIsConfirmed() {
			q.Mode = tuples.Receive
		}
		x.Find(&c.recordEffects, c.who(), &q, c.op.B == 0, c.now)
	default:
		c.invalid()
	}
}

// readsLeniently reports whether patterns are lenient.
func (s *State) readsLeniently() bool { return s.rules.Sweeps || s.cfg.Deliver != nil }

// parseQuery parses a query as this ledger understands it, and reports whether it is valid.
func (s *State) parseQuery(q *tuples.Query, encoded []byte) bool {
	valid := q.Parse(encoded) && q.Mode != tuples.Receive // only applyQuery sets that mode
	if s.readsLeniently() {
		q.SetLenient()
	}

	// In an old log, the flag of an exact number is malformed.
	return valid && (s.rules.Deploys || s.cfg.Deliver != nil || !q.IsExact())
}

func (x *tupleSpace) abandon(c *call, who machine.Who) { x.Abandon(&c.recordEffects, who) }

func (x *tupleSpace) removeWatcher(_ *machine.Out[Value], who machine.Who) { x.Unwatch(who) }

func (x *tupleSpace) expire(c *call) {
	x.Expire(&c.recordEffects, c.ses.id, c.now)
	x.Settle(&c.recordEffects, c.now)
}

func (x *tupleSpace) destroy(c *call) { x.Destroy(&c.recordEffects) }
func (x *tupleSpace) floor() uint64   { return x.Revision() }
func (x *tupleSpace) due() int64      { return x.Due() }

func (x *tupleSpace) tick(c *call) {
	if c.rules.Sweeps {
		x.Sweep(&c.recordEffects, c.now, c.share)
	} else {
		x.Tick(&c.recordEffects, c.now)
	}
	x.Settle(&c.recordEffects, c.now)
}

func (x *tupleSpace) elements() int                   { return x.Info().Entries }
func (x *tupleSpace) freeze(sink machine.Sink) frozen { return x.Freeze(sink) }
func (x *tupleSpace) thaw(part []byte) error          { return x.Thaw(part) }

func (x *tupleSpace) thawed() error { //nolint:unparam // freezable asks for the result
	x.Thawed()
	return nil
}

// Browse implements proto.Browser. The number of an entry is its ID.
func (x *tupleSpace) Browse(cursor uint64, visit func(key string, number uint64, v Value) bool) (next uint64) {
	const jsonTag = "j" // see package codec
	return x.Space.Browse(cursor, func(id uint64, data string) bool { return visit("", id, Value{S: jsonTag + data}) })
}

func spaceState(o *object) proto.SpaceState {
	in := o.stateMachine.(*tupleSpace).Info()
	return proto.SpaceState{
		Name: o.name, Entries: in.Entries, Claimed: in.Claimed, Waiting: in.Waiting, Watchers: in.Watchers, Indexes: in.Indexes, Bytes: in.Bytes,
	}
}

// IdleSpace reports whether a handle of the session of Do is that of a tuple space which is idle, and for
// whose change no transaction waits. It also returns the last revision.
func (s *State) IdleSpace(handle uint64) (revision uint64, idle bool) {
	if s.aloneSession == nil {
		return 0, false
	}
	o := s.aloneSession.object(handle)
	if o == nil || o.gone || o.kind != proto.KindSpace || !o.Idle() {
		return 0, false
	}
	return o.floor(), s.transactions == nil || s.transactions.stateMachine.(*transactions).conditions[o.name] == nil
}

// SkipRevisions raises the last revision of a space that IdleSpace has accepted.
func (s *State) SkipRevisions(handle, revision uint64) {
	s.aloneSession.object(handle).stateMachine.(*tupleSpace).SkipRevisions(revision)
}
