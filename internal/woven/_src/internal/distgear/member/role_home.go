package member

// This file has the role of home: the process of a run that runs main, greets the members, keeps the paged maps,
// and takes in the goroutines of members that are gone.

import (
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

type homeRole struct {
	partOfRun
	runsMain
}

// configure applies the launcher's settings. The program begins when the awaited members have come.
func (homeRole) configure() {
	atHome = true
	modes := runtime.DGSetting(protocol.EnvModes)
	settings.configure(modes, runtime.DGSetting(protocol.EnvHome), runtime.DGSetting(protocol.EnvSpread), runtime.DGSetting(protocol.EnvRepeat))
	Paging.ConfigureAtHome()
	lazyArrays.askFor(lazyAtHome)
	rememberUmask()
	watchDescriptors()
	watchForUnusedMembers(modes)
	usage.reportAtExit()
	loads.measure(runtime.DGNow())

	beginning.awaited = runtime.DGNumberSetting(protocol.EnvMembers) + 1
	beginning.countArrival()
}

func (r homeRole) handle(m protocol.Message) {
	switch m.Kind {
	case protocol.Joined:
		moves.welcome(m.Process)
		greet(m.Process)
	case protocol.Idle:
		// This comes first, because the last awaited member lets the program begin.
		if m.Process != self {
			runtime.DGSetHasMembers(true)
		}
		r.partOfRun.handle(&m)
	case protocol.Start:
		for i := range m.Starts {
			AddNews()
			admit(&m.Starts[i], (*task).arriveAtHome)
		}
	case protocol.Left:
		r.handleLeft(m.Process)
	case protocol.End:
		renewLastWords()
		usage.reportAtEnd()
		r.exitAsTold(&m)
	default:
		r.partOfRun.handle(&m)
	}
}

func (homeRole) handleLeft(member uint32) {
	peers.reportLoss(member)
	collection.stopAwaiting(member)
	noteLeft(member)
	runtime.DGSetHasMembers(len(peers.ready) > 0)
	if survival.enabled {
		losses.awaitSettlement(member)
	}
	if CloseFilesOf != nil {
		go CloseFilesOf(member)
	}
}

func (homeRole) serve(m moment, onLink bool) {
	if onLink {
		usage.reportIfDue(m.now)
		Paging.Serve(m.now)
	}
	collection.advance(m.now)

	// Goroutines, offers and tokens leave in the commit, so they are chosen before it.
	if onLink {
		m.someIdle, m.allIdle = runtime.DGIdle()
		placeWaitingTasks(&m)
		reviewRest(m)
		visitors.review(m.now)
		balance(m)
	}
	if len(losses.orphans) > 0 {
		losses.placeOrphans()
	}
	channels.makeOffers(m)
	tokens.releaseDue(m)

	postponeCostlyCommit(m)
	if commitIsDue(m) {
		before, isForced := table.made, schedule.isUrgent()
		commit()
		schedule.committedAt = m.now
		if !isForced {
			schedule.latestCost = placement.CostOfSharing(int64(table.made-before), 0)
		}
	}

	tokens.request()
	if onLink {
		announceIdleness(m)
		twins.dropUnused(m.now)
	}
}

func (homeRole) check() { checkPaging() }

func (homeRole) adviceOnMisplaced(*task) string { return adviceOnMaker }

const adviceOnMaker = "keep the goroutine that made it at home, with -home"
