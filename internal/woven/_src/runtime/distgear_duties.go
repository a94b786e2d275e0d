package runtime

// This file has what the build's marks call for the statements in inherit:. Each records a duty: a closure that another
// copy runs if this one ends first. copies/duties.go has the rules, and package internal/program/duties makes the marks.
//
// In all of these, site is the stored name of the statement. In a process that is no copy they record nothing, and the
// program does what its source says.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// DGInherits is set by an init function that the build adds to a program with such statements.
var DGInherits bool

// DGDuties is set by package copies. The pointers are its records of duties.
var DGDuties interface {
	Owe(site string, kind DGDutyKind, f func()) unsafe.Pointer
	OweGoroutine(site string, kind DGDutyKind, f, here func()) func()
	Latest(site string) unsafe.Pointer
	Begin(duty unsafe.Pointer)
	End(duty unsafe.Pointer)
	KeepDeadline(when, period int64, hasChannel bool) int64
}

// DGDebts is what package copies keeps for a goroutine. The pointers are nil, or its records.
type DGDebts struct {
	Newest unsafe.Pointer // of the duties that an heir would carry out in this goroutine's place
	Paying unsafe.Pointer // the innermost duty that it is carrying out
	Waiter unsafe.Pointer // its own duty, while that wants to hear of its sleeps and timers
	Job    unsafe.Pointer // what an heir or a timer has started it for

	PaysOnce    bool    // Paying is no goroutine that serves in a loop
	HasChanged  bool    // it has changed the state in a stretch or a duty, at any time
	IsInherited bool    // another copy has recorded the duties of Job
	addedTo     uintptr // the wait group to which such a goroutine has last added
}

// DGDebtsOfCaller returns those of the calling goroutine.
func DGDebtsOfCaller() *DGDebts { return &getg().dg.hold.DGDebts }

// A DGDutyKind says how a duty is carried out. The numbers are stored.
type DGDutyKind uint8

// The kinds of duties.
const (
	DGDeferred DGDutyKind = iota + 1 // a deferred call, or other code that follows a hang-up
	DGResumed                        // a statement that waits for a client, with the rest of its function
	DGTimed                          // the function of a timer
	DGSleeper                        // a goroutine that waits once, and then acts
	DGLooper                         // a goroutine that serves in a loop
)

// A DGDuty is a recorded closure. The zero value stands for one that was not recorded.
type DGDuty struct{ record unsafe.Pointer }

// DGOwe records a duty of the kind DGDeferred or DGResumed for the calling goroutine, which must defer End.
func DGOwe(site string, kind DGDutyKind, f func()) DGDuty {
	if !DGMayOwe() || DGAwaitsJoin.Load() {
		return DGDuty{}
	}
	return DGDuty{DGDuties.Owe(site, kind, f)}
}

// DGMayOwe reports whether the caller is code of a copy that can record a duty.
func DGMayOwe() bool { return DGIsCopy && dgCanBlock() && getg().bubble == nil }

// Begin precedes the code that carries the duty out.
func (d DGDuty) Begin() {
	if d.record != nil {
		DGDuties.Begin(d.record)
	}
}

// End forgets the duty. It may be called more than once.
func (d DGDuty) End() {
	if d.record != nil {
		DGDuties.End(d.record)
	}
}

// DGLatestDuty returns the newest duty of a site that the calling goroutine has recorded or inherited, and not ended.
func DGLatestDuty(site string) DGDuty {
	if getg().dg.hold.Newest == nil {
		return DGDuty{}
	}
	return DGDuty{DGDuties.Latest(site)}
}

// DGOweGoroutine records a duty of the kind DGSleeper or DGLooper. A go statement must call the result at once.
func DGOweGoroutine(site string, kind DGDutyKind, f func()) func() {
	return DGOweGoroutineAs(site, kind, f, f)
}

// DGOweGoroutineAs is DGOweGoroutine for a statement whose operands an heir takes from its own variables. This process
// runs here, and only an heir runs f.
func DGOweGoroutineAs(site string, kind DGDutyKind, f, here func()) func() {
	if !DGMayOwe() {
		return here
	}
	return DGDuties.OweGoroutine(site, kind, f, here)
}

// dgMayOvercount is set once an inherited goroutine has made a Done whose Add may have ended with its copy.
var dgMayOvercount atomic.Bool

// DGSkipsAddition precedes an addition to a wait group that is not shared. It reports whether that is the Done of an
// inherited goroutine, whose Add has ended with its copy.
func DGSkipsAddition(counter *DGCounter, delta int32) bool {
	switch debts, address := &getg().dg.hold.DGDebts, uintptr(unsafe.Pointer(counter)); {
	case !debts.IsInherited:
	case delta > 0:
		debts.addedTo = address
	case debts.addedTo != address:
		return true
	default:
		dgMayOvercount.Store(true)
	}

	// A goroutine that adds its children to its own group cannot be told from one that has added itself. The Done that
	// is one too many may then be any goroutine's.
	return delta < 0 && dgMayOvercount.Load() && atomic.Loadint32((*int32)(counter))+delta < 0
}

// dgKeepDeadline precedes a sleep or the setting of a timer, and returns its end. That is another one than when if the
// goroutine goes on with the wait of one that has ended with its copy.
func dgKeepDeadline(when, period int64, hasChannel bool) int64 {
	if debts := &getg().dg.hold.DGDebts; debts.Waiter == nil || !dgCanBlock() {
		return when
	}
	return DGDuties.KeepDeadline(when, period, hasChannel)
}

// dgKeepSleep is dgKeepDeadline for a duration. A sleep until a time that has passed counts too, or the goroutine's next
// timeout would get the stored end.
func dgKeepSleep(ns int64) int64 {
	if getg().dg.hold.Waiter == nil {
		return ns
	}
	now := nanotime()
	return dgKeepDeadline(now+min(max(ns, 0), maxWhen-now), 0, true) - now
}

// A DGStretch is the part of a function in which it may register something that a later duty removes. What the goroutine
// changes there is stored together with that duty.
type DGStretch struct{ isOpen, isForCallee bool }

// Begin is for the first line of a function with marked statements, which must defer End.
func (s *DGStretch) Begin() {
	if DGIsCopy {
		s.isOpen = true
		getg().dg.hold.stretches++
	}
}

// BeginForCallee is Begin for a function whose duty is recorded by one that it calls, or starts as a goroutine.
func (s *DGStretch) BeginForCallee() {
	if DGIsCopy {
		s.isForCallee = true
		getg().dg.hold.forCallee = dgForCallee
	}
}

// End also follows the function's last marked statement, unless that is in a loop. It may be called more than once.
func (s *DGStretch) End() {
	if !s.isOpen && !s.isForCallee {
		return
	}

	hold := &getg().dg.hold
	if s.isOpen {
		hold.stretches--
	}
	if s.isForCallee {
		hold.forCallee = 0
	}
	*s = DGStretch{}

	if !hold.isInStretch() {
		hold.isUncovered, hold.hasGap = false, false
	}
	if DGHoldIsDone(false) && dgCanBlock() {
		DGUpper.EndHold()
	}
}
