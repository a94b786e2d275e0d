package heap

// This file orders the marking of a state, which may be far larger than the hub's memory.
//
// No copy need hold the values of a lazy map, so the collector finds them in the order of their keys' hashes. To mark
// each at once would read and write its whole group from disk. The collector only sets a bit for the object, and
// marks group by group when it has no other visit to make.

import (
	"encoding/binary"
	"math/bits"
)

const (
	// A page of spaceOfReached has a bit for each of so many IDs. It exists while it is in collector.reached.
	reachedPerPage = 4096

	// costOfGroupByte is for the collector's reading and writing of a group.
	costOfGroupByte = 4
)

func (h *Machine) noteReached(id uint64) {
	h.budget -= costOfObject
	p := h.cache.change(pageKey{spaceOfReached, id / reachedPerPage})
	if len(p.data) == 0 {
		p.data = make([]byte, reachedPerPage/8)
		h.collector.reached.push(p.key.number)
	}
	p.data[id%reachedPerPage/8] |= 1 << (id % 8)
}

// markReached marks the reached objects of one group, or removes a page that has none left.
func (h *Machine) markReached() {
	pages := &h.collector.reached
	p := h.cache.change(pageKey{spaceOfReached, pages.at(pages.length - 1)})
	h.budget -= len(p.data)

	for at := 0; at < len(p.data); at += groupSize / 8 {
		if reached := binary.LittleEndian.Uint32(p.data[at:]); reached != 0 {
			binary.LittleEndian.PutUint32(p.data[at:], 0)
			h.markSome(p.key.number*reachedPerPage+uint64(at)*8, reached)
			return
		}
	}
	h.cache.remove(p.key)
	pages.pop()
}

// markSome marks objects of the group that begins with an ID.
func (h *Machine) markSome(first uint64, reached uint32) {
	h.chargeForGroup(first / groupSize)
	for ; reached != 0; reached &= reached - 1 {
		id := first + uint64(bits.TrailingZeros32(reached))
		if o := h.find(id); o != nil {
			h.shade(id, o)
		}
	}
}

// chargeForGroup keeps the slices of a state's collection short if its objects are large. Runs with a home must
// count as older replicas do.
func (h *Machine) chargeForGroup(number uint64) {
	if !h.ofCopies || number == h.lastGroup {
		return
	}
	if p := h.cache.find(pageKey{spaceOfGroups, number}); p != nil {
		for i := range p.group.objects {
			h.budget -= costOfGroupByte * len(p.group.objects[i].first)
		}
	}
}
