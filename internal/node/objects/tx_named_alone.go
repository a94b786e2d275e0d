package objects

import (
	"bytes"
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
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

func (q *Queue[T]) queueID() ID { return q.Core.ID }

// writtenPayload returns the payload for JSON that a person wrote. When it is decoded, a field that the type
// lacks is an error.
func writtenPayload(text []byte) ([]byte, error) {
	input, err := userjson.Input(text, false)
	if err != nil {
		return nil, err
	}
	return append([]byte{codec.TagJSON}, input...), nil
}

// A namedMap is the local part of a map for CommitNamed. Its mapPart has an entry for each step. That part hides
// the changed entries from readers, and checks that they fit.
type namedMap struct {
	*mapPart
	steps   []*NamedStep
	failure **NamedError
}

func (m *MapCore) addNamed(tx *Tx, steps []*NamedStep, failure **NamedError) error {
	p := &mapPart{}
	m.addPart(tx, p)
	p.local = &namedMap{p, steps, failure}

	for _, st := range steps {
		key, err := m.decodeKey(st)
		if err != nil {
			return err
		}

		e := p.add(key)
		e.encodedKey = string(st.encodedKey)
		switch st.Verb {
		case proto.VerbMapStore:
			if e.value, err = m.decodeValue(st); err != nil {
				return err
			}
			p.noteStore(tx, e, st.TTL)
		case proto.VerbMapDelete:
			e.noteDelete(tx)
		default:
		}
	}
	return nil
}

// decodeValue returns the value that a step stores.
func (m *MapCore) decodeValue(st *NamedStep) (value *cell, err error) {
	payload, err := writtenPayload(st.Value)
	if err == nil {
		value, err = m.values.decodeCell(payload)
	}
	if err != nil {
		return nil, st.fail(ErrInvalid, "the value does not fit %s, which is a %v: %v", st.describe(), m, err)
	}

	if err := m.values.checkCell(value, len(st.encodedKey)); err != nil {
		return nil, &NamedError{st, err}
	}
	return value, nil
}

// refuse records why a local part refuses a step, and returns what ends Tx.confirmAlone.
func refuse(failure **NamedError, err *NamedError) *Conflict {
	*failure = err
	return &Conflict{Object: err.Step.Name}
}

// conflict also performs the reads, so that a value without JSON is found before anything changes.
func (p *namedMap) conflict() *Conflict {
	for i, st := range p.steps {
		switch st.Verb {
		case proto.IfMapRevision:
			if machineOf(p.m.alone).RevisionOf(string(st.encodedKey)) != st.Num {
				return refuse(p.failure, st.refused(proto.Overtaken))
			}
		case proto.VerbMapLoad:
			if err := p.readInto(st, p.entries[i].key); err != nil {
				return refuse(p.failure, st.noJSON(err))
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

// readInto sets the result of a step that reads the entry of a key pointer.
func (p *namedMap) readInto(st *NamedStep, key any) (err error) {
	value := p.m.alone.entryAt(key).current()
	st.Result = NamedResult{Found: value != nil, Num: value.revision()}
	if value != nil {
		st.Result.Payload, err = p.m.values.encodeCell(value)
	}
	return err
}

// fits is true because conflict has checked each store.
func (p *namedMap) fits() bool { return true }

func (p *namedMap) apply() {
	for i, st := range p.steps {
		if st.isChange() {
			answer := p.applyEntry(&p.entries[i])
			st.Result = NamedResult{Found: answer.Code == machine.OK, Num: answer.Num}
		}
	}
}

// noJSON returns the error of a step that has found a value that cannot be encoded.
func (st *NamedStep) noJSON(err error) *NamedError {
	return &NamedError{st, fmt.Errorf("%w: a value of %s has no JSON: %w", ErrInvalid, st.describe(), err)}
}

// A namedQueue is the local part of a queue for CommitNamed.
type namedQueue struct {
	anyQueuePart
	steps   []*NamedStep
	failure **NamedError
}

// anyQueuePart is a queuePart of any type, in a process that is alone. The caller of its own methods holds the
// lock of the queue.
type anyQueuePart interface {
	localPart

	length() int

	// encodeFirst returns the first item of the queue, if there is one. With take, it returns the first that the
	// part has not taken yet, and takes it.
	encodeFirst(take bool) (payload []byte, found bool, err error)
}

func (p *queuePart[T]) length() int { return p.q.alone.machine.Length() }

func (p *queuePart[T]) encodeFirst(take bool) (payload []byte, found bool, err error) {
	position := 0
	if take {
		position = p.taken
		p.taken++
	}

	v, found := p.q.alone.machine.At(position)
	if found {
		payload, err = p.q.items.Append(nil, v)
	}
	return payload, found, err
}

func (q *Queue[T]) addNamed(tx *Tx, steps []*NamedStep, failure **NamedError) error {
	p := q.txPart(tx)
	if p == nil {
		return &NamedError{steps[0], tx.err}
	}
	p.local = &namedQueue{p, steps, failure}

	for _, st := range steps {
		if st.Verb != proto.VerbQueuePut {
			continue
		}
		var v T
		payload, err := writtenPayload(st.Value)
		if err == nil {
			v, err = q.items.New(payload)
		}
		if err != nil {
			return st.fail(ErrInvalid, "the value does not fit %s, whose items are of type %v: %v", st.describe(), q, err)
		}
		q.PutIn(tx, v)
		if tx.err != nil {
			return &NamedError{st, tx.err}
		}
	}
	return nil
}

// conflict also performs the reads, like that of a namedMap, and counts the takes.
func (p *namedQueue) conflict() *Conflict {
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
func (p *namedQueue) check(st *NamedStep) *NamedError {
	length := uint64(p.length())
	if st.Verb == proto.IfQueueLen {
		if length != st.Num {
			return st.refused(proto.Overtaken)
		}
		return nil
	}

	payload, found, err := p.encodeFirst(st.Verb == proto.VerbQueueTake)
	st.Result = NamedResult{Found: found, Num: length, Payload: payload}
	if err != nil {
		return st.noJSON(err)
	}

	if st.Verb != proto.VerbQueuePeek && !found || st.Verb == proto.IfQueueItem && !bytes.Equal(st.Result.Digest(), st.Digest) {
		return st.refused(proto.Overtaken)
	}
	return nil
}
