package fsm

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// transactions is the one object of KindTransactions. Its state is the transactions that wait until
// something that they have read changes.
//
// A change of an object checks only the conditions on that object, of a map only those on the key, and of
// a tuple space only those whose pattern matches a changed entry.
type transactions struct {
	defaults
	waits      map[machine.Who]*wait
	conditions map[string]conditionsByKey // by the name of their object
}

// conditionsByKey has the conditions on a map by their keys, and those on other objects under "".
type conditionsByKey map[string]map[*condition]struct{}

// A wait is a VerbAwaitChange whose conditions all hold.
type wait struct {
	who        machine.Who
	conditions []condition
}

type condition struct {
	wait   *wait
	object string
	op     proto.Op
	query  tuples.Query // parsed from op, if that has one
}

// lenientQuery is in op.B of a condition on a space that has begun to wait when patterns were lenient. A wait
// keeps its meaning when the level rises.
const lenientQuery = 1

func (c *condition) key() string {
	if c.op.Verb == proto.IfMapRevision {
		return string(c.op.Key)
	}
	return ""
}

func newTransactions(uint64, uint64) stateMachine {
	return &transactions{waits: map[machine.Who]*wait{}, conditions: map[string]conditionsByKey{}}
}

func (x *transactions) apply(c *call) {
	switch c.op.Verb {
	case proto.VerbTransact:
		c.transact()
	case proto.VerbAwaitChange:
		x.awaitChange(c)
	default:
		c.invalid()
	}
}

func (x *transactions) awaitChange(c *call) {
	c.op.Val = slices.Clone(c.op.Val) // the conditions point into it
	steps, verdict := c.parseSteps()
	defer clear(steps)

	c.sweepBeforeSteps(steps)
	w := &wait{who: c.who()}
	changed := verdict == proto.Destroyed
	for _, st := range steps {
		if !st.op.Verb.IsCondition() {
			verdict = proto.Malformed
			break
		}
		changed = changed || !c.holds(st.obj, &st.op)
		if st.op.Verb == proto.IfSpaceAnswers {
			if st.op.B = 0; c.readsLeniently() {
				st.op.B = lenientQuery
			}
		}
		w.conditions = append(w.conditions, condition{wait: w, object: st.obj.name, op: st.op})
	}

	switch {
	case changed:
		c.answer(machine.OK, 0, 0)
	case verdict != proto.Applied || len(steps) == 0 || c.op.Req == 0:
		c.invalid()
	default:
		x.add(w)
	}
}

func (x *transactions) add(w *wait) {
	x.remove(w.who)
	x.waits[w.who] = w

	for i := range w.conditions {
		c := &w.conditions[i]
		if c.op.Verb == proto.IfSpaceAnswers {
			c.query.Parse(c.op.Val) // it has held, so it is valid
			if c.op.B == lenientQuery {
				c.query.SetLenient()
			}
		}

		if x.conditions[c.object] == nil {
			x.conditions[c.object] = conditionsByKey{}
		}
		byKey := x.conditions[c.object]
		if byKey[c.key()] == nil {
			byKey[c.key()] = map[*condition]struct{}{}
		}
		byKey[c.key()][c] = struct{}{}
	}
}

// remove removes a wait, and reports whether there was one.
func (x *transactions) remove(who machine.Who) bool {
	w := x.waits[who]
	if w == nil {
		return false
	}
	delete(x.waits, who)

	for i := range w.conditions {
		c := &w.conditions[i]
		byKey := x.conditions[c.object]
		if delete(byKey[c.key()], c); len(byKey[c.key()]) == 0 {
			delete(byKey, c.key())
		}
		if len(byKey) == 0 {
			delete(x.conditions, c.object)
		}
	}
	return true
}

// wakeTransactions answers the waits whose conditions on an object c.op has made false.
func (c *call) wakeTransactions(changed *object) {
	if c.transactions == nil || changed == nil {
		return
	}
	x := c.transactions.stateMachine.(*transactions)
	byKey := x.conditions[changed.name]
	isSpace := changed.kind == proto.KindSpace && !changed.gone
	if len(byKey) == 0 || c.op.ReadOnly() || isSpace && c.recordEffects.Unchanged() {
		return
	}

	var woken []machine.Who
	check := func(conditions map[*condition]struct{}) {
		for cond := range conditions {
			if isSpace && !c.recordEffects.Touches(&cond.query.Pattern) {
				continue
			}
			if changed.gone || cond.op.Verb.Kind() != changed.kind || !c.stillHolds(changed, cond) {
				woken = append(woken, cond.wait.who)
			}
		}
	}
	if c.op.Verb.Kind() == proto.KindMap && c.op.Verb != proto.VerbMapClear {
		check(byKey[string(c.op.Key)])
	} else {
		for _, conditions := range byKey {
			check(conditions)
		}
	}

	slices.SortFunc(woken, compareWhos)
	for _, who := range slices.Compact(woken) {
		c.beforeChange(c.transactions)
		x.remove(who)
		c.output = proto.Output{Code: machine.OK}
		c.emit(who, &c.output, "")
	}
}

// stillHolds is holds for the condition of a wait, which has held before c.op.
func (c *call) stillHolds(changed *object, cond *condition) bool {
	if x, ok := changed.stateMachine.(*tupleSpace); ok {
		return x.StillAnswers(&c.recordEffects, &cond.query, cond.op.A, cond.op.Key)
	}
	return c.holds(changed, &cond.op)
}

func compareWhos(a, b machine.Who) int {
	return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.Req, b.Req))
}

func (x *transactions) abandon(c *call, who machine.Who) {
	if x.remove(who) {
		c.effects.Emit(who, machine.Refused, 0)
	}
}

func (x *transactions) expire(c *call) {
	for who := range x.waits {
		if who.Session == c.ses.id {
			x.remove(who)
		}
	}
}

func (x *transactions) destroy(c *call) {
	for _, who := range slices.SortedFunc(maps.Keys(x.waits), compareWhos) {
		x.remove(who)
		c.effects.Emit(who, machine.Gone, 0)
	}
}

// Idle implements stateMachine.
func (x *transactions) Idle() bool { return len(x.waits) == 0 }

// AppendBinary implements stateMachine.
func (x *transactions) AppendBinary(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(x.waits)))
	for _, who := range slices.SortedFunc(maps.Keys(x.waits), compareWhos) {
		conditions := x.waits[who].conditions
		b = binary.AppendUvarint(machine.AppendWho(b, who), uint64(len(conditions)))
		for i := range conditions {
			b = binenc.AppendBytes(binenc.AppendBytes(b, conditions[i].object), proto.AppendOp(nil, &conditions[i].op))
		}
	}
	return b
}

// Restore implements stateMachine.
func (x *transactions) Restore(b []byte) error {
	r := binenc.NewReader(slices.Clone(b))
	for range r.Count(3) {
		w := &wait{who: machine.ReadWho(&r)}
		for range r.Count(2) {
			c := condition{wait: w, object: r.Text()}
			if e := proto.EntryWithOps(r.Bytes()); !e.Next(&c.op) || !c.op.Verb.IsCondition() {
				return machine.ErrMalformed
			}
			w.conditions = append(w.conditions, c)
		}
		x.add(w)
	}

	if !r.End() {
		return machine.ErrMalformed
	}
	return nil
}
