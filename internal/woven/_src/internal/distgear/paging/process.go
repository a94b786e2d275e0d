package paging

// This file has the methods of member.Pager that only pass a call on. That interface has their comments.

import (
	"internal/abi"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"unsafe"
)

func init() { member.Paging = pager{} }

// faults counts the entries and pages that were loaded.
var faults uint64

func (pager) Encode()                                        { lending.encode() }
func (pager) EncodeNews(header *maps.Map)                    { encodeNews(header) }
func (pager) ApplyNote(from uint32, r *protocol.Reader) bool { return lending.applyNote(from, r) }
func (pager) NoteFilled(start unsafe.Pointer)                { lending.filled = append(lending.filled, start) }
func (pager) EndUpdate()                                     { settings.side.markFilled() }

func (pager) HandleAnswer(m *protocol.Message) { store.handleAnswer(m) }
func (pager) AwaitsStore() bool                { return store.isBusy() }

func (pager) BeforeRequestedCollection()        { settings.side.beforeRequestedCollection() }
func (pager) NeedsCollection(growth int64) bool { return settings.side.needsCollection(growth) }
func (pager) IsEvicting() bool                  { return eviction.underWay }
func (pager) BeginCollection(isRequested bool) bool {
	return settings.side.beginCollection(isRequested)
}
func (pager) Reclaims() bool                           { return gate.reclaims.Reclaiming }
func (pager) CanStore(t *abi.Type) bool                { return !formatOf(t).pinned }
func (pager) IsHidden() bool                           { return gate.hidden }
func (pager) Keeps(header *maps.Map) bool              { return settings.side.keeps(header) }
func (pager) LetGo(o *member.Object)                   { settings.side.letGo(o) }
func (pager) EndCollection(hidden unsafe.Pointer) bool { return settings.side.endCollection(hidden) }

func (pager) FillUsage(u *protocol.Usage) {
	u.Faults = faults
	if !gate.hidden { // otherwise the last numbers stand
		u.PagedMaps = uint64(len(resident.maps))
		u.Resident, u.Evicted = countEntries()
	}
}

func countEntries() (inMemory, evicted uint64) {
	for _, r := range resident.maps {
		inMemory += uint64(r.count)
		evicted += r.evicted
	}
	return inMemory, evicted
}

// fail ends the program.
func fail(reason string) { member.End(protocol.ExitFatal, "distgear: "+reason+"\n") }
