package runtime

// This file tells which goroutines of a server are still start-up code, and what they are doing. The copy waits for them
// before it joins (copies/first_accept.go), and reports what they change in the state afterwards (copies/late_start.go).
//
// Start-up code is the main goroutine, and each goroutine that start-up code starts. A goroutine stops being start-up code
// when it gets a client, or turns out to run a loop. Once the copy has joined, one other than the main goroutine also
// stops when a channel or a condition gives it work. The main goroutine often waits at a channel for another part of the
// start-up, so that does not count for it.

import (
	"internal/runtime/atomic"
	"internal/stringslite"
	"unsafe"
)

// A DGPace says how likely start-up code is to continue by itself. Greater values are more likely.
type DGPace uint8

// The paces.
const (
	DGRests  DGPace = iota // it waits for clients, for a signal or for work
	DGDozes                // it waits briefly for the clock, as periodic work also does
	DGAwaits               // it waits for the kernel, a lock or another program, perhaps for ever
	DGRuns
)

const (
	// dgLongestPause is the longest sleep of the main goroutine that counts as running.
	dgLongestPause = 3e9

	// dgMostWaits is the number of waits and changes after the join that shows a loop. It bounds the cost of watching.
	dgMostWaits = 1000
)

// dgStartUp is a part of g. Only its own goroutine writes it, once that has begun.
type dgStartUp struct {
	isUnderWay, isMain bool
	awaitsClients      bool // it is in an Accept, or waits for the join
	hasReadDialled     bool // it has read from a connection that the program has dialled

	pace   DGPace  // of its latest sleep or receive
	events uint16  // its waits and changes since the join
	place  uintptr // a hash of the callers of its latest wait

	change unsafe.Pointer // the upper half's record of what it has changed since that wait, or nil
}

var dgStartUps struct {
	hasClients atomic.Bool
	areOver    atomic.Bool // a signal has asked the program to end
}

// DGBeginStartUp is called by the main goroutine.
func DGBeginStartUp() { getg().dg.startUp = dgStartUp{isUnderWay: true, isMain: true} }

// dgStartsUp reports whether the goroutine runs start-up code of the program.
func (gp *g) dgStartsUp() bool { return gp.dg.startUp.isUnderWay && !gp.dg.inside }

// dgPassStartUp follows the go statement at pc, before the new goroutine can run.
func dgPassStartUp(parent, started *g, pc uintptr) {
	if parent.dgStartsUp() && !dgIsOfExchange(pc) && !stringslite.HasPrefix(funcname(findfunc(pc)), "os/signal.") {
		started.dg.startUp.isUnderWay = true
	}
}

// DGChangeOfStartUp follows a change of the state. If the goroutine is start-up code, it returns the place of the upper
// half's record, which DGCopies.ReportLateStart gets unless the change turns out to be part of a loop. Else it returns nil.
func DGChangeOfStartUp() *unsafe.Pointer {
	gp := getg()
	s := &gp.dg.startUp
	if !s.isUnderWay || s.events >= dgMostWaits || DGAwaitsJoin.Load() || gp.dg.hold.Paying != nil {
		return nil
	}
	s.events++
	return &s.change
}

// DGStartsUp reports whether the calling goroutine is start-up code.
func DGStartsUp() bool { return getg().dg.startUp.isUnderWay }

// DGHasHadClients reports whether any client has come.
func DGHasHadClients() bool { return dgStartUps.hasClients.Load() }

// beginWait precedes a wait of start-up code. A goroutine that has changed the state and waits where it waited before runs
// a loop, as a janitor does. One that waits elsewhere has moved on, so its change was part of the start-up.
//
// Reads from sockets are no such waits: a loader and a consumer of messages both repeat them.
func (s *dgStartUp) beginWait(pace DGPace) {
	hasJoined := !DGAwaitsJoin.Load()
	if hasJoined && s.events < dgMostWaits {
		s.events++
	} else if hasJoined && s.change == nil {
		s.end()
		return
	}

	place, isOfExchange := dgPlaceOfWait()
	if isOfExchange && !s.awaitsClients {
		s.pace = DGAwaits
		return
	}

	// The main goroutine may be polling, or may sleep for ever in small steps.
	isRepeated := place == s.place
	if s.place, s.pace = place, pace; isRepeated && pace == DGRuns {
		s.pace = DGAwaits
	}

	if s.change != nil && isRepeated {
		s.end()
	}
	s.reportChange()
}

// dgPlaceOfWait returns a hash of the innermost callers, and reports whether one of them talks to another program. It leaves
// out the runtime's own frames, since a receive calls itself again when its channel becomes shared.
func dgPlaceOfWait() (place uintptr, isOfExchange bool) {
	var pcs [24]uintptr
	left := len(pcs) / 2
	for _, pc := range pcs[:callers(1, pcs[:])] {
		if left > 0 && !stringslite.HasPrefix(funcname(findfunc(pc)), "runtime.") {
			place, isOfExchange = place*31+pc, isOfExchange || dgIsOfExchange(pc)
			left--
		}
	}
	return place, isOfExchange
}

func (s *dgStartUp) reportChange() {
	if change := s.change; change != nil && !dgStartUps.areOver.Load() && dgCanBlock() {
		s.change = nil
		DGCopies.ReportLateStart(change)
	}
}

func (s *dgStartUp) end() { s.isUnderWay, s.change = false, nil }

// paceOfSleep returns the pace of a wait for the clock.
func (s *dgStartUp) paceOfSleep(duration int64) DGPace {
	switch {
	case s.isMain && duration <= dgLongestPause:
		return DGRuns
	case duration <= DGLongestWork:
		return DGDozes
	}
	return DGRests
}

// dgBeforeSleepOfStartUp precedes a time.Sleep.
func dgBeforeSleepOfStartUp(duration int64) {
	gp := getg()
	if !gp.dgStartsUp() {
		return
	}

	s := &gp.dg.startUp
	gp.dgEndStepOfStartUp()
	if s.beginWait(s.paceOfSleep(duration)); s.pace == DGRests && !s.isMain {
		s.end()
	}
}

// dgBeforeWaitOfStartUp precedes a wait that only another goroutine can end.
func dgBeforeWaitOfStartUp() {
	if gp := getg(); gp.dgStartsUp() {
		gp.dgEndStepOfStartUp()
		gp.dg.startUp.beginWait(DGRests)
	}
}

// dgEndStepOfStartUp precedes a wait, which may last for ever. A change is noted only when its step ends.
func (gp *g) dgEndStepOfStartUp() {
	if !gp.dgIsInTurn() {
		DGEndStepOutsideSection()
	}
	dgEndTurn()
}

// dgAfterWaitOfStartUp follows such a wait at a wait group, or else at a condition.
func dgAfterWaitOfStartUp(isOfGroup bool) {
	switch gp := getg(); {
	case !gp.dgStartsUp():
	case isOfGroup:
		gp.dg.startUp.afterRelease()
	default:
		gp.dg.startUp.takeWork()
	}
}

// beforeReceive precedes an operation that may block at one of some receives.
func (s *dgStartUp) beforeReceive(receives []scase) {
	pace := DGRests
	for _, receive := range receives {
		switch c := receive.c; {
		case c == nil || !c.dgOfTimer:
		case c.timer == nil: // in a module older than Go 1.23, nothing leads to the timer
			if s.isMain {
				pace = max(pace, DGAwaits)
			}
		default:
			c.timer.lock()
			when, period := c.timer.when, c.timer.period
			c.timer.unlock()
			if period == 0 && when != 0 {
				pace = max(pace, s.paceOfSleep(when-nanotime()))
			}
		}
	}
	s.beginWait(pace)
}

// afterReceive follows a receive, which has found a value or else a closed channel.
func (s *dgStartUp) afterReceive(c *hchan, hasValue bool) {
	switch {
	case s.pace == DGAwaits, s.pace == DGDozes && c.dgOfTimer:
	case !s.isMain && s.change == nil && (c.dgOfTimer || hasValue && c.dgIsShared()):
		s.end() // periodic work must not delay the join, and a stored value may arrive before its end
	case hasValue:
		s.takeWork()
	default:
		s.afterRelease()
	}
}

// afterRelease follows a wait at a wait group or a closed channel. Before the first client, only another part of the
// start-up can have ended that.
func (s *dgStartUp) afterRelease() {
	if dgStartUps.hasClients.Load() {
		s.takeWork()
	}
}

// takeWork keeps a goroutine that has yet to report a change, since it has not waited for this work.
func (s *dgStartUp) takeWork() {
	if !s.isMain && s.change == nil && !DGAwaitsJoin.Load() {
		s.end()
	}
}

// DGBeforeClients precedes a wait for clients, and DGAfterClients must follow.
func DGBeforeClients() {
	getg().dgNoteNewWork()
	DGAwaitsClients(true)
	dgBeforeWaitOfStartUp()
}

// DGAwaitsClients says whether the goroutine only waits until the copy can serve.
func DGAwaitsClients(awaits bool) { getg().dg.startUp.awaitsClients = awaits }

// DGAfterClients follows a wait for clients. A goroutine whose socket was closed has served too.
func DGAfterClients(hasClient, isClosed bool) {
	DGAwaitsClients(false)
	if hasClient && !dgStartUps.hasClients.Load() {
		dgStartUps.hasClients.Store(true)
	}
	if hasClient || isClosed {
		getg().dg.startUp.end()
	}
}

// DGBeforeRead precedes a copy's read from a connection.
func DGBeforeRead(isDialled bool) {
	gp := getg()
	if gp.dg.startUp.hasReadDialled = isDialled; isDialled {
		gp.dgNoteOtherWait()
	} else {
		gp.dgNoteNewWork()
	}
}

// DGSurveyStartUp stops the world, and returns the greatest pace of all start-up code but the caller, and the pace of the
// main goroutine.
func DGSurveyStartUp() (all, ofMain DGPace) {
	self := getg()
	world := stopTheWorld(stwUnknown)
	forEachGRace(func(gp *g) {
		if gp == self || !gp.dg.startUp.isUnderWay {
			return
		}
		pace := gp.dgPace()
		if all = max(all, pace); gp.dg.startUp.isMain {
			ofMain = pace
		}
	})
	startTheWorld(world)
	return all, ofMain
}

func (gp *g) dgPace() DGPace {
	s := &gp.dg.startUp
	switch status, reason := readgstatus(gp)&^_Gscan, gp.waitreason; {
	case s.awaitsClients, status == _Gdead:
		return DGRests
	case status == _Gsyscall:
		return DGAwaits
	case status != _Gwaiting, gp.dg.inside:
		return DGRuns
	case reason == waitReasonIOWait, reason.isMutexWait():
		return DGAwaits
	case reason == waitReasonSleep, reason == waitReasonSelect, reason == waitReasonChanReceive:
		return s.pace
	case dgWaitsForGoroutine(reason):
		return DGRests
	}
	return DGRuns // it waits for the collector
}

// DGEachOpenExchange visits the goroutines that show what a frozen copy keeps open at another program: start-up code that
// reads from a connection which it has dialled, and the watchers of transactions of database/sql. pc is the go statement,
// or 0 for the main goroutine.
func DGEachOpenExchange(visit func(pc uintptr, isTransaction bool)) {
	forEachGRace(func(gp *g) {
		switch s := &gp.dg.startUp; {
		case readgstatus(gp)&^_Gscan != _Gwaiting:
		case funcname(findfunc(gp.gopc)) == "database/sql.(*DB).beginDC":
			visit(gp.gopc, true)
		case s.isUnderWay && s.hasReadDialled && !s.awaitsClients && gp.waitreason == waitReasonIOWait:
			visit(gp.gopc, false)
		}
	})
}
