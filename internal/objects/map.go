package objects

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/codec"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A Map is a named map at a node. Operations go to the hub (Call). Entries that the node has read stay in a
// near cache, from which LoadNear reads them without a message.
//
// In a process that is alone, an aloneMap does all of this.
type Map[K comparable, V any] struct {
	*Base

	keys          keyCodec[K]
	form          *keyForm[K] // nil if keys have no fields, and in a process that is alone
	values        codec.Of[V]
	sharesDecoded bool // a decoded value can be returned to several callers, because nobody can modify it through a copy

	warnedOfDrop atomic.Bool // see warnOfDroppedFields

	near  nearCache[K, V]
	alone *aloneMap[K, V] // nil in a cluster
	calls sync.Pool       // of *mapCall
}

// GetMap returns the node's map with the given name, and creates it on first use. If the name already has a
// map with other types, all operations of the result return ErrMismatch.
func GetMap[K comparable, V any](h Host, name string) *Map[K, V] {
	numbers := getAloneNumbers(h)
	id := ID{Kind: proto.KindMap, Name: name}

	existing := Share(h, id, func() *Map[K, V] {
		m := &Map[K, V]{keys: newKeyCodec[K](), values: codec.ForRoundTrip[V](), sharesDecoded: codec.Copies[V]()}
		m.calls.New = func() any { return &mapCall[K, V]{m: m} }
		m.Base = NewBase(h, id, m)
		if m.Err == nil {
			m.Err = m.keys.err
		}
		if m.Err == nil {
			m.Err = CheckType[V](m.Base, "the values")
		}
		if h.Node.Ledger.Alone() {
			m.alone = newAloneMap(m, numbers)
		} else if m.Err == nil {
			m.form = newKeyForm[K](h, name)
		}
		return m
	})
	if m, ok := existing.(*Map[K, V]); ok {
		// In a cluster, encodeKeys needs the type of keys that may have fields or an encoding of their own.
		if m.alone != nil || m.Err == nil && !m.keys.roundTrips {
			m.pin()
		}
		return m
	}

	m := &Map[K, V]{Base: NewBase(h, id, nil)}
	m.Err = fmt.Errorf("%w: map %q has other types of keys and values in this process: %s, not %v", ErrMismatch, name, existing, m)
	return m
}

// String returns the type of the map's keys and values.
func (m *Map[K, V]) String() string { return reflect.TypeFor[map[K]V]().String() }

// A MapOp is an operation on a map. Verb says which one, and machine.Map what it does.
type MapOp[K comparable, V any] struct {
	Verb     proto.Verb
	Key      K
	Value    V
	HasValue bool   // the operation has a Value
	Keep     bool   // keep what is read in the near cache
	NoResult bool   // the caller does not need the value in the answer
	Rev      uint64 // the revision that the entry must have, if the operation compares it
	TTL      int64  // in milliseconds, plus machine.Keep for the option KeepTTL

	front *aloneEntry[V] // the entry of Key, if a transaction has looked it up under the map's lock
}

// reads reports whether the operation changes nothing.
func (o *MapOp[K, V]) reads() bool {
	return o.Verb == proto.VerbMapLoad || o.Verb == proto.VerbMapLen || o.Verb == proto.VerbMapTimeLeft
}

// hasKey reports whether the operation is about one entry.
func (o *MapOp[K, V]) hasKey() bool {
	return o.Verb != proto.VerbMapClear && o.Verb != proto.VerbMapLen
}

// A MapAnswer is the answer to a MapOp. The methods of machine.Map say what it means.
type MapAnswer[V any] struct {
	Code     machine.Code
	Num, Aux uint64
	Value    V
}

// A mapCall is an operation in progress. Calls are reused, with their buffers.
type mapCall[K comparable, V any] struct {
	m    *Map[K, V]
	key  K
	verb proto.Verb

	sentKey, sentValue []byte // as encoded

	code     machine.Code
	num, aux uint64
	value    []byte        // of the answer; must not be modified
	entry    *nearValue[V] // of a Load, if there is an entry
}

// Collect implements ledger.Collector. It updates the near cache before the next output of the ledger is handled.
func (c *mapCall[K, V]) Collect(session machine.Session, o *proto.Output) (done bool) {
	c.code, c.num, c.aux = o.Code, o.Num, o.Aux
	c.value = nil
	if len(o.Val) > 0 {
		c.value = bytes.Clone(o.Val)
	}
	c.m.near.update(c, session, o.Req)
	return true
}

// Call performs an operation. what names it in errors.
func (m *Map[K, V]) Call(ctx context.Context, what string, op MapOp[K, V]) (a MapAnswer[V], err error) {
	if m.Err != nil {
		return a, m.Err
	}
	if m.keys.hasTimes && op.hasKey() {
		op.Key = m.keys.canonical(op.Key)
	}
	if m.alone != nil {
		return m.callAlone(ctx, what, &op)
	}

	c := m.calls.Get().(*mapCall[K, V])
	if err := c.encode(&op); err != nil {
		return a, err
	}
	if op.hasKey() {
		if err := m.CheckKey(ctx, op.Key); err != nil {
			return a, err
		}
	}
	if op.HasValue && op.Verb != proto.VerbMapLoadOrStore {
		m.warnOfDroppedFields(op.Key)
	}

	o := proto.Op{Verb: op.Verb, Key: c.sentKey, Val: c.sentValue, A: op.Rev, B: uint64(op.TTL)}
	if op.Keep {
		o.A |= 1 // a Load has no revision
	}
	if err := m.object().DoInto(ctx, o, c, op.reads()); err != nil {
		// c is not reused, because the answer may still come.
		wasSent := !errors.Is(err, ledger.ErrOverloaded)
		if !op.reads() && wasSent {
			m.near.forgetUnknown(c)
		}
		return a, m.userError(what, err)
	}

	a.Code, a.Num, a.Aux = c.code, c.num, c.aux
	value, entry := c.value, c.entry
	c.value, c.entry = nil, nil
	m.calls.Put(c)

	switch {
	case a.Code == machine.Invalid && a.Aux == machine.Full:
		return a, m.fullError()
	case a.Code == machine.Invalid && (op.TTL < 0 || op.Verb == proto.VerbMapTimeLeft):
		return a, fmt.Errorf("%w: %s of %s %q: the hub is of a version that does not keep or tell times to live", ErrInvalid, what, m.Kind, m.Name)
	case a.Code == machine.Invalid:
		return a, fmt.Errorf("%w: %s of %s %q", ErrInvalid, what, m.Kind, m.Name)
	case op.NoResult:
	case entry != nil && op.Verb == proto.VerbMapLoad:
		a.Value, err = m.decodeNear(entry)
	default:
		a.Value, err = m.decode(value)
	}
	return a, err
}

// encode sets what is to be sent.
func (c *mapCall[K, V]) encode(op *MapOp[K, V]) (err error) {
	c.key, c.verb = op.Key, op.Verb
	c.sentKey, c.sentValue = c.sentKey[:0], c.sentValue[:0]

	if op.hasKey() {
		if c.sentKey, err = c.m.keys.append(c.sentKey, op.Key); err != nil {
			return err
		}
	}
	if op.HasValue {
		if c.sentValue, err = c.m.values.Append(c.sentValue, op.Value); err != nil {
			return fmt.Errorf("%w: value: %w", ErrInvalid, err)
		}
	}
	return nil
}

// warnOfDroppedFields is called before a key is stored. It warns, once, if the node has read a value
// of that key with fields that V lacks and does not keep.
func (m *Map[K, V]) warnOfDroppedFields(key K) {
	if !m.values.DropsUnknown() || m.warnedOfDrop.Load() {
		return
	}
	entry := m.near.load(key)
	if entry == nil || len(entry.encoded) == 0 || entry.encoded[0] != codec.TagJSON {
		return
	}

	if m.values.UnknownIn(entry.encoded[1:]) != "" && !m.warnedOfDrop.Swap(true) {
		m.Node.Logger.Warn("a value that is replaced has fields that this program's type lacks, and they are lost; embed shared.Unknown to keep them",
			"name", m.Name, "type", reflect.TypeFor[V]().String())
	}
}

// Detach returns a value that the map has returned, such that the caller may modify it. In a cluster, that is
// v itself.
func (m *Map[K, V]) Detach(v V) V {
	if m.alone == nil || m.Node.Encoded {
		return v
	}
	return m.values.Clone(v)
}

func (m *Map[K, V]) fullError() error {
	return fmt.Errorf("%w: map %q has %d entries; delete some, or use several maps", fault.ErrOverloaded, m.Name, machine.MaxMapEntries)
}

// callAlone performs an operation in a process that is alone. If values are encoded there, the caller gets a
// copy of its own.
func (m *Map[K, V]) callAlone(ctx context.Context, what string, op *MapOp[K, V]) (a MapAnswer[V], err error) {
	if op.HasValue && m.Node.Encoded {
		key, err := m.keys.append(nil, op.Key)
		if err != nil {
			return a, err
		}
		if op.Value, err = AsSent(m.Base, m.values, op.Value, len(key)); err != nil {
			return a, err
		}
	}

	if a, err = m.alone.call(ctx, what, op); err != nil || op.NoResult {
		return a, err
	}
	a.Value, err = AsSent(m.Base, m.values, a.Value, 0)
	return a, err
}

func (m *Map[K, V]) decode(b []byte) (V, error) {
	v, err := m.values.New(b)
	if err != nil {
		err = fmt.Errorf("%w: a value in map %q: %w", ErrInvalid, m.Name, err)
	}
	return v, err
}

// LoadNear returns an entry from the memory of the node, and reports whether it is there. After an error the
// hub need not be asked, as it would not help.
func (m *Map[K, V]) LoadNear(key K) (v V, rev uint64, ok bool, err error) {
	if m.Err != nil { // the key may not even be one that a Go map can have
		return v, 0, false, m.Err
	}
	if m.keys.hasTimes {
		key = m.keys.canonical(key)
	}

	if m.alone != nil {
		if v, rev, ok = m.alone.load(key); ok {
			v, err = AsSent(m.Base, m.values, v, 0)
		}
		return v, rev, ok, err
	}

	entry := m.validNear(key)
	if entry == nil {
		return v, 0, false, nil
	}
	v, err = m.decodeNear(entry)
	return v, entry.rev, err == nil, err
}

// validNear returns the entry of a canonical key in the near cache, or nil if there is none that may be used.
func (m *Map[K, V]) validNear(key K) *nearValue[V] {
	if entry := m.near.load(key); entry != nil && m.Node.Ledger.LeaseValid(entry.session) {
		return entry
	}
	return nil
}

// decodeNear returns the value of an entry of the near cache. It is decoded by the callers that need it, and
// not when it arrives.
func (m *Map[K, V]) decodeNear(entry *nearValue[V]) (V, error) {
	if v := entry.decoded.Load(); v != nil {
		return *v, nil
	}

	v, err := m.decode(entry.encoded)
	if err == nil && m.sharesDecoded {
		entry.decoded.Store(&v)
	}
	return v, err
}

// Event implements ledger.Sink.
func (m *Map[K, V]) Event(o *proto.Output) {
	if m.alone != nil {
		return
	}

	switch {
	case o.Code == machine.Gone:
		m.near.loseSession() // the closed handle is not notified if that happens later
		m.form.release()
	case o.Code == machine.Changed && o.Aux == machine.Cleared:
		m.near.clear()
	case o.Code == machine.Changed:
		m.near.remove(o.Key)
	}
}

// Lost implements ledger.Sink.
func (m *Map[K, V]) Lost() {
	if m.alone != nil {
		m.alone.close()
		return
	}
	m.near.loseSession()
}

// Destroy destroys the map for all nodes.
func (m *Map[K, V]) Destroy(ctx context.Context) error {
	if err := m.Base.Destroy(ctx); err != nil {
		return err
	}
	if m.alone != nil {
		m.alone.destroy()
	}
	m.form.release()
	return nil
}

// SetNearLimit sets how many entries the near cache keeps. Only tests call it, before the map is used.
func (m *Map[K, V]) SetNearLimit(entries int) { m.near.limit = entries }

// SetNearBytes sets how many bytes the near cache keeps, and evicts the excess.
func (m *Map[K, V]) SetNearBytes(size int) {
	m.pin()
	m.near.resize(m, size)
}

// NearLen returns how many entries the near cache has. Only tests call it.
func (m *Map[K, V]) NearLen() int { return m.near.len() }

// Size describes the map of a process that is alone.
func (m *Map[K, V]) Size() Size {
	s := Size{Kind: m.Kind, Name: m.Name}
	if m.alone != nil {
		s.Length = m.alone.len()
	}
	return s
}
