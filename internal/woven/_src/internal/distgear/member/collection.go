package member

// This file frees the shared objects that no process reaches. Package rounds has the protocol; here
// is when a round begins, and what its steps do to the process. A freed object becomes private, and
// Go's collector does the rest, finalizers included.

import (
	"internal/distgear/protocol"
	"internal/distgear/rounds"
	"runtime"
	"unsafe"
)

const (
	// leastGrowth is how many bytes must have become shared before a round begins, at GOGC=100.
	leastGrowth = 32 << 20

	// overhead is roughly what an object or an entry of a map takes beside its content, in bytes.
	overhead = 128

	// Home rests for so many times the length of a round: before one that the program has requested,
	// and before one that only follows a garbage collection.
	shortRest, longRest = 3, 40
)

var collection struct {
	rounds.State

	// At home only.
	growth, earlierGrowth int64 // bytes shared since the latest round began, and before
	beganAt               int64
	completed             uint64

	// Of the last completed round.
	endedAt, took int64
	cycles        uint32   // of Go's collector, at its end
	lastFreed     []uint64 // of these, the hub may still get messages until the next round has ended
}

// collectionUsage fills in what home knows of shared objects and their collection. Bytes leaves out
// the content of maps and channels, and short strings.
func collectionUsage(u *protocol.Usage) {
	c := &collection
	u.Objects, u.Bytes = uint64(table.count()), table.bytes
	u.Collections, u.LastCollection, u.LastFreed = c.completed, uint64(c.took), uint64(len(c.lastFreed))
}

// Collect is called by runtime.GC.
func (upperHalf) Collect() {
	lock()
	if isHome() {
		evictForProgram()
		collection.Requested = true
		wakeAt(runtime.DGNow())
	} else {
		encodeStep(rounds.Step{Kind: rounds.Request})
		commitWhenIdle(soon)
	}
	unlock()
}

func noteGrowth(bytes uintptr) { collection.growth += int64(bytes) + overhead }

func collectionIsDue() bool {
	c := &collection
	if !isHome() || !image.shared || !c.Resting() || eviction.underWay {
		return false
	}

	// The least growth falls steeply with GOGC, so that a small one tries the collection hard.
	live, percent := runtime.DGCollectorState()
	needed := max(live/2-c.growth, leastGrowth) * percent / 100 * min(percent, 100) / 100
	if percent >= 0 && c.growth > needed || reclaimingIsDue(c.growth) {
		return true
	}

	if c.Requested {
		restUntil := c.endedAt + shortRest*c.took
		if runtime.DGNow() >= restUntil {
			return true
		}
		wakeAt(restUntil)
		return false
	}

	// A program may drop much and share nothing new.
	return min(live, c.earlierGrowth+c.growth) > leastGrowth && runtime.DGCycles() != c.cycles && runtime.DGNow() > c.endedAt+longRest*c.took
}

// advanceCollection does this process's next step, and reports whether it must stay quiet.
func advanceCollection(onLink bool) bool {
	c := &collection
	if collectionIsDue() {
		beginRoundForPaging(c.Requested)
		c.Begin()
		c.earlierGrowth, c.growth, c.beganAt = c.earlierGrowth+c.growth, 0, runtime.DGNow()
	}
	c.FallQuiet(collector{})

	if c.MayReport() && onLink {
		c.Report(collector{})
	} else if c.MayReport() {
		wakeAt(runtime.DGNow())
	}
	return c.Quiet()
}

// noteMembership is called when a process has joined or left.
func noteMembership(process uint32, present bool) {
	collection.SetMember(collector{}, process, present)
	if isHome() {
		endRoundForPaging()
	}
}

// collector implements rounds.Process.
type collector struct{}

func (collector) Commit() {
	comparisons = 1 << 40 // cool down: an object on a hot card may have to stay
	commit()
	thawMaps()
}

func (collector) Send(step rounds.Step) {
	encodeStep(step)
	send(&protocol.Message{Kind: protocol.Commit, Body: takeBody(&draft.collection)})
	countCommit(self)
	write()
}

func (collector) Queue(step rounds.Step) {
	encodeStep(step)
	commitNow()
}

func (collector) Sync(round uint64) { send(&protocol.Message{Kind: protocol.Sync, Count: round}) }

func (collector) Survey() []uint64 {
	defer traceCollection("surveyed", table.count(), runtime.DGProcessorTime())
	commitNow()

	kept := hideResidents()
	unreached := survey()
	runtime.KeepAlive(kept)

	ids := make([]uint64, len(unreached))
	for i, o := range unreached {
		ids[i] = o.id
	}
	return ids
}

func (collector) Free(ids []uint64) {
	defer traceCollection("freed", len(ids), runtime.DGProcessorTime())
	if table.free(ids); !isHome() {
		return
	}

	c := &collection
	if len(c.lastFreed) > 0 {
		send(&protocol.Message{Kind: protocol.Forget, Finished: c.lastFreed})
	}
	c.completed++
	c.lastFreed, c.cycles, c.endedAt = ids, runtime.DGCycles(), runtime.DGNow()
	c.took = c.endedAt - c.beganAt
	endRoundForPaging()
}

// traceCollection adds a line to those of GODEBUG=gctrace=1, on home's standard error.
func traceCollection(verb string, objects int, since int64) {
	if !runtime.DGTracesCollector() {
		return
	}
	took := int(runtime.DGProcessorTime()-since) / microsecond
	line := "distgear: process " + decimal(int(self)) + " " + verb + " " + decimal(objects) + " shared objects in " + decimal(took) + " us cpu\n"

	if isHome() {
		runtime.DGWriteOutput(2, []byte(line))
		return
	}
	draft.output.Byte(recordOutput)
	draft.output.Byte(2)
	draft.output.Text(line)
}

// survey returns the objects that this process does not reach.
func survey() (unreached []*object) {
	// Lists that were emptied by cutting them still point to objects.
	draft.unfilled, decrements, calledTickets = nil, nil, nil
	assignment.element, assignment.logged = nil, nil
	clear(changedMaps[len(changedMaps):cap(changedMaps)])
	clear(changedChannels[len(changedChannels):cap(changedChannels)])
	clear(wantedTokens[len(wantedTokens):cap(wantedTokens)])

	records, reached := listForSurvey()
	runtime.DGSurvey((*unsafe.Pointer)(unsafe.Pointer(&table)), records, reached, gate.hidden)

	count := 0
	for _, isReached := range reached {
		if !isReached {
			count++
		}
	}
	unreached = make([]*object, 0, count)
	for _, list := range table.byMaker {
		for _, index := range list {
			if !reached[index] {
				unreached = append(unreached, table.byIndex[index])
			}
		}
	}
	return unreached
}

var _ [runtime.DGAddressInRecord]byte = [unsafe.Offsetof(object{}.address)]byte{}

// listForSurvey leaves no pointer into the table on the caller's stack.
//
//go:noinline
func listForSurvey() (records uintptr, reached []bool) {
	reached = make([]bool, len(table.byIndex))
	for i, o := range table.byIndex {
		reached[i] = o == nil || o.kind == variableObject || o.kind == immovableObject && !o.isTimerChannel()
	}
	return uintptr(unsafe.Pointer(&table.byIndex[0])), reached
}

func encodeStep(step rounds.Step) {
	w := &draft.collection
	w.Byte(recordCollection)
	w.Byte(byte(step.Kind))
	w.Uint(step.Round)
	w.Uint(uint64(len(step.List)))

	var last uint64
	for _, n := range step.List {
		w.Uint(n - last)
		last = n
	}
}

func applyCollection(from uint32, r *protocol.Reader) {
	step := rounds.Step{Kind: rounds.Kind(r.Byte()), Round: r.Uint()}
	step.List = make([]uint64, r.Uint())

	var last uint64
	for i := range step.List {
		last += r.Uint()
		step.List[i] = last
	}
	collection.Receive(collector{}, from, step)
}
