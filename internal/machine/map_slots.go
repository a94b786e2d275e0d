package machine

import "github.com/distgear/distgear/internal/machine/table"

// content is the part of an entry that may be on disk.
type content[V any] struct {
	key string
	v   V
}

// entry is the rest of an entry of the map, or a free slot.
type entry struct {
	rev uint64 // 0: the slot is free

	// at is the expiry time in ms of the ledger's time, or 0 for never. In a free slot it is the
	// link of the free list: the next free slot plus 1.
	at int64
}

// chunkSize is the number of slots that are allocated together, so that a large map grows without
// copying entries. Only the first chunk grows gradually.
const chunkSize = 256

// chunk holds up to chunkSize slots. Their contents are either in memory or in a table.
type chunk[V any] struct {
	entries  []entry
	contents []content[V]
	table    *table.Table

	heapPlaces [chunkSize / groupSize]int32 // see Map.heapPlace
}

func newChunk[V any](size, capacity uint32) chunk[V] {
	return chunk[V]{entries: make([]entry, size, capacity), contents: make([]content[V], size, capacity)}
}

// slots stores the entries of a map by number. An entry never changes its slot, which keeps the
// cursor of Range valid across changes. Its slot depends only on the preceding operations, so all
// hubs agree on it.
//
// The free list is linked through the slots themselves, so that FrozenMap can encode each slot
// independently.
type slots[V any] struct {
	chunks   []chunk[V] // all but the last are full
	n        uint32     // number of slots, including free ones
	freeHead uint32     // first slot of the free list plus 1; 0: none is free
	numFree  int        // length of the free list
	placement[V]
}

func (s *slots[V]) at(i uint32) *entry { return &s.chunks[i/chunkSize].entries[i%chunkSize] }

// nextFree returns the slot that alloc would return.
func (s *slots[V]) nextFree() uint32 {
	if s.freeHead != 0 {
		return s.freeHead - 1
	}
	return s.n
}

// alloc takes a slot from the free list, or adds one.
func (s *slots[V]) alloc() uint32 {
	if s.freeHead == 0 {
		return s.grow()
	}

	i := s.freeHead - 1
	e := s.at(i)
	s.freeHead, e.at = uint32(e.at), 0
	s.numFree--
	return i
}

// grow adds a slot at the end.
func (s *slots[V]) grow() uint32 {
	i := s.n
	switch {
	case i == 0:
		s.chunks = append(s.chunks, chunk[V]{})
	case i%chunkSize == 0:
		s.chunks = append(s.chunks, newChunk[V](0, chunkSize))
	}

	c := &s.chunks[i/chunkSize]
	c.entries = append(c.entries, entry{})
	if c.table == nil {
		c.contents = append(c.contents, content[V]{})
		s.addResident(i, 1)
	}
	s.n++
	return i
}

func (s *slots[V]) free(i uint32) {
	*s.at(i) = entry{at: int64(s.freeHead)}
	s.freeHead = i + 1
	s.numFree++
}

// freeList returns the free slots in reverse order of reuse.
func (s *slots[V]) freeList() []uint32 {
	all := make([]uint32, s.numFree)
	for i, at := s.numFree-1, s.freeHead; i >= 0; i-- {
		all[i] = at - 1
		at = uint32(s.at(at - 1).at)
	}
	return all
}

// ensure is like at, but allocates the slot's chunk if it is missing.
func (s *slots[V]) ensure(i uint32) *entry {
	c := &s.chunks[i/chunkSize]
	if c.entries == nil {
		size := min(chunkSize, s.n-i/chunkSize*chunkSize)
		capacity := size
		if len(s.chunks) > 1 {
			capacity = chunkSize
		}
		*c = newChunk[V](size, capacity)
		s.addResident(i/chunkSize*chunkSize, size)
	}
	return &c.entries[i%chunkSize]
}
