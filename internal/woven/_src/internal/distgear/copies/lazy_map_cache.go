package copies

// This file has the entries that a copy knows of a lazy map, and forgets them when memory is short.

import (
	"internal/distgear/member"
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// A cachedEntry is what a copy knows about one key.
type cachedEntry struct {
	next         atomic.UnsafePointer // in its chain
	hash         uintptr
	key, element unsafe.Pointer // element is nil if the map lacks the key
	identity     string

	// pinnedUntil is the number of the last query whose answer may lack this copy's change of the entry.
	pinnedUntil uint64
	used        bool // since the last shedding; a lost store is harmless
	hasZone     bool // see zoned_keys.go
}

// inOpenStep is pinnedUntil for a change that is still in the map's log.
const inOpenStep = 1<<64 - 1

// An entryCache finds entries by their keys without the lock, and by their identities with it. A native map would
// not do: an answer adds entries while the other holders of a read lock are reading.
type entryCache struct {
	chains     atomic.UnsafePointer // a *[]atomic.UnsafePointer, whose length is a power of two
	byIdentity map[string]*cachedEntry
}

func (c *entryCache) chainOf(hash uintptr) *atomic.UnsafePointer {
	chains := *(*[]atomic.UnsafePointer)(c.chains.Load())
	return &chains[hash&uintptr(len(chains)-1)]
}

// find returns an entry or nil. Without the lock, it may miss one while the chains are rebuilt.
func (c *entryCache) find(t *runtime.DGMapType, hash uintptr, key unsafe.Pointer) *cachedEntry {
	e := (*cachedEntry)(c.chainOf(hash).Load())
	for e != nil && (e.hash != hash || !t.Key.Equal(key, e.key)) {
		e = (*cachedEntry)(e.next.Load())
	}
	return e
}

func (c *entryCache) add(e *cachedEntry) {
	c.byIdentity[e.identity] = e
	if len(c.byIdentity) > len(*(*[]atomic.UnsafePointer)(c.chains.Load())) {
		c.rebuild(c.byIdentity)
	} else {
		c.link(e)
	}
}

func (c *entryCache) link(e *cachedEntry) {
	chain := c.chainOf(e.hash)
	e.next.Store(chain.Load())
	chain.Store(unsafe.Pointer(e))
}

func (c *entryCache) remove(e *cachedEntry) {
	delete(c.byIdentity, e.identity)
	place := c.chainOf(e.hash)
	for place.Load() != unsafe.Pointer(e) {
		place = &(*cachedEntry)(place.Load()).next
	}
	place.Store(e.next.Load())
}

// rebuild replaces all entries.
func (c *entryCache) rebuild(entries map[string]*cachedEntry) {
	size := 8
	for size < len(entries) {
		size *= 2
	}
	chains := make([]atomic.UnsafePointer, size)
	c.chains.Store(unsafe.Pointer(&chains))

	c.byIdentity = entries
	for _, e := range entries {
		c.link(e)
	}
}

// forget removes the entries that a function chooses, but for those with changes that the hub may lack.
func (m *lazyMap) forget(chooses func(*cachedEntry) bool) {
	if m.clearedUntil > queries.answered || !member.MayCommit() {
		return
	}

	// Queries may have passed the entries in the draft.
	if runtime.DGHasOneActive && !answers.hasRetired {
		m.shared.storeFilled()
		member.CommitMaps()
	}

	kept := map[string]*cachedEntry{}
	for identity, e := range m.cache.byIdentity {
		if e.pinnedUntil > queries.answered || !chooses(e) {
			kept[identity] = e
		} else if e.element != nil {
			m.noteLoss()
		}
	}
	m.cache.rebuild(kept)
}

// noteAbsentKey bounds the entries without an element, of which clients can cause any number.
func (m *lazyMap) noteAbsentKey() {
	const alwaysKept = 4096
	m.absent++
	if m.absent > max(alwaysKept, len(m.cache.byIdentity)/2) {
		m.absent = 0
		m.forget(func(e *cachedEntry) bool { return e.element == nil })
	}
}

// A shedder decides when the lazy maps forget entries: at most once for each garbage collection.
type shedder struct {
	ceiling uint64 // of the heap, in bytes; 0: there is none
	added   int    // entries since the last time
	cycles  uint32 // garbage collections until then, or until the end of the latest survey
}

var shedding shedder

func (s *shedder) configure() {
	limits := pacer.Memory{
		Limit:   uint64(runtime.DGNumberSetting(protocol.EnvMemory)),
		Machine: uint64(runtime.DGNumberSetting(protocol.EnvMachineMemory)),
	}
	s.ceiling = limits.Ceiling()
}

// Shed forgets the entries that were not read again since the last time, if memory is short. Only the collection that
// follows lets go of what they have led to.
func (*server) Shed(isCollecting bool) bool {
	const leastAdded = 64

	// Only a garbage collection after the survey shows what that has freed.
	s := &shedding
	if isCollecting {
		s.cycles = runtime.DGCycles()
	}
	if _, live := runtime.DGHeapSize(); s.ceiling == 0 || live < s.ceiling/2 || s.added < leastAdded || s.cycles == runtime.DGCycles() {
		return false
	}

	eachLazyMap(func(m *lazyMap) {
		m.forget(func(e *cachedEntry) bool {
			wasUsed := e.used
			e.used = false
			return !wasUsed
		})
	})
	s.added, s.cycles = 0, runtime.DGCycles()
	return true
}

// eachLazyMap looks at all objects. A list of the lazy maps would keep them alive.
func eachLazyMap(visit func(*lazyMap)) {
	member.EachObject(func(o *member.Object) {
		if m, isMap := o.Stored.(*storedMap); isMap && m.lazy != nil {
			visit(m.lazy)
		}
	})
}
