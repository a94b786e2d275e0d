package copies

// This file has the duties of timers. The copy that has last set a timer has its duty, and fires it.
//
// A timer that the program keeps has one shared word, which names that duty. Stop and Reset change the word under its
// token, and tell no other copy. A duty that the word no longer names is dropped when it is due.

import (
	"internal/abi"
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

// A TimerState is a part of a timer that the program keeps. The state knows it by its name and those of its fields.
type TimerState struct {
	Setting uint64 // the duty that is to fire it; 0: it is not pending
	Site    string
	Run     func() // nil for a timer with a channel

	IsOfStartUp bool // every copy has made one like it, so it is inherited only if the state has it
}

// Tick is set by package time. It sends on the channel of a timer if claim reports true, and reports whether it has.
var Tick func(t *TimerState, claim func() bool) bool

// mostFiredAtOnce is the number of timers whose functions may have neither ended nor blocked.
const mostFiredAtOnce = 256

// A timerQueue is a binary heap of duties, with the earliest first.
type timerQueue struct {
	queue   []*duty
	ofState map[*TimerState]*duty // a duty that has not fired, for Reset to use again

	running    *int  // counts those functions
	isFull     bool  // a timer is due, and waits for them
	waitsUntil int64 // the end of that wait; 0 once no timer is due
}

var timers = timerQueue{ofState: map[*TimerState]*duty{}, running: new(int)}

// MayOweTimer reports whether the calling goroutine's timer becomes a duty.
func MayOweTimer() bool { return runtime.DGMayOwe() && !runtime.DGHasLearntOfSignal() }

// TypeOfObject returns the type of the object on the heap at p. The caller does not hold the lock.
func TypeOfObject(p unsafe.Pointer) *abi.Type {
	member.Lock()
	defer member.Unlock()
	return typeOfObject(p)
}

func typeOfObject(p unsafe.Pointer) *abi.Type {
	found := runtime.DGFind(p)
	if found.Index != 0 {
		return member.ObjectAt(p, found).Type()
	}
	return found.Type
}

// OweTimer sets a timer that cannot be stopped, for a time of runtime.DGNow. The caller does not hold the lock.
func OweTimer(site string, when int64, f func()) {
	member.Lock()
	defer member.Unlock()

	d := duties.newDuty(site, runtime.DGTimed, f)
	d.Due = dueAt(when)
	timers.set(d)
	if !continuesStartUp(site) {
		duties.record(d)
	}
}

// Begin sets a new timer. Like Stop and Reset, it takes the lock.
func (t *TimerState) Begin(when, period int64) {
	t.IsOfStartUp = runtime.DGAwaitsJoin.Load() || continuesStartUp(t.Site)
	t.Reset(when, period)
}

// Reset reports whether the timer was pending.
func (t *TimerState) Reset(when, period int64) (wasPending bool) {
	member.Lock()
	defer member.Unlock()

	isShared := t.awaitChange()
	d := timers.ofState[t]
	if d == nil {
		d = duties.newDuty(t.Site, runtime.DGTimed, nil)
		d.Timer, timers.ofState[t] = t, d
	}

	wasPending = t.Setting != 0
	member.SetWord(&t.Setting, d.id)
	d.Due, d.Period = dueAt(when), period
	timers.set(d)

	switch {
	case d.table != nil:
		d.passTrial()
		d.save()
		noteChangeOfDuty()
	case isShared || !t.IsOfStartUp || runtime.DGAwaitsJoin.Load():
		duties.record(d)
	}
	return wasPending
}

// Stop reports whether the timer was pending.
func (t *TimerState) Stop() (wasPending bool) {
	member.Lock()
	defer member.Unlock()

	isShared := t.awaitChange()
	wasPending = t.Setting != 0
	member.SetWord(&t.Setting, 0)
	if d := timers.ofState[t]; d != nil {
		timers.drop(d)
	}

	// A program often stops a timer, and then does by hand what the timer would have done.
	if wasPending && isShared {
		member.CommitSoon()
		noteChangeOfDuty()
		member.Hold(true)
	}
	return wasPending
}

// awaitChange returns when the caller may change the timer, and reports whether that is shared. It may release the lock.
func (t *TimerState) awaitChange() (isShared bool) {
	word := unsafe.Pointer(&t.Setting)
	if !runtime.DGIsShared(word) {
		return false
	}

	member.RetireIfShuttingDown()
	member.AwaitWord(word)
	return true
}

// claim reports whether a duty that has come due is still to fire, and then makes it too late to stop. It may release
// the lock.
func (d *duty) claim() bool {
	t := d.Timer
	if t == nil || d.HasFired {
		return true
	}

	// The timer may be stopped or reset in this copy while the token is on its way.
	member.AwaitWord(unsafe.Pointer(&t.Setting))
	switch {
	case d.hasEnded || d.place != 0 || d.HasFired:
		return false
	case t.Setting != d.id:
		timers.drop(d)
		return false
	case d.Period > 0:
		d.Due += max((readClock()-d.Due)/d.Period+1, 1) * d.Period
		timers.set(d)
		return true
	}

	member.SetWord(&t.Setting, 0)
	timers.forgetState(d)
	d.HasFired = true
	d.save()
	return true
}

// fire carries out the duty of a timer. It releases the lock meanwhile.
func (d *duty) fire() {
	if d.Timer != nil && d.Timer.Run == nil {
		d.tick()
		return
	}

	// A Reset can make a duty due again before its first goroutine has run.
	if d.isFiring || !d.claim() || d.isFiring {
		return
	}
	d.isFiring = true
	f := d.Run
	if d.Timer != nil {
		f = d.Timer.Run
	}
	d.begin()
	d.call(f)
}

// tick is fire for a timer with a channel.
func (d *duty) tick() {
	var stretch runtime.DGStretch
	stretch.Begin()
	member.Unlock()

	isClaimed := false
	isSent := Tick(d.Timer, func() bool {
		member.Lock()
		defer member.Unlock()
		isClaimed = !d.isFiring && d.claim()
		d.isFiring = d.isFiring || d.HasFired
		return isClaimed
	})

	// A tick that finds the channel full is not stored, so an unread ticker costs no commit.
	member.Lock()
	if isClaimed && d.HasFired {
		d.end()
	} else if isSent || d.IsOnTrial {
		d.passTrial()
		d.save()
	}
	member.Unlock()
	stretch.End()
	member.Lock()
}

// set queues a duty, or moves it to the place for its new time.
func (q *timerQueue) set(d *duty) {
	if d.place == 0 {
		q.queue = append(q.queue, d)
		d.place = len(q.queue)
	}
	q.sift(d)
	if d.place == 1 {
		member.WakeAt(whenIs(d.Due))
	}
}

// drop ends a duty that is not to fire.
func (q *timerQueue) drop(d *duty) {
	q.remove(d)
	q.forgetState(d)
	d.hasEnded = true
	d.moveTo(nil)
}

func (q *timerQueue) forgetState(d *duty) {
	if q.ofState[d.Timer] == d {
		delete(q.ofState, d.Timer)
	}
}

func (q *timerQueue) remove(d *duty) {
	if d.place == 0 {
		return
	}

	last := q.queue[len(q.queue)-1]
	q.queue[len(q.queue)-1], q.queue = nil, q.queue[:len(q.queue)-1]
	if last != d {
		last.place, q.queue[d.place-1] = d.place, last
		q.sift(last)
	}
	d.place = 0
}

// firesBefore orders the timers of one millisecond as they were made. Their objects then follow each other at the hub.
func (d *duty) firesBefore(other *duty) bool {
	if d.Due/millisecond != other.Due/millisecond {
		return d.Due < other.Due
	}
	return d.id < other.id
}

// sift restores the order of the heap after one duty has changed.
func (q *timerQueue) sift(d *duty) {
	swapWith := func(other *duty) {
		d.place, other.place = other.place, d.place
		q.queue[d.place-1], q.queue[other.place-1] = d, other
	}

	for d.place > 1 && d.firesBefore(q.queue[d.place/2-1]) {
		swapWith(q.queue[d.place/2-1])
	}
	for 2*d.place <= len(q.queue) {
		child := q.queue[2*d.place-1]
		if 2*d.place < len(q.queue) && q.queue[2*d.place].firesBefore(child) {
			child = q.queue[2*d.place]
		}
		if !child.firesBefore(d) {
			return
		}
		swapWith(child)
	}
}

// fireDue runs on the link's goroutine, in each of its turns. A standby stands still.
func (q *timerQueue) fireDue(now int64) {
	for len(q.queue) > 0 && !standby.isFrozen() {
		d := q.queue[0]
		if when := whenIs(d.Due); when > now {
			q.waitsUntil = 0
			member.WakeAt(when)
			return
		}
		if !q.hasRoom(now) {
			member.WakeAt(q.waitsUntil)
			return
		}

		q.remove(d)
		*q.running++
		j := &job{duties: []*duty{d}, running: q.running}
		go j.run()
	}
}

// hasRoom reports whether another timer may fire. Requests would otherwise queue for their locks behind all timers of a
// backlog.
func (q *timerQueue) hasRoom(now int64) bool {
	switch {
	case *q.running < mostFiredAtOnce:
	case !q.isFull:
		q.isFull, q.waitsUntil = true, now+jobPatience
		return false
	case now < q.waitsUntil:
		return false
	default:
		q.running = new(int) // the others are waited for only once
	}

	q.isFull = false
	return true
}

// leaveToHeir precedes the program's shutdown code. A function that ran behind that could not store its changes.
func (q *timerQueue) leaveToHeir() {
	for _, d := range append([]*duty(nil), q.queue...) {
		if d.table != nil {
			q.remove(d)
		}
	}
}
