package member

// This file connects package placement, which decides where goroutines run, with the process: it
// gives the placer what it must know, and does what the placer decides. None of it releases the lock.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

// Package placement cannot import the protocol, so it has the number of home a second time.
var _ [placement.Home]byte = [protocol.Home]byte{}

var (
	placer placement.Placer

	// saidIdle is set while the hub takes this process for idle. The hub forgets that when it sends a
	// goroutine.
	saidIdle bool
)

// place starts a task, sends it away, or lets it wait for placeWaitingTasks.
func (t *task) place() {
	// A goroutine that has begun cannot wait. One that may kill its process must not, or another could get it.
	if t.run == nil && leaving {
		t.departTo(anyProcess)
		return
	}
	if t.isVisitor() {
		visitors.admit(t)
		return
	}
	isSuspect := t.weight != 0
	if isSuspect {
		t.site.NoteHeavyJob(t, t.weight)
		t.weight = 0
	}
	if t.run == nil || isSuspect || t.losses.Count > 1 && !leaving {
		placer.Resume(placementHost{}, &t.site.Site, t)
		return
	}

	here := placement.Situation{Leaving: leaving, Serial: runtime.DGChoseOneProcessor(), Helps: t.staysWithJob(), Others: peers.ready}
	if !t.first && t.family.mustSurvive() {
		here = placement.Situation{Serial: true} // its departure would expose the family
	}
	placer.Place(placementHost{}, &t.site.Site, t, here)
}

// placeWaitingTasks runs on the link's goroutine. The moment is no longer idle if a task has got the
// idle processor.
func placeWaitingTasks(m *moment) {
	if !placer.HasWaiting() {
		return
	}
	someIdle, allIdle := m.someIdle && !childrenFillProcessors(), m.allIdle && runningChildren == 0
	if holdUps.fillProcessors(m.now) {
		someIdle, allIdle = false, false
	}
	at := placement.Moment{Now: m.now, Leaving: leaving, AtHome: atHome, SomeIdle: someIdle, AllIdle: allIdle, Others: len(peers.ready)}
	placer.PlaceWaiting(placementHost{}, &at)
	if someIdle && !at.SomeIdle {
		m.someIdle, m.allIdle = false, false
	}
}

// Measure is a part of placement.Goroutine.
func (t *task) Measure() placement.Measurement {
	m := placement.Measurement{Worked: t.allWork(), Working: t.needsProcessor(), Done: t.done, Partial: t.isPartial}

	// Early in its life, a goroutine that has used a semaphore would pass for one that only synchronises.
	if t.permit.hasQueued && !t.done && t.site.IsBeforeWork(m.Worked) {
		m.Working = true
	}

	if p := t.Probe; p != nil {
		m.Counted = placement.Counts{
			Work:     p.Work(t.Worked()) + t.children.work() + t.workOfHelpers(),
			Meetings: p.Syncs[runtime.DGMeeting].Count,
			Locks:    p.Syncs[runtime.DGLocking].Count * (runtime.DGSampleCount - t.site.privateLocks) / runtime.DGSampleCount,
		}

		// A member that is apart needs home even for the files that it opens itself.
		if !t.site.privateFiles || anyApart || t.site.usesClient {
			m.Counted.Calls = p.Syncs[runtime.DGCalling].Count
		}
	}
	return m
}

// Sleeps is a part of placement.Goroutine. The runtime uses the g of a finished task for others.
func (t *task) Sleeps() bool {
	return !t.done && t.DGTask.Sleeps() && !t.worksThroughOthers() && !t.isHeldUp()
}

// AwaitsLock is a part of placement.Goroutine.
func (t *task) AwaitsLock() bool { return !t.done && (t.heldUpAt != 0 || t.AwaitsMutex()) }

// needsProcessor reports whether the goroutine, a helper or a child process of it computes or could.
func (t *task) needsProcessor() bool {
	return !t.done && (t.IsWorking() || t.worksThroughOthers() || t.isHeldUp())
}

// longestHoldUp is the time for which a goroutine that waits for a token is taken to need its processor. The first
// goroutines in a member wait for many. If the process took more for that, it would soon have more than it can run.
const longestHoldUp = 100 * millisecond

func (t *task) isHeldUp() bool {
	return t.heldUpAt != 0 && runtime.DGNow() < t.heldUpAt+longestHoldUp || t.AwaitsUpperHalf()
}

// A holdUpCount has the tasks that wait for tokens.
type holdUpCount struct {
	tasks    int
	latestAt int64
}

var holdUps holdUpCount

// note precedes such a wait of the running goroutine, and with the time 0 follows it.
func (h *holdUpCount) note(now int64) {
	t := currentTask()
	if t == nil {
		return
	}

	if t.heldUpAt = now; now != 0 {
		h.tasks, h.latestAt = h.tasks+1, now
	} else {
		h.tasks--
	}
}

// fillProcessors reports whether all idle processors are about to be needed.
func (h *holdUpCount) fillProcessors(now int64) bool {
	return h.tasks >= runtime.DGIdleProcessors() && now < h.latestAt+longestHoldUp
}

func (t *task) IsGuest() bool { return t.guest }

// placementHost implements placement.Process. Every placement.Goroutine is a *task.
type placementHost struct{}

func (placementHost) Now() int64      { return runtime.DGNow() }
func (placementHost) Processors() int { return runtime.DGProcessors() }
func (placementHost) WakeAt(at int64) { wakeAt(at) }

// WakeWhenIdle leaves it to the end of a child process, or to a token, to wake the link while those take all processors.
func (placementHost) WakeWhenIdle() {
	if !childrenFillProcessors() && !holdUps.fillProcessors(runtime.DGNow()) {
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}

func (placementHost) Start(g placement.Goroutine, probe bool) { g.(*task).start(probe) }

// Send lets tasks depart with the next commit, until it finds an anchor in one or the budget is used up.
func (placementHost) Send(to uint32, goroutines []placement.Goroutine, budget int64) (shipped placement.Shipment) {
	serviceNow()

	// Siblings lead to the same objects, so they share one search.
	s := goroutines[0].(*task).site
	s.workOfSiblings = max(s.workOfSiblings, s.WorkOfLightJob())
	search := newSearch(s, placement.LimitOfSearch(budget))
	for _, g := range goroutines {
		t := g.(*task)
		if t.needsMemoryHere(to) {
			break
		}

		complete := search.find(t.run)
		shipped.Search = search.SearchTime()
		if !complete || search.Cost() > budget {
			if !s.AtHome {
				search.noteHeaviest()
				shipped.Lacking, shipped.IsExact = search.Cost(), complete
			}
			break
		}

		explainDeparture(s)
		t.departTo(to)
		shipped.Goroutines++
		shipped.Cost = search.Cost()
		search.budget = budget // to look ahead is of use only for the first
	}
	return shipped
}

// Inspect finds out which of the locks and files that the site's probes use a sibling can reach.
func (placementHost) Inspect(g placement.Goroutine, budget int64) (searchTime int64) {
	t := g.(*task)
	s, search := t.site, newSearch(t.site, budget)
	search.thorough = true
	complete := search.find(t.run)

	s.privateLocks = s.sampleLocks(func(address uintptr) bool { return complete && !search.reaches(address) })
	s.privateFiles = complete && !search.sawFile
	return search.SearchTime()
}

// inspectRunning is Inspect for a site whose goroutines have all begun, so that there is no closure to search. Each process
// has the standard library's variables for itself. Once a sibling has travelled, all that they have in common is shared.
func (s *site) inspectRunning() {
	if verdict, _ := s.Verdict(); verdict != placement.Locking {
		return
	}

	private := s.sampleLocks(func(address uintptr) bool {
		start, index, _ := runtime.DGDescribeAddress(address)
		if start == 0 {
			return image.VariableAt(image.Pointer(uint64(address))) == nil
		}
		return index == 0 && s.HasTravelled()
	})
	s.privateLocks = max(s.privateLocks, private)
}

// sampleLocks returns a value for privateLocks. The latest samples of each probe stand for all its uses of locks.
func (s *site) sampleLocks(isPrivate func(address uintptr) bool) int64 {
	// A member reads a file of home by a descriptor of its own, unless the reads count as calls.
	_, counts := s.Verdict()
	filesAreOwn := counts.Calls == 0

	var private, samples int64
	s.EachProbe(func(g placement.Goroutine) {
		for _, sample := range g.(*task).Probe.Syncs[runtime.DGLocking].Samples() {
			samples++
			if isPrivate(sample.Address) || filesAreOwn && isWithinFile(sample.Address) {
				private++
			}
		}
	})

	return private * runtime.DGSampleCount / max(samples, 1)
}

// noteIdle records that a process with so many processors asks for goroutines, or with 0 that it no
// longer does. A new member's first such message shows that it is ready.
func noteIdle(process uint32, processors int) {
	placer.NoteIdle(process, processors)
	if processors == 0 {
		moves.Forget(process)
	}
	if !lite.Contains(peers.ready, process) {
		moves.LookSoon()
	}
	peers.noteReady(process)
}

// announceIdleness asks for goroutines when a processor has nothing to do, and takes that back when
// the process has enough of its own.
func announceIdleness(m moment) {
	wantsWork := !placer.HasWaiting() && !leaving
	switch {
	case saidIdle == wantsWork:
		// The hub knows already.
	case !wantsWork:
		saidIdle = false
		restartVacancy()
		send(&protocol.Message{Kind: protocol.Idle})
	case childrenFillProcessors():
		// The end of one wakes the link.
	case holdUps.fillProcessors(m.now):
		wakeAt(holdUps.latestAt + longestHoldUp) // unless a token wakes the link before
	case m.someIdle:
		saidIdle = true
		send(&protocol.Message{Kind: protocol.Idle, Count: uint64(runtime.DGProcessors())})
	default:
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}
