package tuples

import (
	"slices"
	"sort"
)

// A segment is a sorted list of items, in blocks. Adding at the end and removing from the front take
// constant time; other operations two binary searches. The zero value is empty.
type segment struct {
	blocks []shelf // none is empty
	spare  *block  // so that a list which is often empty does not allocate
	len    int
}

// A shelf is a block, and what separates it from the one before. The search for a block reads only shelves,
// which are adjacent in memory.
type shelf struct {
	*block
	low item // not above its items, and above those of the block before; without an entry
}

const blockSize = 64

// A block has the items room[from:to].
type block struct {
	from, to int
	room     [blockSize]item
}

func (b *block) len() int { return b.to - b.from }

// moveToFront makes room at the end.
func (b *block) moveToFront() {
	n := copy(b.room[:], b.room[b.from:b.to])
	clear(b.room[n:b.to])
	b.from, b.to = 0, n
}

// first returns the lowest item, or nil.
func (s *segment) first() *item {
	if s.len == 0 {
		return nil
	}
	return &s.blocks[0].room[s.blocks[0].from]
}

// seek returns the place of the first item that is not before x: a block, and an index in its room.
// That may be the end of a block. The list must not be empty.
func (s *segment) seek(x *item) (b, i int) {
	if !s.first().before(x) {
		return 0, s.blocks[0].from
	}
	if last := s.blocks[len(s.blocks)-1].block; last.room[last.to-1].before(x) {
		return len(s.blocks) - 1, last.to
	}

	b = sort.Search(len(s.blocks)-1, func(b int) bool { return x.before(&s.blocks[b+1].low) })
	in := s.blocks[b].block
	return b, in.from + sort.Search(in.len(), func(i int) bool { return !in.room[in.from+i].before(x) })
}

// ascend is sorted.ascend for one segment. It returns false if visit has.
func (s *segment) ascend(x *item, visit func(*item) bool) bool {
	if s.len == 0 {
		return true
	}

	b, i := s.seek(x)
	for ; b < len(s.blocks); b++ {
		in := s.blocks[b].block
		for i = max(i, in.from); i < in.to; i++ {
			if !visit(&in.room[i]) {
				return false
			}
		}
		i = 0
	}
	return true
}

// add adds an item that the list does not have.
func (s *segment) add(x item) {
	b, i := 0, 0
	if s.len == 0 {
		s.addBlock(0, x)
	} else {
		b, i = s.seek(&x)
	}
	s.len++

	in := s.blocks[b].block
	switch {
	case in.to < blockSize:
	case in.from > 0:
		i -= in.from
		in.moveToFront()
	case i == blockSize && b == len(s.blocks)-1: // the end of the list: blocks that are filled in order stay full
		in, i = s.addBlock(b+1, x), 0
	default:
		const half = blockSize / 2
		upper := s.addBlock(b+1, in.room[half])
		upper.to, in.to = copy(upper.room[:], in.room[half:]), half
		clear(in.room[half:])
		if i > half {
			in, i = upper, i-half
		}
	}

	if i < in.to {
		copy(in.room[i+1:], in.room[i:in.to])
	}
	in.room[i] = x
	in.to++
}

func (s *segment) addBlock(at int, low item) *block {
	low.entry = nil
	in := s.spare
	if in == nil {
		in = &block{}
	}
	s.spare, s.blocks = nil, slices.Insert(s.blocks, at, shelf{in, low})
	return in
}

// remove removes an item that the list has.
func (s *segment) remove(x item) {
	b, i := s.seek(&x)
	in := s.blocks[b].block
	s.len--

	if i > in.from {
		copy(in.room[in.from+1:], in.room[in.from:i])
	}
	in.room[in.from] = item{}
	in.from++

	switch {
	case in.len() == 0:
		s.removeBlock(b)
	case b > 0 && s.blocks[b-1].len()+in.len() <= blockSize/2:
		s.mergeWithNext(b - 1)
	case b+1 < len(s.blocks) && in.len()+s.blocks[b+1].len() <= blockSize/2:
		s.mergeWithNext(b)
	}
}

func (s *segment) mergeWithNext(b int) {
	in, next := s.blocks[b].block, s.blocks[b+1].block
	in.moveToFront()
	in.to += copy(in.room[in.to:], next.room[next.from:next.to])
	clear(next.room[:])
	s.removeBlock(b + 1)
}

// removeBlock removes a block whose room is cleared.
func (s *segment) removeBlock(b int) {
	s.spare = s.blocks[b].block
	s.spare.from, s.spare.to = 0, 0

	if b == 0 && len(s.blocks) > 1 {
		s.blocks[0], s.blocks = shelf{}, s.blocks[1:]
		return
	}
	s.blocks = slices.Delete(s.blocks, b, b+1)
}
