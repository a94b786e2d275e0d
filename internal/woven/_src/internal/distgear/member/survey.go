package member

// This file finds the shared objects that this process no longer reaches, in one of Go's garbage collections.
// The lock is free meanwhile, so no other process waits for it.
//
// A message may name an object that was unreachable when the survey began. While Go's collector marks, it
// sees that pointer being stored. Afterwards the hub spares the object, and all that it leads to. For that the
// hub must get the result before any change that the process has made since: see encodeDrop.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A surveyState is the survey that is under way. hidden is not nil exactly while runs is set. records and reached have one
// length, and are nil from the commit with the result on.
type surveyState struct {
	runs   bool      // the goroutine of survey
	hidden *holdings // the runtime takes it away while it marks

	// The table's index at the beginning, and what the runtime has found for each element.
	records []untraced[object]
	reached []bool
}

var surveyor surveyState

// The runtime reads the address of an object at a fixed offset.
var _ [runtime.DGAddressInRecord]byte = [unsafe.Offsetof(object{}.address)]byte{}

// run runs on a goroutine of its own.
func (s *surveyState) run() {
	lock()
	defer unlock()
	defer traceCollection("surveyed", table.count(), runtime.DGProcessorTime())

	// An object with changes that are not committed has to stay, and so has one on a hot card at times.
	if schedule.heldUntil == 0 && MayCommit() {
		twins.comparisons = 1 << 40
		commit()
		write()
	}

	kept := hideResidents()
	s.prepare()
	runtime.DGBeginSurvey((*unsafe.Pointer)(unsafe.Pointer(&s.hidden)), uintptr(unsafe.Pointer(&s.records[0])), s.reached, Paging.IsHidden())
	release()
	runtime.GC()
	lock()
	runtime.DGEndSurvey((*unsafe.Pointer)(unsafe.Pointer(&s.hidden)))
	runtime.KeepAlive(kept)

	s.hidden.objects = append(s.hidden.objects, table.holdings.objects...)
	s.hidden.tokens = append(s.hidden.tokens, table.holdings.tokens...)
	table.holdings, s.hidden, s.runs = s.hidden, nil, false
	if collection.stage == surveying {
		commitNow()
	}
	pruneHoldings()
	collection.endIfAnswered()
}

// prepare leaves no pointer into the table on the caller's stack.
//
//go:noinline
func (s *surveyState) prepare() {
	// Lists that were emptied by cutting them still point to objects.
	freed.take()
	draft.unfilled = nil
	mapLogs.assignment.element, mapLogs.assignment.logged = nil, nil
	clear(releases.decrements[len(releases.decrements):cap(releases.decrements)])
	clear(releases.tickets[len(releases.tickets):cap(releases.tickets)])
	clear(mapLogs.changed[len(mapLogs.changed):cap(mapLogs.changed)])
	clear(channels.changed[len(channels.changed):cap(channels.changed)])
	clear(tokens.wanted[len(tokens.wanted):cap(tokens.wanted)])

	s.records, s.reached = append(s.records, table.byIndex...), make([]bool, len(table.byIndex))
	for i, record := range s.records {
		o := record.get()
		s.reached[i] = o == nil || o.kind == variableObject || o.kind == immovableObject && !o.isTimerChannel()
	}
	s.hidden, table.holdings, s.runs = table.holdings, new(holdings), true
	collection.stage = surveying
}

// encodeDrop begins each commit, and adds the result of a survey as soon as there is one. The rest of that
// commit has what was written under the tokens that the drop gives back.
func (s *surveyState) encodeDrop() {
	c, w := &collection, &draft.drop
	if c.stage != surveying || !runtime.DGSurveyIsDone() {
		return
	}

	c.finalizable = nil
	var locked map[*object]bool
	if runtime.DGIsCopy {
		locked = lockedObjects()
	}

	var toSort []uint64
	for i, record := range s.records {
		// If the record is another, the hub has freed objects meanwhile, and is going to ignore the result.
		if s.reached[i] || table.byIndex[i] != record {
			continue
		}
		if o := record.get(); o.mustBeKept() || locked[o] {
			o.prepareFinalizer()
			addToDrop(protocol.RecordKept, o.id)
		} else if runtime.DGIsCopy {
			toSort = append(toSort, o.id)
		} else {
			addToDrop(protocol.RecordUnreached, o.id)
		}
	}

	// The hub packs the objects of a state in groups of neighbouring IDs, and a copy gets them in the order of hashes. In
	// that order each would cost the hub the unpacking of a whole group, while the commits of all copies wait.
	lite.SortBy(toSort, func(a, b uint64) bool { return a < b })
	for _, id := range toSort {
		addToDrop(protocol.RecordUnreached, id)
	}

	w.Byte(protocol.RecordDrop)
	switch {
	case Paging.IsHidden():
		w.Byte(protocol.DropReclaiming)
	case c.present.requested:
		w.Byte(protocol.DropUrgent)
	default:
		w.Byte(protocol.DropPlain)
	}
	c.stage, s.records, s.reached = dropping, nil, nil
}

func addToDrop(kind byte, id uint64) {
	draft.drop.Record(kind, id)
	if len(draft.drop) >= pieceSize {
		sendFullSections()
	}
}

func (o *object) prepareFinalizer() {
	// An object that is kept for its address may have a finalizer in another process.
	hasFinalizer := runtime.DGHasFinalizer(o.address)
	if hasFinalizer || runtime.DGMayBeExposed(o.address) {
		collection.finalizable = append(collection.finalizable, o.id)
	}
	if hasFinalizer && o.isLazy() {
		o.fetchWhole() // the finalizer runs when the hub no longer has it
	}
}

// mustBeKept reports whether this process's copy has something that the hub could not send it again.
func (o *object) mustBeKept() bool {
	switch {
	case runtime.DGHasFinalizer(o.address):
		return true
	case Paging.IsHidden(), settings.race && atHome:
		return true // an entry of a paged map may lead to it, or home remembers who has written to it
	case runtime.DGMayBeExposed(o.address) && !collection.present.recalled:
		return true // but not after a recall: home could never evict a value that a member keeps
	case o.kind == mapObject:
		return Paging.Keeps((*maps.Map)(o.address))
	case o.kind == memoryObject:
		return o.layout.hasOwnState || o.layout.hasClient && (atHome || HasLocalFolders && o.madeHere())
	}
	return o.isTimerChannel() && o.madeHere()
}
