package tuples

import (
	"cmp"
	"slices"
	"sort"
)

// An item is an entry in a sorted list. Items are ordered by their first three fields.
type item struct {
	major uint64
	key   string
	id    uint64
	entry *entry
}

func (a *item) before(b *item) bool {
	switch {
	case a.major != b.major:
		return a.major < b.major
	case a.key != b.key:
		return a.key < b.key
	}
	return a.id < b.id
}

func compareItems(a, b item) int {
	if a.major != b.major {
		return cmp.Compare(a.major, b.major)
	}
	return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.id, b.id))
}

// sorted is a sorted list of items. The zero value is empty.
//
// It consists of segments, because a new block moves all later shelves of its segment. With one segment
// for millions of items, every 32nd addition would move megabytes.
type sorted struct {
	front segment        // is empty only if the list is
	later []laterSegment // none is empty
	len   int
}

type laterSegment struct {
	*segment
	low item // not above its items, and above those of the segment before; without an entry
}

// maxBlocks is the number of blocks at which a segment is split.
const maxBlocks = 256

// first returns the lowest item, or nil.
func (s *sorted) first() *item { return s.front.first() }

// segmentOf returns the segment in which an item belongs, and the position in s.later of the next one.
func (s *sorted) segmentOf(x *item) (in *segment, next int) {
	next = sort.Search(len(s.later), func(i int) bool { return x.before(&s.later[i].low) })
	if next == 0 {
		return &s.front, 0
	}
	return s.later[next-1].segment, next
}

// ascend calls visit for the items that are not before x, in order, until visit returns false. visit
// must not change the list.
func (s *sorted) ascend(x item, visit func(*item) bool) {
	in, next := s.segmentOf(&x)
	for ; in.ascend(&x, visit) && next < len(s.later); next++ {
		in = s.later[next].segment
	}
}

// add adds an item that the list does not have.
func (s *sorted) add(x item) {
	in, next := s.segmentOf(&x)
	in.add(x)
	s.len++
	if len(in.blocks) < maxBlocks {
		return
	}

	upper := &segment{blocks: slices.Clone(in.blocks[maxBlocks/2:])}
	for _, b := range upper.blocks {
		upper.len += b.len()
	}
	in.blocks, in.len = slices.Delete(in.blocks, maxBlocks/2, len(in.blocks)), in.len-upper.len
	s.later = slices.Insert(s.later, next, laterSegment{upper, upper.blocks[0].low})
}

// remove removes an item that the list has.
func (s *sorted) remove(x item) {
	in, next := s.segmentOf(&x)
	in.remove(x)
	s.len--
	if in.len > 0 || len(s.later) == 0 {
		return
	}

	if next == 0 {
		s.front, next = *s.later[0].segment, 1
	}
	s.later = slices.Delete(s.later, next-1, next)
}
