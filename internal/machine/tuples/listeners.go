package tuples

import (
	"cmp"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// A listener is a query that waits, or a watcher.
type listener struct {
	who   machine.Who
	query Query

	missing int      // of a waiter: at least so many entries must arrive before its query is worth a try
	matched []uint64 // of a waiter for several entries: IDs that include all its matches; not part of snapshots
	changes uint64   // of a watcher: how many it was sent

	number     uint64 // grows in the order of arrival
	group      *group
	prev, next *listener // in its line; the first one's prev is the last
}

// listeners finds the listeners that an entry may concern, without visiting the others: they are
// grouped by the shapes of their patterns, and stand in one line for each hash. The zero value is empty.
type listeners struct {
	byWho  map[machine.Who]*listener
	groups []*group
	last   uint64

	forSeveral int // how many have a query whose Min is above 1
}

type group struct {
	shape shape
	lines map[uint64]*listener // the first of each
}

func (ls *listeners) len() int { return len(ls.byWho) }

func (ls *listeners) add(l *listener) {
	if ls.byWho == nil {
		ls.byWho = map[machine.Who]*listener{}
	}
	ls.remove(l.who)
	ls.last++
	ls.byWho[l.who], l.number = l, ls.last
	if l.query.Min > 1 {
		ls.forSeveral++
	}

	equalities := l.query.equalities()
	i := slices.IndexFunc(ls.groups, func(g *group) bool { return g.shape.is(equalities) })
	if i < 0 {
		i = len(ls.groups)
		ls.groups = append(ls.groups, &group{shapeOf(equalities), map[uint64]*listener{}})
	}
	l.group = ls.groups[i]

	hash := hashTerms(equalities)
	if first := l.group.lines[hash]; first != nil {
		l.prev, first.prev.next, first.prev = first.prev, l, l
		return
	}
	l.group.lines[hash], l.prev = l, l
}

// remove removes a listener, and reports whether there was one.
func (ls *listeners) remove(who machine.Who) bool {
	l := ls.byWho[who]
	if l == nil {
		return false
	}
	delete(ls.byWho, who)
	if l.query.Min > 1 {
		ls.forSeveral--
	}

	hash := hashTerms(l.query.equalities())
	switch first := l.group.lines[hash]; {
	case l == first && l.next == nil:
		delete(l.group.lines, hash)
	case l == first:
		l.group.lines[hash], l.next.prev = l.next, l.prev
	case l.next == nil:
		first.prev, l.prev.next = l.prev, nil
	default:
		l.prev.next, l.next.prev = l.next, l.prev
	}

	if len(l.group.lines) == 0 && len(ls.groups) > 1 { // the only group stays for the next listener
		ls.groups = slices.DeleteFunc(ls.groups, func(g *group) bool { return len(g.lines) == 0 })
	}
	return true
}

func (ls *listeners) removeSession(session machine.Session) {
	for who := range ls.byWho {
		if who.Session == session {
			ls.remove(who)
		}
	}
}

// eachLine calls visit with the first listener of each line that an entry may concern.
func (ls *listeners) eachLine(e *entry, visit func(first *listener)) {
	for _, g := range ls.groups {
		if hash, ok := g.shape.hashEntry(e.data); ok && g.lines[hash] != nil {
			visit(g.lines[hash])
		}
	}
}

func (ls *listeners) inOrder() []*listener {
	return slices.SortedFunc(maps.Values(ls.byWho), byArrival)
}

func byArrival(a, b *listener) int { return cmp.Compare(a.number, b.number) }

// Abandon ends a wait or a watch, and answers it with Refused and Aux machine.Cancelled. If there is
// none, its answer is on its way and Abandon does nothing.
func (s *Space) Abandon(out *Out, who machine.Who) {
	if s.waiters.remove(who) || s.watchers.remove(who) {
		out.Add(machine.Effect[[]byte]{To: who, Code: machine.Refused, Aux: machine.Cancelled})
	}
}

// An arrival is a new entry, and a line of waiters that it may concern.
type arrival struct {
	first *listener
	entry *entry
}

// A cursor walks along a line of waiters while any of its arrivals is left.
type cursor struct {
	at       *listener
	arrivals []arrival
}

// Settle offers the entries that have become visible to the waiters, first come, first served. The
// caller must call it after each operation, or after the last one of a transaction.
func (s *Space) Settle(out *Out, now int64) {
	if len(s.fresh) == 0 {
		return
	}

	cursors := s.cursorsOfArrivals()
	for len(cursors) > 0 {
		c := cursors[len(cursors)-1]
		cursors = cursors[:len(cursors)-1]
		for len(c.arrivals) > 0 && c.arrivals[0].entry.unlinked {
			c.arrivals = c.arrivals[1:]
		}
		if len(c.arrivals) == 0 {
			continue
		}

		w := c.at
		c.at = w.next
		if w.countArrivals(c.arrivals); w.missing == 0 {
			among := s.candidatesOf(w, c.arrivals)
			if w.missing = s.answer(out, w.who, &w.query, among, now); w.missing == 0 {
				s.waiters.remove(w.who)
			} else {
				s.noteMatches(w, among)
			}
		}

		if c.at != nil {
			i, _ := slices.BinarySearchFunc(cursors, c, func(a, b cursor) int { return byArrival(b.at, a.at) })
			cursors = slices.Insert(cursors, i, c)
		}
	}

	clear(s.fresh)
	clear(s.arrivals)
	clear(s.cursors)
	s.fresh, s.freshIndexes = s.fresh[:0], nil
}

// countArrivals subtracts those that match from what a waiter misses.
func (l *listener) countArrivals(arrivals []arrival) {
	for i := 0; i < len(arrivals) && l.missing > 0; i++ {
		if e := arrivals[i].entry; !e.unlinked && l.query.selects(e) {
			l.missing--
			if l.query.Min > 1 {
				l.matched = append(l.matched, e.id)
			}
		}
	}
}

// cursorsOfArrivals returns a cursor for each line that a fresh entry may concern, with the earliest
// waiter last.
func (s *Space) cursorsOfArrivals() []cursor {
	s.arrivals, s.cursors = s.arrivals[:0], s.cursors[:0]
	for _, e := range s.fresh {
		s.waiters.eachLine(e, func(first *listener) { s.arrivals = append(s.arrivals, arrival{first, e}) })
	}
	slices.SortStableFunc(s.arrivals, func(a, b arrival) int { return byArrival(b.first, a.first) })

	for rest := s.arrivals; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].first == rest[0].first {
			n++
		}
		s.cursors, rest = append(s.cursors, cursor{rest[0].first, rest[:n]}), rest[n:]
	}
	return s.cursors
}

// A Change is what happened to an entry.
type Change uint8

// The changes. After the first three, the entry is a visible match of the watcher's pattern.
const (
	Written   Change = 1 + iota
	Returned         // after a claim, or a take whose entry did not reach its caller
	Replaced         // it matches now, and may have matched before
	Departed         // it was replaced, and does not match any more
	Claimed          // it is hidden
	Taken            // also when its claim is confirmed
	Expired          // its time to live is over
	Cancelled        // it was removed by its ID
)

// Watch answers OK. Until Abandon, Changed follows for each change of an entry that matches: Num counts
// them from 1, Aux is the Change, and Val the entry's record.
func (s *Space) Watch(out *Out, who machine.Who, p Pattern) {
	if who.Req != 0 {
		s.watchers.add(&listener{who: who, query: Query{Pattern: p, Max: 1}})
		out.Emit(who, machine.OK, 0)
	}
}

// Unwatch ends a watch without an answer.
func (s *Space) Unwatch(who machine.Who) { s.watchers.remove(who) }

// notify sends a change to the watchers. old is what a replaced entry was before, and otherwise nil.
func (s *Space) notify(out *Out, why Change, e, old *entry, now int64) {
	growth := 0 // for an entry that was claimed, and so has been hidden before
	switch {
	case why <= Replaced:
		growth = 1
	case why == Claimed || e.unlinked:
		growth = -1
	}
	if out.touched = append(out.touched, touch{e, growth}); old != nil {
		out.touched = append(out.touched, touch{old, -1})
	}

	if s.watchers.len() == 0 {
		return
	}

	s.notified = s.notified[:0]
	addLine := func(w *listener) {
		for ; w != nil; w = w.next {
			s.notified = append(s.notified, w)
		}
	}
	s.watchers.eachLine(e, addLine)
	if old != nil {
		s.watchers.eachLine(old, addLine)
	}
	slices.SortFunc(s.notified, byArrival)

	var record []byte
	for _, w := range slices.Compact(s.notified) {
		change := why
		if !w.query.selects(e) {
			if old == nil || !w.query.selects(old) {
				continue
			}
			change = Departed
		}

		if record == nil {
			record = out.records(now, e)
		}
		w.changes++
		out.Add(machine.Effect[[]byte]{To: w.who, Code: machine.Changed, Num: w.changes, Aux: uint64(change), Val: record})
	}
	clear(s.notified)
}
