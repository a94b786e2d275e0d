package trial

// This file decides when a client may go on, and which copy serves it.

import (
	"bufio"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"syscall"
	"time"
)

// never is the value of routing.due while no fault is planned.
const never = math.MaxInt

// routing is what the front and the faults know of each other.
//
// A step is a request of HTTP, or what one read yields of any other client.
type routing struct {
	steps     int
	due       int  // once there have been so many steps, the next one waits for a fault
	isAwaited bool // that step has come

	targets []*life     // of the fault that waits for its moment, with the planned one first; see victim
	cut     func(*life) // unless nil, the next copy to get a step is passed to it

	turn int // the index of the copy that is asked first
}

// A link is a connection to a copy, for one request of HTTP or for a whole connection of another protocol. It counts as
// work of that copy until its release.
type link struct {
	life  *life
	since time.Time // guarded by trial.mu

	conn   *net.TCPConn
	reader *bufio.Reader
	forget func() bool // ends the watch that closes conn with the front
}

// admit precedes a step, and lets it wait for a fault that is due. Otherwise fast tests would be over before a copy
// has started again. over is the link that the step has to take, or nil.
func (t *trial) admit(over *link) {
	defer t.noteWait(time.Now())
	hasPassed := t.await(t.open, t.Hold, func() bool {
		if t.steps >= t.due {
			if !t.isAwaited {
				t.isAwaited = true
				t.notify()
			}
			if t.cut == nil && !t.isVictimBusy(over) {
				return false
			}
		}
		t.countStep()
		return true
	})
	if !hasPassed {
		t.update(t.countStep)
	}
}

// countStep is called with mu held.
func (t *trial) countStep() { t.steps, t.tested = t.steps+1, len(t.faults) }

// isVictimBusy reports whether holding a step back would not help the victim to get rid of its work. mu is held.
func (t *trial) isVictimBusy(over *link) bool {
	victim := t.victim()
	if victim == nil {
		return false
	}
	_, isOwn := victim.work[over]
	return isOwn || t.keepsConnection(victim)
}

// victim returns the copy for which a fault waits, or nil. mu is held.
//
// One WebSocket must not hold up all faults. But a copy that has served no client is no substitute: its end tests nothing.
func (t *trial) victim() *life {
	for i, l := range t.targets {
		if !t.keepsConnection(l) && (i == 0 || l.hasServed) {
			return l
		}
	}
	if len(t.targets) == 0 {
		return nil
	}
	return t.targets[0]
}

// keepsConnection reports whether a copy has work that is not brief. mu is held.
func (t *trial) keepsConnection(l *life) bool {
	for work := range l.work {
		if time.Since(work.since) > t.Brief {
			return true
		}
	}
	return false
}

// noteSent follows the write of a step.
func (t *trial) noteSent(k *link) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cut != nil && k.life.takesClients() {
		t.cut(k.life)
		t.tested = len(t.faults)
	}
}

// connect returns a link to a copy behind a door. It waits while there is none, and tries the next if one refuses, so no
// client is lost that no copy has seen. It returns nil if the front closes or has waited in vain.
func (t *trial) connect(d *door) *link {
	defer t.noteWait(time.Now())
	for {
		var target *listener
		k := &link{}
		found := t.await(t.open, t.Patience, func() bool {
			if k.life, target = t.choose(d); target != nil {
				k.since, k.life.work[k] = time.Now(), struct{}{}
			}
			return target != nil
		})
		if !found {
			if t.open.Err() == nil {
				t.fail(fmt.Errorf("no copy has accepted a client for %v", t.Patience))
			}
			return nil
		}

		conn, err := new(net.Dialer).DialContext(t.open, "tcp", target.actual)
		if err == nil {
			k.conn, k.reader, k.forget = conn.(*net.TCPConn), bufio.NewReader(conn), t.closeWithFront(conn)
			return k
		}

		isClosed := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
		t.update(func() {
			delete(k.life.work, k)
			target.isClosed = target.isClosed || isClosed
		})
		if !isClosed && t.open.Err() == nil { // as with too many open files, which the tests would blame on the server
			t.fail(fmt.Errorf("the front cannot reach copy %d: %w", k.life.number, err))
			return nil
		}
	}
}

// choose returns the next copy that serves behind a door, and its listener, or nil. mu is held.
func (t *trial) choose(d *door) (*life, *listener) {
	// A cut wants its victim to have the request. Other faults want it to become idle.
	order := slices.Concat(t.copies[t.turn:], t.copies[:t.turn])
	if victim := t.victim(); victim != nil {
		order = slices.DeleteFunc(order, func(l *life) bool { return l == victim })
		if t.cut != nil {
			order = slices.Insert(order, 0, victim)
		} else {
			order = append(order, victim)
		}
	}

	for _, l := range order {
		if !l.takesClients() {
			continue
		}
		if target := t.listenerBehind(d, l); target != nil {
			t.turn = l.number % len(t.copies)
			return l, target
		}
	}
	return nil, nil
}

// listenerBehind returns the listener of a copy to which a door leads, if it accepts. mu is held.
func (t *trial) listenerBehind(d *door, l *life) *listener {
	if d.asked == "" {
		return t.mainListener(l)
	}

	own := l.listenerFor(d.asked)
	if own == nil || own.accepts {
		return own
	}

	// A standby with a port of its own forwards the clients of that port.
	if active := t.activeCopy(); l.role != nil && active != nil && active.listenerFor(d.asked) == nil {
		return own
	}
	return nil
}

// release closes a link.
func (t *trial) release(k *link) {
	k.forget()
	k.conn.Close()
	t.update(func() { delete(k.life.work, k) })
}
