package runtime

// This file is the contract between the halves for a copy of a server. To the standard library a copy is
// home: it has its own files, output and exit code.

import (
	"internal/runtime/atomic"
	"internal/stringslite"
	"unsafe"
)

// DGCopies is set by package copies.
var DGCopies interface {
	NoteRoot(name string, variable any, isResult bool)
	AfterInit()

	// These may let the copy join the others.
	AtJoinPoint()
	AtGoStatement(pc uintptr)
	AtWait(channel unsafe.Pointer)

	UsesDiscarded()
	SplitsSection() bool
	ReportLateStart(change unsafe.Pointer)
	WarnOfGhost()
}

var (
	// DGIsCopy is set before any package is initialised.
	DGIsCopy bool

	// DGHasOneActive is set likewise, in a copy that shares the state with no other while it serves.
	DGHasOneActive bool

	// DGAwaitsJoin is set in a copy until it shares its roots with the others.
	DGAwaitsJoin atomic.Bool
)

// DGNoteRoot is called by code that the build adds, with a pointer to the variable of a root. The compiler
// looks for such calls.
//
//go:noinline
func DGNoteRoot(name string, variable any, isResult bool) {
	if DGIsCopy {
		DGCopies.NoteRoot(name, variable, isResult)
	}
}

// DGJoinHere is called likewise, where the user wants the copy to join.
func DGJoinHere() {
	if DGAwaitsJoin.Load() {
		DGCopies.AtJoinPoint()
	}
}

// dgCallsBeforeJoin counts the calls that are under way of the function behind which the copy joins.
var dgCallsBeforeJoin atomic.Int32

// DGJoinAfter begins that function, which defers the result. The outermost call joins, unless it ends in a panic or
// in Goexit: it may then have done only half of its work.
func DGJoinAfter() func() {
	if !DGAwaitsJoin.Load() {
		return func() {}
	}

	dgCallsBeforeJoin.Add(1)
	return func() {
		if dgCallsBeforeJoin.Add(-1) == 0 && getg()._panic == nil {
			DGJoinHere()
		}
	}
}

// dgBeforeChannels precedes an operation on some channels, in a process that takes steps. The sends come first.
func dgBeforeChannels(cases []scase, sends int, block bool) {
	if block {
		dgCatchUpBeforeTimers(cases)
	}
	if block && len(cases) == 1 && cases[0].c == nil {
		dgEndTurn() // the goroutine blocks for ever
	}

	// This precedes the end of the goroutine's hold, which would report one that only returns to its queue.
	if gp := getg(); block && DGIsCopy && !gp.dg.inside && sends < len(cases) {
		gp.dgNoteOtherWait()
		gp.dg.hold.noteReturnTo(cases[sends:])
	}

	// Receives go first, so that a turn which one of them ends is not exposed for a send.
	for i := len(cases) - 1; i >= 0; i-- {
		dgBeforeChannel(cases[i].c, i < sends, block)
	}
	if gp := getg(); block && sends < len(cases) && gp.dgStartsUp() {
		gp.dg.startUp.beforeReceive(cases[sends:])
	}

	if gp := getg(); DGIsCopy && !gp.dg.inside {
		for _, send := range cases[:sends] {
			gp.dgPassHangUp(send.c)
		}
	}
	if gp := getg(); (DGOwnsShutdown || DGHasOneActive) && !gp.dg.inside {
		for _, send := range cases[:sends] {
			gp.dgNoteSend(send.c)
		}
		if block {
			gp.dg.step.turn.neverBlocks = gp.dg.step.turn.neverBlocks && sends == len(cases)
			gp.dgNoteWait(cases, sends)
		}
	}
}

// dgAfterChannels follows that operation. from is the channel of a receive that has taken place, or nil.
func dgAfterChannels(from *hchan, hasValue bool) {
	if hasValue && !from.dgOfTimer && from.dgKind == 0 {
		getg().dgNoteNewWork()
	}
	if gp := getg(); from != nil && DGIsCopy && !gp.dg.inside {
		gp.dgLearnOfHangUp(from, hasValue)
	}
	if gp := getg(); from != nil && gp.dgStartsUp() {
		gp.dg.startUp.afterReceive(from, hasValue)
	}
	if gp := getg(); (DGOwnsShutdown || DGHasOneActive) && !gp.dg.inside {
		gp.dg.work.awaitsChannel = false
		if from != nil {
			gp.dgNoteReceive(from, hasValue)
		}
	}
}

func dgBeforeChannel(c *hchan, send, block bool) {
	if step := &getg().dg.step; c == nil || !step.open && !step.turn.mustYield && !DGAwaitsJoin.Load() {
		return
	}

	// A look at an empty channel, such as that of a context, publishes nothing.
	mustWait := !c.dgIsShared() && (send && full(c) || !send && (c.dgOfTimer || empty(c)))

	// A receive counts even if it need not wait, or the turn of a busy owner would never end.
	if block && (!send || mustWait || c.dgIsShared() && c.dataqsiz == 0) {
		if !getg().dgIsInTurn() {
			dgFinishStep(true) // first, because that may begin a hold
		}
		dgEndTurn()
	}
	dgFinishStep(block || send || !mustWait)
	if block && mustWait && DGAwaitsJoin.Load() && dgCanBlock() {
		DGCopies.AtWait(unsafe.Pointer(c))
	}
}

// DGIsSharedValue reports whether an atomic.Value needs the next two functions. Its first store takes three
// atomic operations, and a copy that died between them would leave all others spinning. So in copies the
// token of its first word covers both.
func DGIsSharedValue(p unsafe.Pointer) bool { return DGIsShared(p) && dgCanBlock() }

// DGLoadValue returns both words of an atomic.Value.
//
//go:noinline
func DGLoadValue(p unsafe.Pointer) (typ, data unsafe.Pointer) {
	hold := dgNotHeld
	if !dgMayLoad(p) {
		hold = dgAcquire(p, DGRead)
	}
	typ, data = atomic.Loadp(p), atomic.Loadp(add(p, 8))
	hold.release()
	return typ, data
}

// DGBeginValueChange precedes a change of an atomic.Value, and DGUpper.Unlock must follow.
func DGBeginValueChange(p unsafe.Pointer) {
	DGEndStepOutsideSection()
	DGUpper.AcquireWord(p, DGWrite64)
	DGMarkWord(add(p, 8), DGWrite64)
}

// DGWithWorldStopped calls f, which must not wait, while no other goroutine runs.
func DGWithWorldStopped(f func()) {
	world := stopTheWorld(stwUnknown)
	f()
	startTheWorld(world)
}

// DGSleep is time.Sleep.
func DGSleep(nanoseconds int64) { timeSleep(nanoseconds) }

// DGWallTime returns the nanoseconds since 1970.
func DGWallTime() int64 {
	seconds, nanoseconds, _ := time_now()
	return seconds*1e9 + int64(nanoseconds)
}

// DGModules returns the lines that runtime/debug.ReadBuildInfo reads.
func DGModules() string { return modinfo }

// DGLinksFunction reports whether the program has a function whose name begins with prefix.
func DGLinksFunction(prefix string) bool {
	image := &firstmoduledata
	for _, entry := range image.ftab[:len(image.ftab)-1] {
		f := funcInfo{(*_func)(unsafe.Pointer(&image.pclntable[entry.funcoff])), image}
		if stringslite.HasPrefix(funcname(f), prefix) {
			return true
		}
	}
	return false
}

// DGCopyWithinObject copies whole numbers or pointers of any type.
func DGCopyWithinObject(to, from unsafe.Pointer, size uintptr) {
	if (uintptr(to)|uintptr(from)|size)%8 == 0 {
		bulkBarrierPreWrite(uintptr(to), uintptr(from), size, nil)
	}
	memmove(to, from, size)
}
