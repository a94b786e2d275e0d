package time

// In a woven program, a timer stays in the process that made it, and all have home's time zone.

import (
	"internal/distgear/copies"
	"internal/distgear/member"
	"runtime"
	"unsafe"
)

func init() {
	copies.SetZoneType(Local)
	copies.SetLocalZoneReader(dgLocalOffsets)
	runtime.DGClockStart = &startNano
	copies.Tick = dgTick

	for i := range dgUnnamedZones {
		dgUnnamedZones[i] = *fixedZone("", (i-dgHoursBeforeUTC)*secondsPerHour)
	}
}

const dgHoursBeforeUTC, dgHoursAfterUTC = 12, 14

// dgUnnamedZones takes the place of Go's cache of zones such as "+02:00". Times in them are equal by ==, so they
// need the same address in every process.
var dgUnnamedZones [dgHoursBeforeUTC + 1 + dgHoursAfterUTC]Location

// dgCommonZone returns the zone that all calls of FixedZone with these arguments share, or nil.
func dgCommonZone(name string, offset int) *Location {
	if runtime.DGIsCopy {
		return dgKeptFixedZone(name, offset)
	}

	i := offset/secondsPerHour + dgHoursBeforeUTC
	if name != "" || offset%secondsPerHour != 0 || i < 0 || i >= len(dgUnnamedZones) {
		return nil
	}
	return &dgUnnamedZones[i]
}

func initLocal() { member.AtHome(initLocalNative) }

func dgCall(owner uint32, f func()) {
	if runtime.DGIsCopy {
		copies.WarnOfOtherCopys("timer, which only that copy can stop or reset, unless the setting inherit lists its statement")
		return
	}

	if owner == member.HomeIfElsewhere() {
		member.CallHome("use of a timer", f)
	} else {
		member.Call(owner, "use of a timer", f)
	}
	member.NoteResetOfTimer()
}

func (t *Ticker) dgOwner() uint32 {
	if t.dgLasting() != nil {
		return 0
	}
	return member.OwnerIfElsewhere(unsafe.Pointer(t))
}

// AfterFunc lets a function that has yet to run count like a goroutine of the caller's family.
func AfterFunc(d Duration, f func()) *Timer {
	runtime.DGCatchUp()
	if runtime.DGHasLearntOfSignal() {
		return AfterFuncNative(d, func() {
			runtime.DGSetShutsDown(true)
			f()
		})
	}
	member.BeforeTimer()
	if !member.Tracked() {
		return AfterFuncNative(d, f)
	}

	// The timer is its own key, so it must not fire before it is known.
	var t *Timer
	t = AfterFuncNative(maxDuration, func() {
		member.BeginTimer(unsafe.Pointer(t))
		f()
	})
	t.dgHolds = true
	member.AddTimer(unsafe.Pointer(t))
	t.ResetNative(d)
	return t
}

func (t *Timer) Stop() bool {
	if lasting := t.dgLasting(); lasting != nil {
		return lasting.stop()
	}
	if owner := member.OwnerIfElsewhere(unsafe.Pointer(t)); owner != 0 {
		pending := runtime.DGHasOneActive // its copy is gone, and a caller that got false would wait for its value
		if runtime.DGIsCopy || !member.HasLeft(owner) {
			dgCall(owner, func() { pending = t.Stop() })
		}
		return pending
	}

	pending := t.StopNative()
	if pending && t.dgHolds {
		member.RemoveTimer(unsafe.Pointer(t))
	}
	return pending
}

func (t *Timer) Reset(d Duration) bool {
	if lasting := t.dgLasting(); lasting != nil {
		return lasting.reset(d, 0)
	}
	if owner := member.OwnerIfElsewhere(unsafe.Pointer(t)); owner != 0 {
		var pending bool
		dgCall(owner, func() { pending = t.Reset(d) })
		return pending
	}

	if t.dgHolds {
		member.AddTimer(unsafe.Pointer(t))
	}
	pending := t.ResetNative(d)
	if pending && t.dgHolds {
		member.RemoveTimer(unsafe.Pointer(t))
	}
	return pending
}
