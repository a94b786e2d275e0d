package member

// This file connects package placement, which decides where goroutines run, with the process: it
// gives the placer what it must know, and does what the placer decides. None of it releases the lock.

import (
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
	here := placement.Situation{Leaving: leaving, Serial: runtime.DGChoseOneProcessor(), Others: others}
	placer.Place(placementHost{}, &t.site.Site, t, here)
}

// placeWaitingTasks runs on the link's goroutine. The moment is no longer idle if a task has got the
// idle processor.
func placeWaitingTasks(m *moment) {
	if !placer.HasWaiting() {
		return
	}
	at := placement.Moment{Now: m.now, Leaving: leaving, SomeIdle: m.someIdle, AllIdle: m.allIdle}
	placer.PlaceWaiting(placementHost{}, &at)
	m.someIdle, m.allIdle = at.SomeIdle, at.AllIdle
}

// Measure is a part of placement.Goroutine. The goroutine updates its numbers without the lock, so
// they may not fit together; they only guide placement.
func (t *task) Measure() placement.Measurement {
	return placement.Measurement{Worked: t.Worked, WorkingSince: t.WorkingSince, Syncs: t.Syncs / runtime.DGFullSync, Done: t.done}
}

// Sleeps is a part of placement.Goroutine. The runtime uses the g of a finished task for others.
func (t *task) Sleeps() bool { return !t.done && t.DGTask.Sleeps() }

func (t *task) IsGuest() bool { return t.guest }

// placementHost implements placement.Process. Every placement.Goroutine is a *task.
type placementHost struct{}

func (placementHost) Now() int64      { return runtime.DGNow() }
func (placementHost) Processors() int { return runtime.DGProcessors() }
func (placementHost) WakeAt(at int64) { wakeAt(at) }
func (placementHost) WakeWhenIdle()   { runtime.DGWakeLinkWhen(runtime.DGSomeIdle) }

func (placementHost) Start(g placement.Goroutine, measure bool) { g.(*task).start(measure) }

// Send lets tasks depart with the next commit, until it finds an anchor in one.
func (placementHost) Send(to uint32, goroutines []placement.Goroutine) (sent int) {
	serviceNow()

	// Siblings lead to the same objects, so they share one search.
	var search anchorSearch
	for _, g := range goroutines {
		t := g.(*task)
		if !t.mayTravel(&search) {
			break
		}
		if settings.explain {
			explain(t.site.name + " runs in other processes")
		}
		t.departTo(to)
		sent++
	}
	return sent
}

func (placementHost) ExplainChatty(g placement.Goroutine) {
	if settings.explain {
		explain(g.(*task).site.whyChatty())
	}
}

// noteIdle records that a process with so many processors asks for goroutines, or with 0 that it no
// longer does. A new member's first such message shows that it is ready.
func noteIdle(process uint32, processors int) {
	placer.NoteIdle(process, processors)
	noteReady(process)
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
		send(&protocol.Message{Kind: protocol.Idle})
	case m.someIdle:
		saidIdle = true
		send(&protocol.Message{Kind: protocol.Idle, Count: uint64(runtime.DGProcessors())})
	default:
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}
