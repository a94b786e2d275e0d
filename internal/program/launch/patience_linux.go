package launch

import (
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// leasePoll is how often the launcher looks for a new lease while a process has none.
const leasePoll = 20 * time.Millisecond

// A leaseWarden stops a process whenever it has no lease. A copy holds back its answers by itself, but nothing
// else would keep it from writing a common file under a lock that it has lost. A nil leaseWarden does nothing.
type leaseWarden struct {
	link    PatientLink
	process *os.Process

	holds  atomic.Bool // the warden has stopped the process
	killed bool        // the warden has killed the process; set before ended is closed

	exited, ended chan struct{} // closed by finish, and by the warden's goroutine
}

// startWarden returns nil for a link that ends with its lease. The caller must call finish.
func startWarden(link Link, process *os.Process) *leaseWarden {
	patient, ok := link.(PatientLink)
	if !ok || !patient.IsPatient() {
		return nil
	}

	w := &leaseWarden{link: patient, process: process, exited: make(chan struct{}), ended: make(chan struct{})}
	go w.watch()
	return w
}

func (w *leaseWarden) watch() {
	defer close(w.ended)

	for {
		left := w.link.LeaseLeft()
		if left <= 0 && w.link.Err() == nil {
			// The signal is repeated, since a shell or an operator may continue the process.
			w.holds.Store(true)
			_ = w.process.Signal(syscall.SIGSTOP) // it fails only after the exit
			left = leasePoll
		} else if left > 0 {
			w.release()
		}

		select {
		case <-time.After(left):
		case <-w.exited:
			return
		case <-w.link.Done():
			if w.link.Err() != nil && w.holds.Load() {
				w.killed = w.process.Kill() == nil // if it were continued, it would run for a moment
			}
			w.release()
			return
		}
	}
}

func (w *leaseWarden) release() {
	if w.holds.Load() {
		_ = w.process.Signal(syscall.SIGCONT)
		w.holds.Store(false)
	}
}

// isHolding reports whether the process stands still because it waits for its hub.
func (w *leaseWarden) isHolding() bool { return w != nil && w.holds.Load() }

// noteSignal ends the patience of a process that a signal asks to end. Such a process could not act on the signal
// before the hub is back, and the sender would not wait that long.
func (w *leaseWarden) noteSignal(received os.Signal) {
	if received == syscall.SIGINT || received == syscall.SIGTERM || received == syscall.SIGQUIT {
		w.endPatience()
	}
}

// endPatience makes the link end with its lease. It may also be called after finish.
func (w *leaseWarden) endPatience() {
	if w != nil {
		w.link.EndPatience()
	}
}

// finish follows the exit of the process. It reports whether the warden has killed it because its link had ended.
func (w *leaseWarden) finish() (killed bool) {
	if w == nil {
		return false
	}

	close(w.exited)
	<-w.ended
	return w.killed
}
