package member

// This file makes and applies commits. The body of one is the sender's clock and a list of records.

import (
	"internal/distgear/protocol"
	"runtime"
)

// The kinds of records.
const (
	recordOutput byte = iota + 1
	recordNote
	recordDirectory
	recordObject
	recordNextObject
	recordContent
	recordWrite
	recordMemory
	recordMap
	recordBuffer
	recordOffer
	recordAnswer
	recordWaiters
	recordCollection
	recordPaging
	recordChange
	recordGodebug
	recordPlacement
	recordServing
	recordPiece
	recordPieces
	recordAhead
	recordSummed
	recordDifference
	recordCoverage
)

// draft is the next commit. Its sections are applied in this order: output comes before anything
// can go on, objects before the pointers to them, memory before maps hash their keys, and all of
// them before channels wake goroutines.
var draft struct {
	output, objects, memory, maps, channels, collection protocol.Writer

	message  protocol.Message // without its Body
	unfilled []*object        // declared, and without content so far

	// again is set when an object becomes shared that may have released goroutines while it was
	// private. What they wrote before may lie on cards that were compared already.
	again bool
}

// share makes a private object shared, as of the next commit, which must follow at once.
func share(private object) *object {
	o := &private
	if o.kind == mapObject && hasLostKeys(o.address) {
		*o = immovable(o.address, lostKeysAnchor)
	}
	if o.kind == mapObject {
		o.detail = &sharedMap{object: o, typ: settledMapType(o.address)}
	}
	o.id = protocol.ID(self, objectsMade)
	objectsMade++
	register(o)
	o.declare(&draft.objects)
	draft.unfilled = append(draft.unfilled, o)
	return o
}

// shareVariables precedes the first goroutine that travels.
func shareVariables() {
	if image.shared {
		return
	}
	image.shared = true
	for _, v := range image.variables {
		share(v.describe())
	}
}

// commit queues a message with all that has changed. It keeps the lock, but goroutines of the program
// go on writing meanwhile, and it may stop the world for a moment. Of a large commit it writes most
// itself, and waits for the hub to take that: see pieces.go.
func commit() {
	before := table.bytes
	encodeDepartures()
	encodeShares(&draft.channels)

	// Each pointer that is encoded may share further objects, and some of those call for another
	// comparison: see draft.again.
	for {
		fillNewObjects()
		if draft.again {
			draft.again = false
			fence() // operations that took the object for private must have ended
		}
		compareHotCards()
		encodeChangedMaps()
		fillNewObjects()
		if !draft.again {
			break
		}
	}

	if settings.verify {
		verifyBarriers()
	} else if isFrugal() {
		dropAllIdleTwins()
	}
	if settings.race {
		encodeWrites()
	}
	encodeCoverage()
	finishPieces()

	// Last, because a goroutine is marked before it writes: the commit holds no write of another.
	listSeenFamilies()

	m := &draft.message
	m.Kind = protocol.Commit
	addressCommit(m)
	m.Body = takeBody(&draft.output, &draft.objects, &draft.memory, &draft.maps, &draft.channels, &draft.collection)
	if len(m.Body)+len(m.Seen)+len(m.Starts)+len(m.Finished)+len(m.Releases) > 0 || m.Needs != 0 {
		send(m)
	}
	if len(m.Body) > 0 {
		countCommit(self)
	}

	*m = protocol.Message{Finished: m.Finished[:0], Releases: m.Releases[:0]}
	schedule.commitAt, schedule.commitWhenIdle = 0, false

	// New objects are hot, and keep their twins until a commit cools them down.
	if table.bytes > before && len(runtime.DGHotCards()) > coolDownAfter {
		commitWithin(eventually)
	}
}

// commitOutputOnly is the last commit of a member that ends the program. Should the member be killed
// before the end is known, what it has printed must not be printed again.
func commitOutputOnly() {
	listSeenFamilies()
	last := protocol.Goroutine{ID: nextGoroutineID(), Name: "a goroutine that was ending the program"}
	send(&protocol.Message{Kind: protocol.Commit, Body: takeBody(&draft.output), Seen: append(draft.message.Seen, last)})
}

// commitRecordsOnly sends records that concern no memory, and wakes only home for them.
func commitRecordsOnly(records protocol.Writer) {
	m := protocol.Message{Kind: protocol.Commit, Body: takeBody(&records)}
	m.SetWakes([]uint32{protocol.Home})
	send(&m)
	countCommit(self)
}

var bodyBuffer protocol.Writer

// takeBody empties sections into a body, which is valid until the next call.
func takeBody(sections ...*protocol.Writer) []byte {
	size := 2 * wordSize
	for _, section := range sections {
		size += len(*section)
	}
	body := bodyBuffer
	if size > cap(body) {
		body = make([]byte, 0, roomFor(size, 2*size))
	}

	body.Uint(uint64(readClock()))
	empty := len(body)
	for _, section := range sections {
		body = append(body, *section...)
		*section = emptied(*section)
	}

	bodyBuffer = emptied(body)
	if len(body) == empty {
		return nil // the clock alone is not worth a message
	}
	return body
}

// fillNewObjects encodes the content of new objects and changed channels, and of all they lead to.
func fillNewObjects() {
	encodeChangedChannels()
	for len(draft.unfilled) > 0 {
		last := len(draft.unfilled) - 1
		o := draft.unfilled[last]
		draft.unfilled = draft.unfilled[:last]

		// The content may show a Done of a wait group, so the writes before that Done must follow.
		if o.bytesOnCards() > 0 && o.layout.hasCounter {
			draft.again = true
		}
		o.encodeContent()
		encodeChangedChannels()
		sendFullSections()
	}
}

// encodeContent encodes memory or a map as the last commit has left it.
func (o *object) encodeContent() {
	if o.bytesOnCards() > 0 {
		o.encodeCommitted()
	} else if m, ok := o.detail.(*sharedMap); ok {
		m.encodeAll()
	}
}

// applyCommit applies the commit of another process, on the link's goroutine.
func applyCommit(from uint32, body []byte) {
	countCommit(from)
	r := protocol.Reader{Rest: body}
	advanceClock(int64(r.Uint()))
	applyRecords(from, &r)
}

func applyRecords(from uint32, r *protocol.Reader) {
	applyEachRecord(from, r)

	// All changes are in place, so goroutines that read without the lock may go on.
	markFilledObjects()
	wakeGroupsAndConditions()
}

func applyEachRecord(from uint32, r *protocol.Reader) {
	for len(r.Rest) > 0 {
		switch r.Byte() {
		case recordOutput:
			applyOutput(r)
		case recordNote:
			applyNote(r)
		case recordDirectory:
			applyDirectory(r.Text())
		case recordChange:
			applyChange(r)
		case recordGodebug:
			runtime.DGSetGodebug(r.Text())
		case recordPlacement:
			applyPlacement(r)
		case recordObject:
			applyObject(r)
		case recordNextObject:
			applyNextObject(r)
		case recordContent:
			readObject(r).decodeContent(r)
		case recordPiece:
			keepPiece(r)
		case recordPieces:
			applyPieces(from, r)
		case recordAhead:
			applyAhead(r)
		case recordWrite:
			applyWrite(from, r)
		case recordMemory:
			decodeChanges(r, readObject(r).address, true)
		case recordSummed:
			applySummed(r)
		case recordDifference:
			applyDifference(r)
		case recordCoverage:
			applyCoverage(r.Bytes())
		case recordMap:
			readObject(r).detail.(*sharedMap).apply(r)
		case recordBuffer:
			readChannel(r).applyBuffer(r)
		case recordOffer:
			readChannel(r).applyOffer(from, r)
		case recordAnswer:
			readChannel(r).applyAnswer(from, r)
		case recordWaiters:
			readChannel(r).applyWaiters(r)
		case recordServing:
			applyServing(from, r)
		case recordPaging:
			applyPaging(from, r)
		case recordCollection:
			applyCollection(from, r)
		default:
			r.Rest = nil
			r.Failed = true
		}
	}
	if r.Failed {
		fail(describeProcess(from) + " has sent a malformed commit")
	}
}
