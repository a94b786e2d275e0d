package taskqueue

import (
	"math"

	"github.com/distgear/distgear/internal/machine"
)

// Nested tasks are those that other tasks wait for. Each has a depth: one more than the task that waits
// for it. All other tasks have the depth 0, also those that a task submits and does not wait for.
//
//   - Within a priority, deeper tasks go first.
//   - A task that waits lends its slot, and its share of Limits.Running, to deeper tasks. Its share of
//     Limits.KeyRunning is only for those that a task of their own key waits for: it keeps all others out.
//   - A task that waits for tasks of this machine lends its slot to any other task too, but only while no task
//     deeper than that one is ready. So new parents start only when the children of the others have workers.
//   - A wait for tasks elsewhere lends more as it lasts, in case those tasks wait for shallow ones here.
//   - Each depth adds Limits.Capacity to the room for what tasks submit.
//
// Giving each submitted task its submitter's depth plus one would need no Deepen. But then a task that submits
// its own successor would keep the whole backlog waiting, and follow-ups would overtake older tasks of their key.

// MaxDepth is the greatest depth. A task of this depth lends to others of the same depth.
const MaxDepth = math.MaxUint8

// Deeper returns the depth of the tasks that a task of this depth waits for.
func Deeper(depth uint8) uint8 { return min(depth, MaxDepth-1) + 1 }

// Condition is what a worker says about an attempt that has started. The numbers cross the network.
type Condition uint8

// The conditions.
const (
	Busy           Condition = iota
	WaitsHere                // for tasks of this machine
	WaitsElsewhere           // for tasks that this machine does not see
	WaitsLong                // likewise, and for long: it lends as with WaitsHere, but only to nested tasks
	Hung                     // it has not returned long after its Timeout
	Limited                  // it is set aside for the limits of its action, and will not start: see limited.go

	maxCondition = Limited
)

// Waits reports whether the attempt waits for tasks.
func (c Condition) Waits() bool { return c == WaitsHere || c == WaitsElsewhere || c == WaitsLong }

// LeaseCondition is the condition of the attempt under a lease.
type LeaseCondition struct {
	Lease
	Condition Condition
}

// SetCondition records the condition of an attempt. With a stale lease it does nothing. It leases nothing,
// because SetOffer or SetParts follows.
func (m *Machine[V]) SetCondition(worker machine.Session, c LeaseCondition) {
	if t := m.FindLeased(worker, c.Lease); t != nil {
		m.dispatch.setCondition(t, c.Condition)
	}
}

// Deepen gives the tasks at least the depth, because a task with a key waits for them; the key is empty if that
// task is of another machine. A leased task gets the depth when its lease ends: its worker goes by the one at the start.
func (m *Machine[V]) Deepen(out *Out[V], depth uint8, key string, tasks ...*Task[V]) {
	for _, t := range tasks {
		m.deepen(t, claimOf(depth, key != "" && key == t.Key()))
	}
	m.leaseReady(out)
}

func (m *Machine[V]) deepen(t *Task[V], c claim) {
	if t.State == Ended || t.lane == nil { // a task that waits for room has a lane
		return
	}
	has := t.lane.flow.rank.claim()
	if c = c.with(has); c == has {
		return
	}

	m.frozen.keep(t)
	switch d := m.dispatch; t.State {
	case Leased:
		t.nextClaim = t.nextClaim.with(c)
	case Ready:
		d.dequeue(t)
		d.setClaim(t, c)
		d.enqueue(t, false)
	default:
		d.setClaim(t, c)
	}
}

// setClaim sets the claim of a task that is in no list.
func (d *dispatcher[V]) setClaim(t *Task[V], c claim) {
	d.changeLane(t, t.lane.class.classID, rankOf(t.Priority(), c))
}

// setCondition sets the condition of a leased task, and updates what the task lends.
func (d *dispatcher[V]) setCondition(t *Task[V], c Condition) {
	if t.condition == c || t.IsSetAside() { // Limited lasts as long as the lease
		return
	}
	if c == Limited {
		d.endRecall(t)
		d.refundLease(t)
	}

	d.countCondition(t, -1)
	t.condition = c
	d.countCondition(t, +1)
	d.updateWorker(t.worker)
	d.updateBlocked(t.lane.flow.key)
}

// countCondition adds a leased task to the counts of its condition, or with n = -1 removes it.
func (d *dispatcher[V]) countCondition(t *Task[V], n int) {
	if t.condition == Hung {
		d.hung += n
		t.worker.hung += n
	}
	if t.condition == Limited {
		d.countSetAside(t, n)
	}
	if !t.condition.Waits() {
		return
	}

	depth := t.Depth()
	d.lent.add(depth, n)
	t.lane.flow.key.lent.add(depth, n)

	w := t.worker
	w.lent.add(depth, n)
	switch t.condition {
	case WaitsHere:
		w.lentToAny.add(depth, n)
	case WaitsLong:
		w.lentToNested.add(depth, n)
	}

	if len(w.lent) > 0 {
		d.lenders[w.session] = w
	} else {
		delete(d.lenders, w.session)
	}
}

// lentSlots returns how many slots of a worker's waiting tasks a task of a depth may use.
func (d *dispatcher[V]) lentSlots(w *worker[V], depth uint8) int {
	n := w.lent.lentTo(depth)
	if depth < d.readyNested.deepest() {
		return n
	}

	n += w.lentToAny.total() - w.lentToAny.lentTo(depth)
	if depth > 0 {
		n += w.lentToNested.total() - w.lentToNested.lentTo(depth)
	}
	return n
}

// depthCounts counts tasks by their depth. Its last element is not 0, so without tasks it is empty.
type depthCounts []int32

func (c *depthCounts) add(depth uint8, n int) {
	for len(*c) <= int(depth) {
		*c = append(*c, 0)
	}
	(*c)[depth] += int32(n)
	for len(*c) > 0 && (*c)[len(*c)-1] == 0 {
		*c = (*c)[:len(*c)-1]
	}
}

// deepest returns the greatest depth of a task, or 0 if there is none.
func (c depthCounts) deepest() uint8 { return uint8(max(len(c)-1, 0)) }

func (c depthCounts) total() (sum int) {
	for _, n := range c {
		sum += int(n)
	}
	return sum
}

// lentTo returns how many of the tasks, which wait, lend to a task of a depth.
func (c depthCounts) lentTo(depth uint8) int {
	if depth == MaxDepth {
		return c.total()
	}
	return c[:min(len(c), int(depth))].total()
}

// claim is what a task may borrow from those that wait: its depth, and in the lowest bit whether a task of its
// own key waits for it.
type claim uint16

const maxClaim = MaxDepth<<1 | 1

func claimOf(depth uint8, sharesKey bool) claim {
	if sharesKey {
		return claim(depth)<<1 | 1
	}
	return claim(depth) << 1
}

func (c claim) depth() uint8 { return uint8(c >> 1) }

func (c claim) sharesKey() bool { return c&1 != 0 }

// with returns the claim that includes both.
func (c claim) with(o claim) claim { return max(c, o) | (c|o)&1 }

// rank orders tasks: by their priority, and within that by their claim. Higher ranks go first.
type rank int32

func rankOf(priority int8, c claim) rank { return rank(priority)<<16 | rank(c) }

func (r rank) priority() int8 { return int8(r >> 16) }

func (r rank) claim() claim { return claim(r) }

func (r rank) depth() uint8 { return r.claim().depth() }
