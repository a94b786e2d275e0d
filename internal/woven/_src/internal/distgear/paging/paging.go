// Package paging keeps the entries of large maps on the hub's disk. Package member calls it through member.Pager, and its
// lock is the one meant here. This file takes the program's operations on the maps.
//
// Home owns every paged map. An entry is resident there or evicted, and a resident one overrides
// what the store has. Its value is ordinary memory, private until another process asks for it. So
// identity and aliasing need no work: an object is evicted only when nothing but paged maps leads
// to it. Members ask home, and keep the answers until home recalls them.
//
// In a program without races no change of a map overlaps another use of it, in any process. Lookups
// and ranges overlap each other, and they do change what is resident.
//
// Whatever waits for the store or for home releases the lock, and its comment says so. Meanwhile other
// goroutines may load entries, so a function looks for its key again afterwards. gate.go says
// what cannot happen meanwhile.
//
// The obvious design, stand-ins in the slots of Go's own map, keeps every key in every process.
//
// # Files
//
//   - process.go: what package member asks of this one
//   - choice.go, sides.go: which maps are paged; what differs between home and a member
//   - home.go, range.go, lending.go: operations at home; ranges; the operations of members
//   - resident.go, keys.go: the entries in memory
//   - gate.go, invariants.go: keeping operations, evictions and collections apart
//   - evict.go, partition.go, record.go, format.go: writing entries to the store
//   - load.go, ahead.go: reading them back
//   - store.go, sweep.go: the messages of the store; freeing its garbage
package paging

import (
	"internal/distgear/keyfilter"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/runtime/atomic"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A pagedMap is the state of a paged map in one process. It has no pointer to its header, which may
// lie on a stack. A map stays paged for good.
//
// Any goroutine may use buckets and the constant fields without the lock. The others need it.
//
// At home, between operations, each key of the map is either resident or counted in evicted. An
// evicted key has a record in the store, passes the filter, and is not in deleted. A member has
// copies of some entries, without their bookkeeping.
type pagedMap struct {
	maps.DGPaged
	keyCodec                    // constant
	typ      *runtime.DGMapType // constant

	buckets    atomic.UnsafePointer // a *buckets; nil if resident is, and may be nil for no entries
	resident   *residentMap         // nil while the entries are withdrawn, and in a member without any
	rangeStart string               // the key at which the next range begins

	// At home only.
	prefix  string           // of its keys in the store; constant, and no other map has it
	evicted uint64           // the number of entries that only the store has
	filter  keyfilter.Filter // has every key that was evicted since the map was last cleared
	deleted map[string]bool  // keys that the store still has; they go before any later record is put
	ahead   readAhead
	guests  int // lookups and listings under way for members; a change waits for them

	news mapNews // in a member only while it reports that it has made the map a paged one
}

// pager receives the calls of packages runtime and member.
type pager struct{}

func pagedOf(header *maps.Map) *pagedMap { return (*pagedMap)(header.DGState()) }

// beginPaging makes an ordinary map a paged one.
func beginPaging(t *runtime.DGMapType, header *maps.Map) {
	m := &pagedMap{typ: t, keyCodec: newKeyCodec(t.Key)}
	settings.side.takeEntries(m, header)

	lite.EachEntry(t, header, func(_, element unsafe.Pointer) {
		*(*unsafe.Pointer)(element) = nil // a range under way keeps the old table, which must not keep the value
	})
	header.DGPage(&m.DGPaged, new(maps.Map))
}

// lookUp returns the place of a key's value, or nil if the map lacks the key. The caller does not hold
// the lock. lookUp takes it only if the entry is not resident.
func lookUp(header *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	m := pagedOf(header)
	var e *entry
	switch m.keyKind {
	case numberKey:
		e = m.findNumber(m.hashNumber(m.number(key)))
	case stringKey:
		e = m.findText(*(*string)(key))
	case bytesKey:
		e = m.findText(unsafe.String((*byte)(key), m.keySize))
	default:
		e = m.findFields(key)
	}

	if e == nil {
		e = fetchEntry(header, m.encodeKey(key))
		if e == nil {
			return nil
		}
	}
	if e.uses < hotUses {
		e.uses++ // a lost count is harmless
	}
	return unsafe.Pointer(&e.value)
}

// fetchEntry returns the entry of an encoded key, or nil. The caller does not hold the lock.
func fetchEntry(header *maps.Map, key string) *entry {
	member.Lock()
	defer member.Unlock()
	return settings.side.get(header, key)
}

// pagedAssignment is the one under way in a member. Compiled code stores its value.
var pagedAssignment *request

// Assign returns the place in which the caller stores the value, before it calls EndMapChange.
// It may release the lock.
func (pager) Assign(header *maps.Map, key unsafe.Pointer) unsafe.Pointer {
	return settings.side.assign(header, pagedOf(header).encodeKey(key))
}

// EndAssignment sends a member's assignment to home, now that it has its value, and waits for the
// answer. It may release the lock.
func (pager) EndAssignment() {
	if q := pagedAssignment; q != nil {
		pagedAssignment = nil
		lending.askHome(q)
	}
}

// Delete deletes a key. It may release the lock.
func (pager) Delete(header *maps.Map, key unsafe.Pointer) {
	settings.side.remove(header, pagedOf(header).encodeKey(key))
}

// Clear deletes all keys. It may release the lock.
func (pager) Clear(header *maps.Map) { settings.side.clear(header) }

// Clone returns a paged map with the same entries. The caller does not hold the lock.
func (pager) Clone(header *maps.Map) *maps.Map {
	t, clone := pagedOf(header).typ, maps.NewEmptyMap()
	runtime.DGTagMap(t, clone)
	member.AtHome(func() { copyEntries(clone, header) })
	return clone
}

// copyEntries pages an empty map and fills it from another. It runs at home, without the lock, like a
// loop of the program. So evictions go on, and the maps may be larger than the memory.
func copyEntries(empty, from *maps.Map) {
	member.Lock()
	beginPaging(pagedOf(from).typ, empty)
	lending.noteNews(empty)
	member.Unlock()

	for c := new(cursor); ; {
		e := c.next(from)
		if e == nil {
			return
		}
		member.Lock()
		assignEntry(empty, e.key).value = e.value
		member.Unlock()
	}
}

// FillHollow returns when the hollow object that p points into has its content. The caller does not hold
// the lock.
func (pager) FillHollow(p unsafe.Pointer) {
	member.Lock()
	defer member.Unlock()
	settings.side.fill(runtime.DGFind(p).Start)
}
