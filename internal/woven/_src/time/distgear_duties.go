package time

// This file has the timers of the statements in inherit:. The runtime's own timer cannot leave its process, so these are
// plain data that any copy can stop or reset. copies/duty_timers.go fires them.

import (
	"internal/abi"
	"internal/distgear/copies"
	"runtime"
	"sync"
	"unsafe"
)

// The program gets a pointer to the first field of these. They are stored by their names, and have one layout.
type (
	dgLastingTimer struct {
		timer Timer
		state copies.TimerState
	}
	dgLastingTicker struct {
		ticker Ticker
		state  copies.TimerState
	}
)

const dgOffsetOfState = unsafe.Offsetof(dgLastingTimer{}.state)

var _ [dgOffsetOfState]byte = [unsafe.Offsetof(dgLastingTicker{}.state)]byte{}

// DGAfterFunc is AfterFunc for a statement in inherit:.
func DGAfterFunc(site string, d Duration, f func()) *Timer {
	if f == nil || !copies.MayOweTimer() {
		return AfterFunc(d, f)
	}

	t := &dgLastingTimer{state: copies.TimerState{Site: site, Run: f}}
	t.state.Begin(when(d), 0)
	return &t.timer
}

// DGAfterFuncForGood is DGAfterFunc for a caller that discards the timer.
func DGAfterFuncForGood(site string, d Duration, f func()) {
	if f == nil || !copies.MayOweTimer() {
		AfterFunc(d, f)
		return
	}
	copies.OweTimer(site, when(d), f)
}

// DGNewTimer is NewTimer for a statement in inherit:.
func DGNewTimer(site string, d Duration) *Timer {
	if !runtime.DGHasOneActive || !copies.MayOweTimer() {
		return NewTimer(d)
	}

	t := &dgLastingTimer{Timer{C: make(chan Time, 1)}, copies.TimerState{Site: site}}
	t.state.Begin(when(d), 0)
	return &t.timer
}

// DGNewTicker is NewTicker for a statement in inherit:.
func DGNewTicker(site string, d Duration) *Ticker {
	if d <= 0 || !runtime.DGHasOneActive || !copies.MayOweTimer() {
		return NewTicker(d)
	}

	t := &dgLastingTicker{Ticker{C: make(chan Time, 1)}, copies.TimerState{Site: site}}
	t.state.Begin(when(d), int64(d))
	return &t.ticker
}

// dgLasting returns nil for any other timer. It does not touch one of another process.
func (t *Timer) dgLasting() *dgLastingTimer {
	if p := unsafe.Pointer(t); !dgIsOnHeapOfCopy(p) || t.initTimer || copies.TypeOfObject(p) != abi.TypeOf(dgLastingTimer{}) {
		return nil
	}
	return (*dgLastingTimer)(unsafe.Pointer(t))
}

func (t *Ticker) dgLasting() *dgLastingTimer {
	if p := unsafe.Pointer(t); !dgIsOnHeapOfCopy(p) || t.initTicker || copies.TypeOfObject(p) != abi.TypeOf(dgLastingTicker{}) {
		return nil
	}
	return (*dgLastingTimer)(unsafe.Pointer(t))
}

func dgIsOnHeapOfCopy(p unsafe.Pointer) bool {
	return runtime.DGIsCopy && p != nil && runtime.DGFind(p).Start == p
}

// dgTicking keeps a tick apart from a Stop or Reset, so that no stale value follows those. Only the one active copy has
// timers with channels, so a lock of its own will do.
var dgTicking sync.Mutex

func (t *dgLastingTimer) stop() bool { return t.change(t.state.Stop) }

func (t *dgLastingTimer) reset(d, period Duration) bool {
	return t.change(func() bool { return t.state.Reset(when(d), int64(period)) })
}

// change treats a tick that is still in the channel as pending, and removes it, as Go does since 1.23.
func (t *dgLastingTimer) change(set func() (wasPending bool)) bool {
	if t.timer.C == nil {
		return set()
	}

	dgTicking.Lock()
	defer dgTicking.Unlock()
	wasPending := set()
	if len(t.timer.C) > 0 {
		select {
		case <-t.timer.C:
			return true
		default:
		}
	}
	return wasPending
}

// dgTick sends the time if claim reports that the timer is still due, and reports whether its channel had room.
func dgTick(state *copies.TimerState, claim func() bool) (isSent bool) {
	t := (*dgLastingTimer)(unsafe.Add(unsafe.Pointer(state), -int(dgOffsetOfState)))
	dgTicking.Lock()
	defer dgTicking.Unlock()

	if claim() {
		select {
		case *(*chan Time)(unsafe.Pointer(&t.timer.C)) <- Now():
			return true
		default:
		}
	}
	return false
}
