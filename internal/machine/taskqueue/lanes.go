package taskqueue

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine"
)

// classID is what decides which workers can run a task.
type classID struct {
	Kind       string
	Labels     string // see Spec.Labels
	Idempotent bool
	Lost       bool // a worker was lost with the task
	Suspect    bool // the task runs alone: see suspects.go
	Admitted   bool // the task has passed its gate: see gates.go
	Starting   bool // it is admitted, and its start is not known yet
	HasLeave   bool // it has waited for the limits of its action: see limited.go
	HoldsKey   bool // it is between two leases, and keeps its place: see key_order.go
}

// strict reports whether tasks of the class are leased to free slots only, and never prefetched.
// What waits at a worker is lost with the worker, too, and it would count as another loss or park a
// task that has not run.
func (id *classID) strict() bool { return !id.Idempotent || id.Lost || id.Suspect }

// class is the tasks with the same classID.
type class[V any] struct {
	classID
	labels [][2]string // classID.Labels, parsed
	serial uint32      // for group.id; no result depends on it
	gate   *gate       // of its kind; nil before UseGates
	queue  queue[V]    // lanes that may be served, but for those whose key prefers a worker
	groups []*group[V] // workers that can run the class
	noKey  *lane[V]    // the lane of tasks without key and rank
	ready  int         // tasks
	moved  int64       // when a task was last leased, or the first became ready, in ms; only Stats depends on it
	inUse  int         // lanes that have tasks, ready or not
	active int         // index in dispatcher.activeClasses; -1: the queue is empty

	limited int // leased tasks with the condition Limited
	held    int // ready tasks that wait for the holder of their key, or are paused
}

// key is a Spec.Key.
//
// Tasks without a key have dispatcher.noKey, with isNoKey set. It has no limits and no preferred
// worker, and its lanes take turns each by itself.
type key[V any] struct {
	name    string
	isNoKey bool
	index   int // in dispatcher.keyOrder
	flows   []*flow[V]
	inUse   int         // lanes that have tasks, ready or not
	running int         // leased tasks
	lent    depthCounts // those of them that wait
	gated   *gatedKey   // nil before UseGates; otherwise name begins with the kind
	bucket  bucket
	due     int64           // when the bucket has enough for a task, or is full if the key has none; 0: nothing waits for that
	blocked bool            // by a limit, for tasks that borrow nothing
	worker  machine.Session // with Limits.Sticky, the worker that had the last task; 0: none

	idle       bool // it is in dispatcher.idleKeys
	prev, next *key[V]
}

// flow is the lanes of one key and rank.
type flow[V any] struct {
	key     *key[V]
	rank    rank
	lanes   []*lane[V]
	blocked bool // by a limit of the key: the lanes are in no queue, unless their tasks are admitted
	held    bool // by a task of the key: the lanes are in no queue, unless their tasks hold it too
}

// lane is the ready tasks of one flow and class, first in, first out.
type lane[V any] struct {
	flow  *flow[V]
	class *class[V]
	tasks taskList[V]
	n     int // tasks
	inUse int // tasks that belong to the lane, ready or not

	limited int  // leased tasks with the condition Limited
	paused  bool // see pauses.go

	frozenNumber uint64 // in the last snapshot in parts

	turn       uint64    // lower ones are served first
	queue      *queue[V] // nil: the lane is empty or blocked
	prev, next *lane[V]  // in the queue
}

// keyName returns the Spec.Key of the lane's tasks.
func (l *lane[V]) keyName() string {
	k := l.flow.key
	if k.gated == nil {
		return k.name
	}
	return strings.TrimPrefix(strings.TrimPrefix(k.name, l.class.Kind), keyScope)
}

// before reports whether a lane is served before another. Lanes of one flow may have the same turn.
func (l *lane[V]) before(o *lane[V]) bool {
	switch {
	case l.flow.rank != o.flow.rank:
		return l.flow.rank > o.flow.rank
	case l.class.HasLeave != o.class.HasLeave:
		return l.class.HasLeave
	case l.turn != o.turn:
		return l.turn < o.turn
	default:
		return l.tasks.first.Number < o.tasks.first.Number
	}
}

// queue is lanes that wait for their turn. It belongs to a class, or to a worker that the lanes'
// keys prefer.
type queue[V any] struct {
	class  *class[V]  // nil: it is a worker's
	worker *worker[V] // nil: it is a class's
	levels []level[V] // the highest rank is first
	n      int        // lanes
}

// level is the lanes of one rank, in the order of their turns.
type level[V any] struct {
	rank        rank
	first, last *lane[V]
}

// level returns the level of a rank, which it adds if there is none.
func (q *queue[V]) level(rank rank) *level[V] {
	i := 0
	for i < len(q.levels) && q.levels[i].rank > rank {
		i++
	}
	if i == len(q.levels) || q.levels[i].rank != rank {
		q.levels = slices.Insert(q.levels, i, level[V]{rank: rank})
	}
	return &q.levels[i]
}

// first returns the lane whose turn it is; nil: the queue is empty.
func (q *queue[V]) first() *lane[V] {
	for i := range q.levels {
		if l := q.levels[i].first; l != nil {
			return l
		}
	}
	return nil
}

func (q *queue[V]) push(l *lane[V]) {
	level := q.level(l.flow.rank)
	l.queue, l.prev, l.next = q, level.last, nil
	if level.last != nil {
		level.last.next = l
	} else {
		level.first = l
	}
	level.last = l
	q.n++
}

func (q *queue[V]) remove(l *lane[V]) {
	level := q.level(l.flow.rank)
	if l.prev != nil {
		l.prev.next = l.next
	} else {
		level.first = l.next
	}
	if l.next != nil {
		l.next.prev = l.prev
	} else {
		level.last = l.prev
	}

	l.queue, l.prev, l.next = nil, nil, nil
	q.n--
}

// findOrAddClass returns the class with an ID.
func (d *dispatcher[V]) findOrAddClass(id classID) *class[V] {
	if c := d.lastClass; c != nil && c.classID == id {
		return c
	}
	c := d.classes[id]
	if c == nil {
		c = d.addClass(id)
	}
	d.lastClass = c
	return c
}

func (d *dispatcher[V]) addClass(id classID) *class[V] {
	if len(d.classes) >= d.maxClasses {
		d.dropUnusedClasses()
	}

	d.lastSerial++
	c := &class[V]{classID: id, labels: parseLabels(id.Labels), serial: d.lastSerial, active: -1}
	c.queue.class, c.gate = c, d.findOrAddGate(id.Kind)
	c.noKey = d.findOrAddLane(c, d.noKey, 0)
	d.classes[id] = c

	for _, w := range d.workers {
		if w.canRun(c) {
			classes := append(slices.Clip(w.group.classes), c)
			d.leaveGroup(w)
			d.joinGroup(w, classes)
		}
	}
	return c
}

// parseLabels returns the names and values of Spec.Labels.
func parseLabels(s string) (all [][2]string) {
	for pair := range strings.SplitSeq(s, "\n") {
		if name, value, _ := strings.Cut(pair, "="); pair != "" {
			all = append(all, [2]string{name, value})
		}
	}
	return all
}

// minClasses is how many classes there may be before unused ones are dropped for the first time.
const minClasses = 1024

func (d *dispatcher[V]) dropUnusedClasses() {
	for id, c := range d.classes {
		if c.inUse == 0 {
			delete(d.classes, id)
		}
	}
	if d.gates != nil {
		d.dropUnusedGates()
	}
	d.lastClass = nil
	d.maxClasses = max(minClasses, 2*len(d.classes))
	for _, w := range d.workers {
		d.updateGroup(w)
	}
}

// findOrAddKey returns the key with a name; for the empty name, noKey.
func (d *dispatcher[V]) findOrAddKey(name string) *key[V] {
	if name == "" {
		return d.noKey
	}
	k := d.keys[name]
	if k == nil {
		k = &key[V]{name: name, gated: d.newGatedKey(name)}
		d.addKey(k)
	} else if k.idle {
		d.idleKeys.remove(k)
	}
	return k
}

// noKeyLane names a lane of noKey. Such lanes are in a map, because there may be one for each class.
type noKeyLane[V any] struct {
	class *class[V]
	rank  rank
}

// findOrAddLane returns the lane of a class, key and rank.
func (d *dispatcher[V]) findOrAddLane(c *class[V], k *key[V], rank rank) *lane[V] {
	if k.isNoKey && rank == 0 && c.noKey != nil {
		return c.noKey
	}

	f := k.findOrAddFlow(rank)
	if k.isNoKey {
		l := d.noKeyLanes[noKeyLane[V]{c, rank}]
		if l == nil {
			l = d.newLane(f, c)
			if rank != 0 {
				d.noKeyLanes[noKeyLane[V]{c, rank}] = l
			}
		}
		return l
	}

	for _, l := range f.lanes {
		if l.class == c {
			return l
		}
	}
	l := d.newLane(f, c)
	f.lanes = append(f.lanes, l)
	return l
}

// findOrAddFlow returns the key's flow of a rank.
func (k *key[V]) findOrAddFlow(r rank) *flow[V] {
	i, found := slices.BinarySearchFunc(k.flows, r, func(f *flow[V], r rank) int { return int(f.rank - r) })
	if !found {
		k.flows = slices.Insert(k.flows, i, &flow[V]{key: k, rank: r, blocked: k.blocked})
	}
	return k.flows[i]
}

// removeLane removes a lane from its flow, and the flow if it was the last one.
func (k *key[V]) removeLane(l *lane[V]) {
	f := l.flow
	f.lanes = slices.DeleteFunc(f.lanes, func(o *lane[V]) bool { return o == l })
	if len(f.lanes) == 0 {
		k.flows = slices.DeleteFunc(k.flows, func(o *flow[V]) bool { return o == f })
	}
}

// changeLane gives a task that is in no list another class or rank.
func (d *dispatcher[V]) changeLane(t *Task[V], id classID, r rank) {
	old := t.lane
	t.lane = d.findOrAddLane(d.findOrAddClass(id), old.flow.key, r)
	d.useLane(t.lane)
	if t.condition == Limited {
		d.countLimited(t.lane, +1)
		d.countLimited(old, -1)
	}
	d.unuseLane(old)
}

// useLane records that one more task belongs to a lane.
func (d *dispatcher[V]) useLane(l *lane[V]) {
	if l.addTask() {
		d.updateBlocked(l.flow.key)
	}
}

// addTask counts a task that belongs to the lane, and reports whether it is the only one.
func (l *lane[V]) addTask() bool {
	l.inUse++
	if l.inUse > 1 {
		return false
	}
	l.class.inUse++
	l.flow.key.inUse++
	return true
}

// unuseLane records that a task does not belong to a lane any more. It drops the lane after the
// last one.
func (d *dispatcher[V]) unuseLane(l *lane[V]) {
	l.inUse--
	if l.inUse > 0 {
		return
	}

	k := l.flow.key
	l.class.inUse--
	k.inUse--
	switch {
	case !k.isNoKey:
		k.removeLane(l)
		if l.class.HoldsKey {
			d.updateBlocked(k)
		}
		d.dropIfUnused(k)
	case l.flow.rank != 0:
		delete(d.noKeyLanes, noKeyLane[V]{l.class, l.flow.rank})
	default:
		l.turn = 0 // as after a snapshot, which leaves the lane out
	}
}

// newTurn returns a turn after all others.
func (d *dispatcher[V]) newTurn() uint64 {
	d.turns++
	return d.turns
}

// queueLane puts a lane at the end of the queue that it belongs to.
func (d *dispatcher[V]) queueLane(l *lane[V], turn uint64) {
	l.turn = turn
	q := &l.class.queue
	if w := d.preferredWorker(l); w != nil {
		q = &w.queue
	}
	q.push(l)
	d.queueChanged(q)
}

// unqueueLane takes a lane out of its queue, if it is in one.
func (d *dispatcher[V]) unqueueLane(l *lane[V]) {
	if q := l.queue; q != nil {
		q.remove(l)
		d.queueChanged(q)
	}
}

// requeueLane moves a lane that is in a queue to the end of the queue that it belongs to now.
func (d *dispatcher[V]) requeueLane(l *lane[V], turn uint64) {
	if l.queue == nil {
		return
	}
	if l.prev == nil && l.next == nil && l.queue.class != nil && l.flow.key.isNoKey { // it is alone, and stays where it is
		l.turn = turn
		return
	}
	d.unqueueLane(l)
	d.queueLane(l, turn)
}

// queueChanged updates what depends on the lanes of a queue: activeClasses, or its worker.
func (d *dispatcher[V]) queueChanged(q *queue[V]) {
	c := q.class
	switch {
	case c == nil:
		d.updateWorker(q.worker)
	case q.n > 0 && c.active < 0:
		c.active = len(d.activeClasses)
		d.activeClasses = append(d.activeClasses, c)
		if c.strict() {
			d.activeStrict++
		}
	case q.n == 0 && c.active >= 0:
		last := len(d.activeClasses) - 1
		moved := d.activeClasses[last]
		moved.active = c.active
		d.activeClasses[c.active] = moved
		d.activeClasses[last] = nil
		d.activeClasses = d.activeClasses[:last]
		c.active = -1
		if c.strict() {
			d.activeStrict--
		}
	}
}

// passTurn gives a served lane, and the others of its flow, a turn after all others. newWorker says
// that its key prefers another worker now: then all lanes of the key move to that worker's queue.
func (d *dispatcher[V]) passTurn(l *lane[V], newWorker bool) {
	k := l.flow.key
	if k.isNoKey {
		d.requeueLane(l, d.newTurn())
		return
	}
	for _, f := range k.flows {
		if f == l.flow || newWorker {
			d.requeueFlow(f)
		}
	}
}

// requeueFlow gives the lanes of a flow one turn after all others.
func (d *dispatcher[V]) requeueFlow(f *flow[V]) {
	turn := d.newTurn()
	for _, l := range f.lanes {
		d.requeueLane(l, turn)
	}
}

// dropPreference forgets the worker that a key prefers.
func (d *dispatcher[V]) dropPreference(k *key[V]) {
	k.worker = 0
	for _, f := range k.flows {
		d.requeueFlow(f)
	}
	if k.idle {
		d.idleKeys.remove(k)
	}
}

// updateBlocked blocks or unblocks a key after a change of its running tasks, its holders, its bucket or the limits.
func (d *dispatcher[V]) updateBlocked(k *key[V]) {
	if k.isNoKey {
		return
	}

	wait := k.bucket.wait(d.now, d.limits.KeyRate, d.limits.KeyRateCost, burstOf(d.limits.KeyRate, 0))
	if k.gated != nil {
		_, wait = k.gated.usage.allows(&k.gated.gate.keyPace, d.now, d.lead)
	}
	if wait > 0 && k.inUse > 0 {
		d.setKeyTimer(k, d.now+wait)
	}
	blocks := func(c claim) bool {
		if k.gated != nil {
			return k.gated.limitFor(c, d.now, d.lead) != ""
		}

		running := k.running
		if c.sharesKey() {
			running -= k.lent.lentTo(c.depth())
		}
		return wait > 0 || d.limits.KeyRunning > 0 && running >= d.limits.KeyRunning
	}

	k.blocked = blocks(0)
	for _, f := range k.flows {
		blocked, held := blocks(f.rank.claim()), d.hasHolder(f)
		if blocked == f.blocked && held == f.held {
			continue
		}

		f.blocked = blocked
		d.setHeld(f, held)
		turn := uint64(0) // all lanes of the flow get the same one, if any needs it
		for _, l := range f.lanes {
			if l.n == 0 || l.class.Admitted || l.limited > 0 {
				continue
			}
			if l.isBlocked() {
				d.unqueueLane(l)
				continue
			}
			if l.queue != nil { // the lane of a holder stays when only held changes
				continue
			}

			if turn == 0 {
				turn = d.newTurn()
			}
			d.queueLane(l, turn)
		}
	}
}

// maxIdleKeys is how many keys without tasks are kept for their preferred worker.
const maxIdleKeys = 10_000

// dropIfUnused drops a key without tasks. It stays until its bucket is full, because a new key has
// a full one; and it may stay longer for its preferred worker.
func (d *dispatcher[V]) dropIfUnused(k *key[V]) {
	if k.inUse > 0 || k.isNoKey || k.idle {
		return
	}

	full := k.bucket.fullAt(d.now, d.limits.KeyRate)
	if k.gated != nil {
		full = k.gated.usage.idleAt(&k.gated.gate.keyPace, d.now)
	}
	if full > d.now {
		d.setKeyTimer(k, full)
		return
	}

	k.due = 0
	if k.worker == 0 || !d.limits.Sticky {
		d.deleteKey(k)
		return
	}

	d.idleKeys.push(k)
	if d.idleKeys.n > maxIdleKeys {
		oldest := d.idleKeys.first
		d.idleKeys.remove(oldest)
		d.deleteKey(oldest)
	}
}

// keyTimer says that a key has something to do at a time. It is void if key.due has changed since.
type keyTimer struct {
	at   int64
	name string
}

func (keyTimer) setIndex(int) {}

func (a keyTimer) before(b keyTimer) bool {
	return a.at < b.at || a.at == b.at && a.name < b.name
}

func (d *dispatcher[V]) setKeyTimer(k *key[V], at int64) {
	if k.due != at {
		k.due = at
		d.keyTimers.push(keyTimer{at, k.name})
	}
}

// keyOf returns the key of a timer; nil: the timer is void.
func (d *dispatcher[V]) keyOf(e keyTimer) *key[V] {
	if k := d.keys[e.name]; k != nil && k.due == e.at {
		return k
	}
	return nil
}

// keyList is the idle keys, the one that became idle first is first.
type keyList[V any] struct {
	first, last *key[V]
	n           int
}

func (x *keyList[V]) push(k *key[V]) {
	k.idle = true
	k.prev = x.last
	if x.last != nil {
		x.last.next = k
	} else {
		x.first = k
	}
	x.last = k
	x.n++
}

func (x *keyList[V]) remove(k *key[V]) {
	if k.prev != nil {
		k.prev.next = k.next
	} else {
		x.first = k.next
	}
	if k.next != nil {
		k.next.prev = k.prev
	} else {
		x.last = k.prev
	}

	k.prev, k.next, k.idle = nil, nil, false
	x.n--
}
