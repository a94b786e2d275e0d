package machine

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

// FrozenMap encodes a map as it was when Freeze was called, in parts, while the map keeps changing.
//
// It has no copy of the map. Instead, an unwritten slot is written just before it changes: the map
// calls saveSlot before it changes an entry or the free list, and saveCachers before it changes
// which sessions cache an entry. Newer entries are therefore in slots that are already written or
// beyond slots.n. When the map drops all its slots at once (Clear, Destroy), it detaches the
// FrozenMap, which continues with the old slots: nothing changes them any more. If they may be on
// disk, the caller must pin the pool.
type FrozenMap[V any] struct {
	sink        Sink
	appendValue func([]byte, V) []byte
	scratch     []byte

	source         *Map[V]
	slots          slots[V]             // shared with the map; unwritten slots are as they were at Freeze
	cachers        map[uint32][]Session // likewise
	next           uint32               // all slots below next are written
	slotsWritten   Bits                 // slots that were written ahead of next
	cachersWritten Bits                 // likewise for their cachers; nil: the map had no cachers
}

// The first byte of a part of a map.
const (
	mapPartHead = iota // the numbers of slots and entries, and the watchers
	mapPartSlots
)

// The first byte of a record in a mapPartSlots.
const (
	slotEntry = iota
	slotFree
	slotCachers // the sessions that cache the entry
)

// Freeze starts encoding the map. It writes the first part, in time proportional to the number of
// watchers; Next writes the others. A map can have only one open FrozenMap.
func (m *Map[V]) Freeze(sink Sink, appendValue func([]byte, V) []byte) *FrozenMap[V] {
	f := &FrozenMap[V]{sink: sink, appendValue: appendValue, source: m, slots: m.slots, slotsWritten: NewBits(int(m.slots.n))}
	if m.cachers.n > 0 {
		f.cachers, f.cachersWritten = m.cachers.bySlot, NewBits(int(m.slots.n))
	}
	m.frozen = f

	b := append(sink.Begin(), mapPartHead)
	for _, v := range []uint64{m.rev, uint64(m.slots.n), uint64(m.slots.freeHead), uint64(m.index.n)} {
		b = binary.AppendUvarint(b, v)
	}
	sink.End(m.appendWatchers(b))
	return f
}

// maxSlotsPerPart bounds the work of Next when most slots are already written.
const maxSlotsPerPart = 1 << 17

// Next writes a part of about size bytes, and reports whether it was the last one.
func (f *FrozenMap[V]) Next(size int) (last bool) {
	b := append(f.sink.Begin(), mapPartSlots)
	end := min(f.slots.n, f.next+maxSlotsPerPart)
	for limit := len(b) + size; f.next < end && len(b) < limit; f.next++ {
		if !f.slotsWritten.Has(int(f.next)) {
			b = f.appendSlot(b, f.next)
		}
		if f.cachersWritten != nil && !f.cachersWritten.Has(int(f.next)) {
			b = f.appendCachers(b, f.next)
		}
	}
	f.sink.End(b)

	if last = f.next == f.slots.n; last {
		f.Close()
	}
	return last
}

// Close detaches f from its map.
func (f *FrozenMap[V]) Close() {
	if f.source.frozen == f {
		f.source.frozen = nil
	}
}

// saveSlot writes a slot that is about to change, unless it is already written. f may be nil.
func (f *FrozenMap[V]) saveSlot(slot uint32) {
	if f == nil || slot < f.next || slot >= f.slots.n || f.slotsWritten.Has(int(slot)) {
		return
	}

	f.slotsWritten.Add(int(slot))
	f.sink.End(f.appendSlot(append(f.sink.Begin(), mapPartSlots), slot))
}

// saveCachers is like saveSlot for the sessions that cache the slot's entry.
func (f *FrozenMap[V]) saveCachers(slot uint32) {
	if f == nil || f.cachersWritten == nil || slot < f.next || slot >= f.slots.n || f.cachersWritten.Has(int(slot)) {
		return
	}

	f.cachersWritten.Add(int(slot))
	if len(f.cachers[slot]) > 0 {
		f.sink.End(f.appendCachers(append(f.sink.Begin(), mapPartSlots), slot))
	}
}

func (f *FrozenMap[V]) appendSlot(b []byte, slot uint32) []byte {
	begin := len(b)
	b = f.encodeSlot(b, slot)
	ReportElement(f.sink, 0, b[begin:])
	return b
}

func (f *FrozenMap[V]) encodeSlot(b []byte, slot uint32) []byte {
	e := f.slots.at(slot)
	if e.rev == 0 {
		b = binary.AppendUvarint(append(b, slotFree), uint64(slot))
		return binary.AppendUvarint(b, uint64(e.at))
	}

	var c *content[V]
	if slot == f.next {
		c = f.slots.contentInOrder(slot)
	} else {
		c = f.slots.content(slot)
	}
	b = binary.AppendUvarint(append(b, slotEntry), uint64(slot))
	b = binenc.AppendBytes(b, c.key)
	f.scratch = f.appendValue(f.scratch[:0], c.v)
	b = binenc.AppendBytes(b, f.scratch)
	b = binary.AppendUvarint(b, e.rev)
	return binary.AppendUvarint(b, uint64(e.at))
}

func (f *FrozenMap[V]) appendCachers(b []byte, slot uint32) []byte {
	ks := f.cachers[slot]
	if len(ks) == 0 {
		return b
	}

	begin := len(b)
	b = binary.AppendUvarint(append(b, slotCachers), uint64(slot))
	b = binary.AppendUvarint(b, uint64(len(ks)))
	for _, k := range ks {
		b = binary.AppendUvarint(b, uint64(k))
	}
	ReportElement(f.sink, 0, b[begin:])
	return b
}
