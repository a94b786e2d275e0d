package objects

import (
	"bytes"
	"fmt"

	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/userjson"
)

// A namedLocal is a map or queue of a process that is alone, whatever its types.
type namedLocal interface {
	// addNamed decodes steps into the object's types, and adds a local part for them to tx. That part sets
	// *failure if it refuses a step.
	addNamed(tx *Tx, steps []*NamedStep, failure **NamedError) error
}

// addLocal adds the steps of a map or queue that keeps its state itself.
func (p *namedPart) addLocal(tx *Tx, steps []*NamedStep) error {
	first := steps[0]
	id := ID{Kind: first.Verb.Kind(), Name: first.Name}

	if id.Kind == proto.KindQueue { // the node knows it by its capacity too
		in, err := tx.owner.Node.Inspect(tx.ctx, proto.Query{What: proto.QueryValues, ID: id.Name, Limit: 1})
		if err != nil {
			return err
		}
		if len(in.Page.Objects) > 0 {
			id.Param = in.Page.Objects[0].Param
		} else {
			id = unusedQueue(tx, id)
		}
	}

	local, ok := tx.owner.Node.Existing(id).(namedLocal)
	if !ok {
		return first.fail(ErrNoObject, "the program has not made %s yet; in a process that is alone, only the program can, because it knows the types", first.describe())
	}
	return local.addNamed(tx, steps, &p.failure)
}

// unusedQueue completes the ID of a queue that the program has made but not used, so that the ledger does
// not know its capacity.
func unusedQueue(tx *Tx, id ID) ID {
	for _, v := range tx.owner.Node.Values() {
		if q, ok := v.(interface{ queueID() ID }); ok && q.queueID().Name == id.Name {
			return q.queueID()
		}
	}
	return id
}

func (q *Queue[T]) queueID() ID { return q.ID }

// decodeTyped decodes JSON that a person wrote. A field that T lacks is an error.
func decodeTyped[T any](values codec.Of[T], text []byte) (v T, err error) {
	input, err := userjson.Input(text, false)
	if err != nil {
		return v, err
	}
	return values.New(append([]byte{codec.TagJSON}, input...))
}

// A namedMap is the local part of a map for CommitNamed.
type namedMap[K comparable, V any] struct {
	*mapPart[K, V]
	steps   []*NamedStep
	ops     []MapOp[K, V] // of each step
	failure **NamedError
}

func (m *Map[K, V]) addNamed(tx *Tx, steps []*NamedStep, failure **NamedError) error {
	if m.Err != nil {
		return &NamedError{steps[0], m.Err}
	}

	local := &namedMap[K, V]{steps: steps, ops: make([]MapOp[K, V], len(steps)), failure: failure}
	for i, st := range steps {
		op := &local.ops[i]
		if err := m.decodeStep(st, op); err != nil {
			return err
		}

		// The mapPart hides the changed entries from readers, and checks that they fit.
		switch local.mapPart, _ = m.txEntry(tx, op.Key); st.Verb {
		case proto.VerbMapStore:
			m.StoreIn(tx, op.Key, op.Value, op.TTL)
		case proto.VerbMapDelete:
			m.DeleteIn(tx, op.Key)
		default:
		}
		if tx.err != nil {
			return &NamedError{st, tx.err}
		}
	}

	local.local = local
	return nil
}

func (m *Map[K, V]) decodeStep(st *NamedStep, op *MapOp[K, V]) (err error) {
	op.Verb, op.TTL = st.Verb, st.TTL
	if op.Key, err = m.decodeKey(st); err != nil || st.Verb != proto.VerbMapStore {
		return err
	}
	if op.Value, err = decodeTyped(m.values, st.Value); err != nil {
		return st.fail(ErrInvalid, "the value does not fit %s, which is a %v: %v", st.describe(), m, err)
	}
	return nil
}

// refuse records why a local part refuses a step, and returns what ends Tx.confirmAlone.
func refuse(failure **NamedError, err *NamedError) *Conflict {
	*failure = err
	return &Conflict{Object: err.Step.Name}
}

// conflict also performs the reads, so that a value without JSON is found before anything changes.
func (p *namedMap[K, V]) conflict() *Conflict {
	for i, st := range p.steps {
		switch st.Verb {
		case proto.IfMapRevision:
			if p.m.alone.machine.RevisionOf(string(st.encodedKey)) != st.Num {
				return refuse(p.failure, st.refused(proto.Overtaken))
			}
		case proto.VerbMapLoad:
			v, rev, found := p.m.alone.load(p.ops[i].Key)
			st.Result = NamedResult{Found: found, Num: rev}
			if err := encodeResult(st, p.m.values, v); err != nil {
				return refuse(p.failure, err)
			}
		case proto.VerbMapStore:
			if !p.mapPart.fits() {
				return refuse(p.failure, st.refused(proto.NoRoom))
			}
		default:
		}
	}
	return nil
}

// fits is true because conflict has checked each store.
func (p *namedMap[K, V]) fits() bool { return true }

func (p *namedMap[K, V]) apply() {
	for i, st := range p.steps {
		if st.isChange() {
			answer, _ := p.m.alone.perform(&p.ops[i], string(st.encodedKey), p.now)
			st.Result = NamedResult{Found: answer.Code == machine.OK, Num: answer.Num}
		}
	}
}

// encodeResult sets the payload of a step's result, if the step has found a value.
func encodeResult[T any](st *NamedStep, values codec.Of[T], v T) *NamedError {
	var err error
	if st.Result.Found {
		if st.Result.Payload, err = values.Append(nil, v); err != nil {
			return &NamedError{st, fmt.Errorf("%w: a value of %s has no JSON: %w", ErrInvalid, st.describe(), err)}
		}
	}
	return nil
}

// A namedQueue is the local part of a queue for CommitNamed.
type namedQueue[T any] struct {
	*queuePart[T]
	steps   []*NamedStep
	failure **NamedError
}

func (q *Queue[T]) addNamed(tx *Tx, steps []*NamedStep, failure **NamedError) error {
	p := q.txPart(tx)
	if p == nil {
		return &NamedError{steps[0], tx.err}
	}
	p.local = &namedQueue[T]{p, steps, failure}

	for _, st := range steps {
		if st.Verb != proto.VerbQueuePut {
			continue
		}
		v, err := decodeTyped(q.items, st.Value)
		if err != nil {
			return st.fail(ErrInvalid, "the value does not fit %s, whose items are of type %v: %v", st.describe(), q, err)
		}
		if q.PutIn(tx, v); tx.err != nil {
			return &NamedError{st, tx.err}
		}
	}
	return nil
}

// conflict also performs the reads, like that of a namedMap, and counts the takes.
func (p *namedQueue[T]) conflict() *Conflict {
	var lastPut *NamedStep
	for _, st := range p.steps {
		if st.Verb == proto.VerbQueuePut {
			lastPut = st
		} else if err := p.check(st); err != nil {
			return refuse(p.failure, err)
		}
	}

	if lastPut != nil && !p.fits() {
		return refuse(p.failure, lastPut.refused(proto.NoRoom))
	}
	return nil
}

// check performs a step that is no put.
func (p *namedQueue[T]) check(st *NamedStep) *NamedError {
	queue := &p.q.alone.machine
	if st.Verb == proto.IfQueueLen {
		if uint64(queue.Length()) != st.Num {
			return st.refused(proto.Overtaken)
		}
		return nil
	}

	position := 0
	if st.Verb == proto.VerbQueueTake {
		position = p.taken
		p.taken++
	}
	v, found := queue.At(position)
	st.Result = NamedResult{Found: found, Num: uint64(queue.Length())}
	if err := encodeResult(st, p.q.items, v); err != nil {
		return err
	}

	if st.Verb != proto.VerbQueuePeek && !found || st.Verb == proto.IfQueueItem && !bytes.Equal(st.Result.Digest(), st.Digest) {
		return st.refused(proto.Overtaken)
	}
	return nil
}
