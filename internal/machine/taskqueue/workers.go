package taskqueue

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/machine"
)

// Offer is what a worker can do.
type Offer struct {
	Kinds    []string          // the actions that it runs; none: any
	Labels   map[string]string // the machine owns them from then on, as it does Kinds
	Slots    int               // tasks that it runs at once; 0: it gets no more tasks, and keeps those it has
	Prefetch int               // idempotent tasks that may wait at the worker while its slots are taken
	Bytes    int               // tasks are prefetched while those that the worker has are smaller than this, by Spec.Size; 0: 1 MiB

	// NestedSlots are the slots of a worker that stops, and so has no Slots. They are for nested tasks that no other
	// worker can run, without which its running tasks might not finish. AppendOffer leaves them out.
	NestedSlots int
}

// worker is a session that works for the executor, or a Part of one.
type worker[V any] struct {
	session   machine.Session // of a part: its made-up ID
	offer     Offer
	kinds     map[string]bool // Offer.Kinds; nil: any
	quiet     bool
	tasks     taskList[V] // leased to the worker, oldest first
	leased    int         // tasks
	bytes     int         // of the tasks
	queue     queue[V]    // lanes whose key prefers the worker
	lastLease uint64      // the number of its last lease

	lent         depthCounts // tasks that wait
	lentToAny    depthCounts // those of them with the condition WaitsHere
	lentToNested depthCounts // and with WaitsLong
	hung         int         // tasks

	main     *worker[V]   // the worker that has the session's own ID; it may be this one
	part     uint32       // Part.Number; 0: this is the main worker
	parts    []*worker[V] // of the main worker, by number
	suspects []*Task[V]   // of the main worker: the tasks that run alone in its session

	confirmsStarts bool // its offer has StartsLabel
	unconfirmed    int  // tasks
	noRoom         bool // scratch: see pickWithRoom

	openRecalls  int // tasks that it was asked to return and has not answered for
	countedSlots int // its part of dispatcher.freeSlots

	group           *group[V]
	creditIndex     int // in group.byCredit; -1: the worker has no credit
	overbookedIndex int // in group.overbooked; -1: nothing of it can be recalled
	preferredIndex  int // in dispatcher.preferred; -1: it has no credit, or no lane in its queue
}

// group is the workers that can run the same classes.
type group[V any] struct {
	id          string // the serials of the classes
	classes     []*class[V]
	workers     int
	byCredit    heap[creditRank[V]]  // workers with credit
	overbooked  heap[waitingRank[V]] // workers with more tasks than slots
	firstStrict *lane[V]             // see reserveSlots
}

// creditRank orders workers with credit: the one with the most free slots is first, then the one
// that has had no new task for longest.
type creditRank[V any] struct{ *worker[V] }

func (a creditRank[V]) setIndex(i int) { a.creditIndex = i }

func (a creditRank[V]) before(b creditRank[V]) bool {
	if x, y := a.freeSlots(), b.freeSlots(); x != y {
		return x > y
	}
	if a.lastLease != b.lastLease {
		return a.lastLease < b.lastLease
	}
	return a.session < b.session
}

// waitingRank orders workers by their waiting tasks: the one with the most is first.
type waitingRank[V any] struct{ *worker[V] }

func (a waitingRank[V]) setIndex(i int) { a.overbookedIndex = i }

func (a waitingRank[V]) before(b waitingRank[V]) bool {
	if x, y := a.waiting(), b.waiting(); x != y {
		return x > y
	}
	return a.session < b.session
}

// freeSlots returns how many slots are free. It is negative while tasks wait at the worker.
func (w *worker[V]) freeSlots() int { return w.offer.Slots - w.leased }

// waiting returns how many tasks wait at the worker, without those that it was asked to return.
func (w *worker[V]) waiting() int { return w.leased - w.offer.Slots - w.lent.total() - w.openRecalls }

// defaultBytes is what zero means in Offer.Bytes.
const defaultBytes = 1 << 20

// hasCredit reports whether the worker may get another task.
func (w *worker[V]) hasCredit() bool {
	if w.quiet || w.mustWait() || w.offer.Slots <= 0 || w.leased >= w.offer.Slots+w.offer.Prefetch {
		return false
	}
	if w.freeSlots() > 0 {
		return true
	}

	// Another task would be prefetched.
	most := w.offer.Bytes
	if most <= 0 {
		most = defaultBytes
	}
	if w.bytes >= most {
		return false
	}

	// A strict lane that prefers the worker waits for a free slot. Whatever is prefetched now would be
	// in its way.
	l := w.queue.first()
	return l == nil || !l.class.strict()
}

// hasCreditFor reports whether the worker, which has credit, may get the first task of a lane.
func (w *worker[V]) hasCreditFor(l *lane[V]) bool {
	if w.freeSlots() > 0 {
		return true
	}
	if l.class.strict() {
		return false
	}
	// firstStrict may be of an earlier call of reserveSlots, and its lane may have left the queue of its
	// class since.
	strict := w.group.firstStrict
	return strict == nil || strict.queue == nil || strict.queue.class == nil || l.before(strict)
}

// canRun reports whether the worker may run tasks of a class.
func (w *worker[V]) canRun(c *class[V]) bool {
	if w.kinds != nil && !w.kinds[c.Kind] {
		return false
	}
	return w.hasLabels(c)
}

// hasLabels reports whether the worker has the labels of a class.
func (w *worker[V]) hasLabels(c *class[V]) bool {
	for _, label := range c.labels {
		if label[0] == refusedLabel {
			return !w.isAmong(label[1])
		}
		if v, ok := w.offer.Labels[label[0]]; !ok || v != label[1] {
			return false
		}
	}
	return true
}

// hasWorkerFor reports whether a worker that is heard and takes tasks could run one with a spec.
func (d *dispatcher[V]) hasWorkerFor(s *Spec) bool {
	c := class[V]{classID: classID{Kind: s.Kind}, labels: parseLabels(s.Labels)}
	for _, w := range d.workers {
		if !w.quiet && w.offer.Slots > 0 && w.canRun(&c) {
			return true
		}
	}
	return false
}

// preferredWorker returns the worker that the key of a lane prefers, if it can run the lane's
// tasks; nil: there is none.
func (d *dispatcher[V]) preferredWorker(l *lane[V]) *worker[V] {
	k := l.flow.key
	if !d.limits.Sticky || k.isNoKey || k.worker == 0 || l.class.Suspect {
		return nil
	}
	w := d.workers[k.worker]
	if w == nil || w.quiet || w.offer.Slots <= 0 || !w.canRun(l.class) {
		return nil
	}
	return w
}

// updateWorker updates what depends on a worker's slots, tasks and queue.
func (d *dispatcher[V]) updateWorker(w *worker[V]) {
	free := 0
	if !w.quiet {
		free = max(0, w.freeSlots())
	}
	d.freeSlots += free - w.countedSlots
	w.countedSlots = free

	hasCredit := w.hasCredit()
	switch g := w.group; {
	case hasCredit && w.creditIndex < 0:
		g.byCredit.push(creditRank[V]{w})
	case hasCredit:
		g.byCredit.fix(w.creditIndex)
	case w.creditIndex >= 0:
		g.byCredit.remove(w.creditIndex)
	}

	overbooked := !w.quiet && w.offer.Slots > 0 && w.waiting() > 0 && w.leased > 1
	switch g := w.group; {
	case overbooked && w.overbookedIndex < 0:
		g.overbooked.push(waitingRank[V]{w})
		d.overbooked++
	case overbooked:
		g.overbooked.fix(w.overbookedIndex)
	case w.overbookedIndex >= 0:
		g.overbooked.remove(w.overbookedIndex)
		d.overbooked--
	}

	switch preferred := hasCredit && w.queue.n > 0; {
	case preferred && w.preferredIndex < 0:
		w.preferredIndex = len(d.preferred)
		d.preferred = append(d.preferred, w)
	case !preferred && w.preferredIndex >= 0:
		last := len(d.preferred) - 1
		moved := d.preferred[last]
		moved.preferredIndex = w.preferredIndex
		d.preferred[w.preferredIndex] = moved
		d.preferred[last] = nil
		d.preferred = d.preferred[:last]
		w.preferredIndex = -1
	}
}

// joinGroup puts a worker into the group of those that can run these classes, which are sorted by
// serial.
func (d *dispatcher[V]) joinGroup(w *worker[V], classes []*class[V]) {
	id := make([]byte, 0, 4*len(classes))
	for _, c := range classes {
		id = binary.BigEndian.AppendUint32(id, c.serial)
	}

	g := d.groups[string(id)]
	if g == nil {
		g = &group[V]{id: string(id), classes: classes}
		d.groups[g.id] = g
		for _, c := range classes {
			c.groups = append(c.groups, g)
		}
	}
	w.group = g
	g.workers++
	d.updateWorker(w)
}

// leaveGroup takes a worker out of its group. The caller then puts it into another one, or drops
// the worker.
func (d *dispatcher[V]) leaveGroup(w *worker[V]) {
	g := w.group
	if w.creditIndex >= 0 {
		g.byCredit.remove(w.creditIndex)
	}
	if w.overbookedIndex >= 0 {
		g.overbooked.remove(w.overbookedIndex)
		d.overbooked--
	}

	g.workers--
	if g.workers == 0 {
		delete(d.groups, g.id)
		for _, c := range g.classes {
			c.groups = slices.DeleteFunc(c.groups, func(o *group[V]) bool { return o == g })
		}
	}
}

// updateGroup puts a worker into the group that it belongs to now.
func (d *dispatcher[V]) updateGroup(w *worker[V]) {
	if w.group != nil {
		d.leaveGroup(w)
	}
	var classes []*class[V]
	for _, c := range d.classes {
		if w.canRun(c) {
			classes = append(classes, c)
		}
	}
	slices.SortFunc(classes, func(a, b *class[V]) int { return int(a.serial) - int(b.serial) })
	d.joinGroup(w, classes)
}

// maxSlots bounds slots and prefetch.
const maxSlots = 1 << 20

// setOffer sets what a worker can do. A session that is not a worker becomes one, and a quiet one
// is not quiet any more.
func (d *dispatcher[V]) setOffer(s machine.Session, o Offer) { d.applyOffer(d.findOrAddWorker(s), o) }

// findOrAddWorker returns the worker with an ID. The caller applies an offer to a new one.
func (d *dispatcher[V]) findOrAddWorker(s machine.Session) *worker[V] {
	w := d.workers[s]
	if w == nil {
		w = &worker[V]{session: s, creditIndex: -1, overbookedIndex: -1, preferredIndex: -1}
		w.queue.worker, w.main = w, w
		d.workers[s] = w
	}
	return w
}

func (d *dispatcher[V]) applyOffer(w *worker[V], o Offer) {
	o.Slots = min(max(o.Slots, 0), maxSlots)
	o.NestedSlots = min(max(o.NestedSlots, 0), maxSlots)
	o.Prefetch = min(max(o.Prefetch, 0), maxSlots)
	o.Bytes = max(o.Bytes, 0)

	otherTasks := w.group == nil || !slices.Equal(w.offer.Kinds, o.Kinds) || !maps.Equal(w.offer.Labels, o.Labels)
	d.slots += o.Slots - w.offer.Slots
	d.nestedSlots += o.NestedSlots - w.offer.NestedSlots
	w.offer, w.quiet = o, false
	_, w.confirmsStarts = o.Labels[StartsLabel]

	if otherTasks {
		w.kinds = setOf(o.Kinds)
		d.updateGroup(w)
	}
	if otherTasks || o.Slots == 0 {
		d.requeueLanesOf(w)
	}
	d.updateWorker(w)
}

// setOf returns the texts as a set; nil if there are none.
func setOf(texts []string) map[string]bool {
	if len(texts) == 0 {
		return nil
	}
	set := make(map[string]bool, len(texts))
	for _, s := range texts {
		set[s] = true
	}
	return set
}

// requeueLanesOf moves the lanes in a worker's queue to the queues that they belong to now.
func (d *dispatcher[V]) requeueLanesOf(w *worker[V]) {
	var lanes []*lane[V]
	for i := range w.queue.levels {
		for l := w.queue.levels[i].first; l != nil; l = l.next {
			lanes = append(lanes, l)
		}
	}
	for _, l := range lanes {
		d.requeueLane(l, d.newTurn())
	}
}

// findWorker reports whether a session is a worker, and whether it is quiet.
func (d *dispatcher[V]) findWorker(s machine.Session) (known, quiet bool) {
	w := d.workers[s]
	return w != nil, w != nil && w.quiet
}

// isStopping reports whether a session is a worker that offers no slots any more.
func (d *dispatcher[V]) isStopping(s machine.Session) bool {
	all := d.workersOf(s)
	return all != nil && !slices.ContainsFunc(all, func(w *worker[V]) bool { return w.offer.Slots > 0 })
}

// setQuiet records whether a worker is quiet. A quiet worker keeps its tasks and gets no others.
func (d *dispatcher[V]) setQuiet(s machine.Session, quiet bool) {
	for _, w := range d.workersOf(s) {
		if w.quiet != quiet {
			w.quiet = quiet
			d.updateWorker(w)
			d.requeueLanesOf(w)
		}
	}
}

// leasesOf returns the tasks that a session has, the latest of each of its workers first.
func (d *dispatcher[V]) leasesOf(s machine.Session) (tasks []*Task[V]) {
	for _, w := range d.workersOf(s) {
		for t := w.tasks.last; t != nil; t = t.prev {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// removeWorker removes a worker that has no task any more, if the session is a worker.
func (d *dispatcher[V]) removeWorker(s machine.Session) {
	for _, w := range d.workersOf(s) {
		d.dropWorker(w)
	}
}

func (d *dispatcher[V]) dropWorker(w *worker[V]) {
	delete(d.workers, w.session)
	d.slots -= w.offer.Slots
	d.nestedSlots -= w.offer.NestedSlots
	w.offer.Slots = 0
	d.requeueLanesOf(w)
	d.updateWorker(w)
	d.leaveGroup(w)
}
