package runtime

// This file watches the goroutines of a copy whose shutdown is its own, for copies/shutdown.go. It holds the signal
// back, tells whether goroutines still have work that the copy has accepted, and knows which of them are shutdown code.
//
// Shutdown code is the goroutine that delivers the signal, and every goroutine that learns of it: one that shutdown code
// starts, or that finds a channel or listener which it has closed, a value which it has sent, or a wait group which it
// has counted down. A worker that receives the rest of a closed queue is none until that is empty.

import (
	"internal/runtime/atomic"
	"internal/stringslite"
)

// DGOwnsShutdown is set before any package is initialised.
var DGOwnsShutdown bool

// The phases of a copy's end, in their order. A signal that comes before the copy serves skips to the last.
const (
	dgStarting = iota
	dgServing
	dgDraining
	dgSignalled // the program has got the signal
)

var dgShutdown struct {
	phase     atomic.Uint32
	signal    atomic.Uint32 // the one that is held back
	isHurried atomic.Bool   // a second has come

	hasClients atomic.Bool
	clock      atomic.Int64 // nanotime, as of the link's latest turn

	// countedDown has the wait groups that shutdown code has counted down, by a hash of their addresses.
	countedDown [64]atomic.Uintptr
}

// dgWork is a part of g.
type dgWork struct {
	// takenAt is when the goroutine last took up work: a request, a value from a channel, or its own start. Only work
	// behind the first client counts.
	takenAt int64

	shutsDown     bool
	awaitsChannel bool // it is in an operation on channels that may block
	isIdle        bool // that operation waits for more work, and not for a part of the present one
	readsClient   bool
	hasRequest    bool // it runs a handler of package net/http, which is to answer soon
}

// The bits of hchan.dgKind. They are constant.
const (
	dgOfExchange = 1 << iota // the standard library has made it for a request to the outside
	dgFiresSoon              // it belongs to a timer that was to fire once, within DGLongestWork
)

// DGLongestWork is how long after its beginning a goroutine's work is no longer expected to end.
const DGLongestWork = 10e9

// dgHoldsBack runs in the signal handler, and reports whether the signal is dealt with.
//
//go:nowritebarrierrec
func dgHoldsBack(signal uint32) bool {
	const sigterm = 15
	if !DGOwnsShutdown || signal != sigterm && signal != _SIGINT {
		return false
	}

	s := &dgShutdown
	s.phase.CompareAndSwap(dgStarting, dgSignalled)
	if s.phase.Load() == dgSignalled {
		return false
	}
	if !s.signal.CompareAndSwap(0, signal) {
		s.isHurried.Store(true)
	}
	return true
}

// DGBeginServing has signals held back from now on.
func DGBeginServing() { dgShutdown.phase.CompareAndSwap(dgStarting, dgServing) }

// DGBeginDraining sets the clock for goroutines' work. It reports true once, when a signal is held back.
func DGBeginDraining(now int64) bool {
	dgShutdown.clock.Store(now)
	return dgShutdown.signal.Load() != 0 && dgShutdown.phase.CompareAndSwap(dgServing, dgDraining)
}

// DGIsDraining reports whether the copy has been asked to end while it served.
func DGIsDraining() bool { return dgShutdown.signal.Load() != 0 }

// DGIsHurried reports whether a second signal has come.
func DGIsHurried() bool { return dgShutdown.isHurried.Load() }

// DGDeliverSignal gives the program the signal that was held back, and returns its number.
func DGDeliverSignal() int {
	signal := dgShutdown.signal.Load()
	dgShutdown.phase.Store(dgSignalled)
	raiseproc(signal)
	return int(signal)
}

// DGSetShutsDown says whether the goroutine is shutdown code. None is before the program has got the signal.
func DGSetShutsDown(shutsDown bool) {
	getg().dg.work.shutsDown = shutsDown && dgShutdown.phase.Load() == dgSignalled
}

// DGShutsDown reports whether the goroutine is shutdown code.
func DGShutsDown() bool { return getg().dg.work.shutsDown }

// DGNoteClient follows the arrival of a client.
func DGNoteClient() {
	if !dgShutdown.hasClients.Load() {
		dgShutdown.hasClients.Store(true)
	}
}

func (w *dgWork) take() {
	if dgShutdown.hasClients.Load() {
		w.takenAt = dgShutdown.clock.Load()
	}
}

// DGBeginReadingClient precedes a read from a client's socket.
func DGBeginReadingClient() { getg().dg.work.readsClient = true }

// DGEndReadingClient follows it. The goroutine then has a request to answer, or a client to forget.
func DGEndReadingClient() {
	work := &getg().dg.work
	work.take()
	work.readsClient = false
}

// DGSetHasRequest says whether the goroutine owes the answer to an HTTP request.
func DGSetHasRequest(has bool) { getg().dg.work.hasRequest = has }

// DGEndWork precedes a wait for further clients.
func DGEndWork() { getg().dg.work.takenAt = 0 }

// dgNoteStart follows the go statement at pc, before the new goroutine can run.
func dgNoteStart(parent, started *g, pc uintptr) {
	started.dg.work.shutsDown = parent.dg.work.shutsDown && !parent.dg.inside
	if !parent.dg.inside && !dgIsOfExchange(pc) {
		started.dg.work.take()
	}
}

// dgIsOfExchange reports whether some code is of a package that talks to other programs. Its goroutines and channels
// serve all its callers, and so say nothing about any one of them.
func dgIsOfExchange(pc uintptr) bool {
	name := funcname(findfunc(pc))
	for _, prefix := range [...]string{"net.", "net/", "database/sql.", "os/exec.", "io."} {
		if stringslite.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}

// dgNoteWait precedes an operation that may block at one of some channels.
func (gp *g) dgNoteWait(cases []scase, sends int) {
	awaitsWork, awaitsPart := false, sends > 0
	for _, receive := range cases[sends:] {
		switch c := receive.c; {
		case c == nil || c.elemtype.Size_ == 0:
		case c.dgKind != 0:
			awaitsPart = true
		case !c.dgOfTimer:
			awaitsWork = true
		}
	}
	gp.dg.work.awaitsChannel, gp.dg.work.isIdle = true, awaitsWork || !awaitsPart
}

// dgNoteReceive follows a receive, which has found a value or else a closed channel.
func (gp *g) dgNoteReceive(c *hchan, hasValue bool) {
	switch work := &gp.dg.work; {
	case hasValue && c.dgHasValueOfShutdown, !hasValue && c.dgIsClosedByShutdown:
		work.shutsDown = true
	case !hasValue, c.dgOfTimer, c.dgKind != 0, c.elemtype.Size_ == 0:
	case c.dgIsShared() && !DGHasOneActive && DGIsDraining():
		work.takenAt = 0 // other copies may fill this queue for ever
	default:
		work.take()
	}
}

// dgNoteSend follows the choice of a channel, and precedes the send.
func (gp *g) dgNoteSend(c *hchan) {
	if gp.dg.work.shutsDown && c != nil && c.dgKind == 0 {
		c.dgHasValueOfShutdown = true
	}
}

// markOfShutdown returns the place that has the counter's address once shutdown code has counted it down.
func (c *DGCounter) markOfShutdown() *atomic.Uintptr {
	return &dgShutdown.countedDown[uint32(c.address())*0x9e3779b1>>26]
}

// A DGActivity is what the goroutines of a draining copy are doing.
type DGActivity struct {
	Requests int // HTTP requests whose handlers are at work
	Waiting  int // those whose handlers wait for another goroutine, perhaps for long
	Readers  int // goroutines that read from clients
	Workers  int // goroutines with work that should end soon
	Others   int // other goroutines that are not blocked

	StartOfWorker uintptr // the go statement of one with a request or with work
}

// DGSurveyActivity stops the world for a look at all goroutines but the caller.
func DGSurveyActivity() (a DGActivity) {
	self, now := getg(), nanotime()
	world := stopTheWorld(stwUnknown)
	forEachGRace(func(gp *g) {
		status := readgstatus(gp) &^ _Gscan
		if gp == self || isSystemGoroutine(gp, false) || status != _Gwaiting && status != _Grunnable && status != _Gsyscall && status != _Gpreempted {
			return
		}

		work, isIdle := &gp.dg.work, status == _Gwaiting && gp.dgIsIdle(now)
		switch {
		case work.hasRequest && isIdle:
			a.Waiting++
		case work.hasRequest:
			a.Requests++
			a.StartOfWorker = gp.gopc
		case work.readsClient && status == _Gwaiting:
			a.Readers++
		case isIdle:
		case work.takenAt != 0 && now-work.takenAt < DGLongestWork:
			a.Workers++
			a.StartOfWorker = gp.gopc
		case status != _Gsyscall && (status != _Gwaiting || gp.dg.inside || gp.waitreason.isMutexWait()):
			a.Others++
		}
	})
	startTheWorld(world)
	return a
}

// dgIsIdle reports whether a goroutine that is parked waits for something that may never come.
func (gp *g) dgIsIdle(now int64) bool {
	switch reason := gp.waitreason; {
	case gp.dg.work.awaitsChannel:
		return gp.dg.work.isIdle
	case gp.dg.inside, reason.isMutexWait():
		return false
	case reason == waitReasonSleep:
		return gp.sleepWhen > now+DGLongestWork
	default:
		return dgWaitsForGoroutine(reason)
	}
}
