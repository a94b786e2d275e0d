package fsm

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// A step is a condition or an operation of a transaction, with its object.
type step struct {
	op     proto.Op
	obj    *object
	byName bool // see proto.VerbTransact
}

// transact handles VerbTransact. It checks every step before it applies the first, so no step fails
// halfway (docs/adr/transactions.md).
func (c *call) transact() {
	steps, verdict := c.parseSteps()
	defer clear(steps)

	failed := len(steps)
	if verdict == proto.Applied {
		c.sweepBeforeSteps(steps)
		failed, verdict = c.checkSteps(steps)
	}
	if verdict == proto.Applied {
		c.applySteps(steps)
	}
	c.answer(machine.Done, uint64(failed), uint64(verdict))
}

// parseSteps returns the steps of c.op. Unless the verdict is Applied, it is about the step that
// follows them. A name that does not exist gets a new object, which is not registered yet.
func (c *call) parseSteps() (steps []step, verdict proto.Verdict) {
	steps = c.steps[:0]
	defer func() { c.steps = steps }()

	var named *object
	var created map[string]*object
	for e := proto.EntryWithOps(c.op.Val); !e.Empty(); {
		var st step
		if !e.Next(&st.op) {
			return steps, proto.Malformed
		}

		if st.op.Verb == proto.VerbOpen {
			name, kind := string(st.op.Key), proto.Kind(st.op.A)
			if named = c.names[name]; named == nil {
				named = created[name]
			}
			switch {
			case name == "" || !kind.Known() || kind == proto.KindTransactions || name == proto.TransactionsName:
				return steps, proto.Malformed
			case named == nil:
				if created == nil {
					created = map[string]*object{}
				}
				named = c.newObject(name, kind, st.op.B)
				created[name] = named
			case named.kind != kind, kind == proto.KindCounter && named.param != st.op.B: // the parameter marks a Once
				return steps, proto.OtherKind
			}
			st.op.Handle = 0
		}

		st.obj, st.byName = named, st.op.Handle == 0
		if !st.byName {
			st.obj = c.ses.object(st.op.Handle)
		}
		switch {
		case st.obj == nil && !st.byName, st.obj != nil && st.obj.gone:
			return steps, proto.Destroyed
		case st.obj == nil, st.op.Verb != proto.VerbOpen && st.op.Verb.Kind() != st.obj.kind:
			return steps, proto.Malformed
		}
		steps = append(steps, st)
	}
	return steps, proto.Applied
}

// A draft is what the steps that were checked will do to the objects.
type draft struct {
	growth  map[*object]int // of queues, spaces and executors
	tasks   map[draftedTask]work.Identity
	signals map[draftedTask]*draftedSignals
	touched map[touchedEntry]bool
}

type touchedEntry struct {
	space *object
	id    uint64
}

// grow adds to the growth of an object, and returns that.
func (d *draft) grow(o *object, n int) int {
	if d.growth == nil {
		d.growth = map[*object]int{}
	}
	d.growth[o] += n
	return d.growth[o]
}

// touch reports whether an entry is removed or replaced for the first time.
func (d *draft) touch(o *object, id uint64) bool {
	if d.touched == nil {
		d.touched = map[touchedEntry]bool{}
	}
	before := d.touched[touchedEntry{o, id}]
	d.touched[touchedEntry{o, id}] = true
	return !before
}

// checkSteps returns the first step that cannot be applied, and why.
func (c *call) checkSteps(steps []step) (failed int, verdict proto.Verdict) {
	var d draft
	for i := range steps {
		if verdict := c.checkStep(&d, &steps[i], len(steps)); verdict != proto.Applied {
			return i, verdict
		}
	}
	return 0, proto.Applied
}

func (c *call) checkStep(d *draft, st *step, numSteps int) proto.Verdict {
	o := &st.op
	if o.Verb.IsCondition() {
		return unless(c.holds(st.obj, o), proto.Overtaken)
	}

	switch o.Verb {
	case proto.VerbOpen, proto.VerbCounterLoad, proto.VerbCounterAdd, proto.VerbCounterStore, proto.VerbQueuePeekAt, proto.VerbQueueLen:
		return proto.Applied
	case proto.VerbMapDelete:
		return unless(o.A == 0, proto.Malformed) // a revision is a condition of its own
	case proto.VerbMapLoad:
		return unless(!st.byName || o.A == 0, proto.Malformed) // only an opener can cache
	case proto.VerbMapStore:
		if !machine.ValidTTL(int64(o.B)) {
			return proto.Malformed
		}
		return unless(st.obj.stateMachine.(*sharedMap).Entries()+numSteps <= machine.MaxMapEntries, proto.NoRoom)
	case proto.VerbQueueExchange:
		return checkExchange(d, st)
	case proto.VerbQueueConfirm:
		if !c.rules.Strict || len(o.Val) > 0 || o.B != 0 {
			return proto.Malformed
		}
		session, _ := binary.Uvarint(o.Key) // a later session of the node may have a claim with the same number
		claim := machine.Who{Session: machine.Session(session), Req: o.A}
		return unless(!st.byName && claim.Session == c.ses.id && st.obj.stateMachine.(*queue).Holds(claim) && d.touch(st.obj, o.A), proto.NotHeld)
	}

	if x, ok := st.obj.stateMachine.(*tupleSpace); ok {
		return c.checkSpaceStep(d, st, x)
	}
	if x, ok := st.obj.stateMachine.(*executor); ok {
		return c.checkExecutorStep(d, st, x)
	}
	return proto.Malformed
}

func unless(ok bool, verdict proto.Verdict) proto.Verdict {
	if ok {
		return proto.Applied
	}
	return verdict
}

func checkExchange(d *draft, st *step) proto.Verdict {
	x := st.obj.stateMachine.(*queue)
	puts := 0
	r := binenc.NewReader(st.op.Val)
	for ; len(r.Rest()) > 0; puts++ {
		r.Bytes()
	}

	// Waiters may take what an exchange has put, or fill the room that it has freed. So a second one
	// could not be checked in advance.
	if _, second := d.growth[st.obj]; second || r.Bad() {
		return proto.Malformed
	}
	if st.op.A > uint64(x.Length()) {
		return proto.Overtaken
	}
	return unless(d.grow(st.obj, puts-int(st.op.A)) <= x.Room(x.bound), proto.NoRoom)
}

func (c *call) checkSpaceStep(d *draft, st *step, x *tupleSpace) proto.Verdict {
	o := &st.op
	version := tuples.Version{ID: o.A, Revision: o.B}

	switch o.Verb {
	case proto.VerbSpaceFind:
		var q tuples.Query
		reads := c.parseQuery(&q, o.Val) && (q.Mode == tuples.Read || q.Mode == tuples.Count || q.Mode == tuples.Reserve && !st.byName && o.A != 0)
		return unless(reads && o.B == 1, proto.Malformed)
	case proto.VerbSpaceWrite:
		n, ok := tuples.CountRecords(o.Val)
		if !ok {
			return proto.Malformed
		}
		return unless(d.grow(st.obj, n) <= x.Room(), proto.NoRoom)
	case proto.VerbSpaceRemove, proto.VerbSpaceReplace:
		if len(o.Val) > tuples.MaxEntrySize {
			return proto.Malformed
		}
		return unless(x.Has(version) && d.touch(st.obj, o.A), proto.Overtaken)
	case proto.VerbSpaceConfirm:
		return unless(!st.byName && x.Holds(c.ses.id, version) && d.touch(st.obj, o.A), proto.NotHeld)
	}
	return proto.Malformed
}

// holds reports whether a condition holds for an object of its kind.
func (s *State) holds(obj *object, o *proto.Op) bool {
	switch x := obj.stateMachine.(type) {
	case *sharedMap:
		return x.RevisionOf(string(o.Key)) == o.A
	case *counter:
		return x.Value() == int64(o.A)
	case *queue:
		if o.Verb == proto.IfQueueLen {
			if items, n := binary.Uvarint(o.Val); n > 0 && s.rules.Deploys {
				return uint64(x.Room(x.bound)) < items
			}
			return o.A <= uint64(x.Length()) && uint64(x.Length()) <= o.B
		}
		v, ok := x.At(int(min(o.A, maxItems)))
		digest := sha256.Sum256([]byte(v.S))
		return ok && string(digest[:]) == string(o.Key)
	case *tupleSpace:
		var q tuples.Query
		return s.parseQuery(&q, o.Val) && x.Answers(&q, o.A, o.Key)
	}
	return false
}

// applySteps applies steps that were checked.
func (c *call) applySteps(steps []step) {
	request, own := c.op, c.obj
	defer func() { c.op, c.obj, c.isStep, c.byName = request, own, false, false }()

	c.isStep = true
	for i := range steps {
		st := &steps[i]
		if st.op.Verb.IsCondition() {
			continue
		}
		if st.op.Verb == proto.VerbOpen {
			if c.names[st.obj.name] == nil {
				c.addObject(st.obj)
			}
			continue
		}

		c.op, c.obj, c.byName = st.op, st.obj, st.byName
		if c.op.Req != 0 {
			c.op.Req = request.Req
		}
		c.beforeOperation()
		if c.op.Verb == proto.VerbTaskWatch {
			c.answerUnfinished()
			continue
		}
		c.obj.apply(c)
		c.flushEffects()
	}

	c.op, c.byName = proto.Op{Verb: proto.VerbTransact}, false
	for i := range steps {
		if st := &steps[i]; !st.op.Verb.IsCondition() {
			c.obj = st.obj
			c.finishStep()
		}
	}
}

// finishStep does for c.obj what had to wait until all steps were applied.
func (c *call) finishStep() {
	if x, ok := c.obj.stateMachine.(*tupleSpace); ok {
		x.settle(c)
		c.flushEffects()
	}
	c.scheduleTick(c.obj)

	if c.obj.numOpeners() == 0 && c.obj.Idle() && c.names[c.obj.name] == c.obj {
		c.saveForSnapshot(c.obj)
		c.removeObject(c.obj)
	}
}

// exchange handles VerbQueueExchange, which checkExchange has accepted.
func (x *queue) exchange(c *call) {
	var items []Value
	for r := binenc.NewReader(c.op.Val); len(r.Rest()) > 0; {
		items = append(items, Value{S: r.Text()})
	}
	c.valueEffects.Emit(c.who(), machine.OK, 0)
	x.Exchange(&c.valueEffects, int(c.op.A), items, x.bound)
}

// peekAt handles VerbQueuePeekAt.
func (x *queue) peekAt(c *call) {
	answer := machine.Effect[Value]{To: c.who(), Code: machine.Refused, Num: uint64(x.Length())}
	if v, ok := x.At(int(min(c.op.A, maxItems))); ok {
		answer.Code, answer.Val = machine.OK, v
	}
	c.valueEffects.Add(answer)
}
