package machine

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

// Thaw restores one part that a FrozenMap wrote. Call it on a zero Map with each part in order, and
// then call Thawed; before that, or after an error, the map is unusable. parse decodes one value,
// and must not retain its argument.
func (m *Map[V]) Thaw(part []byte, parse func([]byte) (V, error)) error {
	r := binenc.NewReader(part)
	if r.Byte() == mapPartHead {
		return m.thawHead(&r)
	}

	for len(r.Rest()) > 0 {
		kind, slot := r.Byte(), r.Uint32()
		if r.Bad() || slot >= m.slots.n {
			return ErrMalformed
		}

		e := m.slots.ensure(slot)
		switch kind {
		case slotFree:
			if e.rev != 0 || e.at != 0 {
				return ErrMalformed
			}
			e.at = int64(r.Uint(uint64(m.slots.n)))
			m.slots.numFree++
		case slotEntry:
			key := r.Text()
			v, err := parse(r.Bytes())
			if err != nil {
				return fmt.Errorf("maps: value: %w", err)
			}
			rev, at := r.Uint(m.rev), r.Int()
			if r.Bad() || m.thawing == nil || rev == 0 || e.rev != 0 || e.at != 0 {
				return ErrMalformed
			}

			*e = entry{rev, at}
			m.slots.putContent(slot, content[V]{key, v})
			m.thawing.add(newCell(m.index.hash(key), slot))
			if at != 0 {
				m.expiring++
			}
		case slotCachers:
			for k := r.Uint(MaxCachersPerKey); k > 0 && !r.Bad(); k-- {
				s := Session(r.Uvarint())
				if slices.Contains(m.cachers.bySlot[slot], s) {
					return ErrMalformed
				}
				m.cachers.put(slot, s)
			}
		default:
			return ErrMalformed
		}
	}

	if r.Bad() {
		return ErrMalformed
	}
	return nil
}

func (m *Map[V]) thawHead(r *binenc.Reader) error {
	*m = Map[V]{rev: r.Uvarint(), slots: m.dropSlots()}
	n, head, entries := r.Uint(MaxMapEntries), r.Uint(MaxMapEntries), r.Uvarint()
	m.restoreWatchers(r)
	if !r.End() || entries > n || head > n {
		return ErrMalformed
	}

	if entries > 0 {
		m.index.init()
		m.thawing = new(cellsByHash)
	}
	m.slots.chunks, m.slots.n, m.slots.freeHead = make([]chunk[V], (n+chunkSize-1)/chunkSize), uint32(n), uint32(head)
	return nil
}

// cellsByHash holds the cells of an index that is built at once, grouped by the first bits of their
// hashes. Cells added in that order go to neighboring buckets, which are in the processor's caches:
// a large map is indexed in a fraction of the time that slot order would take.
type cellsByHash [1 << firstBits][]cell

const firstBits = 8

func (s *cellsByHash) add(c cell) {
	at := c.hash() >> (32 - firstBits)
	s[at] = append(s[at], c)
}

// buildIndex puts the keys that Thaw has read into the index.
func (m *Map[V]) buildIndex() error {
	cells := m.thawing
	m.thawing = nil
	if cells == nil {
		return nil
	}

	for at, some := range cells {
		for _, c := range some {
			if m.hasKeyOf(c) {
				return ErrMalformed
			}
			m.index.add(c.hash(), c.slot())
		}
		cells[at] = nil
	}
	return nil
}

// hasKeyOf reports whether the index has a cell of another slot with the same key.
func (m *Map[V]) hasKeyOf(c cell) bool {
	b := m.index.buckets[m.index.bucketOf(c.hash())]
	for i := b.home(c.hash()); b.cells[i] != 0; i = b.after(i) {
		if other := b.cells[i]; other.hash() == c.hash() && m.slots.content(other.slot()).key == m.slots.content(c.slot()).key {
			return true
		}
	}
	return false
}

// Thawed builds the index and validates the map after the last part.
func (m *Map[V]) Thawed() error {
	if err := m.buildIndex(); err != nil {
		return err
	}
	if m.index.n+m.slots.numFree != int(m.slots.n) {
		return ErrMalformed
	}

	// The free list must link exactly the free slots.
	free := 0
	for at := m.slots.freeHead; at != 0; at = uint32(m.slots.at(at - 1).at) {
		if free++; free > m.slots.numFree || m.slots.at(at-1).rev != 0 {
			return ErrMalformed
		}
	}
	if free != m.slots.numFree {
		return ErrMalformed
	}

	m.findDeadlines()
	return nil
}
