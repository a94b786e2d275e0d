package member

// This file has the role of a copy of a server. It runs main and keeps its goroutines, so it needs no placement, no
// survival and no paging.

import (
	"internal/distgear/protocol"
	"runtime"
)

type copyRole struct{ runsMain }

func init() {
	if runtime.DGIsCopy {
		role = copyRole{}
	}
}

// configure takes one mode only. The others are about members.
func (copyRole) configure() {
	settings.verify = contains(splitList(runtime.DGSetting(protocol.EnvModes)), protocol.ModeVerify)
	runtime.DGSteps = true
	openRuntime()
	runtime.DGProcess = protocol.Home // which it is to the standard library
	configureCopy()
}

func (r copyRole) handle(m protocol.Message) {
	switch m.Kind {
	case protocol.Names:
		handleNames(&m)
	case protocol.Enter:
		beginTurn(m.Body)
	case protocol.Lease:
		renewLease(&m)
	case protocol.Sync:
		if m.Count == 0 {
			link.endWaitForHub()
			return
		}
		answers.confirmed = m.Count
		releaseAnswers()
	case protocol.Left:
		forgetWaitersOf(m.Process)
	case protocol.End:
		r.exitAsTold(&m)
	}
}

func (copyRole) followClock(latest int64) { followOtherClock(latest) }

func (copyRole) serve(m moment, onLink bool) {
	if onLink {
		m.someIdle, m.allIdle = runtime.DGIdle()
		dropUnusedTwins(m.now)
		sayIfClockWasSet()
		sayIfOverdue(m.now)
	}
	shedEntries()
	advanceCollection(m.now)

	// Offers and tokens leave in the commit, so they are chosen before it.
	endAttempts(m.now)
	makeOffers(m)
	releaseTokens(m)
	if commitIsDue(m) {
		commit()
	}
	requestTokens()
}

func (copyRole) check() {}

func (copyRole) sharesSurroundings() bool { return false }

// adviceOnMisplaced does not name own. In data such a field would be zero in this copy, and a receive from it would
// wait for ever.
func (copyRole) adviceOnMisplaced(*task) string {
	return "no setting shares that: store what it is made from, such as a deadline, and make it in the copy that uses it"
}
