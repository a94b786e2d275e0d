package machine

// MaxExpiredPerTick limits the number of entries that one Tick removes.
const MaxExpiredPerTick = 4096

// deadline is the expiry time of the entry in slot. It is stale once the entry has another revision.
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
	return m.deadlines[0].at // never stale: see pruneDeadlines
}

// Tick removes up to MaxExpiredPerTick expired entries, earliest first; call it again while Due is
// not after now. Each removal sends Changed as for Store, but to every caching session: Aux is
// Expired, Num the revision of the change.
func (m *Map[V]) Tick(out *Out[V], now int64) {
	for range MaxExpiredPerTick {
		if len(m.deadlines) == 0 || m.deadlines[0].at > now {
			return
		}
		m.remove(out, 0, m.deadlines[0].slot, Expired)
	}
}

// isStale reports whether the entry has changed since d was pushed.
func (m *Map[V]) isStale(d deadline) bool {
	return d.slot >= m.slots.n || m.slots.at(d.slot).rev != d.rev
}

// pruneDeadlines pops stale deadlines from the top of the heap, and rebuilds the heap when they
// outnumber the live ones. Every change of the map calls it.
func (m *Map[V]) pruneDeadlines() {
	for len(m.deadlines) > 0 && m.isStale(m.deadlines[0]) {
		last := len(m.deadlines) - 1
		m.deadlines[0] = m.deadlines[last]
		m.deadlines = m.deadlines[:last]
		m.siftDown(0)
	}
	if len(m.deadlines) == 0 {
		m.deadlines = nil
	}

	if len(m.deadlines) <= 2*m.expiring+chunkSize {
		return
	}
	live := make([]deadline, 0, m.expiring+m.expiring/4)
	for _, d := range m.deadlines {
		if !m.isStale(d) {
			live = append(live, d)
		}
	}
	m.deadlines = live
	m.heapify()
}

func (m *Map[V]) pushDeadline(d deadline) {
	m.deadlines = append(m.deadlines, d)
	for i := len(m.deadlines) - 1; i > 0; {
		parent := (i - 1) / 2
		if !m.deadlines[i].before(m.deadlines[parent]) {
			return
		}
		m.deadlines[i], m.deadlines[parent] = m.deadlines[parent], m.deadlines[i]
		i = parent
	}
}

func (m *Map[V]) siftDown(i int) {
	for {
		child := 2*i + 1
		if child >= len(m.deadlines) {
			return
		}
		if child+1 < len(m.deadlines) && m.deadlines[child+1].before(m.deadlines[child]) {
			child++
		}

		if !m.deadlines[child].before(m.deadlines[i]) {
			return
		}
		m.deadlines[i], m.deadlines[child] = m.deadlines[child], m.deadlines[i]
		i = child
	}
}

func (m *Map[V]) heapify() {
	for i := len(m.deadlines)/2 - 1; i >= 0; i-- {
		m.siftDown(i)
	}
}
