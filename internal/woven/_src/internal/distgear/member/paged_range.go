package member

// This file is the range over a paged map. It takes keys from the store in growing batches, which
// bring their values along, and looks each key up when its turn comes. So it sees what the loop's
// body changes.
//
// A range begins where the last one has begun to find entries, and wraps around. A cache that drops
// "any" entry would otherwise always drop the one with the least key.

import (
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

type cursor struct {
	rest   span // what follows the batch
	batch  []string
	newest uint64 // entriesMade when the range began
}

func advanceRange(header *maps.Map, state *unsafe.Pointer) (key, element unsafe.Pointer) {
	m := pagedOf(header)
	if *state == nil {
		*state = unsafe.Pointer(new(cursor))
	}

	c := (*cursor)(*state)
	e := c.next(header)
	if e == nil {
		return nil, nil
	}
	key = runtime.DGNew(m.typ.Key, m.keySize) // package reflect may keep it
	m.decodeKey(e.key, key)
	return key, unsafe.Pointer(&e.value)
}

// next returns nil at the end. The caller does not hold the lock.
func (c *cursor) next(header *maps.Map) *entry {
	for header.Used() > 0 && (len(c.batch) > 0 || c.refill(header)) {
		if len(c.batch) == 0 {
			continue
		}
		key := c.batch[0]
		c.batch = c.batch[1:]
		if e := pagedOf(header).find(key); e != nil {
			return e
		}
		if e := fetchEntry(header, key); e != nil {
			return e
		}
	}
	return nil
}

func (c *cursor) refill(header *maps.Map) bool {
	lock()
	defer unlock()

	m, s := pagedOf(header), &c.rest
	first := s.limit == 0
	if first {
		s.from, s.before = m.rangeStart, m.rangeStart
	}
	s.limit = min(max(4*s.limit, leastAhead), mostAhead)

	entries := listSpan(header, *s)
	if len(entries) == 0 && !s.bounded {
		s.from, s.exclusive, s.bounded = "", false, true
		entries = listSpan(header, *s)
	}
	if len(entries) == 0 {
		return false
	}

	if s.from, s.exclusive = entries[len(entries)-1].key, true; first {
		m.rangeStart, c.newest = entries[0].key, entriesMade
	}
	c.batch = make([]string, 0, len(entries))
	for _, e := range entries {
		if e.serial <= c.newest {
			c.batch = append(c.batch, e.key)
		}
	}
	return true
}

func listSpan(header *maps.Map, s span) []*entry {
	if isHome() {
		return pagedOf(header).list(s)
	}
	return askHome(&request{operation: requestList, object: unsafe.Pointer(header), span: s})
}
