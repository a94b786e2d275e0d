package time

// In a woven program, a timer stays in the process that made it, and all have home's time zone.

import (
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

func init() {
	member.SetClock(&startNano)
	runtime.DGClockStart = &startNano
}

func initLocal() { member.AtHome(initLocalNative) }

func dgCall(owner uint32, f func()) {
	if runtime.DGIsCopy {
		member.WarnOfOtherCopys("timer, which only that copy can stop or reset")
		return
	}
	member.Call(owner, "use of a timer", f)
}

func (t *Ticker) dgOwner() uint32 { return member.OwnerIfElsewhere(unsafe.Pointer(t)) }

// AfterFunc makes a member indispensable while the function has yet to run, like a goroutine.
func AfterFunc(d Duration, f func()) *Timer {
	if !member.Tracked() {
		return AfterFuncNative(d, f)
	}

	member.AddTimers(1)
	t := AfterFuncNative(d, func() {
		member.BeginTimer()
		f()
	})
	t.dgHolds = true
	return t
}

func (t *Timer) Stop() bool {
	if owner := member.OwnerIfElsewhere(unsafe.Pointer(t)); owner != 0 {
		var pending bool
		if runtime.DGIsCopy || !member.HasLeft(owner) {
			dgCall(owner, func() { pending = t.Stop() })
		}
		return pending
	}

	pending := t.StopNative()
	if pending && t.dgHolds {
		member.AddTimers(-1)
	}
	return pending
}

func (t *Timer) Reset(d Duration) bool {
	if owner := member.OwnerIfElsewhere(unsafe.Pointer(t)); owner != 0 {
		var pending bool
		dgCall(owner, func() { pending = t.Reset(d) })
		return pending
	}

	if t.dgHolds {
		member.AddTimers(1)
	}
	pending := t.ResetNative(d)
	if pending && t.dgHolds {
		member.AddTimers(-1)
	}
	return pending
}
