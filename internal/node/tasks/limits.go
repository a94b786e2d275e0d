package tasks

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// An attempt of an action with limits asks for a ticket in its slot, and starts if that has leave at once. Otherwise:
//
//  1. The worker sets the attempt aside. It has the condition Limited, and neither a slot nor a goroutine. Its
//     queue leases no further task of its line, which is its action and key (taskqueue/limited.go).
//  2. When the ticket has leave, the worker gives the attempt back, and says so.
//  3. The queue leases the task again, to any worker. That attempt claims the ticket by the task's name.

const (
	// answerPatience is how long a task's first attempt waits in its slot for a ledger that does not answer. Later
	// attempts wait on: with a ledger that is always slower, the task would never start.
	answerPatience = time.Second

	// An attempt of another node's fast queue is an open command, and the link to that node has only so much room.
	// Beyond a quarter of that, such attempts wait in their slots.
	maxInboundAside      = transport.Slots / 4
	maxInboundAsideBytes = 16 << 20
)

// limitState is the part of a Worker that concerns the attempts that it has set aside.
type limitState struct {
	giveBackMu sync.Mutex // keeps the order of attempts that are given back; it comes before the mutexes of queues

	// Under Worker.mu.
	lines             map[line][]*limitWait   // the oldest is first
	unpolled          map[*limitWait]struct{} // inbound ones whose queue has not heard of their condition
	inboundAside      int
	inboundAsideBytes int
}

// line is what the attempts share that their queue keeps in order.
type line struct {
	origin    uint64
	kind, key string
	depth     uint8
}

// limitWait is an attempt whose ticket waits in the ledger.
type limitWait struct {
	attempt *Attempt
	line    line
	place   nodeapi.Place

	// Under Worker.mu.
	unwatch  func() bool // the attempt's context
	listed   bool        // it is in Worker.lines
	hasLeave bool
}

// runLimited is runHandler for an action that has limits of its own. The attempt's Timeout begins when it has leave.
// If it has to wait, isSetAside is true afterwards, and the report is not for its queue.
func (a *Attempt) runLimited(w *Worker, h any) wire.Report {
	w.rewatch(a, time.Time{})
	wait := &limitWait{attempt: a, line: line{a.Origin(), a.Kind, a.limitKey(), a.depth}}
	permit, place, refusal := w.node.AcquireLeave(a.Context, h, w.leaveRequest(wait))
	if place != nil {
		wait.place = place
		a.ensureFamily().limitWait.Store(wait)
		return fault.NeverRan(errSetAside, fault.Refused)
	}
	if permit == nil {
		return refusal
	}
	defer permit.End() // the action may end this goroutine

	now := time.Now()
	w.rewatch(a, now)
	return a.runHandler(w, h, now, permit)
}

// leaveRequest returns how an attempt asks for its ticket.
func (w *Worker) leaveRequest(wait *limitWait) nodeapi.LeaveRequest {
	a := wait.attempt
	r := nodeapi.LeaveRequest{Key: wait.line.key, Name: a.ticketName(), OnLeave: func() { w.handleLeave(wait) }}
	if a.depth == 0 { // running work needs those that are nested
		r.GiveBack = w.closedCh
	}

	_, inbound := a.Reporter.(*inboundAttempt)

	w.mu.Lock()
	defer w.mu.Unlock()
	r.Stays = inbound && (w.inboundAside >= maxInboundAside || w.inboundAsideBytes >= maxInboundAsideBytes)
	if a.hasFirstLease() && !r.Stays { // a later lease may have a ticket to claim
		r.Patience, r.Behind = answerPatience, len(w.lines[wait.line]) > 0
	}
	return r
}

// isSetAside reports whether the attempt will not start, because its ticket has had to wait.
func (a *Attempt) isSetAside() bool {
	f := a.family.Load()
	return f != nil && f.limitWait.Load() != nil
}

// setAsideAndLock is finishAndLock for an attempt whose ticket waits.
func (w *Worker) setAsideAndLock(s *slot, a *Attempt) {
	wait := a.family.Load().limitWait.Load()
	a.Reporter.HandleCondition(a) // while it is in its slot, where a bypass that closes finds it

	w.mu.Lock()
	w.listLocked(wait)
	s.returned = true
	held, hasLeave, unwanted := s.held && !s.abandoned, wait.hasLeave, !w.takesLocked(a)
	w.mu.Unlock()
	w.notifyWatchers()

	// What has happened before the attempt was listed has not found it.
	if unwanted {
		w.abandonWaits(wait)
	} else if hasLeave {
		w.handleLeave(wait)
	}
	if held {
		w.node.Release()
	}

	w.mu.Lock()
	w.clearSlotLocked(s)
}

// listLocked adds an attempt to its line.
func (w *Worker) listLocked(wait *limitWait) {
	if w.lines == nil {
		w.lines, w.unpolled = map[line][]*limitWait{}, map[*limitWait]struct{}{}
	}

	a := wait.attempt
	w.lines[wait.line], wait.listed = append(w.lines[wait.line], wait), true
	wait.unwatch = a.AfterFunc(func() { w.abandonWaits(wait) })
	if _, inbound := a.Reporter.(*inboundAttempt); !inbound {
		a.Input = nil // the next lease brings it again
		return
	}
	w.unpolled[wait] = struct{}{}
	w.inboundAside, w.inboundAsideBytes = w.inboundAside+1, w.inboundAsideBytes+len(a.Input)
}

// unlistLocked undoes listLocked for so many attempts of a line, from an index on, and returns them.
func (w *Worker) unlistLocked(of line, from, n int) []*limitWait {
	waits := slices.Clone(w.lines[of][from : from+n])
	if w.lines[of] = slices.Delete(w.lines[of], from, from+n); len(w.lines[of]) == 0 {
		delete(w.lines, of)
	}

	for _, wait := range waits {
		wait.listed = false
		wait.unwatch()
		if _, inbound := wait.attempt.Reporter.(*inboundAttempt); inbound {
			delete(w.unpolled, wait)
			w.inboundAside, w.inboundAsideBytes = w.inboundAside-1, w.inboundAsideBytes-len(wait.attempt.Input)
		}
	}
	return waits
}

// handleLeave gives back an attempt whose ticket has leave. The older ones of its line go first: they have got leave
// before, but their callbacks may come later.
func (w *Worker) handleLeave(wait *limitWait) {
	w.giveBackMu.Lock()
	defer w.giveBackMu.Unlock()

	var waits []*limitWait
	w.mu.Lock()
	if wait.hasLeave = true; wait.listed {
		waits = w.unlistLocked(wait.line, 0, slices.Index(w.lines[wait.line], wait)+1)
	}
	w.mu.Unlock()

	for _, o := range waits {
		o.place.Detach()
		if durable, ok := o.attempt.Reporter.(*durableAttempt); ok {
			durable.returnWithLeave()
		} else {
			rep := fault.NeverRan(errSetAside, fault.Refused)
			o.attempt.Reporter.HandleReport(o.attempt, &rep)
		}
	}
}

// abandonWaits gives attempts back without leave, and ends their tickets. Their queue ends those that it has cancelled.
func (w *Worker) abandonWaits(waits ...*limitWait) {
	for _, wait := range slices.Backward(waits) { // each task goes to the front of its lane
		w.mu.Lock()
		listed := wait.listed
		if listed {
			w.unlistLocked(wait.line, slices.Index(w.lines[wait.line], wait), 1)
		}
		w.mu.Unlock()

		if listed {
			wait.place.Withdraw()
			giveBack([]*Attempt{wait.attempt})
		}
	}
}

// findWaitsLocked returns the waits of those attempts that are set aside for which pick reports true.
func (w *Worker) findWaitsLocked(pick func(*Attempt) bool) (waits []*limitWait) {
	for _, all := range w.lines {
		for _, wait := range all {
			if pick(wait.attempt) {
				waits = append(waits, wait)
			}
		}
	}
	return waits
}

// takeUnpolledLocked returns the conditions of the attempts of another node's queue that were set aside since its last
// poll. That condition is final, and there may be thousands, so each is sent once.
func (w *Worker) takeUnpolledLocked(origin uint64) (all []taskqueue.LeaseCondition) {
	for wait := range w.unpolled {
		if wait.line.origin == origin {
			delete(w.unpolled, wait)
			all = append(all, taskqueue.LeaseCondition{Lease: wait.attempt.Lease(), Condition: taskqueue.Limited})
		}
	}
	return all
}

var errSetAside = fmt.Errorf("%w: the task waits for the limits of its action, and gets another lease", fault.ErrQueueTimeout)

// isGivenBackWithLeave reports whether a FastQueue has a report from handleLeave.
func isGivenBackWithLeave(rep *wire.Report) bool {
	return isGivenBack(rep) && rep.Error.Message == errSetAside.Error()
}

// returnWithLeave gives the ledger the lease of an attempt that was set aside.
func (a *durableAttempt) returnWithLeave() {
	q := a.holder.q
	q.mu.Lock()
	defer q.unlock()
	if q.leases[a.lease.Number] == a {
		delete(q.leases, a.lease.Number)
		delete(q.changed, a)
		q.exec.Send(proto.Op{Verb: proto.VerbLeaseReturn, A: proto.LeasesHaveLeave, Val: taskqueue.AppendLease(nil, a.lease)})
	}
}

// ticketName returns the name of the ticket of the attempt's task, which is the same at all workers.
func (a *Attempt) ticketName() string {
	name, executor := a.name, fnv.New64a() // the executor's name could make it too long
	switch r := a.Reporter.(type) {
	case *durableAttempt:
		name.number = r.lease.Number
		executor.Write([]byte(r.holder.q.name))
	case *inboundAttempt:
		executor.Write([]byte(r.server.name))
	case *fastWorker:
		executor.Write([]byte(r.f.name))
	}
	return proto.TaskTicketPrefix + strconv.FormatUint(executor.Sum64(), 36) + "." + name.String()
}

// hasFirstLease reports whether the attempt's task was never leased before.
func (a *Attempt) hasFirstLease() bool {
	switch r := a.Reporter.(type) {
	case *durableAttempt:
		return r.lease.Epoch == 1
	case *inboundAttempt:
		return a.epoch == 1
	}
	return a == &a.job.first // a bypass that closes may be writing the epoch
}

// limitKey returns the key of the attempt's task.
func (a *Attempt) limitKey() string {
	switch r := a.Reporter.(type) {
	case *durableAttempt:
		return r.key
	case *inboundAttempt:
		return r.in.Ticket.Key()
	}
	return a.job.spec.Key
}

// rewatch lets the time after which an attempt hangs count from now. With a zero time it does not count at all.
func (w *Worker) rewatch(a *Attempt, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.allSlots {
		switch {
		case s.attempt != a:
		case now.IsZero() || s.abandoned:
			s.hangsAt = time.Time{}
		default:
			w.watchLocked(s, now)
		}
	}
}

// begin calls Begin of a permit, which may be nil.
func begin(permit nodeapi.Permit) error {
	if permit == nil {
		return nil
	}
	return permit.Begin()
}
