package taskqueue

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine"
)

// The dispatcher's part of a snapshot: all but the tasks. Its limits are those of the Machine.

// The flags of a class.
const (
	classIdempotent = 1 << iota
	classLost
	classSuspect
	classAdmitted
	classStarting
	classHasLeave
	classHoldsKey
)

func (id *classID) flags() byte {
	return flagBits(id.Idempotent, id.Lost, id.Suspect, id.Admitted, id.Starting, id.HasLeave, id.HoldsKey)
}

func compareClasses[V any](a, b *class[V]) int {
	return cmp.Or(strings.Compare(a.Kind, b.Kind), strings.Compare(a.Labels, b.Labels), cmp.Compare(a.flags(), b.flags()))
}

func (d *dispatcher[V]) sortedSessions() []machine.Session {
	return slices.Sorted(maps.Keys(d.workers))
}

// dispatcher writes the dispatcher with its keys in a given order, and numbers the lanes.
func (w *writer[V]) dispatcher(d *dispatcher[V], keys []*key[V]) {
	w.uint(uint64(d.now), d.turns, d.leases, uint64(d.bucket.used), uint64(d.bucket.at), uint64(d.rateDue))
	if w.gated {
		w.gates(d)
	}
	classes := w.classes(d)
	w.keys(d, keys)
	w.lanesOf(d, keys, classes)

	w.uint(uint64(len(d.workers)))
	for _, s := range d.sortedSessions() {
		worker := d.workers[s]
		w.uint(uint64(s), worker.lastLease)
		w.bool(worker.quiet)
		w.bytes(AppendOffer(nil, &worker.offer))
	}
	if w.deployRules {
		w.parts(d)
	}
}

// classes writes the classes that have tasks, and returns their numbers in the snapshot.
func (w *writer[V]) classes(d *dispatcher[V]) map[*class[V]]uint64 {
	var used []*class[V]
	for _, c := range d.classes {
		if c.inUse > 0 {
			used = append(used, c)
		}
	}
	slices.SortFunc(used, compareClasses)

	numbers := make(map[*class[V]]uint64, len(used))
	w.uint(uint64(len(used)))
	for i, c := range used {
		numbers[c] = uint64(i)
		w.text(c.Kind)
		w.text(c.Labels)
		w.byte(c.flags())
	}
	return numbers
}

func (w *writer[V]) keys(d *dispatcher[V], keys []*key[V]) {
	numbers := make(map[*key[V]]uint64, d.idleKeys.n)
	w.uint(uint64(len(keys)))
	for i, k := range keys {
		if k.idle {
			numbers[k] = uint64(i)
		}
		w.text(k.name)
		w.uint(uint64(k.bucket.used), uint64(k.bucket.at), uint64(k.due), uint64(k.worker))
		w.bool(k.blocked)
		if w.gated {
			w.bool(k.gated != nil)
		}
		if k.gated != nil {
			w.usage(&k.gated.usage)
		}
	}

	w.uint(uint64(d.idleKeys.n))
	for k := d.idleKeys.first; k != nil; k = k.next {
		w.uint(numbers[k])
	}
}

// lanesOf writes the lanes without key, and then those of each key.
func (w *writer[V]) lanesOf(d *dispatcher[V], keys []*key[V], classes map[*class[V]]uint64) {
	w.lanes, w.laneOrder = map[*lane[V]]uint64{}, make([]*lane[V], 0, len(keys)+len(classes))

	var noKey []*lane[V]
	for c := range classes {
		if c.noKey.inUse > 0 {
			noKey = append(noKey, c.noKey)
		}
	}
	for _, l := range d.noKeyLanes {
		noKey = append(noKey, l)
	}
	slices.SortFunc(noKey, func(a, b *lane[V]) int {
		return cmp.Or(cmp.Compare(classes[a.class], classes[b.class]), cmp.Compare(a.flow.rank, b.flow.rank))
	})

	w.uint(uint64(len(noKey)))
	for _, l := range noKey {
		w.uint(classes[l.class])
		w.rank(l.flow.rank)
		w.numberLane(l)
	}

	for _, k := range keys {
		w.uint(uint64(len(k.flows)))
		for _, f := range k.flows {
			w.rank(f.rank)
			if w.deployRules || w.gated {
				w.bool(f.blocked)
			}
			w.uint(uint64(len(f.lanes)))
			for _, l := range f.lanes {
				w.uint(classes[l.class])
				w.numberLane(l)
			}
		}
	}
}

// unpreferredLanes writes the lanes that are in the queue of their class although their key prefers a worker. They
// went there while that worker took no tasks. In the worker's queue they might get other leases than on this replica.
func (w *writer[V]) unpreferredLanes(d *dispatcher[V]) {
	var numbers []uint64
	for n, l := range w.laneOrder {
		if l.queue == &l.class.queue && d.preferredWorker(l) != nil {
			numbers = append(numbers, uint64(n))
		}
	}
	w.uint(uint64(len(numbers)))
	w.uint(numbers...)
}

func (w *writer[V]) numberLane(l *lane[V]) {
	// AppendBinary may be called while a snapshot in parts is written, so only the latter numbers the lanes themselves.
	if w.inParts {
		l.frozenNumber = uint64(len(w.laneOrder))
	} else {
		w.lanes[l] = uint64(len(w.laneOrder))
	}
	w.laneOrder = append(w.laneOrder, l)
}

func (w *writer[V]) numberOf(l *lane[V]) uint64 {
	if w.inParts {
		return l.frozenNumber
	}
	return w.lanes[l]
}

// dispatcher reads a dispatcher without tasks into d, and returns its lanes in the order of their
// numbers.
func (r *restorer[V]) dispatcher(d *dispatcher[V]) []*lane[V] {
	d.now, d.turns, d.leases = r.time(), r.Uvarint(), r.Uvarint()
	d.bucket, d.rateDue = r.bucket(), r.time()
	if d.gates != nil {
		r.gates(d)
	}
	classes := r.classes(d)
	keys := r.keys(d)
	lanes := r.lanesOf(d, classes, keys)
	r.workers(d)
	if r.m.deployRules {
		r.parts(d)
	}
	return lanes
}

func (r *reader) bucket() bucket {
	return bucket{used: int64(r.Uint((maxBurst + 1) * attemptCost)), at: r.time()}
}

func (r *restorer[V]) classes(d *dispatcher[V]) (classes []*class[V]) {
	// The classes have no tasks yet, and must not be dropped as unused.
	count := r.Count(3)
	d.maxClasses = max(minClasses, 2*int(count))

	for range count {
		id := classID{Kind: r.Text(), Labels: r.Text()}
		flags := r.Flags(classIdempotent | classLost | classSuspect | classAdmitted | classStarting | classHasLeave | classHoldsKey)
		id.Idempotent, id.Lost, id.Suspect = flags&classIdempotent != 0, flags&classLost != 0, flags&classSuspect != 0
		id.Admitted, id.Starting, id.HasLeave = flags&classAdmitted != 0, flags&classStarting != 0, flags&classHasLeave != 0
		id.HoldsKey = flags&classHoldsKey != 0
		if r.Bad() || d.classes[id] != nil || id.Admitted && d.gates == nil {
			r.Fail()
			return nil
		}
		classes = append(classes, d.findOrAddClass(id))
	}
	return classes
}

func (r *restorer[V]) keys(d *dispatcher[V]) (keys []*key[V]) {
	for range r.Count(6) {
		k := &key[V]{name: r.Text(), bucket: r.bucket(), due: r.time(), worker: r.session(), blocked: r.Bool()}
		if r.Bad() || k.name == "" || d.keys[k.name] != nil {
			r.Fail()
			return nil
		}

		if d.gates != nil && r.Bool() {
			if k.gated = d.newGatedKey(k.name); k.gated == nil {
				r.Fail()
				return nil
			}
			k.gated.usage = r.usage()
		}
		d.addKey(k)
		keys = append(keys, k)
		if k.due != 0 {
			d.keyTimers.push(keyTimer{k.due, k.name})
		}
	}

	for range r.Count(1) {
		k := pick(&r.reader, keys)
		if r.Bad() || k.idle {
			r.Fail()
			return nil
		}
		d.idleKeys.push(k)
	}
	return keys
}

func (r *restorer[V]) lanesOf(d *dispatcher[V], classes []*class[V], keys []*key[V]) (lanes []*lane[V]) {
	seen := map[*lane[V]]bool{}
	add := func(c *class[V], k *key[V], of rank, blocked bool) {
		if r.Bad() {
			return
		}
		l := d.findOrAddLane(c, k, of)
		l.flow.blocked = blocked
		r.require(!seen[l])
		seen[l] = true
		lanes = append(lanes, l)
	}

	for range r.Count(2) {
		c, of := pick(&r.reader, classes), r.rank()
		add(c, d.noKey, of, false)
	}

	for _, k := range keys {
		for range r.Count(2) {
			of, blocked := r.rank(), k.blocked
			if r.m.deployRules || d.gates != nil {
				blocked = r.Bool()
			}
			for range r.Count(1) {
				add(pick(&r.reader, classes), k, of, blocked)
			}
		}
		for _, f := range k.flows {
			f.held = d.hasHolder(f)
		}
	}
	return lanes
}

func (r *restorer[V]) workers(d *dispatcher[V]) {
	previous := machine.Session(0)
	for range r.Count(4) {
		s, lastLease, quiet := r.session(), r.Uvarint(), r.Bool()
		o, err := ParseOffer(r.Bytes())
		if r.Bad() || err != nil || s <= previous {
			r.Fail()
			return
		}
		previous = s

		d.setOffer(s, o)
		w := d.workers[s]
		w.lastLease, w.quiet = lastLease, quiet
		d.updateWorker(w)
	}
}

// pick reads an index and returns the element that has it. After a fault it returns nil.
func pick[E any](r *reader, all []*E) *E {
	i := r.Uvarint()
	if r.Bad() || i >= uint64(len(all)) {
		r.Fail()
		return nil
	}
	return all[i]
}

func (r *restorer[V]) unpreferredLanes() {
	r.unpreferred = map[*lane[V]]bool{}
	for range r.Count(1) {
		if n := r.Uvarint(); n < uint64(len(r.lanes)) {
			r.unpreferred[r.lanes[n]] = true
		} else {
			r.Fail()
		}
	}
}

// queueLanes puts the lanes that have ready tasks into their queues, by their turns.
func (r *restorer[V]) queueLanes() {
	var waiting []*lane[V]
	for _, l := range r.lanes {
		if l.n > 0 && !l.isBlocked() {
			waiting = append(waiting, l)
		}
	}
	slices.SortStableFunc(waiting, func(a, b *lane[V]) int { return cmp.Compare(a.turn, b.turn) })

	d := r.m.dispatch
	for _, l := range waiting {
		if r.unpreferred[l] {
			l.class.queue.push(l)
			d.queueChanged(&l.class.queue)
		} else {
			d.queueLane(l, l.turn)
		}
	}
}

// assignAgain gives a leased task to the worker that had it, without updateWorker.
func (d *dispatcher[V]) assignAgain(t *Task[V], w *worker[V]) {
	d.assign(t, w)
	if t.recall&recallOpen != 0 {
		w.openRecalls++
		d.openRecalls++
	}
}
