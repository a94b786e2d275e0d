package objects

import (
	"fmt"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// fewTxKeys is the number of keys up to which a txKeys needs no index.
const fewTxKeys = 8

// A txKeys is the typed shell of a mapPart. It has the keys of the part's entries, to which these point.
type txKeys[K comparable] struct {
	part  mapPart
	list  []K       // in the order of part.entries
	index map[K]int // in list; nil while there are few
	room  [1]K
}

// reset drops the keys. It keeps the memory of a short list.
func (t *txKeys[K]) reset() {
	clear(t.list)
	t.list, t.index, t.room = t.list[:0], nil, [1]K{}
	if cap(t.list) > fewTxKeys {
		t.list = t.room[:0]
	}
}

// entry returns the entry of a canonical key, and reports whether it had to add it.
func (t *txKeys[K]) entry(key K) (e *txEntry, added bool) {
	if t.index == nil {
		for i := range t.list {
			if t.list[i] == key {
				return &t.part.entries[i], false
			}
		}
	} else if i, ok := t.index[key]; ok {
		return &t.part.entries[i], false
	}

	// If the list moves, earlier entries still point to equal keys.
	t.list = append(t.list, key)
	if len(t.list) > fewTxKeys {
		if t.index == nil {
			t.index = map[K]int{}
		}
		for i := len(t.index); i < len(t.list); i++ {
			t.index[t.list[i]] = i
		}
	}
	return t.part.add(&t.list[len(t.list)-1]), true
}

// txKeysOf returns what a transaction has of a map, or nil if the attempt has failed.
func txKeysOf[K comparable](tx *Tx, m *MapCore) *txKeys[K] {
	existing, ok := tx.part(m.Base)
	if !ok {
		return nil
	}
	if p, ok := existing.(*mapPart); ok {
		return p.keys.(*txKeys[K])
	}

	var t *txKeys[K]
	if spare, ok := tx.sparePart().(*mapPart); ok {
		t, _ = spare.keys.(*txKeys[K])
	}
	if t == nil {
		t = &txKeys[K]{}
		t.part.keys, t.list = t, t.room[:0]
	}
	m.addPart(tx, &t.part)
	return t
}

// txEntry returns the entry of a key in a transaction, or nil if the attempt has failed. It is valid until
// the next call.
func (c *keyCodec[K]) txEntry(tx *Tx, m *MapCore, key K) (*mapPart, *txEntry) {
	t := txKeysOf[K](tx, m)
	if t == nil {
		return nil, nil
	}

	if c.rules.hasTimes {
		key = c.canonical(key)
	}
	e, added := t.entry(key)
	if !added {
		return &t.part, e
	}

	var err error
	if m.alone != nil {
		e.front = m.alone.entry(key)
		e.encodedKey, err = c.text(key, e.front)
	} else {
		e.call = m.cluster.newCall(proto.VerbMapDelete) // addChanges sets the verb; a change needs no key pointer
		e.call.sentKey, err = c.append(e.call.sentKey, key)
		if err == nil {
			err = m.CheckKey(tx.ctx, e.call.sentKey)
		}
	}
	if err != nil {
		_ = tx.Fail(err)
		return nil, nil
	}
	return &t.part, e
}

// LoadIn returns the value of a key in a transaction, and reports whether there is one.
func (m *Map[K, V]) LoadIn(tx *Tx, key K) (v V, ok bool, err error) {
	p, e := m.keys.txEntry(tx, m.Core, key)
	if e == nil || !p.load(tx, e) {
		return v, false, tx.err
	}

	// Each call returns a value of its own, which the caller may modify before it stores it or gives up.
	switch {
	case !e.exists:
	case m.Core.alone != nil:
		v, err = AsReceived(m.Core.Base, m.values.codec, *valueIn[V](e.value))
		v = m.Detach(v)
	case e.changed:
		v, err = m.values.decode(e.call.sentValue)
	default:
		v, err = m.values.decodeNear(e.loaded)
	}
	if err != nil {
		return v, false, tx.Fail(err)
	}
	return v, e.exists, nil
}

// RequireRevision makes the revision of an entry a condition, without reading it.
func (m *Map[K, V]) RequireRevision(tx *Tx, key K, rev uint64) {
	if p, e := m.keys.txEntry(tx, m.Core, key); e != nil {
		p.require(tx, e, rev)
	}
}

// StoreIn sets the value of a key in a transaction. ttl is as in a MapOp.
func (m *Map[K, V]) StoreIn(tx *Tx, key K, v V, ttl int64) {
	p, e := m.keys.txEntry(tx, m.Core, key)
	if e == nil {
		return
	}

	var err error
	if m.Core.alone != nil {
		v, err = ownCopy(m.Core.Base, m.values.codec, v, len(e.encodedKey))
		if ownsCell := e.changed && e.exists; ownsCell {
			*valueIn[V](e.value) = v
		} else {
			e.value = newCell(v)
		}
	} else if m.values.mustKeep(e.read && !e.known) {
		err = m.values.storeKeeping(tx, p, e, v)
	} else if e.call.sentValue, err = m.values.codec.Append(e.call.sentValue[:0], v); err != nil {
		err = fmt.Errorf("%w: a value of map %q: %w", ErrInvalid, m.Core.Name, err)
	}
	if err != nil {
		_ = tx.Fail(err)
		return
	}
	p.noteStore(tx, e, ttl)
}

// DeleteIn deletes the entry of a key in a transaction.
func (m *Map[K, V]) DeleteIn(tx *Tx, key K) {
	p, e := m.keys.txEntry(tx, m.Core, key)
	if e == nil {
		return
	}

	if m.Core.alone == nil && m.values.readUnknown.Load() {
		if err := m.values.checkDelete(tx, p, e); err != nil {
			_ = tx.Fail(err)
			return
		}
	}
	e.noteDelete(tx)
}
