package member

// This file has the role of a copy of a server. It runs main and keeps its goroutines, so it needs no placement, no
// survival and no paging. All that only a copy does is in package copies, behind the interfaces of boundary.go.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

type copyRole struct {
	runsMain
	server   Server
	hasBegun bool // the program has

	// message is the one that the server is handling. As a local variable it would be allocated.
	message protocol.Message
}

// sharedPackages leaves out the standard library, which each copy has for itself.
func (*copyRole) sharedPackages(all []*runtime.DGPackage) (shared []*runtime.DGPackage) {
	for _, p := range all {
		if p.IsOfProgram() {
			shared = append(shared, p)
		}
	}
	return shared
}

// configure takes one mode only. The others are about members.
func (r *copyRole) configure() {
	settings.verify = lite.Contains(lite.SplitList(runtime.DGSetting(protocol.EnvModes)), protocol.ModeVerify)
	runtime.DGSteps = true
	openRuntime()
	runtime.DGProcess = protocol.Home // which it is to the standard library
	r.server.Configure(self, homebound.reason)
}

func (r *copyRole) handle(m protocol.Message) {
	switch {
	case m.Kind == protocol.Sync && m.Count == 0:
		link.endWaitForHub()
	case m.Kind == protocol.Left:
		forgetWaitersOf(m.Process)
		hangs.endedAt[m.Process] = runtime.DGNow()
		r.server.NoteDeparture(m.Process)
	case m.Kind == protocol.AboutPause:
		stillness.handle(&m)
	case m.Kind == protocol.End:
		r.exitAsTold(&m)
	default:
		if m.Kind == protocol.Enter {
			hangs.noteTurn(m.Finished)
		}
		r.message = m
		r.server.Handle(&r.message)
		r.message.Body = nil // it lies in the inbox
	}

	// The names of the program's types depend on the first Names.
	if m.Kind == protocol.Names && !r.hasBegun {
		r.hasBegun = true
		runtime.DGUnpark(&beginning.semaphore)
	}
}

func (r *copyRole) followClock(latest int64) { r.server.FollowClock(latest) }

func (r *copyRole) serve(m moment, onLink bool) {
	if onLink {
		m.someIdle, m.allIdle = runtime.DGIdle()
		twins.dropUnused(m.now)
		r.server.Watch(m.now)
		if stillness.number != 0 {
			stillness.advance(m)
		}
	}
	if retirement.hasBegun {
		schedule.commitAt, schedule.commitWhenIdle = 0, false
		locks.endAttempts(m.now)
		return
	}

	if onLink {
		hangs.review(m.now)
	}

	hasShed := r.server.Shed(collection.stage != notCollecting)
	if hasShed {
		collection.hasShed = true
	}
	collection.advance(m.now)

	// Offers and tokens leave in the commit, so they are chosen before it.
	locks.endAttempts(m.now)
	if !MayCommit() && (len(tokens.recalled)+len(channels.offering) > 0 || statistics.isRecalled) {
		schedule.commitAt = atOnce // so that a hold which lasts is ended
	}
	if MayCommit() || commitIsDue(m) && !turns.holdsCommit(m) {
		channels.makeOffers(m)
		tokens.releaseDue(m)
		statistics.releaseIfDue(m)
		if commitIsDue(m) {
			commit()
		}
	}

	// The hub would ignore a Want that overtook the release of its token.
	if len(draft.message.Releases) == 0 {
		tokens.request()
	}
}

func (r *copyRole) check() { r.server.Check() }

func (*copyRole) sharesSurroundings() bool { return false }

// adviceOnMisplaced does not name own. In data such a field would be zero in this copy, and a receive from it would
// wait for ever.
func (*copyRole) adviceOnMisplaced(*task) string {
	return "no setting shares that: store what it is made from, such as a deadline, and make it in the copy that uses it"
}
