package disk

import (
	"container/list"
	"errors"
	"math/bits"
	"os"
	"slices"
	"sync"
	"sync/atomic"
)

// Sizes in bytes.
const (
	slabSize = 512 << 10
	maxSlot  = 64 << 10
)

// slabs hands out places in the file of values, as a memory allocator does. The file is a row of
// slabs, and each slab has slots of one size. A slab without values goes back to the file system.
// Only updates call its methods.
//
// Values are not in bbolt's tree, because bbolt keeps about 40 bytes in memory for every page that is
// free or was reused, which is hundreds of megabytes for a file of 16 GiB. It also rewrites a value
// whenever a neighbour changes, and reads it in order to delete it.
type slabs struct {
	file *os.File
	used atomic.Int64 // bytes of the slots that are taken

	all      []*slab
	empty    []*slab
	withRoom map[int]*list.List // by the size of a slot
}

type slab struct {
	offset   int64
	slotSize int
	count    int           // of the slots that are taken
	taken    []uint64      // a bit for each slot
	element  *list.Element // in withRoom; nil if the slab is full or empty
}

// slotSize rounds a length of at least 16 up by at most a sixteenth.
func slotSize(length int) int {
	step := 1 << (bits.Len(uint(length)) - 5)
	return (length + step - 1) &^ (step - 1)
}

// allocate takes a slot of a size from slotSize, and returns its offset.
func (s *slabs) allocate(size int) (int64, error) {
	if s.withRoom[size] == nil {
		s.withRoom[size] = list.New()
	}
	withRoom := s.withRoom[size]
	if withRoom.Len() == 0 {
		if err := s.addSlab(size); err != nil {
			return 0, err
		}
	}

	b := withRoom.Front().Value.(*slab)
	word := slices.IndexFunc(b.taken, func(word uint64) bool { return ^word != 0 })
	bit := bits.TrailingZeros64(^b.taken[word])
	b.taken[word] |= 1 << bit
	if b.count++; b.count == slabSize/size {
		withRoom.Remove(b.element)
		b.element = nil
	}

	s.used.Add(int64(size))
	return b.offset + int64((64*word+bit)*size), nil
}

// addSlab reserves the slab's blocks at once, so that on a full disk every free slot can be used.
func (s *slabs) addSlab(size int) error {
	if len(s.empty) == 0 {
		b := &slab{offset: int64(len(s.all)) * slabSize}
		s.all, s.empty = append(s.all, b), append(s.empty, b)
	}
	b := s.empty[len(s.empty)-1]
	if err := classify(reserve(s.file, b.offset, slabSize)); errors.Is(err, ErrFull) {
		return err
	}

	s.empty = s.empty[:len(s.empty)-1]
	b.slotSize, b.taken = size, make([]uint64, (slabSize/size+63)/64)
	b.element = s.withRoom[size].PushBack(b)
	return nil
}

// free gives slots back.
func (s *slabs) free(offsets []int64) {
	for _, offset := range offsets {
		b := s.all[offset/slabSize]
		slot := int(offset-b.offset) / b.slotSize
		b.taken[slot/64] &^= 1 << (slot % 64)
		s.used.Add(-int64(b.slotSize))

		if b.element == nil {
			b.element = s.withRoom[b.slotSize].PushBack(b)
		}
		if b.count--; b.count == 0 {
			s.withRoom[b.slotSize].Remove(b.element)
			b.element, b.taken = nil, nil
			s.empty = append(s.empty, b)
			release(s.file, b.offset, slabSize)
		}
	}
}

// generations delays the reuse of slots until no snapshot can refer to them.
type generations struct {
	mu   sync.Mutex
	list []*generation // oldest first; the last is the present one
}

// A generation is the time between two updates.
type generation struct {
	readers atomic.Int64
	freed   []int64 // by the update that ended it
}

// enter counts a reader, which takes its snapshot afterwards.
func (gs *generations) enter() *generation {
	gs.mu.Lock()
	defer gs.mu.Unlock()

	g := gs.list[len(gs.list)-1]
	g.readers.Add(1)
	return g
}

// advance records the slots that a committed update has freed, and returns those that can be reused.
func (gs *generations) advance(freed []int64) (unread []int64) {
	gs.mu.Lock()
	defer gs.mu.Unlock()

	if len(freed) > 0 {
		gs.list[len(gs.list)-1].freed = freed
		gs.list = append(gs.list, &generation{})
	}
	for len(gs.list) > 1 && gs.list[0].readers.Load() == 0 {
		unread = append(unread, gs.list[0].freed...)
		gs.list = slices.Delete(gs.list, 0, 1)
	}
	return unread
}
