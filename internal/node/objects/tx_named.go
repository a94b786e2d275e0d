package objects

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// ErrNoObject means that an object which must exist does not.
var ErrNoObject = errors.New("shared: no such object")

// A NamedStep is a step of a transaction whose author does not know the types of the objects. It has the
// name of its object, and JSON for keys and values.
//
// Verb is a condition (IfMapRevision, IfCounterIs, IfQueueLen, IfQueueItem, IfSpaceAnswers), a read (VerbMapLoad,
// VerbCounterLoad, VerbQueuePeek, VerbSpaceFind), or a change (VerbMapStore, VerbMapDelete, VerbCounterAdd,
// VerbCounterStore, VerbQueuePut, VerbQueueTake, VerbSpaceWrite, VerbSpaceRemove, VerbSpaceReplace).
type NamedStep struct {
	Verb proto.Verb
	Name string

	Key      []byte // compact JSON
	Verbatim bool   // Key is exactly the JSON that Go writes
	Value    []byte // compact JSON
	Num      uint64 // a revision, length, count or limit, or a counter's operand as two's complement
	ID       uint64 // of an entry of a space
	TTL      int64  // ms; 0: none
	Capacity uint64 // of a queue that the step creates
	Digest   []byte // SHA-256 of a queue's first item
	Pattern  tuples.Pattern

	Result NamedResult

	encodedKey []byte
}

// A NamedResult is the result of a read or a change.
type NamedResult struct {
	Found   bool   // there was such an entry or item
	Num     uint64 // a revision, the ID of a written entry, a counter's value or a queue's length
	Payload []byte // a value or an item, as package codec encodes it
	Records []tuples.Record
	More    bool // further records did not fit
}

// Collect implements ledger.Collector.
func (st *NamedStep) Collect(_ machine.Session, o *proto.Output) (done bool) {
	st.Result = NamedResult{Found: o.Code == machine.OK, Num: o.Num, Payload: append([]byte(nil), o.Val...)}
	if st.Verb == proto.VerbSpaceFind {
		st.Result.Records, st.Result.More = parseRecords(st.Result.Payload), o.Aux == tuples.Truncated
	}
	return true
}

func (st *NamedStep) isChange() bool {
	op := proto.Op{Verb: st.Verb, B: 1}
	return !st.Verb.IsCondition() && !op.ReadOnly()
}

func (st *NamedStep) describe() string { return fmt.Sprintf("%s %q", st.Verb.Kind(), st.Name) }

// A NamedError is the error of a transaction that one step has caused. Nothing was changed.
type NamedError struct {
	Step *NamedStep
	Err  error
}

// Error implements error.
func (e *NamedError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *NamedError) Unwrap() error { return e.Err }

func (st *NamedStep) fail(sentinel error, format string, args ...any) *NamedError {
	return &NamedError{st, fmt.Errorf("%w: %s", sentinel, fmt.Sprintf(format, args...))}
}

// refused returns the error for the verdict on a step.
func (st *NamedStep) refused(verdict proto.Verdict) *NamedError {
	switch {
	case verdict == proto.NoRoom:
		return st.fail(ErrConflict, "%s is full", st.describe())
	case verdict == proto.OtherKind:
		return st.fail(ErrMismatch, "%q is not a %s", st.Name, st.Verb.Kind())
	case verdict != proto.Overtaken:
		return st.fail(ErrInvalid, "the hub refuses this step on %s", st.describe())
	}

	switch st.Verb {
	case proto.IfMapRevision:
		return st.fail(ErrConflict, "key %s of %s is not at revision %d", showKey(st.encodedKey), st.describe(), st.Num)
	case proto.IfCounterIs:
		return st.fail(ErrConflict, "%s is not %d", st.describe(), int64(st.Num))
	case proto.IfQueueLen:
		return st.fail(ErrConflict, "the length of %s is not %d", st.describe(), st.Num)
	case proto.IfQueueItem:
		return st.fail(ErrConflict, "the first item of %s is another one, or there is none", st.describe())
	case proto.VerbQueueTake:
		return st.fail(ErrConflict, "%s has no item to take", st.describe())
	case proto.IfSpaceAnswers:
		return st.fail(ErrConflict, "the number of matches in %s is not %d", st.describe(), st.Num)
	default:
		return st.fail(ErrConflict, "entry %d of %s is gone, claimed or at another revision", st.ID, st.describe())
	}
}

// CommitNamed applies all steps or none, and sets their results. Conditions and reads are about the state
// before the changes, and so are the items that are taken. It opens no object, and leaves nothing at the
// node.
//
// After an error the results must not be read: the ledger may still be writing them.
func (t *Transactions) CommitNamed(ctx context.Context, list []*NamedStep) error {
	if err := t.Node.RefuseRepeat(ctx, "shared.CommitJSON", nodeapi.UseAction); err != nil {
		return err
	}
	if len(list) == 0 {
		return nil
	}

	named := &namedPart{partBase: partBase{base: &Base{Host: t.Host, ID: ID{Name: list[0].Name}}}}
	tx := &Tx{ctx: ctx, owner: t, parts: []txPart{named}}
	for _, steps := range groupByObject(list) {
		if err := named.addObject(tx, steps); err != nil {
			return err
		}
	}
	if err := checkSingleChanges(list); err != nil {
		return err
	}

	err := tx.confirm(commit, nil)
	switch s := named.sent; {
	case err == nil:
		return nil
	case named.failure != nil:
		return named.failure
	case errors.Is(err, ErrInvalid) || isVerdict(err): // so the ledger does not write to s any more
		if s != nil && s.code == machine.Done && s.verdict != proto.Applied && s.failed < uint64(len(named.origins)) {
			return named.origins[s.failed].refused(s.verdict)
		}
	}
	return err
}

func isVerdict(err error) bool {
	_, conflict := errors.AsType[*Conflict](err)
	_, full := errors.AsType[*noRoom](err)
	return conflict || full
}

// groupByObject returns the steps of each object, in their order.
func groupByObject(list []*NamedStep) (groups [][]*NamedStep) {
	index := map[ID]int{}
	for _, st := range list {
		id := ID{Kind: st.Verb.Kind(), Name: st.Name}
		i, ok := index[id]
		if !ok {
			i, index[id], groups = len(groups), len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], st)
	}
	return groups
}

// checkSingleChanges refuses a second change of an entry. In a process that is alone, a reader without a lock
// would see the first one.
func checkSingleChanges(list []*NamedStep) error {
	type entry struct {
		object, key string
		id          uint64
	}

	changed := map[entry]bool{}
	for _, st := range list {
		if !st.isChange() || st.encodedKey == nil && st.ID == 0 {
			continue
		}
		e := entry{st.Name, string(st.encodedKey), st.ID}
		if changed[e] {
			return st.fail(ErrInvalid, "an earlier step changes the same entry of %s; keep one of them", st.describe())
		}
		changed[e] = true
	}
	return nil
}

// A namedPart has the steps of CommitNamed that go to the ledger, for all objects.
type namedPart struct {
	partBase
	objects [][]*NamedStep

	sent    *steps
	origins []*NamedStep // of each step in sent
	failure *NamedError  // set by a local object that refuses a step
}

// addObject adds the steps of one object, to this part or to a local one.
func (p *namedPart) addObject(tx *Tx, steps []*NamedStep) error {
	kind := steps[0].Verb.Kind()
	if tx.owner.Node.Ledger.Alone() && (kind == proto.KindMap || kind == proto.KindQueue) {
		return p.addLocal(tx, steps)
	}

	p.objects = append(p.objects, steps)
	if kind == proto.KindMap {
		return encodeKeys(tx, steps)
	}
	return nil
}

func (p *namedPart) addConditions(*steps, bool) {}

// addChanges adds all steps: first those that look at the state, then the changes. Of these, the changes
// of maps come first, as in Tx.ledgerSteps.
func (p *namedPart) addChanges(s *steps) {
	p.sent = s
	for _, steps := range p.objects {
		p.addOpen(steps)
		p.addReads(steps)
	}

	for _, maps := range [...]bool{true, false} {
		for _, steps := range p.objects {
			if (steps[0].Verb.Kind() == proto.KindMap) == maps && slices.ContainsFunc(steps, (*NamedStep).isChange) {
				p.addOpen(steps)
				p.addChangesOf(steps)
			}
		}
	}
}

// addOpen names the object of the steps that follow.
func (p *namedPart) addOpen(steps []*NamedStep) {
	open := proto.Op{Verb: proto.VerbOpen, Key: []byte(steps[0].Name), A: uint64(steps[0].Verb.Kind())}
	for _, st := range steps {
		open.B = cmp.Or(open.B, st.Capacity)
	}
	p.add(steps[0], open, false)
}

// addReads adds the conditions and reads of one object. A take is both here.
func (p *namedPart) addReads(steps []*NamedStep) {
	var taken uint64
	for _, st := range steps {
		switch {
		case st.Verb == proto.VerbQueueTake:
			p.add(st, proto.Op{Verb: proto.IfQueueLen, A: taken + 1, B: math.MaxUint64}, false)
			p.add(st, proto.Op{Verb: proto.VerbQueuePeekAt, A: taken}, true)
			taken++
		case !st.isChange():
			p.add(st, st.op(), !st.Verb.IsCondition())
		}
	}
}

// addChangesOf adds the changes of one object. The ledger wants the takes and puts of a queue as one step.
func (p *namedPart) addChangesOf(steps []*NamedStep) {
	exchange := proto.Op{Verb: proto.VerbQueueExchange}
	var origin *NamedStep // of the exchange: the last put, if there is one
	for _, st := range steps {
		switch {
		case st.Verb == proto.VerbQueueTake:
			exchange.A, origin = exchange.A+1, cmp.Or(origin, st)
		case st.Verb == proto.VerbQueuePut:
			exchange.Val, origin = binenc.AppendBytes(exchange.Val, codec.AsCallers(st.payload())), st
		case st.isChange():
			p.add(st, st.op(), true)
		}
	}

	if origin != nil {
		p.add(origin, exchange, false)
	}
}

// add adds a step without a handle.
func (p *namedPart) add(origin *NamedStep, op proto.Op, answered bool) {
	info := stepInfo{part: p}
	if answered {
		op.Req, info.into = 1, origin
	}
	p.sent.encoded, p.sent.list = proto.AppendOp(p.sent.encoded, &op), append(p.sent.list, info)
	p.origins = append(p.origins, origin)
}

// payload returns the value as package codec reads it into any type that it fits.
func (st *NamedStep) payload() []byte { return append([]byte{codec.TagJSON}, st.Value...) }

// op returns the step as the ledger takes it. It is not for takes and puts.
func (st *NamedStep) op() proto.Op {
	op := proto.Op{Verb: st.Verb, Key: st.encodedKey, A: st.Num}
	switch st.Verb {
	case proto.VerbMapStore:
		op.Val, op.B = st.payload(), uint64(st.TTL)
	case proto.IfQueueLen:
		op.B = st.Num
	case proto.IfQueueItem:
		op.Key = st.Digest
	case proto.VerbQueuePeek:
		op.Verb = proto.VerbQueuePeekAt
	case proto.IfSpaceAnswers:
		op.Val = (&tuples.Query{Pattern: st.Pattern, Mode: tuples.Count, Max: 1}).AppendBinary(nil)
	case proto.VerbSpaceFind:
		op.A, op.B, op.Val = 0, 1, (&tuples.Query{Pattern: st.Pattern, Max: int(st.Num)}).AppendBinary(nil)
	case proto.VerbSpaceWrite:
		op.Val = tuples.AppendRecord(nil, &tuples.Record{TTL: st.TTL, Data: st.Value})
	case proto.VerbSpaceRemove, proto.VerbSpaceReplace:
		op.A, op.B, op.Val = st.ID, st.Num, st.Value
	default:
	}
	return op
}

// Digest returns what IfQueueItem knows an item by.
func (r *NamedResult) Digest() []byte {
	sum := sha256.Sum256(r.Payload)
	return sum[:]
}
