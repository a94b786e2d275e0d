package tasks

import (
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The bypass: while a process that is alone has only plain tasks, they wait in the queue of its
// built-in worker, and the machine does not know them. Anything that needs the machine calls
// closeBypass first, which submits all these tasks to it and has it lease the running ones. The
// bypass opens again when the machine is empty.

// canBypass reports whether the job is plain: only its turn decides when it may start.
func (j *Job) canBypass() bool {
	s := j.spec
	return j.id == "" && s.Key == "" && s.Labels == "" && s.Batch == "" && s.Priority == 0 && s.NotBefore == 0 && s.Deadline == 0 && s.Backoff.Total == 0 && s.Kind != "" && len(s.Kind) <= 512
}

// tryOpenBypass opens the bypass unless something needs the machine.
func (f *FastQueue) tryOpenBypass() {
	if f.bypassOpen || f.builtin == nil || f.localWorkers > 0 || f.paused || f.closedErr != nil || f.limited || stateOf(f).Unfinished() > 0 || len(f.blocked) > 0 {
		return
	}
	f.bypassOpen = f.builtin.local.openBypass(stateOf(f).LastNumber(), f.capacity)
}

// closeBypass closes the bypass and moves its tasks to the machine.
func (f *FastQueue) closeBypass() {
	if !f.bypassOpen {
		return
	}

	f.bypassOpen = false
	w := f.builtin.local
	last, ended, running, waiting := w.closeBypass()
	stateOf(f).AddEndedOutside(last, ended)
	if len(running)+len(waiting) == 0 {
		return
	}

	now := f.now()
	stateOf(f).Advance(now)
	if len(running) > 0 {
		o := f.offerOf(f.builtin)
		o.Slots = max(o.Slots, len(running)) // lent slots may have let more attempts start
		f.setOffer(f.builtin.session, o)
		f.adopting = true
		f.moveToMachine(running, now)
		f.adopting = false
		f.updateOfferLocked(f.builtin)
	}

	f.moveToMachine(waiting, now)
}

// moveToMachine submits bypassed tasks to the machine, under the numbers that they have.
func (f *FastQueue) moveToMachine(as []*Attempt, now int64) {
	items := make([]taskqueue.Item[*Job], len(as))
	for i, a := range as {
		j := a.job
		items[i] = f.newItem(j, now)
		j.task.Number, j.task.Submitted = j.name.number, now
		if j.queuedAt != 0 {
			j.task.Submitted = j.queuedAt
		}
	}

	f.lastReq++
	stateOf(f).Submit(&f.out, machine.Who{Session: submitterSession, Req: f.lastReq}, taskqueue.SubmitOptions{Watch: true}, items) // they fit: see enqueueBypassed
	for _, a := range as {
		f.markAccepted(a.job)
	}
	f.applyEffects()
}

// tryBypass submits all jobs through the bypass, or none and reports false. It is called without mu.
func (f *FastQueue) tryBypass(js ...*Job) bool {
	if f.builtin == nil {
		return false
	}
	for _, j := range js {
		if !j.canBypass() {
			return false
		}
	}
	return f.builtin.local.enqueueBypassed(f, js)
}

// bypassState is the worker's side of the bypass.
type bypassState struct {
	open       bool
	capacity   int    // tasks that may wait or run
	lastNumber uint64 // of the latest task
	ended      uint64 // tasks that have ended since the bypass was opened
}

// openBypass opens the bypass unless the worker is closed. The worker must have no attempts that
// the machine knows.
func (w *Worker) openBypass(last uint64, capacity int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.phase != phaseOpen {
		return false
	}
	w.bypass = bypassState{open: true, lastNumber: last, capacity: capacity}
	return true
}

// closeBypass closes the bypass, and hands its running and waiting attempts over to the caller.
func (w *Worker) closeBypass() (last, ended uint64, running, waiting []*Attempt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bypass.open = false

	for _, s := range w.allSlots {
		if s.attempt != nil && s.attempt.bypassed {
			s.attempt.bypassed = false
			running = append(running, s.attempt)
		}
	}

	for w.queue.Len() > 0 {
		if a := w.pop(); a != nil {
			a.bypassed, a.state = false, attemptWithdrawn
			waiting = append(waiting, a)
		}
	}
	return w.bypass.lastNumber, w.bypass.ended, running, waiting
}

// enqueueBypassed enqueues the first attempts of all jobs, or of none and reports false.
func (w *Worker) enqueueBypassed(f *FastQueue, js []*Job) bool {
	w.mu.Lock()
	if !w.bypass.open || w.queue.Len()+w.running+len(js) > w.bypass.capacity {
		w.mu.Unlock()
		return false
	}

	at := int64(0) // the clock is read only for tasks that must wait
	if w.queue.Len()+w.running+len(js) > w.slots {
		at = f.now()
	}

	// One pass sets all fields: many jobs do not fit into the processor's cache.
	for _, j := range js {
		w.bypass.lastNumber++
		j.name, j.queuedAt = taskName{f.origin, w.bypass.lastNumber}, at
		if j.body.ReturnsReliably() {
			j.inlineWorker = w
		}

		a := &j.first
		a.Context, a.Kind, a.Number, a.Timeout, a.From = &j.ctx, j.spec.Kind, 1, j.spec.Timeout, f.node.Name
		a.Reporter, a.job, a.worker = f.builtin, j, w
		a.name, a.state, a.bypassed = j.name, attemptQueued, true
		w.queue.Push(a)
	}

	start := w.claimStartLocked()
	w.mu.Unlock()
	if start {
		w.node.Pool.Go(w)
	}
	return true
}

// runInline runs a bypassed attempt on the goroutine that waits for it, which saves two goroutine
// switches. It does nothing and reports false unless the attempt is next and a slot is free.
//
// An action that ends its goroutine would end the caller's here. So only actions that have returned
// often run inline, and none does after an action has ended its goroutine.
func (w *Worker) runInline(a *Attempt) bool {
	w.mu.Lock()
	if !a.bypassed || w.sawGoexit || w.queue.Len() == 0 || *w.queue.At(0) != a || w.running >= w.slots+w.lent {
		w.mu.Unlock()
		return false
	}

	w.queue.Pop()
	s := w.takeSlotLocked()
	now := time.Now()
	s.begin(w, a, now)
	start := w.claimStartLocked()
	w.mu.Unlock()
	if start {
		w.node.Pool.Go(w)
	}

	inside := true // see recoverSlot
	defer w.recoverSlot(s, &inside)
	w.runOne(s, a, now)
	inside = false

	j := w.finishAndLock(s, a)
	w.freeSlots = append(w.freeSlots, s)
	start = w.claimStartLocked()
	w.mu.Unlock()
	if start {
		w.node.Pool.Go(w)
	}
	w.endBypassed(j)
	return true
}
