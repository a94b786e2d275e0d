package taskqueue

import (
	"math"

	"github.com/distgear/distgear/internal/machine"
)

// Nested tasks are those that other tasks wait for. Each has a depth: one more than the task that waits
// for it. All other tasks have the depth 0, also those that a task submits and does not wait for.
//
//   - Within a priority, deeper tasks go first.
//   - A task that waits lends its slot, and its share of Limits.Running and KeyRunning, to deeper tasks.
//   - A task that waits for tasks of this machine lends its slot to any other task too, but only while no task
//     deeper than that one is ready. So new parents start only when the children of the others have workers.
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
	Hung                     // it has not returned long after its Timeout
)

func (c Condition) waits() bool { return c == WaitsHere || c == WaitsElsewhere }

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

// Deepen gives the tasks at least the depth, because a task waits for them. A leased task gets it when its
// lease ends: its worker goes by the depth that the task had at the start.
func (m *Machine[V]) Deepen(out *Out[V], depth uint8, tasks ...*Task[V]) {
	for _, t := range tasks {
		m.deepen(t, depth)
	}
	m.leaseReady(out)
}

func (m *Machine[V]) deepen(t *Task[V], depth uint8) {
	if t.State == Ended || t.Number == 0 || depth <= t.Depth() {
		return
	}

	m.frozen.keep(t)
	switch d := m.dispatch; t.State {
	case Leased:
		t.nextDepth = max(t.nextDepth, depth)
	case Ready:
		d.dequeue(t)
		d.setDepth(t, depth)
		d.enqueue(t, false)
	default:
		d.setDepth(t, depth)
	}
}

// setDepth sets the depth of a task that is in no list.
func (d *dispatcher[V]) setDepth(t *Task[V], depth uint8) {
	d.changeLane(t, t.lane.class.classID, rankOf(t.Priority(), depth))
}

// setCondition sets the condition of a leased task, and updates what the task lends.
func (d *dispatcher[V]) setCondition(t *Task[V], c Condition) {
	if t.condition == c {
		return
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
	}
	if !t.condition.waits() {
		return
	}

	depth := t.Depth()
	d.lent.add(depth, n)
	t.lane.flow.key.lent.add(depth, n)
	t.worker.lent.add(depth, n)
	if t.condition == WaitsHere {
		t.worker.lentToAny.add(depth, n)
	}
}

// lentSlots returns how many slots of a worker's waiting tasks a task of a depth may use.
func (d *dispatcher[V]) lentSlots(w *worker[V], depth uint8) int {
	n := w.lent.lentTo(depth)
	if depth >= d.readyNested.deepest() {
		n += w.lentToAny.total() - w.lentToAny.lentTo(depth)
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

// rank orders tasks: by their priority, and within that by their depth. Higher ranks go first.
type rank int32

func rankOf(priority int8, depth uint8) rank { return rank(priority)<<8 | rank(depth) }

func (r rank) priority() int8 { return int8(r >> 8) }

func (r rank) depth() uint8 { return uint8(r) }
