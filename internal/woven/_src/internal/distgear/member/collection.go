package member

// This file frees the shared objects that no process reaches. Package rounds has the protocol, and
// package pacer says when a round begins; here is what its steps do to the process. A freed object
// becomes private, and Go's collector does the rest, finalizers included.
//
// No step releases the lock, not even the survey with its garbage collection.

import (
	"internal/distgear/pacer"
	"internal/distgear/protocol"
	"internal/distgear/rounds"
	"runtime"
	"unsafe"
)

// overhead is roughly what an object or an entry of a map takes beside its content, in bytes.
const overhead = 128

// collection is this process's part in the rounds. Any goroutine that calls service may begin a round
// or fall quiet; only the link's goroutine surveys and frees.
var collection struct {
	rounds.State

	// At home only; members count the growth too, and never look at it.
	pace      pacer.Collections
	completed uint64
	lastFreed []uint64 // by the last round; the hub may get messages about them until the next has ended
}

// collectionUsage fills in what home knows of shared objects and their collection. Bytes leaves out
// the content of maps and channels, and short strings.
func collectionUsage(u *protocol.Usage) {
	u.Objects = uint64(table.count())
	u.Bytes = table.bytes
	u.Collections = collection.completed
	u.LastCollection = uint64(collection.pace.Took())
	u.LastFreed = uint64(len(collection.lastFreed))
}

// Collect is called by runtime.GC. It asks for a round, and does not wait for it. At home it evicts
// first, and does wait for that.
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

// noteGrowth counts an object or an entry that has become shared.
func noteGrowth(bytes uintptr) { collection.pace.Grow(int64(bytes) + overhead) }

// collectionIsDue reports whether this process is to begin a round now.
func collectionIsDue(now int64) bool {
	c := &collection
	switch {
	case !isHome() || !c.Resting():
		return false
	case !image.shared:
		return false // no goroutine has travelled, so nothing is shared
	case eviction.underWay:
		return false // it needs the residents, and calls service when it has ended
	case len(resident.maps) > 0 && eviction.IsReclaimingDue(c.pace.Growth()):
		return true
	}

	live, percent := runtime.DGCollectorState()
	due, askAgainAt := c.pace.IsDue(now, pacer.Heap{Live: live, Percent: percent, Cycles: runtime.DGCycles()}, c.Requested)
	if askAgainAt != 0 {
		wakeAt(askAgainAt)
	}
	return due
}

// advanceCollection does this process's next step, and reports whether it must stay quiet.
func advanceCollection(now int64, onLink bool) bool {
	c := &collection
	if collectionIsDue(now) {
		beginRoundForPaging(c.Requested)
		c.Begin()
		c.pace.Begin(runtime.DGNow())
	}
	c.FallQuiet(collector{})

	// A goroutine of the program may be amid an operation, with pointers into the table on its stack.
	if c.MayReport() {
		if onLink {
			c.Report(collector{})
		} else {
			wakeAt(runtime.DGNow())
		}
	}
	return c.Quiet()
}

// noteMembership is called when a process has joined or left, which calls off a round.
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

// Survey returns the IDs of the objects that this process does not reach. In a round that reclaims,
// home's residents stay hidden afterwards, until endRoundForPaging.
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

// Free makes objects private. At home it completes the round.
func (collector) Free(ids []uint64) {
	defer traceCollection("freed", len(ids), runtime.DGProcessorTime())
	before := table.bytes
	table.free(ids)
	if !isHome() {
		return
	}

	// Every process has freed the objects of the round before, so the hub may forget their tokens.
	c := &collection
	if len(c.lastFreed) > 0 {
		send(&protocol.Message{Kind: protocol.Forget, Finished: c.lastFreed})
	}
	c.lastFreed = ids

	c.completed++
	c.pace.Ended(runtime.DGNow(), runtime.DGCycles())
	live, _ := runtime.DGCollectorState()
	c.pace.Freed(int64(before-table.bytes)+overhead*int64(len(ids)), live)
	endRoundForPaging()
}

// traceCollection adds a line to those of GODEBUG=gctrace=1, on home's standard error.
func traceCollection(verb string, objects int, since int64) {
	if !runtime.DGTracesCollector() {
		return
	}
	took := int(runtime.DGProcessorTime()-since) / microsecond
	line := "distgear: " + describeProcess(self) + " " + verb + " " + decimal(objects) + " shared objects in " + decimal(took) + " us cpu\n"

	if isHome() {
		runtime.DGWriteOutput(2, []byte(line))
		return
	}
	draft.output.Byte(recordOutput)
	draft.output.Byte(2)
	draft.output.Text(line)
}

// survey returns the objects that this process does not reach, in the order of their IDs.
func survey() (unreached []*object) {
	// Lists that were emptied by cutting them still point to objects.
	draft.unfilled = nil
	decrements = nil
	calledTickets = nil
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

// The runtime reads the address of an object at a fixed offset.
var _ [runtime.DGAddressInRecord]byte = [unsafe.Offsetof(object{}.address)]byte{}

// listForSurvey returns the arguments of DGSurvey, with reached set for what is never freed. It leaves
// no pointer into the table on the caller's stack.
//
//go:noinline
func listForSurvey() (records uintptr, reached []bool) {
	reached = make([]bool, len(table.byIndex))
	for i, o := range table.byIndex {
		reached[i] = o == nil || o.kind == variableObject || o.kind == immovableObject && !o.isTimerChannel()
	}
	return uintptr(unsafe.Pointer(&table.byIndex[0])), reached
}

// encodeStep adds a step to the next commit. Its list ascends, so the differences are short.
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

// applyCollection reads what encodeStep writes, and passes the step on.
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
