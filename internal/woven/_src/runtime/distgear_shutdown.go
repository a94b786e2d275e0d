package runtime

// This file watches the goroutines of a copy whose shutdown is its own, for copies/shutdown.go. It holds the signal
// back, tells whether goroutines still have work that the copy has accepted, and knows which of them are shutdown code.
//
// Shutdown code is the goroutine that delivers the signal, and every goroutine that learns of it: one that shutdown code
// starts, or that finds a channel or socket which it has closed, a value which it has sent, or a wait group or condition
// which it has released. A worker that receives the rest of a closed queue is none until that is empty.
//
// A goroutine may also learn of the signal by a flag, which nothing shows. So if the drain has left no work, every
// goroutine that has never had any counts as shutdown code too.

import (
	"internal/runtime/atomic"
	"internal/stringslite"
	"unsafe"
)

// DGOwnsShutdown is set before any package is initialised.
var DGOwnsShutdown bool

// The phases of a copy's end, in their order.
const (
	dgServing = iota
	dgDraining
	dgSignalled // the program has got the signal
)

var dgShutdown struct {
	phase     atomic.Uint32
	signal    atomic.Uint32 // the one that is held back
	isHurried atomic.Bool   // a second has come

	endsOnQuit atomic.Bool // the program takes SIGQUIT like SIGTERM
	isDrained  atomic.Bool // the program has got the signal, and no goroutine had work then

	hasClients atomic.Bool
	newcomers  atomic.Int32
	clock      atomic.Int64 // nanotime, as of the link's latest turn

	// released has the wait groups and conditions that shutdown code has released, by a hash of their addresses.
	released [256]atomic.Pointer[dgReleased]
}

type dgReleased struct {
	address uintptr // a pointer would keep the wait group off its goroutine's stack
	next    *dgReleased
}

// dgWork is a part of g.
type dgWork struct {
	// takenAt is when the goroutine last took up work: a request, a value from a channel, or its own start. Only what
	// follows the join counts, and of starts only those behind the first client.
	takenAt int64
	sleeps  uint8 // since then, up to two

	hasHadWork    bool // or input from a socket that it has dialled, which may have been work
	shutsDown     bool
	awaitsChannel bool // it is in an operation on channels that may block
	isIdle        bool // that operation waits for more work, and not for a part of the present one
	readsClient   bool
	hasRequest    bool // it runs a handler of package net/http, which is to answer soon
	mayPoll       bool // that request may wait for news without end

	requests uint32 // counts the handlers of package net/http that it has run

	trail dgTrail
}

// The bits of hchan.dgKind. They are constant.
const (
	dgOfExchange = 1 << iota // the standard library has made it for a request to the outside
	dgFiresSoon              // it belongs to a timer that was to fire once, within DGLongestWork
)

// DGLongestWork is how long after its beginning a goroutine's work is no longer expected to end. dgLongestSleeps is that
// for one which sleeps again and again, as a janitor does.
const DGLongestWork, dgLongestSleeps = 10e9, 1.5e9

// DGAsksToEnd reports whether a signal begins the program's shutdown.
//
//go:nowritebarrierrec
func DGAsksToEnd(signal uint32) bool {
	const sigterm = 15
	return signal == sigterm || signal == _SIGINT || signal == _SIGQUIT && dgShutdown.endsOnQuit.Load()
}

// DGEndOnQuit follows the program's request for SIGQUIT and SIGTERM on one channel.
func DGEndOnQuit() { dgShutdown.endsOnQuit.Store(DGOwnsShutdown) }

// dgHoldsBack runs in the signal handler, and reports whether the signal is dealt with.
//
//go:nowritebarrierrec
func dgHoldsBack(signal uint32) bool {
	s := &dgShutdown
	if !DGOwnsShutdown || !DGAsksToEnd(signal) || s.phase.Load() == dgSignalled {
		return false
	}
	if !s.signal.CompareAndSwap(0, signal) {
		s.isHurried.Store(true)
	}
	return true
}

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
func DGDeliverSignal(isDrained bool) int {
	signal := dgShutdown.signal.Load()
	dgShutdown.isDrained.Store(isDrained)
	dgShutdown.phase.Store(dgSignalled)
	raiseproc(signal)
	return int(signal)
}

// DGSetShutsDown says whether the goroutine is shutdown code. None is before the program has got the signal.
func DGSetShutsDown(shutsDown bool) {
	getg().dg.work.shutsDown = shutsDown && dgShutdown.phase.Load() == dgSignalled
}

// DGShutsDown reports whether the goroutine is shutdown code.
func DGShutsDown() bool { return getg().dg.work.isOfShutdown() }

func (w *dgWork) isOfShutdown() bool {
	return w.shutsDown || !w.hasHadWork && dgShutdown.isDrained.Load()
}

// DGHasLearntOfSignal reports whether the goroutine is shutdown code for certain. Only such code makes more of it.
func DGHasLearntOfSignal() bool { return getg().dg.work.shutsDown }

// DGNoteClient follows the arrival of a client, or the join of a program that cannot have any.
func DGNoteClient() {
	if !dgShutdown.hasClients.Load() {
		dgShutdown.hasClients.Store(true)
	}
}

func (w *dgWork) take() {
	if !DGAwaitsJoin.Load() {
		w.takenAt, w.sleeps, w.hasHadWork = dgShutdown.clock.Load(), 0, true
	}
}

func dgNoteSleep() {
	if gp := getg(); DGOwnsShutdown && !gp.dg.inside && gp.dg.work.sleeps < 2 {
		gp.dg.work.sleeps++
	}
}

// DGNoteInput precedes a read from a socket that the program has dialled.
func DGNoteInput() {
	if !DGAwaitsJoin.Load() && !DGShutsDown() {
		getg().dg.work.hasHadWork = true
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

// DGSetHasRequest says whether the goroutine owes the answer to an HTTP request, and whether that may only wait for news.
func DGSetHasRequest(has, mayPoll bool) {
	work := &getg().dg.work
	work.hasRequest, work.mayPoll = has, mayPoll
	if has {
		work.requests++
	}
}

// DGCountNewcomers changes the number of HTTP connections that have yet to bring a request.
func DGCountNewcomers(change int32) { dgShutdown.newcomers.Add(change) }

// DGEndWork precedes a wait for further clients.
func DGEndWork() { getg().dg.work.takenAt = 0 }

// dgNoteStart follows the go statement at pc, before the new goroutine can run.
func dgNoteStart(parent, started *g, pc uintptr) {
	started.dg.work.shutsDown = parent.dg.work.shutsDown && !parent.dg.inside
	if dgShutdown.hasClients.Load() && !parent.dg.inside && !parent.dg.work.isOfShutdown() && !dgIsOfExchange(pc) {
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
	// A stage that waits to send needs no waiting for: its receiver has work itself, or will never come.
	awaitsWork, awaitsPart := false, false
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
	case work.isOfShutdown() && !c.dgIsShared(): // it collects the results of those that it has stopped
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

// dgFindReleased returns the list for the address of a wait group or condition, and reports whether that has it.
func dgFindReleased(address unsafe.Pointer) (list *atomic.Pointer[dgReleased], found bool) {
	list = &dgShutdown.released[uint32(uintptr(address))*0x9e3779b1>>24]
	r := list.Load()
	for r != nil && r.address != uintptr(address) {
		r = r.next
	}
	return list, r != nil
}

// dgNoteRelease precedes what may end the waits at a wait group or condition.
func dgNoteRelease(address unsafe.Pointer) {
	if !DGHasLearntOfSignal() {
		return
	}

	if list, found := dgFindReleased(address); !found {
		r := &dgReleased{uintptr(address), list.Load()}
		for !list.CompareAndSwap(r.next, r) {
			r.next = list.Load()
		}
	}
}

// dgNoteEndOfWait follows such a wait.
func dgNoteEndOfWait(address unsafe.Pointer) {
	if !DGOwnsShutdown {
		return
	}
	if _, found := dgFindReleased(address); found {
		DGSetShutsDown(true)
	}
}

// A DGActivity is what the goroutines of a draining copy are doing.
type DGActivity struct {
	Requests   int // HTTP requests that are going to be answered
	Waiting    int // those that may be waiting for news
	Newcomers  int // connections whose first request is still to come
	Readers    int // goroutines that read from clients
	Workers    int // goroutines with work that should end soon
	Earlier    int // those of them that have taken it up before a given time
	Stragglers int // goroutines that are still at much older work, or were never meant to end
	Others     int // other goroutines that are not blocked

	StartOfWorker uintptr // the go statement of one with a request or with work
}

// DGSurveyActivity stops the world for a look at all goroutines but the caller.
func DGSurveyActivity(earlierThan int64) (a DGActivity) {
	self, now := getg(), nanotime()
	world := stopTheWorld(stwUnknown)
	a.Newcomers = int(dgShutdown.newcomers.Load())
	forEachGRace(func(gp *g) {
		status := readgstatus(gp) &^ _Gscan
		if gp == self || isSystemGoroutine(gp, false) || status != _Gwaiting && status != _Grunnable && status != _Gsyscall && status != _Gpreempted {
			return
		}

		work, isIdle := &gp.dg.work, status == _Gwaiting && gp.dgIsIdle(now)
		age := now - work.takenAt
		isOverdue := age > DGLongestWork || work.sleeps == 2 && age > dgLongestSleeps
		switch {
		case work.mayPoll && (isIdle || work.sleeps == 2 && isOverdue):
			a.Waiting++
		case work.hasRequest:
			a.Requests++
			a.StartOfWorker = gp.gopc
		case work.readsClient && status == _Gwaiting:
			a.Readers++
		case isIdle:
		case work.takenAt != 0 && !isOverdue:
			a.Workers++
			a.Earlier += bool2int(work.takenAt < earlierThan)
			a.StartOfWorker = gp.gopc
		case status != _Gsyscall && (status != _Gwaiting || gp.dg.inside || gp.waitreason.isMutexWait()):
			a.Others++
			a.Stragglers += bool2int(work.takenAt != 0)
		case work.takenAt != 0:
			a.Stragglers++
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
