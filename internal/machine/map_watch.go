package machine

import (
	"maps"
	"slices"
	"strings"
)

// Limits on the (entry, caching session) pairs of a map. A pair takes 8 B, and a cached key about
// 60 B more, so the table of a map stays below some 100 MB.
const (
	MaxCachersPerKey = 64
	MaxCachers       = 1 << 20
)

type prefixWatcher struct {
	who    Who
	prefix string
}

// Watch subscribes the caller to changes of the entry of key or, with prefix, of all entries whose
// keys begin with key, which may be empty. Each request of a session is a watcher of its own; a
// repeated request is not detected.
//
// The answer is OK with the map's revision in Num. Changed follows for every later change: see
// Store, Delete, Clear and Tick.
func (m *Map[V]) Watch(out *Out[V], who Who, key string, prefix bool) {
	if prefix {
		m.prefixWatchers = append(m.prefixWatchers, prefixWatcher{who, key})
	} else {
		if m.keyWatchers == nil {
			m.keyWatchers = make(map[string][]Who)
		}
		m.keyWatchers[key] = append(m.keyWatchers[key], who)
	}
	out.Emit(who, OK, m.rev)
}

// Unwatch removes the watcher that the request who added.
//
//   - OK: Num is the map's revision; no Changed follows this effect.
//   - Stale: there is no such watcher.
func (m *Map[V]) Unwatch(out *Out[V], who Who) {
	code := Stale
	if m.removeWatchers(func(w Who) bool { return w == who }) {
		code = OK
	}
	out.Emit(who, code, m.rev)
}

// Drop records that a session has evicted the entry of key from its cache. It has no effects, but a
// Changed may already be in flight.
func (m *Map[V]) Drop(s Session, key string) {
	if slot, ok := m.slot(key); ok {
		m.frozen.saveCachers(slot)
		m.cachers.drop(slot, s)
	}
}

// Watchers returns the number of watchers.
func (m *Map[V]) Watchers() int {
	n := len(m.prefixWatchers)
	for _, ws := range m.keyWatchers {
		n += len(ws)
	}
	return n
}

// Cachers returns the number of (entry, caching session) pairs.
func (m *Map[V]) Cachers() int { return m.cachers.n }

// removeWatchers removes the watchers that match, and reports whether there were any.
func (m *Map[V]) removeWatchers(match func(Who) bool) bool {
	before := len(m.prefixWatchers)
	m.prefixWatchers = slices.DeleteFunc(m.prefixWatchers, func(w prefixWatcher) bool { return match(w.who) })
	found := len(m.prefixWatchers) < before

	for key, ws := range m.keyWatchers { // any order: there are no effects
		left := slices.DeleteFunc(ws, match)
		if len(left) < len(ws) {
			found = true
			m.keyWatchers[key] = left
		}
		if len(left) == 0 {
			delete(m.keyWatchers, key)
		}
	}
	return found
}

// notifyChanged sends Changed to the cachers and watchers of the entry in slot, which session s has
// changed at the current revision.
func (m *Map[V]) notifyChanged(out *Out[V], s Session, slot uint32, why uint64) {
	if m.cachers.n == 0 && len(m.keyWatchers) == 0 && len(m.prefixWatchers) == 0 {
		return
	}

	m.frozen.saveCachers(slot)
	e := m.slots.content(slot)
	effect := Effect[V]{Code: Changed, Num: m.rev, Aux: why, Key: e.key}
	if m.slots.table != nil {
		effect.Key = strings.Clone(e.key) // or the effects of a Tick would retain all expired values
	}
	m.cachers.filter(slot, func(k Session) bool {
		if k == s {
			return why == Stored
		}
		effect.To = Who{Session: k}
		out.Add(effect)
		return false
	})

	if why == Stored {
		effect.Val = e.v
	}
	for _, w := range m.keyWatchers[e.key] {
		effect.To = w
		out.Add(effect)
	}
	for _, w := range m.prefixWatchers {
		if strings.HasPrefix(e.key, w.prefix) {
			effect.To = w.who
			out.Add(effect)
		}
	}
}

// eachRecipient calls visit for each caching session, with Req 0, and for each watcher, in an order
// that depends only on the state.
func (m *Map[V]) eachRecipient(visit func(Who)) {
	for _, s := range slices.Sorted(maps.Keys(m.cachers.bySession)) {
		visit(Who{Session: s})
	}
	for _, key := range slices.Sorted(maps.Keys(m.keyWatchers)) {
		for _, w := range m.keyWatchers[key] {
			visit(w)
		}
	}
	for _, w := range m.prefixWatchers {
		visit(w.who)
	}
}

// cacherTable records which sessions cache which entries. Uncached entries cost nothing.
type cacherTable struct {
	n         int                  // number of (slot, session) pairs
	peak      int                  // the highest n that these Go maps have held; they never shrink
	bySlot    map[uint32][]Session // in order of loading
	bySession map[Session]int      // number of cached entries; never 0
}

// add records that s caches the entry in slot. It returns false if a limit prevents that.
func (t *cacherTable) add(slot uint32, s Session) bool {
	ks := t.bySlot[slot]
	if slices.Contains(ks, s) {
		return true
	}
	if len(ks) >= MaxCachersPerKey || t.n >= MaxCachers {
		return false
	}

	t.put(slot, s)
	return true
}

func (t *cacherTable) put(slot uint32, s Session) {
	if t.bySlot == nil {
		t.bySlot = make(map[uint32][]Session)
		t.bySession = make(map[Session]int)
	}

	t.bySlot[slot] = append(t.bySlot[slot], s)
	t.bySession[s]++
	t.n++
	t.peak = max(t.peak, t.n)
}

func (t *cacherTable) drop(slot uint32, s Session) {
	t.filter(slot, func(k Session) bool { return k != s })
}

// filter calls keep for each cacher of a slot, in order, and removes those that it rejects.
func (t *cacherTable) filter(slot uint32, keep func(Session) bool) {
	ks, ok := t.bySlot[slot]
	if !ok {
		return
	}

	left := ks[:0]
	for _, k := range ks {
		if keep(k) {
			left = append(left, k)
			continue
		}
		t.n--
		t.bySession[k]--
		if t.bySession[k] == 0 {
			delete(t.bySession, k)
		}
	}

	if len(left) == 0 {
		delete(t.bySlot, slot)
	} else {
		t.bySlot[slot] = left
	}
	if t.n == 0 && t.peak > chunkSize {
		*t = cacherTable{}
	}
}

// expire removes s as a cacher of all entries.
func (t *cacherTable) expire(s Session) {
	left := t.bySession[s]
	if left == t.n {
		*t = cacherTable{}
		return
	}

	// The hub waits for this loop, which may have MaxCachers steps. So it does less than drop.
	t.n -= left
	delete(t.bySession, s)
	for slot, ks := range t.bySlot { // any order: there are no effects
		switch i := slices.Index(ks, s); {
		case left == 0:
			return
		case i < 0:
			continue
		case len(ks) == 1:
			delete(t.bySlot, slot)
		default:
			t.bySlot[slot] = slices.Delete(ks, i, i+1)
		}
		left--
	}
}
