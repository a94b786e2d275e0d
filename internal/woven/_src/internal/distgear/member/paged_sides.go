package member

// This file has the two sides of paged maps: home keeps the entries, and a member asks home for them.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/readahead"
	"internal/runtime/maps"
	"unsafe"
)

// A pagingSide does for paged maps what differs between home and a member. Keys are encoded.
type pagingSide interface {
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
	endNews(o *object)
	followNews(header *maps.Map)

	// markFilled is called when all changes of an update are in place. Goroutines use an object without the lock
	// as soon as it is not hollow, so its maps must be complete too.
	markFilled()

	// These are the part of paged maps in a collection.
	beforeRequestedCollection() // it may release the lock
	needsCollection() bool
	beginCollection()
	keeps(header *maps.Map) bool // whether the process must keep a map that it no longer reaches
	letGo(o *object)
	endCollection()
}

// pagingAtHome owns all entries.
type pagingAtHome struct{}

func (pagingAtHome) mayPage(*maps.Map) bool { return true }

func (pagingAtHome) takeEntries(m *pagedMap, header *maps.Map) {
	m.prefix = store.nextPrefix()
	m.becomeResident()
	eviction.begin()
	lite.EachEntry(m.typ, header, func(key, element unsafe.Pointer) { m.add(m.encodeKey(key), *(*unsafe.Pointer)(element)) })
}

func (pagingAtHome) get(header *maps.Map, key string) *entry          { return pagedOf(header).get(key) }
func (pagingAtHome) list(header *maps.Map, s readahead.Span) []*entry { return pagedOf(header).list(s) }
func (pagingAtHome) remove(header *maps.Map, key string)              { deleteEntry(header, key) }
func (pagingAtHome) clear(header *maps.Map)                           { clearEntries(header) }
func (pagingAtHome) fill(hollow unsafe.Pointer)                       { fillHollow(hollow) }

func (pagingAtHome) assign(header *maps.Map, key string) unsafe.Pointer {
	return unsafe.Pointer(&assignEntry(header, key).value)
}

// endNews also lets the hub drop the entries, which it has kept until home had taken them.
func (pagingAtHome) endNews(o *object) {
	endNoteAbout(&draft.maps, o)
	draft.maps.Record(protocol.RecordWithdraw, o.id)
}

func (pagingAtHome) followNews(header *maps.Map) { lending.noteNews(header) }

// markFilled leaves lending.filled to the next commit. Home has filled those objects itself.
func (pagingAtHome) markFilled() {}

func (pagingAtHome) beforeRequestedCollection() { eviction.runForProgram() }

func (pagingAtHome) needsCollection() bool {
	return len(resident.maps) > 0 && eviction.IsReclaimingDue(collection.pace.Growth())
}

// beginCollection recalls the lent entries if the collection is one that reclaims.
func (pagingAtHome) beginCollection() {
	reclaims := gate.reclaims.Begin(collection.present.requested, len(resident.maps) > 0)
	if reclaims {
		recallEntries()
		collection.awaited = append(collection.awaited, peers.ready...)
	}
}

func (pagingAtHome) keeps(header *maps.Map) bool { return header.DGIsPaged() }

// letGo leaves a hollow object as it is: at home it is a page, and stays one.
func (pagingAtHome) letGo(*object) {}

func (pagingAtHome) endCollection() { gate.endCollection() }

// pagingInMember has only the entries that home has lent.
type pagingInMember struct{}

// mayPage refuses a private map. Home would own it, and does not know it.
func (pagingInMember) mayPage(header *maps.Map) bool { return header.DG.Shared }

// takeEntries drops them, since home has the same ones when it learns that the map is paged.
func (pagingInMember) takeEntries(*pagedMap, *maps.Map) {}

func (pagingInMember) get(header *maps.Map, key string) *entry {
	entries := lending.askHome(&request{operation: requestGet, object: unsafe.Pointer(header), key: key})
	if len(entries) == 0 {
		return nil
	}
	return entries[0]
}

func (pagingInMember) list(header *maps.Map, s readahead.Span) []*entry {
	return lending.askHome(&request{operation: requestList, object: unsafe.Pointer(header), span: s})
}

// assign leaves it to endPagedAssignment to ask home, because the value is not stored yet.
func (pagingInMember) assign(header *maps.Map, key string) unsafe.Pointer {
	pagedAssignment = &request{operation: requestAssign, object: unsafe.Pointer(header), key: key}
	return unsafe.Pointer(&pagedAssignment.value)
}

func (pagingInMember) remove(header *maps.Map, key string) {
	lending.askHome(&request{operation: requestDelete, object: unsafe.Pointer(header), key: key})
}

func (pagingInMember) clear(header *maps.Map) {
	lending.askHome(&request{operation: requestClear, object: unsafe.Pointer(header)})
}

func (pagingInMember) fill(hollow unsafe.Pointer) {
	lending.askHome(&request{operation: requestFill, object: hollow})
}

// endNews names home, which may not hold a map that a member has paged.
func (pagingInMember) endNews(*object)      { endNoteTo(&draft.maps, protocol.Home) }
func (pagingInMember) followNews(*maps.Map) {}

func (pagingInMember) markFilled() {
	for _, start := range lending.filled {
		markFilled(start)
	}
	lending.filled = nil
}

func (pagingInMember) beforeRequestedCollection() {}
func (pagingInMember) needsCollection() bool      { return false }
func (pagingInMember) beginCollection()           {}
func (pagingInMember) keeps(*maps.Map) bool       { return false }
func (pagingInMember) letGo(o *object)            { markFilled(o.address) }

// endCollection tells home that the member has let go of the entries that were recalled.
func (pagingInMember) endCollection() {
	if collection.present.recalled {
		beginNote(ofCollection, collectionDone)
		commitNoteToHome()
	}
}
