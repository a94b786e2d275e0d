package member

// This file lets go of the shared objects that this process no longer reaches. Package pacer says when,
// survey.go finds them, and drop.go of the hub's package heap has the other side. An object that the process
// no longer holds becomes private, and Go's collector does the rest, finalizers included.

import (
	"internal/distgear/lite"
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"runtime"
)

// overhead is roughly what an object or an entry of a map takes beside its content, in bytes.
const overhead = 128

// The stages of a collection, in their order. The process goes on working in all of them.
const (
	notCollecting   = iota
	awaitingMembers // to give back the entries of paged maps: see paging/gate.go
	announced       // the hub is to confirm that it notes what it names
	surveying       // until a commit has the result
	dropping        // the hub is to say which objects the process no longer holds
	reclaiming      // the hub is to say which have become home's own again
	answered        // the survey's goroutine has yet to end
)

// What follows ofCollection.
const (
	collectionWanted byte = iota // to all: the program has called runtime.GC
	collectionDone               // to home: the sender has let go of the entries that were recalled
)

// A collectionState is the process's one collection. Its stage only advances, and then returns to notCollecting. awaited is
// empty but in awaitingMembers, and dropped and freed are empty between two updates.
type collectionState struct {
	stage   int
	pace    pacer.Collections
	awaited []uint32 // the members, in awaitingMembers

	// Why the next collection is due, and why this one was.
	next, present struct{ requested, recalled bool }
	hasShed       bool // lazy maps have forgotten entries since the last one began

	dropped, freed []uint64 // what the hub has listed so far
	finalizable    []uint64 // what the last drop has kept, and a finalizer may wait for

	completed              uint64
	lastFreed, bytesOfLast uint64
}

var collection collectionState

// fillUsage fills in what home knows of its shared objects. Bytes leaves out the content of maps and
// channels, and short strings.
func (c *collectionState) fillUsage(u *protocol.Usage) {
	u.Objects = uint64(table.count())
	u.Bytes = table.bytes
	u.Collections = c.completed
	u.LastCollection = uint64(c.pace.Took())
	u.LastFreed = c.lastFreed
}

// Collect is called by runtime.GC. It asks all processes for a collection, and waits for none. At home it
// evicts first, and does wait for that.
func (upperHalf) Collect() {
	lock()
	defer unlock()

	Paging.BeforeRequestedCollection()
	if table.hasVariables {
		beginNote(ofCollection, collectionWanted)
		endNoteToAll(&draft.channels)
		commitWhenIdle(soon)
		collection.next.requested = true
		wakeAt(runtime.DGNow())
	}
}

func (c *collectionState) applyNote(from uint32, kind byte) {
	if kind == collectionWanted {
		c.next.requested = table.hasVariables
	} else {
		c.stopAwaiting(from)
	}
}

func (c *collectionState) stopAwaiting(member uint32) { c.awaited = lite.Without(c.awaited, member) }

// noteGrowth counts an object or an entry that has become shared.
func noteGrowth(bytes uintptr) { collection.pace.Grow(int64(bytes) + overhead) }

func (c *collectionState) isDue(now int64) bool {
	switch {
	case c.next.recalled, c.hasShed:
		return true
	case !table.hasVariables:
		return false // no goroutine has travelled, so nothing is shared
	case Paging.NeedsCollection(c.pace.Growth()):
		return true
	}

	live, percent := runtime.DGCollectorState()
	due, askAgainAt := c.pace.IsDue(now, pacer.Heap{Live: live, Percent: percent, Cycles: runtime.DGCycles()}, c.next.requested)
	if askAgainAt != 0 {
		wakeAt(askAgainAt)
	}
	return due
}

// advance is a part of service.
func (c *collectionState) advance(now int64) {
	if Paging.IsEvicting() {
		return // it needs the residents, and calls service when it has ended
	}

	if c.stage == notCollecting && c.isDue(now) {
		c.stage, c.present = awaitingMembers, c.next
		c.next.requested, c.next.recalled, c.hasShed = false, false, false
		c.lastFreed, c.bytesOfLast = 0, 0
		c.pace.Begin(now)
		if awaitsMembers := Paging.BeginCollection(c.present.requested); awaitsMembers {
			c.awaited = append(c.awaited, peers.ready...)
		}
	}
	if c.stage == awaitingMembers && len(c.awaited) == 0 {
		c.stage = announced
		commitRecordsOnly(protocol.Writer{protocol.RecordSurvey})
	}
}

// endDrop applies the hub's answer to a survey.
func (c *collectionState) endDrop(wasOfUse bool) {
	c.letGo(&c.dropped)

	c.stage = answered
	if !wasOfUse {
		c.next.requested, c.next.recalled = true, c.next.recalled || c.present.recalled
		c.present.recalled = false
	} else if Paging.IsHidden() {
		c.stage = reclaiming
	}
	c.endIfAnswered()
}

// endFreeing lets go of the objects that this process has kept until no other reached them.
func (c *collectionState) endFreeing(endsReclaiming bool) {
	c.letGo(&c.freed)
	if endsReclaiming {
		c.stage = answered
		c.endIfAnswered()
	}

	// The other kept objects are plainly held again, and the program may be waiting for their finalizers.
	for _, id := range c.finalizable {
		c.next.requested = c.next.requested || c.present.requested && table.find(id) != nil
	}
}

// letGo makes the objects of a list private, and empties it.
func (c *collectionState) letGo(ids *[]uint64) {
	defer traceCollection("freed", len(*ids), runtime.DGProcessorTime())
	before := table.bytes
	table.free(*ids)
	pruneHoldings()

	c.lastFreed += uint64(len(*ids))
	c.bytesOfLast += before - table.bytes
	*ids = nil
}

func pruneHoldings() {
	if !surveyor.runs && len(table.holdings.objects) > table.count() && table.holdings.prune() {
		runFinalizers()
	}
}

func (c *collectionState) endIfAnswered() {
	if c.stage != answered || surveyor.runs {
		return
	}
	c.stage = notCollecting
	c.completed++
	c.pace.Ended(runtime.DGNow(), runtime.DGCycles())
	live, _ := runtime.DGCollectorState()
	c.pace.Freed(int64(c.bytesOfLast+overhead*c.lastFreed), live)

	endPagedCollection()
	serviceNow()
}

// traceCollection adds a line to those of GODEBUG=gctrace=1, on home's standard error.
func traceCollection(verb string, objects int, since int64) {
	if !runtime.DGTracesCollector() {
		return
	}
	took := int(runtime.DGProcessorTime()-since) / microsecond
	writeTrace(verb + " " + lite.Decimal(objects) + " shared objects in " + lite.Decimal(took) + " us cpu")
}

// TracePause adds such a line for a time in which operations on paged maps had to wait.
func TracePause(reason string, since int64) {
	if runtime.DGTracesCollector() {
		writeTrace("paused paged maps for " + lite.Decimal(int(runtime.DGNow()-since)/microsecond) + " us to " + reason)
	}
}

func writeTrace(event string) { role.trace("distgear: " + describeProcess(self) + " " + event + "\n") }
