package paging

// This file has the two sides of paged maps: home keeps the entries, and a member asks home for them.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/readahead"
	"internal/runtime/maps"
	"unsafe"
)

// A side does for paged maps what differs between home and a member. Keys are encoded.
type side interface {
	// mayPage reports whether this process may make a map a paged one. It needs no lock.
	mayPage(header *maps.Map) bool

	// takeEntries gets the entries of a map that is about to be paged.
	takeEntries(m *pagedMap, header *maps.Map)

	// These are the program's operations, and may release the lock.
	get(header *maps.Map, key string) *entry
	list(header *maps.Map, s readahead.Span) []*entry
	assign(header *maps.Map, key string) (element unsafe.Pointer)
	remove(header *maps.Map, key string)
	clear(header *maps.Map)
	fill(hollow unsafe.Pointer)

	// endNews ends the note of encodeNews, and followNews follows the fact with which another process has done so.
	endNews(o *member.Object)
	followNews(header *maps.Map)

	// markFilled is called when all changes of an update are in place. Goroutines use an object without the lock
	// as soon as it is not hollow, so its maps must be complete too.
	markFilled()

	// These are the part of paged maps in a collection.
	beforeRequestedCollection() // it may release the lock
	needsCollection(growth int64) bool
	beginCollection(isRequested bool) (awaitsMembers bool)
	keeps(header *maps.Map) bool // whether the process must keep a map that it no longer reaches
	letGo(o *member.Object)
	endCollection(hidden unsafe.Pointer) (needsAnother bool)
}

// homeSide owns all entries.
type homeSide struct{}

func (homeSide) mayPage(*maps.Map) bool { return true }

func (homeSide) takeEntries(m *pagedMap, header *maps.Map) {
	m.prefix = store.nextPrefix()
	m.becomeResident()
	eviction.begin()
	lite.EachEntry(m.typ, header, func(key, element unsafe.Pointer) { m.add(m.encodeKey(key), *(*unsafe.Pointer)(element)) })
}

func (homeSide) get(header *maps.Map, key string) *entry          { return pagedOf(header).get(key) }
func (homeSide) list(header *maps.Map, s readahead.Span) []*entry { return pagedOf(header).list(s) }
func (homeSide) remove(header *maps.Map, key string)              { deleteEntry(header, key) }
func (homeSide) clear(header *maps.Map)                           { clearEntries(header) }
func (homeSide) fill(hollow unsafe.Pointer)                       { fillHollow(hollow) }

func (homeSide) assign(header *maps.Map, key string) unsafe.Pointer {
	return unsafe.Pointer(&assignEntry(header, key).value)
}

func (homeSide) endNews(o *member.Object) { member.EndPagingNoteAbout(o) }

func (homeSide) followNews(header *maps.Map) { lending.noteNews(header) }

// markFilled leaves lending.filled to the next commit. Home has filled those objects itself.
func (homeSide) markFilled() {}

func (homeSide) beforeRequestedCollection() { eviction.runForProgram() }

func (homeSide) needsCollection(growth int64) bool {
	return len(resident.maps) > 0 && eviction.IsReclaimingDue(growth)
}

// beginCollection recalls the lent entries if the collection is one that reclaims.
func (homeSide) beginCollection(isRequested bool) (awaitsMembers bool) {
	reclaims := gate.reclaims.Begin(isRequested, len(resident.maps) > 0)
	if reclaims {
		recallEntries()
	}
	return reclaims
}

func (homeSide) keeps(header *maps.Map) bool { return header.DGIsPaged() }

// letGo leaves a hollow object as it is: at home it is a page, and stays one.
func (homeSide) letGo(*member.Object) {}

func (homeSide) endCollection(hidden unsafe.Pointer) bool { return gate.endCollection(hidden) }

// memberSide has only the entries that home has lent.
type memberSide struct{}

// mayPage refuses a private map. Home would own it, and does not know it.
func (memberSide) mayPage(header *maps.Map) bool { return header.DG.Shared }

// takeEntries drops them, since home has the same ones when it learns that the map is paged.
func (memberSide) takeEntries(*pagedMap, *maps.Map) {}

func (memberSide) get(header *maps.Map, key string) *entry {
	entries := lending.askHome(&request{operation: requestGet, object: unsafe.Pointer(header), key: key})
	if len(entries) == 0 {
		return nil
	}
	return entries[0]
}

func (memberSide) list(header *maps.Map, s readahead.Span) []*entry {
	return lending.askHome(&request{operation: requestList, object: unsafe.Pointer(header), span: s})
}

// assign leaves it to EndAssignment to ask home, because the value is not stored yet.
func (memberSide) assign(header *maps.Map, key string) unsafe.Pointer {
	pagedAssignment = &request{operation: requestAssign, object: unsafe.Pointer(header), key: key}
	return unsafe.Pointer(&pagedAssignment.value)
}

func (memberSide) remove(header *maps.Map, key string) {
	lending.askHome(&request{operation: requestDelete, object: unsafe.Pointer(header), key: key})
}

func (memberSide) clear(header *maps.Map) {
	lending.askHome(&request{operation: requestClear, object: unsafe.Pointer(header)})
}

func (memberSide) fill(hollow unsafe.Pointer) {
	lending.askHome(&request{operation: requestFill, object: hollow})
}

// endNews names home, which may not hold a map that a member has paged.
func (memberSide) endNews(*member.Object) { member.EndPagingNote(protocol.Home) }
func (memberSide) followNews(*maps.Map)   {}

func (memberSide) markFilled() {
	for _, start := range lending.filled {
		markFilled(start)
	}
	lending.filled = nil
}

func (memberSide) beforeRequestedCollection()        {}
func (memberSide) needsCollection(int64) bool        { return false }
func (memberSide) beginCollection(bool) bool         { return false }
func (memberSide) keeps(*maps.Map) bool              { return false }
func (memberSide) letGo(o *member.Object)            { markFilled(o.Address()) }
func (memberSide) endCollection(unsafe.Pointer) bool { return false }
