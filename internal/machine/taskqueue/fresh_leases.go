package taskqueue

import "github.com/distgear/distgear/internal/machine"

// freshLease is the age in ms below which a lease cannot be the cause of its worker's silence. A host waits much
// longer than that before it calls a worker quiet.
const freshLease = 50

// EndFreshLeases ends the leases of idempotent tasks that a worker has only just been given, and counts no loss for
// them. The host calls it directly before MarkQuiet, which leases the tasks again.
//
// After a restore or a power cut, all workers become quiet at one moment, but the host marks them one by one. Each
// task then passes from one dead worker to the next, and three of them would park it.
func (m *Machine[V]) EndFreshLeases(out *Out[V], worker machine.Session, node string) {
	if known, quiet := m.dispatch.findWorker(worker); !known || quiet {
		return
	}

	for _, t := range m.dispatch.leasesOf(worker) {
		if t.Idempotent() && m.now-t.Since < freshLease {
			m.stopWorker(out, t)
			m.loseLease(out, t, loss{node: node})
		}
	}
}
