package paging

// This file is the range over a paged map. It takes keys from the store in growing batches, which
// bring their values along, and looks each key up when its turn comes. So it sees what the loop's
// body changes.
//
// A range begins where the last one has begun to find entries, and wraps around. A cache that drops
// "any" entry would otherwise always drop the one with the least key.

import (
	"internal/distgear/member"
	"internal/distgear/readahead"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A cursor is the state of one range. Only the goroutine that runs the loop uses it.
type cursor struct {
	spans  readahead.Range
	batch  []string // the keys of the latest span whose turn has not come
	newest uint64   // entriesMade when the range began
}

// advanceRange returns the next key and the place of its value, or nil at the end. It keeps its cursor
// in *state. The caller does not hold the lock.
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

// next returns the next entry, or nil at the end. The caller does not hold the lock.
func (c *cursor) next(header *maps.Map) *entry {
	for header.Used() > 0 {
		if len(c.batch) == 0 {
			if !c.refill(header) {
				return nil
			}
			continue // all keys of the span may be too new
		}

		// Since the key was listed, its entry may have been evicted again, or deleted.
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

// refill takes the keys of the next span, and reports whether there was one. The caller does not hold
// the lock.
func (c *cursor) refill(header *maps.Map) bool {
	member.Lock()
	defer member.Unlock()

	m, first := pagedOf(header), !c.spans.Begun()
	var entries []*entry
	if first {
		entries = settings.side.list(header, c.spans.Begin(m.rangeStart))
	} else {
		entries = settings.side.list(header, c.spans.Next())
	}
	if len(entries) == 0 {
		if s, more := c.spans.Wrap(); more {
			entries = settings.side.list(header, s)
		}
	}
	if len(entries) == 0 {
		return false
	}

	c.spans.Loaded(entries[len(entries)-1].key)
	if first {
		m.rangeStart = entries[0].key
		c.newest = entriesMade // a member has just learnt it from home's answer
	}

	// A loop that adds an entry in each turn must end.
	c.batch = make([]string, 0, len(entries))
	for _, e := range entries {
		if e.serial <= c.newest {
			c.batch = append(c.batch, e.key)
		}
	}
	return true
}
