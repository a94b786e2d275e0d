package taskqueue

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// A pause keeps the lanes of a kind or a key out of their queues, as the holder of a key does. The tasks stay ready
// and keep their order, and a paused backlog costs other tasks nothing.

// A Selector selects the tasks of a kind, of a key, or of both. An empty field matches every task.
type Selector struct{ Kind, Key string }

func compareSelectors(a, b Selector) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key))
}

// Pauses is a set of selectors. It never changes, so machines may share it. Nil is the empty set.
type Pauses struct{ set map[Selector]bool }

// NewPauses returns the set of the selectors.
func NewPauses(all []Selector) *Pauses {
	if len(all) == 0 {
		return nil
	}

	p := &Pauses{set: make(map[Selector]bool, len(all))}
	for _, s := range all {
		p.set[s] = true
	}
	return p
}

func (p *Pauses) members() map[Selector]bool {
	if p == nil {
		return nil
	}
	return p.set
}

// Find returns the broadest selector that matches a kind and a key, and reports whether there is one.
func (p *Pauses) Find(kind, key string) (Selector, bool) {
	if p == nil {
		return Selector{}, false
	}
	for _, s := range [...]Selector{{Kind: kind}, {Key: key}, {kind, key}} {
		if p.set[s] {
			return s, true
		}
	}
	return Selector{}, false
}

// SetPauses replaces the pauses, which are part of the state. Leased tasks continue. It leases nothing: call
// LeaseReady.
func (m *Machine[V]) SetPauses(p *Pauses) {
	d := m.dispatch
	if p == d.pauses {
		return
	}
	before, after := d.pauses.members(), p.members()
	d.pauses = p

	// The sort would otherwise follow two pointers for each comparison, among perhaps a million lanes.
	type resumedLane struct {
		first uint64 // the number of its first task
		lane  *lane[V]
	}
	var resumed []resumedLane
	for _, sets := range [...][2]map[Selector]bool{{before, after}, {after, before}} {
		for s := range sets[0] {
			if sets[1][s] {
				continue
			}
			for l := range d.lanesOf(s) {
				if d.updatePaused(l) && l.n > 0 && !l.isBlocked() {
					resumed = append(resumed, resumedLane{l.tasks.first.Number, l})
				}
			}
		}
	}

	// The lanes were found in an order that differs between replicas.
	slices.SortFunc(resumed, func(a, b resumedLane) int { return cmp.Compare(a.first, b.first) })
	for _, r := range resumed {
		d.queueLane(r.lane, d.newTurn())
	}
}

// updatePaused applies the pauses to a lane, and reports whether that has changed it. It does not queue the lane.
func (d *dispatcher[V]) updatePaused(l *lane[V]) (changed bool) {
	_, paused := d.pauses.Find(l.class.Kind, l.keyName())
	if paused == l.paused {
		return false
	}

	wasHeld := l.isHeld()
	l.paused = paused
	switch {
	case wasHeld == l.isHeld():
	case paused:
		l.class.held += l.n
		d.unqueueLane(l)
	default:
		l.class.held -= l.n
		l.class.moved = d.now // the pause was no standstill
	}
	return true
}

// newLane returns an empty lane.
func (d *dispatcher[V]) newLane(f *flow[V], c *class[V]) *lane[V] {
	l := &lane[V]{flow: f, class: c}
	if d.pauses != nil {
		_, l.paused = d.pauses.Find(c.Kind, l.keyName())
	}
	return l
}

// lanesOf yields the lanes that a selector matches, in any order. Without a key it visits all keys.
func (d *dispatcher[V]) lanesOf(s Selector) iter.Seq[*lane[V]] {
	return func(yield func(*lane[V]) bool) {
		keys, lanes := d.keyOrder, []*lane[V](nil)
		if s.Key == "" {
			lanes = slices.Collect(maps.Values(d.noKeyLanes))
			for _, c := range d.classes {
				lanes = append(lanes, c.noKey)
			}
		} else {
			keys = []*key[V]{d.keys[s.Key]}
			for kind := range d.gates {
				keys = append(keys, d.keys[kind+keyScope+s.Key])
			}
		}

		yieldMatching := func(lanes []*lane[V]) bool {
			return !slices.ContainsFunc(lanes, func(l *lane[V]) bool {
				return (s.Kind == "" || s.Kind == l.class.Kind) && (s.Key == "" || s.Key == l.keyName()) && !yield(l)
			})
		}
		if !yieldMatching(lanes) {
			return
		}
		for _, k := range keys {
			for i := 0; k != nil && i < len(k.flows); i++ {
				if !yieldMatching(k.flows[i].lanes) {
					return
				}
			}
		}
	}
}

// PauseOf returns the pause that holds a ready task back, and reports whether there is one.
func (m *Machine[V]) PauseOf(t *Task[V]) (Selector, bool) {
	if t.State != Ready {
		return Selector{}, false
	}
	return m.dispatch.pauses.Find(t.Kind(), t.Key())
}

// CountSelected returns how many of the tasks that a selector matches are ready, and reports whether the machine has
// any such task, in whatever state.
func (m *Machine[V]) CountSelected(s Selector) (ready int, hasAny bool) {
	if s.Key == "" { // the classes have the sums, and there may be a million keys
		for _, c := range m.dispatch.classes {
			if c.Kind == s.Kind {
				ready, hasAny = ready+c.ready, hasAny || c.inUse > 0
			}
		}
		return ready, hasAny
	}

	for l := range m.dispatch.lanesOf(s) {
		ready, hasAny = ready+l.n, true
	}
	return ready, hasAny
}

// Kinds returns the kinds that have tasks or that a worker offers by name. It may repeat a kind.
func (m *Machine[V]) Kinds() (kinds []string) {
	for _, c := range m.dispatch.classes {
		if c.inUse > 0 {
			kinds = append(kinds, c.Kind)
		}
	}
	for _, w := range m.dispatch.workers {
		kinds = append(kinds, w.offer.Kinds...)
	}
	return kinds
}

func (w *writer[V]) pauses(p *Pauses) {
	w.uint(uint64(len(p.set)))
	for _, s := range slices.SortedFunc(maps.Keys(p.set), compareSelectors) {
		w.text(s.Kind)
		w.text(s.Key)
	}
}

func (r *reader) pauses() *Pauses {
	var all []Selector
	for range r.Count(3) {
		all = append(all, Selector{r.Text(), r.Text()})
	}
	r.require(len(all) > 0 && !slices.Contains(all, Selector{}))
	return NewPauses(all)
}
