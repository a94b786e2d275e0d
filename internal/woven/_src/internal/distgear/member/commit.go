package member

// This file makes commits, out of the records of protocol/records.go.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// A draftCommit is the next commit. Its sections take effect in this order: objects before the pointers to them,
// a drop before the changes since its survey, output before anything can go on, memory before maps hash
// their keys, and all of them before channels wake goroutines.
type draftCommit struct {
	objects, contents, drop, output, memory, maps, channels protocol.Writer

	message  protocol.Message    // without its Body
	unfilled []*object           // declared, and without content so far
	changed  []*object           // see keep
	notices  []*protocol.Message // these follow the commit

	// again is set when an object becomes shared that may have released goroutines while it was
	// private. What they wrote before may lie on cards that were compared already.
	again bool

	// isStoring is set while changes of shared memory are encoded, and not values or goroutines that go to a process.
	isStoring bool

	// hubKeepsPieces is set while pieces of the draft wait at the hub, and never when the lock is free.
	hubKeepsPieces bool

	wakes wakeList
	body  protocol.Writer // scratch for takeBody
}

var draft draftCommit

// keep lets a survey find an object reached while the draft has changes of it. Otherwise the drop, which takes effect
// first, would let go of the object.
//
// It must precede the change of the twin. From then on the object passes for unchanged, and the survey may end at any
// moment. The caller's own pointer does not count: it comes from the table, perhaps after its stack was scanned.
func (d *draftCommit) keep(o *object) (keptBefore int) {
	n := len(d.changed)
	if n == 0 || d.changed[n-1] != o {
		d.changed = append(d.changed, o)
	}
	return n
}

// undoKeep follows a keep for which there was nothing to encode after all. No commit may be due that would end it.
func (d *draftCommit) undoKeep(keptBefore int) {
	clear(d.changed[keptBefore:])
	d.changed = d.changed[:keptBefore]
}

// endKeeping follows a commit.
func (d *draftCommit) endKeeping() {
	d.undoKeep(0)
	if cap(d.changed) > lite.KeptBuffer/wordSize {
		d.changed = nil
	}
}

// share makes a private object shared, as of the next commit, which must follow at once.
func share(private object) *object {
	assertLockHeld()
	o := &private
	if o.kind == mapObject && hasLostKeys(o.address) {
		*o = immovable(o.address, lostKeysAnchor)
	}
	if o.kind == mapObject {
		o.detail = &sharedMap{object: o, typ: settledMapType(o.address)}
	}
	o.id = protocol.ID(self, table.made)
	if o.neverChanges() {
		skipFence()
	}
	table.made++
	register(o)
	if runtime.DGIsCopy {
		earlyLocks.noteSharing(o)
	}
	o.noteIfResult()
	o.declare()
	if runtime.DGCheckpoints {
		tetherTo(o)
	}
	draft.unfilled = append(draft.unfilled, o)
	return o
}

// shareVariables precedes the first goroutine that travels.
func shareVariables() {
	if table.hasVariables {
		return
	}
	table.hasVariables = true
	for _, v := range image.Variables() {
		share(describeVariable(v))
	}
}

// commit queues a message with all that has changed. It keeps the lock, but goroutines of the program
// go on writing meanwhile, and it may stop the world for a moment. Of a large commit it writes most
// itself, and waits for the hub to take that: see pieces.go.
func commit() {
	assertLockHeld()
	if retirement.hasBegun {
		schedule.commitAt, schedule.commitWhenIdle = 0, false
		return
	}

	// Any commit may be the one that lets the program end, also that of a survey.
	if reports.wanted {
		reportWork(runtime.DGNow(), true)
	}

	if isNeeded := schedule.isUrgent() || schedule.commitWhenIdle || len(channels.changed) > 0; isNeeded {
		credit.WaiveEarlySharing()
	}
	credit.ChargeEarlySharing(0)

	before := table.bytes
	surveyor.encodeDrop()
	if guard != nil {
		guard.Committing()
	}
	anywhere.review()
	reviewDescriptors()
	encodeDepartures()
	encodeRecords()
	counts := beginNote()
	activity.encodeShares(counts)
	progress.encodeCounts(counts)
	endNoteTo(&draft.channels, protocol.Home)

	// Each pointer that is encoded may share further objects, and some of those call for another
	// comparison: see draft.again.
	for {
		fillNewObjects()
		if draft.again {
			draft.again = false
			fence() // operations that took the object for private must have ended
		}
		if runtime.DGSteps {
			settleYoungObjects()
		}
		settled := table.made
		draft.isStoring = true
		twins.compareHotCards()
		mapLogs.encode()
		fillNewObjects()
		draft.isStoring = false
		if !draft.again {
			runtime.DGUnsettled.Store(table.made != settled)
			break
		}
	}

	if settings.verify {
		verifyBarriers()
	} else if isFrugal() {
		dropAllIdleTwins()
	}
	if settings.race {
		race.encode()
	}
	coverage.encode()

	// Last, because a goroutine is marked before it writes: the commit holds no write of another.
	listSeenFamilies()

	m := &draft.message
	draft.address(m)
	body, hasRecords := draft.take()
	if hasRecords || len(m.Seen)+len(m.Checkpoints)+len(m.Starts)+len(m.Finished)+len(m.Releases) > 0 || m.Needs != 0 {
		m.Kind, m.Body = protocol.Changes, body
		send(m)
	}
	for _, notice := range draft.notices {
		send(notice)
	}
	draft.notices = nil

	if guard != nil {
		guard.Committed()
	}
	draft.endKeeping()
	steps.changes, behind.inDraft = 0, false
	*m = protocol.Message{Finished: m.Finished[:0], Releases: m.Releases[:0]}
	schedule.commitAt, schedule.commitWhenIdle = 0, false

	// This commit could not wait for the turns, and answers may be waiting for the next.
	if !MayCommit() {
		commitWithin(turnReview)
	}
	if runtime.DGCheckpoints && runtime.DGUnsettled.Load() {
		commitWithin(soon)
	}

	// New objects are hot, and keep their twins until a commit cools them down.
	if table.bytes > before && len(runtime.DGHotCards()) > coolDownAfter {
		commitWithin(eventually)
	}
}

// commitOutputOnly is the last commit of a member that ends the program. Should the member be killed
// before the end is known, what it has printed must not be printed again.
func commitOutputOnly() {
	encodeLastWrites()
	listSeenFamilies()
	last := protocol.Goroutine{ID: nextGoroutineID(), Name: "a goroutine that was ending the program"}
	send(&protocol.Message{Kind: protocol.Commit, Seen: append(draft.message.Seen, last)})

	// The member may be amid a commit, whose pieces must never take effect. One of this section needs none.
	send(&protocol.Message{Kind: protocol.Piece, Count: protocol.SectionContents, Body: draft.output})
	draft.output = nil
}

// commitRecordsOnly sends records that concern no memory, and wakes some processes for them.
func commitRecordsOnly(records protocol.Writer, woken ...uint32) {
	// The hub would take this message for the end of a large step, and apply that without its checkpoint.
	if draft.hubKeepsPieces {
		commit()
	}

	if len(records) > 0 {
		m := protocol.Message{Kind: protocol.Changes, Body: draft.takeBody(&records)}
		m.SetWakes(woken)
		send(&m)
	}
}

// commitNoteToHome ends a note that names no object, and sends it by itself.
func commitNoteToHome() {
	var records protocol.Writer
	endNoteTo(&records, protocol.Home)
	commitRecordsOnly(records, protocol.Home)
}

// takeBody empties sections into a body, which is valid until the next call.
func (d *draftCommit) takeBody(sections ...*protocol.Writer) []byte {
	size := 2 * wordSize
	for _, section := range sections {
		size += len(*section)
	}
	body := d.body
	if size > cap(body) {
		body = make([]byte, 0, roomFor(size, 2*size))
	}

	body.Uint(uint64(readClock()))
	for _, section := range sections {
		body = append(body, *section...)
		*section = lite.Emptied(*section)
	}

	d.body = lite.Emptied(body)
	return body
}

// fillNewObjects encodes the content of new objects and changed channels, and of all they lead to.
func fillNewObjects() {
	channels.encodeChanged()
	for len(draft.unfilled) > 0 {
		last := len(draft.unfilled) - 1
		o := draft.unfilled[last]
		draft.unfilled = draft.unfilled[:last]

		// The content may show a Done of a wait group, so the writes before that Done must follow.
		if o.bytesOnCards() > 0 && o.layout.hasCounter {
			draft.again = true
		}
		o.encodeContent()
		channels.encodeChanged()
		sendFullSections()
	}
}

// encodeContent encodes memory or a map as the last commit has left it.
func (o *object) encodeContent() {
	if o.bytesOnCards() > 0 {
		o.encodeCommitted()
		o.encodeIfHollow()
	} else if m, ok := o.detail.(*sharedMap); ok {
		m.encodeAll()
	}
}
