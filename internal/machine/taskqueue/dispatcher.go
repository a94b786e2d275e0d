package taskqueue

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine"
)

// dispatcher decides which ready task is leased to which worker: it knows turns, limits, credit,
// preferred workers and recalls. What becomes of a task before and after its lease is the Machine's
// business. docs/adr/0005-executors.md has the rules.
//
// # Its parts
//
//	lane    ready tasks of the same class, key and rank (priority and depth), first in, first out
//	class   kind, labels and idempotency: what decides which workers can run a task
//	flow    the lanes of one key and rank, which take their turn together
//	key     the flows of one Spec.Key, with the limits of the key and its preferred worker
//	queue   lanes that wait for their turn. Each class has one, and each worker has one for the keys that prefer it
//	group   the workers that can run the same classes, ranked by credit
//
// # A lease
//
//  1. leaseNext checks the executor's limits.
//  2. pick compares the first lane of each queue that has a worker with credit, and takes the one
//     whose turn it is. While tasks are nested or suspect, it searches instead: see search.go.
//  3. lease gives that lane's first task to the worker, and moves the lanes of its flow to the end
//     of their queues.
//
// When leaseNext has nothing more, recallNext finds tasks that wait at a worker while another has a
// free slot.
//
// # Invariants
//
//   - A lane is in a queue exactly while it has ready tasks and is not blocked by a limit, a pause or a holder of its key.
//   - A class is in activeClasses exactly while its queue has a lane.
//   - The places of a worker in the heaps of its group, and in preferred, are right: updateWorker
//     follows each change of a worker.
//   - When leaseNext returns nil, no ready task could be leased.
//   - No result depends on the order in which a map is walked, or in which a snapshot was read.
//
// One queue of ready tasks, which is searched for each free worker, would be simpler. But then each
// lease looks at all the tasks whose key is at its limit or that no free worker can run, and there
// may be a hundred thousand of them: see BenchmarkCrowd.
type dispatcher[V any] struct {
	limits  Limits
	now     int64
	turns   uint64 // the number of the last turn
	leases  uint64 // the number of the last lease
	bucket  bucket // of Limits.Rate
	rateDue int64  // when the bucket has enough for the next ready task; 0: no task waits for the rate
	ready   int    // tasks
	leased  int    // tasks, without those that are set aside
	hung    int    // leased tasks with the condition Hung

	readyNested depthCounts // ready tasks whose depth is not 0
	lent        depthCounts // leased tasks that wait
	setAside    int         // leased tasks with the condition Limited
	suspects    int         // ready and leased tasks that run alone
	nextSuspect *lane[V]    // scratch of pickBySearch, as is drained: see chooseDrained
	drained     *worker[V]

	classes       map[classID]*class[V]
	lastClass     *class[V] // the class that findOrAddClass returned last; nil: none
	lastSerial    uint32    // of a class
	maxClasses    int       // findOrAddClass drops unused classes when there are so many
	activeClasses []*class[V]
	activeStrict  int // activeClasses that are strict

	gates   map[string]*gate // by kind; nil before UseGates
	lead    int64            // see SetLead
	unheard int              // leases: see small_keys.go

	keys       map[string]*key[V]
	keyOrder   []*key[V]                 // the same keys: see many_keys.go. No result depends on their order
	noKey      *key[V]                   // the key of tasks without one; it is not in keys
	noKeyLanes map[noKeyLane[V]]*lane[V] // of noKey, with a rank other than 0
	idleKeys   keyList[V]                // keys without tasks that are kept for their preferred worker
	keyTimers  heap[keyTimer]

	keepsKeyOrder bool    // see SetKeyOrder
	pauses        *Pauses // see SetPauses

	workers     map[machine.Session]*worker[V]
	lenders     map[machine.Session]*worker[V] // workers that have tasks that wait
	nestedSlots int                            // of all workers
	groups      map[string]*group[V]
	preferred   []*worker[V] // workers with credit whose own queue has a lane
	slots       int          // of all workers
	freeSlots   int          // of those workers that are not quiet
	overbooked  int          // workers in the heaps group.overbooked
	openRecalls int          // recalls that were not answered

	flowControl[V]

	frozen *Frozen[V] // as Machine.frozen
}

// dispatched is the part of a Task that belongs to the dispatcher.
type dispatched[V any] struct {
	lane       *lane[V]
	worker     *worker[V] // that has the task leased; nil: none
	prev, next *Task[V]   // in the taskList that the task is in: of its lane, of its worker, or of ended tasks
	position   int64      // in that list; it grows from each task to the next
	recall     recallFlags
	condition  Condition // of a leased task
	nextClaim  claim     // that a leased task gets when its lease ends; 0: it keeps its claim
	weight     uint32    // Shelf.Weight of a waiting task; 0: it is not weighed. Here it takes no extra memory
}

// recallFlags say what is known of recalls of a task's lease. A task with any of them is not recalled
// (again).
type recallFlags uint8

const (
	recalled    recallFlags = 1 << iota // once is enough
	recallOpen                          // the worker has not answered
	notRecalled                         // the worker was asked to stop the task, so the lease ends soon anyway
	unheard                             // see small_keys.go
	unconfirmed                         // see flow.go
)

func newDispatcher[V any]() *dispatcher[V] {
	return &dispatcher[V]{
		classes:    map[classID]*class[V]{},
		maxClasses: minClasses,
		keys:       map[string]*key[V]{},
		noKey:      &key[V]{isNoKey: true},
		noKeyLanes: map[noKeyLane[V]]*lane[V]{},
		workers:    map[machine.Session]*worker[V]{},
		lenders:    map[machine.Session]*worker[V]{},
		groups:     map[string]*group[V]{},
	}
}

// configure sets other limits.
func (d *dispatcher[V]) configure(l Limits) {
	old := d.limits
	d.limits = l
	if l == old && d.gates != nil { // each node that joins sends the limits, and there may be a million keys
		return
	}
	if old.Rate != l.Rate || old.RateCost != l.RateCost {
		d.bucket = bucket{}
	}

	for _, k := range d.sortedKeys() {
		if old.KeyRate != l.KeyRate || old.KeyRateCost != l.KeyRateCost {
			k.bucket = bucket{}
		}
		d.updateBlocked(k)
		if old.Sticky && !l.Sticky {
			d.dropPreference(k)
		}
		d.dropIfUnused(k)
	}
}

func (d *dispatcher[V]) sortedKeys() []*key[V] {
	all := slices.Clone(d.keyOrder)
	slices.SortFunc(all, func(a, b *key[V]) int { return strings.Compare(a.name, b.name) })
	return all
}

// advance sets the time of what follows, in ms. Time never goes back.
func (d *dispatcher[V]) advance(now int64) { d.now = max(d.now, now) }

// due returns when tick and leaseNext are wanted, in ms; 0: not before something else happens.
func (d *dispatcher[V]) due() int64 {
	for len(d.keyTimers) > 0 && d.keyOf(d.keyTimers[0]) == nil {
		d.keyTimers.pop()
	}
	if len(d.keyTimers) == 0 {
		return d.rateDue
	}
	return earlier(d.rateDue, d.keyTimers[0].at)
}

// tick updates the keys that are due, at most so many, and returns how many timers it took for that.
// Afterwards leaseNext may have something.
func (d *dispatcher[V]) tick(most int) (fired int) {
	for ; fired < most && len(d.keyTimers) > 0 && d.keyTimers[0].at <= d.now; fired++ {
		if k := d.keyOf(d.keyTimers.pop()); k != nil {
			k.due = 0
			d.updateBlocked(k)
			d.dropIfUnused(k)
		}
	}
	return fired
}

// add makes a task known. It is in no list yet.
func (d *dispatcher[V]) add(t *Task[V], id classID, key string, r rank) {
	if d.gates != nil && key != "" {
		key = id.Kind + keyScope + key
	}
	t.lane = d.findOrAddLane(d.findOrAddClass(id), d.findOrAddKey(key), r)
	d.useLane(t.lane)
}

// forget forgets a task that is in no list of the dispatcher. Its kind, key and so on can still be
// read.
func (d *dispatcher[V]) forget(t *Task[V]) { d.unuseLane(t.lane) }

// neverPrefetch records that a worker was lost with a task. From then on the task is leased to free
// slots only. The task is in no list.
func (d *dispatcher[V]) neverPrefetch(t *Task[V]) {
	if id := t.lane.class.classID; !id.Lost {
		id.Lost = true
		d.changeLane(t, id, t.lane.flow.rank)
	}
}

// enqueue puts a task into its lane, at the end or in front, and the lane into its queue if the
// task is the only one.
func (d *dispatcher[V]) enqueue(t *Task[V], front bool) {
	d.pushReady(t, front)
	if l := t.lane; l.n == 1 && !l.isBlocked() {
		d.queueLane(l, d.newTurn())
	}
}

// pushReady puts a task into its lane, and leaves the lane where it is.
func (d *dispatcher[V]) pushReady(t *Task[V], front bool) {
	l := t.lane
	if front {
		l.tasks.pushFront(t)
	} else {
		l.tasks.push(t)
	}
	if l.class.ready == 0 {
		l.class.moved = d.now
	}
	d.countReady(l, +1)
}

// countReady counts a task that enters a lane, or with n = -1 one that leaves it.
func (d *dispatcher[V]) countReady(l *lane[V], n int) {
	l.n += n
	l.class.ready += n
	d.ready += n
	if l.isHeld() {
		l.class.held += n
	}
	if depth := l.flow.rank.depth(); depth > 0 {
		d.readyNested.add(depth, n)
	}
	if l.class.Suspect {
		d.suspects += n
	}
}

// dequeue takes a task out of its lane.
func (d *dispatcher[V]) dequeue(t *Task[V]) {
	l := t.lane
	l.tasks.remove(t)
	d.countReady(l, -1)
	if l.n == 0 {
		d.unqueueLane(l)
	}
}

// leaseNext leases the task whose turn it is, and returns it with its worker. It returns nil if no
// task can be leased now.
func (d *dispatcher[V]) leaseNext() (*Task[V], machine.Session) {
	d.rateDue = 0
	mayPick := len(d.activeClasses)+len(d.preferred) > 0 || d.limits.Sticky && d.mustSearch()
	if !mayPick || d.limits.Running > 0 && d.leased-d.lent.total() >= d.limits.Running {
		return nil, 0
	}
	if wait := d.bucket.wait(d.now, d.limits.Rate, d.limits.RateCost, burstOf(d.limits.Rate, d.limits.Burst)); wait > 0 {
		d.rateDue = d.now + wait
		return nil, 0
	}

	l, w := d.pickWithRoom()
	if l == nil {
		return nil, 0
	}
	return d.lease(l, w), w.main.session
}

// stopWaitingForRate forgets when leaseNext is wanted because of the executor's rate. A paused
// machine does not want it.
func (d *dispatcher[V]) stopWaitingForRate() { d.rateDue = 0 }

// pick returns the lane whose turn it is, among those whose first task some worker has credit for,
// and that worker.
func (d *dispatcher[V]) pick() (*lane[V], *worker[V]) {
	if d.activeStrict > 0 {
		d.reserveSlots()
	}

	var best *lane[V]
	var by *worker[V]
	if d.mustSearch() {
		best, by = d.pickBySearch()
	} else {
		best, by = d.pickByCredit()
	}
	if best == nil || best.flow.key.isNoKey || len(best.flow.lanes) == 1 || best.class.HasLeave {
		return best, by
	}

	// The flow has lanes of several classes. The task that came first goes first.
	for _, l := range best.flow.lanes {
		if l.queue == nil || l.tasks.first.Number >= best.tasks.first.Number || !d.passesGate(l) {
			continue
		}
		if w := d.workerFor(l); w != nil {
			best, by = l, w
		}
	}
	return best, by
}

// pickByCredit returns the lane whose turn it is among the first lanes of all queues, and its worker.
func (d *dispatcher[V]) pickByCredit() (best *lane[V], by *worker[V]) {
	for _, c := range d.activeClasses {
		l := d.nextThroughGate(c.queue.first())
		if l == nil || best != nil && !l.before(best) {
			continue
		}
		if w := d.workerFor(l); w != nil {
			best, by = l, w
		}
	}

	for _, w := range d.preferred {
		l := w.queue.first()
		if (best == nil || l.before(best)) && w.hasCreditFor(l) {
			best, by = l, w
		}
	}
	return best, by
}

// reserveSlots notes in each group which lane with strict tasks is first. Lanes after it are not
// prefetched by the group, so that the next slot that becomes free is for that lane.
func (d *dispatcher[V]) reserveSlots() {
	for _, c := range d.activeClasses {
		for _, g := range c.groups {
			g.firstStrict = nil
		}
	}
	for _, w := range d.preferred {
		w.group.firstStrict = nil
	}

	for _, c := range d.activeClasses {
		if !c.strict() {
			continue
		}
		l := c.queue.first()
		for _, g := range c.groups {
			if g.firstStrict == nil || l.before(g.firstStrict) {
				g.firstStrict = l
			}
		}
	}
}

// workerFor returns the worker that gets the first task of a lane; nil: none has credit for it.
func (d *dispatcher[V]) workerFor(l *lane[V]) *worker[V] {
	if d.mustSearch() {
		return d.searchWorker(l)
	}
	if w := l.queue.worker; w != nil {
		if w.creditIndex >= 0 && w.hasCreditFor(l) {
			return w
		}
		return nil
	}
	return d.bestByCredit(l)
}

// bestByCredit returns the worker with the most credit for the first task of a lane, whichever its key prefers.
func (d *dispatcher[V]) bestByCredit(l *lane[V]) (best *worker[V]) {
	for _, g := range l.class.groups {
		if len(g.byCredit) == 0 {
			continue
		}
		w := g.byCredit[0]
		if w.hasCreditFor(l) && (best == nil || w.before(creditRank[V]{best})) {
			best = w.worker
		}
	}
	return best
}

// lease leases the first task of a lane to a worker.
func (d *dispatcher[V]) lease(l *lane[V], w *worker[V]) *Task[V] {
	t, k := l.tasks.first, l.flow.key
	d.frozen.keep(t)
	d.dequeue(t)
	l.class.moved = d.now
	t.Epoch++
	t.expectStart(w)
	d.beginDelivery(t, w)
	d.assign(t, w)
	d.leases++
	w.lastLease = d.leases

	d.bucket.take(d.now, d.limits.Rate, d.limits.RateCost)
	newWorker := false
	if !k.isNoKey {
		k.bucket.take(d.now, d.limits.KeyRate, d.limits.KeyRateCost)
		if d.limits.Sticky && k.worker != w.session {
			k.worker, newWorker = w.session, true
		}
	}

	d.passTurn(l, newWorker)
	if l.class.HasLeave {
		d.setHasLeave(t, false)
	}
	d.setHoldsKey(t, false) // the lease keeps the others out now
	if l.class.gate != nil && !l.class.Admitted {
		d.admit(t)
	}
	d.updateBlocked(k)
	d.updateWorker(w)
	return t
}

// assign counts a task as leased to a worker.
func (d *dispatcher[V]) assign(t *Task[V], w *worker[V]) {
	t.worker = w
	w.tasks.push(t)
	d.leased++
	w.leased++
	w.bytes += int(t.Size)
	t.lane.flow.key.running++
	d.countCondition(t, +1) // a restored task may have one
	d.countUnheard(t, +1)
	t.countUnconfirmed(+1)
	if t.lane.class.Suspect {
		d.suspects++
		w.main.suspects = append(w.main.suspects, t)
	}
}

// release takes a leased task from its worker. The task is in no list then.
func (d *dispatcher[V]) release(t *Task[V]) {
	w, k := t.worker, t.lane.flow.key
	w.tasks.remove(t)
	d.leased--
	w.leased--
	w.bytes -= int(t.Size)
	d.endRecall(t)
	d.countCondition(t, -1)
	d.countUnheard(t, -1)
	t.countUnconfirmed(-1)
	if t.lane.class.Suspect {
		d.suspects--
		w.main.suspects = slices.DeleteFunc(w.main.suspects, func(o *Task[V]) bool { return o == t })
	}
	t.worker, t.recall, t.condition = nil, 0, Busy
	d.updateWorker(w)

	k.running--
	d.updateBlocked(k)
	if t.nextClaim != 0 {
		d.setClaim(t, t.nextClaim)
		t.nextClaim = 0
	}
}

// recallNext returns a task that waits at one worker while another has a free slot for it, and
// counts it as recalled; nil: there is none. It is called when leaseNext has nothing more.
func (d *dispatcher[V]) recallNext() *Task[V] {
	if d.overbooked == 0 || d.openRecalls >= d.freeSlots {
		return nil
	}

	var best *Task[V]
	for _, g := range d.groups {
		if len(g.overbooked) == 0 || best != nil && !g.overbooked[0].before(waitingRank[V]{best.worker}) {
			continue
		}
		if t := d.findRecallable(g.overbooked[0].worker); t != nil {
			best = t
		}
	}
	if best == nil {
		return nil
	}

	d.frozen.keep(best)
	best.recall |= recalled | recallOpen
	best.worker.openRecalls++
	d.openRecalls++
	d.updateWorker(best.worker)
	return best
}

// maxRecallSearch is how many tasks of a worker findRecallable looks at.
const maxRecallSearch = 64

// findRecallable returns the newest task that waits at a worker and that a free slot of another
// could run; nil: there is none.
func (d *dispatcher[V]) findRecallable(w *worker[V]) *Task[V] {
	waiting := w.waiting() // the newest ones; those before them run
	t := w.tasks.last
	for looked := 0; t != nil && waiting > 0 && looked < maxRecallSearch; t, looked = t.prev, looked+1 {
		if t.recall != 0 || t.condition != Busy {
			continue
		}
		waiting--

		c := t.lane.class
		if c.strict() || d.limits.Sticky && !t.lane.flow.key.isNoKey {
			continue
		}
		for _, g := range c.groups {
			if len(g.byCredit) > 0 && g.byCredit[0].freeSlots() > 0 && d.hasRoom(g.byCredit[0].worker) {
				return t
			}
		}
	}
	return nil
}

// endRecall records that the worker has answered the recall of a leased task, if there was one.
func (d *dispatcher[V]) endRecall(t *Task[V]) {
	if t.recall&recallOpen == 0 {
		return
	}
	t.recall &^= recallOpen
	d.openRecalls--
	t.worker.openRecalls--
	d.updateWorker(t.worker)
}

// neverRecall keeps a leased task from being recalled.
func (t *dispatched[V]) neverRecall() { t.recall |= notRecalled }
