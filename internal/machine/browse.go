package machine

// Browse calls visit with the key, revision and value of entries, until visit returns false. It
// changes nothing. Cursors are those of Range: 0 begins, and is returned after the last entry.
func (m *Map[V]) Browse(cursor uint64, visit func(key string, revision uint64, v V) bool) (next uint64) {
	more, skipped := true, 0
	for slot := cursor; slot < uint64(m.slots.n); slot++ {
		if !more || skipped == maxBrowsedGaps {
			return slot
		}

		e := m.slots.at(uint32(slot))
		if e.rev == 0 {
			skipped++
			continue
		}
		c := m.slots.contentInOrder(uint32(slot))
		more = visit(c.key, e.rev, c.v)
	}
	return 0
}

// maxBrowsedGaps limits the free slots that one call of Browse skips. It is larger than the limit
// of Range, because a person turns these pages.
const maxBrowsedGaps = 1 << 20

// Browse is like Map.Browse. Items have no key; their positions count from 1 at the front, and the
// cursor is the number of items to skip.
func (q *Queue[T]) Browse(cursor uint64, visit func(key string, position uint64, v T) bool) (next uint64) {
	more := true
	for i := cursor; i < uint64(q.Length()); i++ {
		if !more {
			return i
		}
		v, _ := q.At(int(i))
		more = visit("", i+1, v)
	}
	return 0
}
