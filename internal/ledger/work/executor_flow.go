package work

import (
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// From proto.LevelChecks on, a session gets no lease while its outbox has LeaseWindow bytes. Every replica decides
// that for itself, from Ledger.Unacknowledged, which follows from the log alone.

// LeaseWindow is the size of an outbox, in unacknowledged bytes, at which its session gets no more leases. It is well
// above the 1 MiB after which a node acknowledges.
const LeaseWindow = 4 << 20

// flowState is the part of an Executor that makes leases wait for room. It lasts for one call.
type flowState struct {
	ledger   Ledger
	reserved map[machine.Session]int // estimated bytes of the leases that flushEffects has yet to emit
	guessed  bool                    // such an estimate has made a lease wait
}

// leaseRoom is an Executor as the taskqueue.Outboxes of its queue.
type leaseRoom Executor

// HasRoom implements taskqueue.Outboxes.
func (x *leaseRoom) HasRoom(s machine.Session) bool {
	size := x.ledger.Unacknowledged(s)
	if size >= LeaseWindow {
		return false
	}

	fits := size+x.reserved[s] < LeaseWindow
	x.guessed = x.guessed || !fits
	return fits
}

// Reserve implements taskqueue.Outboxes.
func (x *leaseRoom) Reserve(s machine.Session, t *task) {
	const heads = 64 // of the output and the grant, roughly
	x.queue.Unshelve(t)
	size := heads + len(t.ID) + len(t.Kind()) + len(t.Key()) + len(t.Trace()) + len(t.Value()) + len(t.Checkpoint())
	if r := x.runs[t.Number]; r != nil {
		size += len(r.Units()) + len(r.Input()) + len(r.LeaseExtension())
		for _, signal := range r.Signals() {
			size += len(signal.Name) + len(signal.Value)
		}
	}

	if x.reserved == nil {
		x.reserved = map[machine.Session]int{}
	}
	x.reserved[s] += size
}

// waitForOutboxes sets whether the leases of a call wait for room in outboxes.
func (x *Executor) waitForOutboxes(c *Call, waits bool) {
	if !waits {
		x.queue.SetOutboxes(nil)
		return
	}

	x.ledger = c.Ledger
	x.queue.SetOutboxes((*leaseRoom)(x))
}

// endReservations is called when all leases are in their outboxes. It reports whether the queue has new effects.
func (x *Executor) endReservations() bool {
	clear(x.reserved)
	if !x.guessed {
		return false
	}

	// An estimate may have been too high. The outbox is not full then, so no acknowledgement would resume the leasing.
	x.guessed = false
	x.queue.LeaseReady(&x.out)
	return len(x.out.Effects) > 0
}

// confirmStarts handles proto.RunsConfirmStarts.
func (x *Executor) confirmStarts(c *Call) {
	leases, err := taskqueue.ParseLeases(c.Op.Val)
	if err != nil || !c.Checks {
		x.invalid(c)
		return
	}
	x.queue.ConfirmStarts(&x.out, c.By, leases)
}

// ResumeLeasing leases what has waited for room in an outbox.
func (x *Executor) ResumeLeasing(c *Call) {
	x.advance(c)
	x.queue.LeaseReady(&x.out)
	x.flushEffects(c)
}
