package machine

// MaxExpiredPerTick limits the number of entries that one Tick removes.
const MaxExpiredPerTick = 4096

// The slots of a map form groups. Map.deadlines is a min-heap with the earliest deadline of each group
// that has one, so no change takes longer than a look at one group and a move within the heap. A heap of
// all deadlines would either need a position in each entry, or collect outdated ones by the million,
// which one operation would then have to remove.
const groupSize = 32

// deadline is the expiry time of the entry in slot.
type deadline struct {
	at   int64
	rev  uint64
	slot uint32
}

func (d deadline) before(o deadline) bool {
	return d.at < o.at || d.at == o.at && d.rev < o.rev
}

// Due returns when the next entry expires, in ms of the ledger's time, or 0 if none will.
func (m *Map[V]) Due() int64 {
	if len(m.deadlines) == 0 {
		return 0
	}
	return m.deadlines[0].at
}

// HasOverdue reports whether an entry has expired and is not removed yet.
func (m *Map[V]) HasOverdue(now int64) bool { return len(m.deadlines) > 0 && m.deadlines[0].at <= now }

// Tick removes up to MaxExpiredPerTick expired entries, earliest first; call it again while Due is
// not after now. Each removal sends Changed as for Store, but to every caching session: Aux is
// Expired, Num the revision of the change.
func (m *Map[V]) Tick(out *Out[V], now int64) { m.Sweep(out, now, MaxExpiredPerTick) }

// Sweep is Tick for at most the given number of entries.
func (m *Map[V]) Sweep(out *Out[V], now int64, most int) {
	for ; most > 0 && m.HasOverdue(now); most-- {
		m.remove(out, 0, m.deadlines[0].slot, Expired)
	}
}

// SweepKey is Tick for the entry of one key.
func (m *Map[V]) SweepKey(out *Out[V], key string, now int64) {
	if slot, ok := m.slot(key); ok && m.slots.at(slot).at != 0 && m.slots.at(slot).at <= now {
		m.remove(out, 0, slot, Expired)
	}
}

// heapPlace returns where a slot's group has its position in the heap, plus 1. It is 0 for none.
func (m *Map[V]) heapPlace(slot uint32) *int32 {
	return &m.slots.chunks[slot/chunkSize].heapPlaces[slot%chunkSize/groupSize]
}

// deadlineOf returns the deadline of a slot, and reports whether it has one.
func (m *Map[V]) deadlineOf(slot uint32) (d deadline, ok bool) {
	e := m.slots.at(slot)
	return deadline{e.at, e.rev, slot}, e.rev != 0 && e.at != 0
}

// updateDeadline must be called when the entry in a slot has come, changed or gone.
func (m *Map[V]) updateDeadline(slot uint32) {
	d, ok := m.deadlineOf(slot)
	switch i := int(*m.heapPlace(slot)) - 1; {
	case i < 0 && ok:
		m.deadlines = append(m.deadlines, d)
		m.placeDeadline(d, len(m.deadlines)-1)
	case i < 0:
	case m.deadlines[i].slot == slot:
		m.replaceEarliest(slot, i)
	case ok && d.before(m.deadlines[i]):
		m.placeDeadline(d, i)
	}
}

// replaceEarliest looks for the earliest deadline of a slot's group, whose position in the heap is i.
func (m *Map[V]) replaceEarliest(slot uint32, i int) {
	var earliest deadline
	first := slot / groupSize * groupSize
	for s := first; s < min(first+groupSize, m.slots.n); s++ {
		if d, ok := m.deadlineOf(s); ok && (earliest.at == 0 || d.before(earliest)) {
			earliest = d
		}
	}
	if earliest.at != 0 {
		m.placeDeadline(earliest, i)
		return
	}

	*m.heapPlace(slot) = 0
	last := len(m.deadlines) - 1
	moved := m.deadlines[last]
	switch m.deadlines = m.deadlines[:last]; {
	case last == 0:
		m.deadlines = nil
	case i < last:
		m.placeDeadline(moved, i)
	}
}

// placeDeadline overwrites position i of the heap, and moves the deadline to where it belongs.
func (m *Map[V]) placeDeadline(d deadline, i int) {
	h := m.deadlines
	put := func(d deadline, at int) { h[at], *m.heapPlace(d.slot) = d, int32(at+1) }

	for ; i > 0 && d.before(h[(i-1)/2]); i = (i - 1) / 2 {
		put(h[(i-1)/2], i)
	}
	for child := 2*i + 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && h[child+1].before(h[child]) {
			child++
		}
		if !h[child].before(d) {
			break
		}
		put(h[child], i)
	}
	put(d, i)
}

// findDeadlines builds the heap of a map that was restored.
func (m *Map[V]) findDeadlines() {
	for slot := uint32(0); m.expiring > 0 && slot < m.slots.n; slot++ {
		m.updateDeadline(slot)
	}
}
