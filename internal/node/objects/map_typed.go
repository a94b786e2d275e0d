package objects

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"sync/atomic"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// A Map is the typed shell of a MapCore. It converts keys and values, and leaves all else to the core.
//
// It embeds nothing, because each instantiation would get a wrapper for each promoted method.
type Map[K comparable, V any] struct {
	Core   *MapCore
	keys   keyCodec[K]
	values valueCodec[V]
}

// GetMap returns the node's map with the given name, and creates it on first use. If the name already has a
// map with other types, all operations of the result return ErrMismatch.
func GetMap[K comparable, V any](h Host, name string) *Map[K, V] {
	core := shareMap(h, name, reflect.TypeFor[K](), reflect.TypeFor[V](), func(core *MapCore) {
		m := &Map[K, V]{Core: core}
		m.keys.codec = codec.ForKeys[K]()
		m.keys.rules = newKeyRules(core.keyType, m.keys.codec.EncodeFault())
		m.values.m, m.values.codec = core, codec.ForEntries[V]()
		m.values.sharesDecoded = m.values.codec.Copies()
		readUnknown, _ := h.Node.ReadUnknown.LoadOrStore(core.valueType, new(atomic.Bool))
		m.values.readUnknown = readUnknown.(*atomic.Bool)

		core.typed, core.rules, core.keys, core.values = m, &m.keys.rules, &m.keys, &m.values
	})
	return core.typed.(*Map[K, V])
}

// LoadNear returns an entry from the memory of the node, and reports whether it is there. After an error the
// hub need not be asked, as it would not help.
func (m *Map[K, V]) LoadNear(key K) (v V, rev uint64, ok bool, err error) {
	core := m.Core
	if core.Err != nil { // the key may not even be one that a Go map can have
		return v, 0, false, core.Err
	}
	if m.keys.rules.hasTimes {
		key = m.keys.canonical(key)
	}

	if core.alone != nil {
		value := core.alone.entry(key).current()
		if value == nil {
			return v, 0, false, nil
		}
		v, err = AsReceived(core.Base, m.values.codec, *valueIn[V](value))
		return v, value.rev, true, err
	}

	near := core.ifValid(core.cluster.near.load(key))
	if near == nil {
		return v, 0, false, nil
	}
	v, err = m.values.decodeNear(near)
	return v, near.rev, err == nil, err
}

// LoadLatest reads an entry where the map has it, and keeps it in the near cache. The revision is 0 if there
// is no entry, and after an error. what names the operation in errors.
func (m *Map[K, V]) LoadLatest(ctx context.Context, what string, key K) (v V, rev uint64, err error) {
	a, v, err := m.Call(ctx, MapOp{What: what, Verb: proto.VerbMapLoad, Keep: true}, key, v)
	if err != nil {
		return v, 0, err
	}
	return v, a.Num, nil
}

// Ask is Call for an operation that has no value, and whose caller needs none.
func (m *Map[K, V]) Ask(ctx context.Context, op MapOp, key K) (MapAnswer, error) {
	var none V
	op.NoResult = true
	a, _, err := m.Call(ctx, op, key, none)
	return a, err
}

// Call performs an operation, and returns the answer with its value. It ignores key and value if the verb has
// none.
func (m *Map[K, V]) Call(ctx context.Context, op MapOp, key K, value V) (a MapAnswer, v V, err error) {
	if m.Core.Err != nil {
		return a, v, m.Core.Err
	}
	if m.keys.rules.hasTimes && op.hasKey() {
		key = m.keys.canonical(key)
	}

	var found foundValue
	if m.Core.alone != nil {
		a, found.cell, err = m.callAlone(ctx, &op, key, value)
	} else {
		a, found, err = m.callHub(ctx, &op, key, value)
	}
	if err != nil || op.NoResult || found.cell == nil && found.encoded == nil {
		return a, v, err
	}

	v, err = m.values.open(found)
	return a, v, err
}

func (m *Map[K, V]) callHub(ctx context.Context, op *MapOp, key K, value V) (a MapAnswer, found foundValue, err error) {
	swaps := op.Verb == proto.VerbMapCompareAndSwap && op.Rev != 0
	if (swaps || op.Verb == proto.VerbMapStore) && m.values.mustKeep(swaps && !op.HasRead) {
		return m.replaceKeeping(ctx, op, key, value)
	}

	call := m.Core.cluster.newCall(op.Verb)
	*call.key.(*K) = key

	if op.hasKey() {
		if call.sentKey, err = m.keys.append(call.sentKey, key); err != nil {
			return a, found, err
		}
	}
	if op.hasValue() {
		if call.sentValue, err = m.values.codec.Append(call.sentValue, value); err != nil {
			return a, found, fmt.Errorf("%w: value: %w", ErrInvalid, err)
		}
	}
	return m.Core.cluster.perform(ctx, op, call)
}

func (m *Map[K, V]) callAlone(ctx context.Context, op *MapOp, key K, value V) (a MapAnswer, found *cell, err error) {
	alone := m.Core.alone
	o := aloneOp{MapOp: *op}

	if op.hasKey() {
		o.entry = alone.entry(key)
		if o.key, err = m.keys.text(key, o.entry); err != nil {
			return a, nil, err
		}
	}
	if op.hasValue() {
		if value, err = AsSent(m.Core.Base, m.values.codec, value, len(o.key)); err != nil {
			return a, nil, err
		}
	}

	return alone.call(ctx, &o, key, func() {
		o.value = newCell(value)
		if o.entry == nil {
			o.newKey = key
		}
	})
}

// Detach returns a value that the map has returned, such that the caller may modify it. In a cluster, that is
// v itself.
func (m *Map[K, V]) Detach(v V) V {
	if m.Core.alone == nil || m.Core.Node.Encoded {
		return v
	}
	return m.values.codec.Clone(v)
}

// EncodeKey returns a key as the hub has it.
func (m *Map[K, V]) EncodeKey(key K) ([]byte, error) {
	if m.Core.Err != nil {
		return nil, m.Core.Err
	}
	return m.keys.append(nil, key)
}

// Watch registers a watch for the changes of a key, and returns an iterator over them. The iterator can be used
// once. An error comes without an item, and is the last.
func (m *Map[K, V]) Watch(ctx context.Context, key K) iter.Seq2[*MapItem, error] {
	encoded, err := m.EncodeKey(key)
	return m.Core.watch(ctx, encoded, err, false)
}

// Decode returns the key and the value of an item, as far as it has them.
func (m *Map[K, V]) Decode(item *MapItem) (k K, v V, err error) {
	if item.Kind == machine.Cleared {
		return k, v, nil
	}
	if k, err = m.keys.codec.New([]byte(item.key)); err != nil {
		return k, v, m.Core.decodeError("a key", err)
	}

	if hasValue := item.Kind <= machine.Stored; hasValue {
		v, err = m.values.open(foundValue{cell: item.value, encoded: item.encoded})
	}
	return k, v, err
}
