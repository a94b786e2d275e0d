package taskqueue

import "github.com/distgear/distgear/internal/machine"

// Slots bound what a worker runs. Two further rules bound what is on its way to the worker, so that a backlog waits
// here, where kinds and keys take turns:
//
//   - A session gets no lease while its outbox has no room. The host judges that: see Outboxes.
//   - A worker with StartsLabel gets no lease while it has StartWindow leases that it has not confirmed as started.
//     A task that blocks after its start does not count, so it cannot hold up the others.

// Outboxes are the host's buffers for the messages to sessions. Their answers must be the same at every replica.
type Outboxes[V any] interface {
	// HasRoom reports whether a session may get another lease. The host calls LeaseReady when that becomes true again.
	HasRoom(s machine.Session) bool

	// Reserve counts a new lease, which the host has yet to read from the effects, against its session's room.
	Reserve(s machine.Session, t *Task[V])
}

// SetOutboxes makes leases wait for room. With nil they do not. It is not part of the state.
func (m *Machine[V]) SetOutboxes(o Outboxes[V]) { m.dispatch.outboxes = o }

const (
	// StartsLabel is the label by which a worker promises to confirm the start of each task, with ConfirmStarts.
	StartsLabel = "distgear:confirms-starts"

	// StartWindow is how many unconfirmed leases such a worker may have. It can start that many tasks for each round
	// trip to the host.
	StartWindow = 512
)

// SetStartWindow says whether StartWindow applies to the leases that follow. It is not part of the state.
func (m *Machine[V]) SetStartWindow(on bool) { m.dispatch.hasStartWindow = on }

// ConfirmStarts records that a worker has started tasks. Stale leases change nothing.
func (m *Machine[V]) ConfirmStarts(out *Out[V], worker machine.Session, leases []Lease) {
	for _, l := range leases {
		if t := m.FindLeased(worker, l); t != nil && t.recall&unconfirmed != 0 {
			t.countUnconfirmed(-1)
			t.recall &^= unconfirmed
			m.dispatch.updateWorker(t.worker)
		}
	}
	m.leaseReady(out)
}

// flowControl is the part of a dispatcher that the host sets before each operation, and its scratch.
type flowControl[V any] struct {
	outboxes       Outboxes[V]
	hasStartWindow bool
	skipped        []*worker[V] // those whose noRoom is set
}

// mustWait reports whether the worker gets no lease now, whatever its slots.
func (w *worker[V]) mustWait() bool { return w.noRoom || w.unconfirmed >= StartWindow }

// hasRoom reports whether the outbox of a worker's session has room for a lease.
func (d *dispatcher[V]) hasRoom(w *worker[V]) bool {
	return d.outboxes == nil || d.outboxes.HasRoom(w.main.session)
}

// pickWithRoom is pick among the workers whose sessions have room. It skips the others until forgetSkipped.
func (d *dispatcher[V]) pickWithRoom() (*lane[V], *worker[V]) {
	for {
		l, w := d.pick()
		if l == nil || d.hasRoom(w) {
			return l, w
		}

		w.noRoom = true
		d.skipped = append(d.skipped, w)
		d.updateWorker(w)
	}
}

// forgetSkipped gives the skipped workers their credit back. So a lack of room is never part of the machine's state,
// and cannot disagree with the outboxes after a restore.
func (d *dispatcher[V]) forgetSkipped() {
	for _, w := range d.skipped {
		w.noRoom = false
		d.updateWorker(w)
	}
	clear(d.skipped)
	d.skipped = d.skipped[:0]
}

// beginDelivery counts the lease that a task is about to get as on its way to a worker.
func (d *dispatcher[V]) beginDelivery(t *Task[V], w *worker[V]) {
	if d.hasStartWindow && w.confirmsStarts {
		t.recall |= unconfirmed
	}
	if d.outboxes != nil {
		d.outboxes.Reserve(w.main.session, t)
	}
}

// countUnconfirmed adds a leased task to its worker's count if it is unconfirmed, or with n = -1 removes it.
func (t *Task[V]) countUnconfirmed(n int) {
	if t.recall&unconfirmed != 0 {
		t.worker.unconfirmed += n
	}
}
