package member

// This file frees the shared objects that no process reaches. Home leads a round of three steps:
//
//  1. Every process commits, says that it is quiet, and sends no further commit. Its goroutines go on.
//  2. When a process has heard that from all, no pointer is on its way. It surveys its heap, reports
//     the objects that it does not reach, and commits as usual again.
//  3. Home frees what all have reported. Nothing can lead to such an object again.
//
// A freed object becomes private, and Go's collector does the rest, finalizers included. Home calls
// a round off when a process joins or leaves.

import (
	"internal/distgear/wire"
	"runtime"
	"unsafe"
)

// The steps, as they follow recordCollection.
const (
	stepRequest byte = iota
	stepBegin        // with the processes that take part; home is quiet
	stepQuiet
	stepReport
	stepFree
	stepCallOff
)

type phase uint8

const (
	notCollecting phase = iota
	mustFallQuiet
	quiet
	awaitingReports // at home only
)

const (
	// leastGrowth is how many bytes must have become shared before a round begins, at GOGC=100.
	leastGrowth = 32 << 20

	// overhead is roughly what an object or an entry of a map takes beside its content, in bytes.
	overhead = 128
)

var collection struct {
	phase   phase
	round   uint64
	awaited []uint32 // the processes that are not known to be quiet

	// At home only.
	members   []uint32
	reports   int
	requested bool
	beganAt   int64
	restUntil int64    // for requested rounds, which would otherwise follow each other without a pause
	growth    int64    // bytes shared since the last round began
	lastFreed []uint64 // of these, the hub may still get messages until the next round has ended
}

// Collect is called by runtime.GC.
func (upperHalf) Collect() {
	lock()
	if isHome() {
		collection.requested = true
		wakeAt(runtime.DGNow())
	} else {
		beginStep(stepRequest)
		commitWhenIdle(soon)
	}
	unlock()
}

func noteGrowth(bytes uintptr) { collection.growth += int64(bytes) + overhead }

func collectionIsDue() bool {
	if !isHome() || !image.shared || collection.phase != notCollecting {
		return false
	}

	// The least growth falls steeply with GOGC, so that a small one tries the collection hard.
	live, percent := runtime.DGCollectorState()
	needed := max(live/2-collection.growth, leastGrowth) * percent / 100 * min(percent, 100) / 100
	if percent >= 0 && collection.growth > needed {
		return true
	}

	if collection.requested && runtime.DGNow() < collection.restUntil {
		wakeAt(collection.restUntil)
		return false
	}
	return collection.requested
}

func beginStep(step byte) *wire.Writer {
	w := &draft.collection
	w.Byte(recordCollection)
	w.Byte(step)
	w.Uint(collection.round)
	return w
}

// advanceCollection does this process's next step, and reports whether it must stay quiet.
func advanceCollection(onLink bool) bool {
	c := &collection
	if collectionIsDue() {
		c.round++
		c.phase, c.awaited = mustFallQuiet, append([]uint32{self}, c.members...)
		c.requested, c.growth, c.reports, c.beganAt = false, 0, 0, runtime.DGNow()
		table.each(func(o *object) { o.votes = 0 })
	}

	if c.phase == mustFallQuiet {
		comparisons = 1 << 40 // cool down: an object on a hot card may have to stay
		commit()              // by itself, because the hub sends the goroutines of a commit behind its body
		if isHome() {
			encodeProcesses(beginStep(stepBegin), c.members)
		} else {
			beginStep(stepQuiet)
		}
		send(&wire.Message{Kind: wire.Commit, Body: takeBody(&draft.collection)})
		if isHome() {
			send(&wire.Message{Kind: wire.Sync, Count: c.round})
		}
		countCommit(self)
		c.phase = quiet
		thawMaps()
		write()
	}

	if c.phase == quiet && len(c.awaited) == 0 {
		if onLink {
			report(survey())
		} else {
			wakeAt(runtime.DGNow())
		}
	}
	return c.phase == quiet
}

// noteHomeQuiet is called when the hub has answered home's Sync. Before that, goroutines that home
// has sent to a dead member may be on their way back.
func noteHomeQuiet(round uint64) {
	if round == collection.round {
		collection.awaited = without(collection.awaited, self)
	}
}

// survey returns the objects that this process does not reach.
func survey() (unreached []*object) {
	// Lists that were emptied by cutting them still point to objects.
	draft.unfilled, decrements, calledTickets = nil, nil, nil
	assignment.element, assignment.logged = nil, nil
	clear(changedMaps[len(changedMaps):cap(changedMaps)])
	clear(changedChannels[len(changedChannels):cap(changedChannels)])
	clear(wantedTokens[len(wantedTokens):cap(wantedTokens)])

	surveyed := listForSurvey()
	runtime.DGSurvey((*unsafe.Pointer)(unsafe.Pointer(&table)), surveyed)

	table.each(func(o *object) {
		if !surveyed[0].Reached {
			unreached = append(unreached, o)
		}
		surveyed = surveyed[1:]
	})
	return unreached
}

//go:noinline
func listForSurvey() []runtime.DGSurveyed {
	list := make([]runtime.DGSurveyed, 0, len(table.byIndex)-len(table.freeIndices))
	table.each(func(o *object) {
		entry := runtime.DGSurveyed{Address: uintptr(o.address), Twin: uintptr(o.twin), Size: o.size}
		entry.Reached = o.kind == variableObject || o.kind == immovableObject
		list = append(list, entry)
	})
	return list
}

// report travels in a commit, so that home frees nothing before it has the changes that were made
// while this process was quiet.
func report(unreached []*object) {
	commitNow()
	if !isHome() {
		collection.phase = notCollecting
		encodeObjects(beginStep(stepReport), unreached)
		return
	}
	collection.phase = awaitingReports
	countReport(unreached)
}

func countReport(unreached []*object) {
	c := &collection
	for _, o := range unreached {
		o.votes++
	}
	if c.reports++; c.reports <= len(c.members) {
		return
	}

	garbage := filter(unreached, func(o *object) bool { return int(o.votes) == c.reports })
	if len(c.lastFreed) > 0 {
		send(&wire.Message{Kind: wire.Forget, Finished: c.lastFreed})
	}
	c.phase, c.lastFreed = notCollecting, nil
	for _, o := range garbage {
		c.lastFreed = append(c.lastFreed, o.id)
	}
	encodeObjects(beginStep(stepFree), garbage)
	table.free(garbage)
	now := runtime.DGNow()
	c.restUntil = now + 3*(now-c.beganAt)
	commitNow()
}

// noteMembership is called when a process has joined or left.
func noteMembership(process uint32, present bool) {
	c := &collection
	if c.members = without(c.members, process); present {
		c.members = append(c.members, process)
	}
	if isHome() && c.phase != notCollecting {
		c.phase, c.requested = notCollecting, true
		beginStep(stepCallOff)
		commitNow()
	}
}

func applyCollection(from uint32, r *wire.Reader) {
	c := &collection
	step, round := r.Byte(), r.Uint()
	current := round == c.round && c.phase != notCollecting

	switch step {
	case stepRequest:
		c.requested = true
	case stepBegin:
		c.phase, c.round, c.awaited = mustFallQuiet, round, without(decodeProcesses(r), self)
	case stepQuiet:
		if current {
			c.awaited = without(c.awaited, from)
		}
	case stepReport:
		if list := r.Bytes(); current && isHome() {
			countReport(decodeObjects(list))
		}
	case stepFree:
		table.free(decodeObjects(r.Bytes()))
	case stepCallOff:
		c.phase = notCollecting
	}
}

// encodeObjects writes objects, which are in the order of their IDs.
func encodeObjects(w *wire.Writer, list []*object) {
	var steps wire.Writer
	var last uint64
	for _, o := range list {
		steps.Uint(o.id - last)
		last = o.id
	}
	w.Bytes(steps)
}

func decodeObjects(steps []byte) (list []*object) {
	r := wire.Reader{Rest: steps}
	for id := uint64(0); len(r.Rest) > 0; {
		id += r.Uint()
		list = append(list, table.find(id))
	}
	return list
}
