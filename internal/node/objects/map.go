package objects

import (
	"context"
	"crypto/sha256"
	"fmt"
	"reflect"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
)

// A MapCore is a named map at a node, without the types of its keys and values. A Map adds those.
//
// Go compiles every method of a generic type, and of each generic type that it refers to, once more for each
// instantiation, in each package that uses it. So all that does not touch a key or a value belongs here, and
// not in a Map. The core holds keys and values in these forms:
//
//   - Encoded, as the hub has them.
//   - A key also boxed, which is a K in an any, or as a key pointer, which is a *K in an any. A sync.Map needs
//     the former; the latter takes no allocation.
//   - A value also in a cell.
type MapCore struct {
	*Base

	keyType, valueType reflect.Type
	typed              any // the *Map[K, V]
	rules              *keyRules
	keys               anyKeys
	values             anyValues

	// The map chooses its store when it is created. The store is also in alone or in cluster, for the
	// operations whose keys and values take another form in each. All three are nil if the map's name belongs
	// to other types.
	store   mapStore
	alone   *aloneMap
	cluster *clusterMap

	form *keyForm // nil in a process that is alone
}

// A mapStore is where the entries of a map are: an aloneMap has them itself, and a clusterMap asks the hub.
type mapStore interface {
	ledger.Sink

	// page reads the entries at a cursor. next is 0 after the last ones.
	page(ctx context.Context, cursor uint64) (items []MapItem, next uint64, err error)

	// watch registers a watcher. After unwatch, the watcher is sent no more changes.
	watch(ctx context.Context, w *watcher) error
	unwatch(w *watcher)

	// destroy drops what the node has of a map that it has destroyed. The map can be used again.
	destroy()
}

// shareMap returns the node's map with the given name. If the node has none, it creates one, which
// addTypes completes. If the name has a map with other types, all operations of the result return ErrMismatch.
func shareMap(h Host, name string, keyType, valueType reflect.Type, addTypes func(*MapCore)) *MapCore {
	numbers := getAloneNumbers(h)
	id := ID{Kind: proto.KindMap, Name: name}

	existing := Share(h, id, func() *MapCore {
		m := &MapCore{Base: NewBase(h, id, nil), keyType: keyType, valueType: valueType}
		addTypes(m)
		if m.Err == nil {
			m.Err = m.rules.err
		}
		if m.Err == nil {
			m.Err = m.checkFault(m.values.encodeFault(), "the values")
		}

		if h.Node.Ledger.Alone() {
			m.alone = newAloneMap(m, numbers)
			m.store = m.alone
		} else {
			m.cluster = newClusterMap(m)
			m.store = m.cluster
		}
		m.sink = m.store
		return m
	})

	if m, ok := existing.(*MapCore); ok && m.keyType == keyType && m.valueType == valueType {
		// In a cluster, encodeKeys needs the type of keys that may have fields or an encoding of their own.
		if m.alone != nil || m.Err == nil && !m.rules.roundTrips {
			m.pin()
		}
		return m
	}

	m := &MapCore{Base: NewBase(h, id, nil), keyType: keyType, valueType: valueType}
	addTypes(m)
	m.Err = fmt.Errorf("%w: map %q has other types of keys and values in this process: %s, not %v", ErrMismatch, name, existing, m)
	return m
}

// String returns the type of the map's keys and values.
func (m *MapCore) String() string { return fmt.Sprintf("map[%v]%v", m.keyType, m.valueType) }

// A MapOp is an operation on a map, without its key and value. Verb says which one, and machine.Map what it does.
type MapOp struct {
	What     string // names the operation in errors
	Verb     proto.Verb
	Keep     bool   // keep what is read in the near cache
	NoResult bool   // the caller does not need the value in the answer
	HasRead  bool   // the caller has decoded the entry at Rev, on this node
	Rev      uint64 // the revision that the entry must have, if the operation compares it
	TTL      int64  // in milliseconds, plus machine.Keep for the option KeepTTL
}

// reads reports whether the operation changes nothing.
func (o *MapOp) reads() bool {
	return o.Verb == proto.VerbMapLoad || o.Verb == proto.VerbMapLen || o.Verb == proto.VerbMapTimeLeft
}

// hasKey reports whether the operation is about one entry.
func (o *MapOp) hasKey() bool {
	return o.Verb != proto.VerbMapClear && o.Verb != proto.VerbMapLen
}

// hasValue reports whether the operation may store a value.
func (o *MapOp) hasValue() bool {
	return o.Verb == proto.VerbMapStore || o.Verb == proto.VerbMapLoadOrStore || o.Verb == proto.VerbMapCompareAndSwap
}

// A MapAnswer is the answer to a MapOp, without its value. The methods of machine.Map say what it means.
type MapAnswer struct {
	Code     machine.Code
	Num, Aux uint64
}

// A MapItem is an entry of a page, or a change. Map.Decode returns its key and value.
type MapItem struct {
	Kind     uint64 // of a change: machine.Stored, Deleted, Expired or Cleared; 0 for an entry
	Revision uint64

	key     string // encoded
	encoded []byte
	value   *cell // instead of encoded, in a process that is alone
}

func (e *MapItem) size() int { return len(e.key) + len(e.encoded) + 64 }

// maxPage is the maximum number of entries that Range reads at once.
const maxPage = 1024

// Range yields the entries, which it reads in pages. An error comes without an item, and is the last.
func (m *MapCore) Range(ctx context.Context, yield func(*MapItem, error) bool) {
	if m.Err != nil {
		yield(nil, m.Err)
		return
	}

	for cursor := uint64(0); ; {
		items, next, err := m.store.page(ctx, cursor)
		if err != nil {
			yield(nil, err)
			return
		}

		for i := range items {
			if !yield(&items[i], nil) {
				return
			}
		}

		if next == 0 {
			return
		}
		cursor = next
	}
}

// LockName returns the name that the lock of an encoded key has in the ledger. If the names of the map and the
// key are too long together, it has their hashes.
func (m *MapCore) LockName(key []byte) string {
	if len(m.Name)+len(proto.KeySeparator)+len(key) <= MaxName {
		return m.Name + proto.KeySeparator + string(key)
	}
	mapHash, keyHash := sha256.Sum256([]byte(m.Name)), sha256.Sum256(key)
	return fmt.Sprintf("%x%s%x", mapHash[:16], proto.KeySeparator, keyHash)
}

// Destroy destroys the map for all nodes.
func (m *MapCore) Destroy(ctx context.Context) error {
	if err := m.Base.Destroy(ctx); err != nil {
		return err
	}
	m.store.destroy()
	return nil
}

// SetNearBytes sets how many bytes the near cache keeps, and evicts the excess.
func (m *MapCore) SetNearBytes(size int) {
	m.pin()
	if m.cluster != nil {
		m.cluster.near.resize(m.Base, size)
	}
}

// SetNearLimit sets how many entries the near cache of a cluster's map keeps. Only tests call it, before the
// map is used.
func (m *MapCore) SetNearLimit(entries int) { m.cluster.near.limit = entries }

// NearLen returns how many entries the near cache of a cluster's map has. Only tests call it.
func (m *MapCore) NearLen() int { return m.cluster.near.len() }

// Size describes the map of a process that is alone.
func (m *MapCore) Size() Size {
	s := Size{Kind: m.Kind, Name: m.Name}
	if m.alone != nil {
		s.Length = m.alone.len()
	}
	return s
}

func (m *MapCore) fullError() error {
	return fmt.Errorf("%w: map %q has %d entries; delete some, or use several maps", fault.ErrOverloaded, m.Name, machine.MaxMapEntries)
}

// decodeError returns the error for "a key" or "a value" that does not decode.
func (m *MapCore) decodeError(what string, err error) error {
	return fmt.Errorf("%w: %s in map %q: %w", ErrInvalid, what, m.Name, err)
}
