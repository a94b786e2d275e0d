package member

// This file writes and reads notes: what a commit tells other processes beside the content of objects.
// The hub sends a note's receivers the objects that it names, and does not read the rest.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"runtime"
)

// What a note is of. It may have several parts, each behind such a byte.
const (
	ofOutput byte = iota + 1
	ofExplanation
	ofDirectory
	ofChange
	ofGodebug
	ofPlacement
	ofCoverage
	ofCount
	ofWrite
	ofOffer
	ofAnswer
	ofServing
	ofPaging
	ofCollection
	ofSurvival
	ofFarewell
	ofDirectStream
	ofLastOutput
	ofWrites
	ofBundle
	ofStateOfC
)

// A noteWriter holds the note that is being written. There is one at a time, and none is open while the lock is free.
type noteWriter struct {
	body, names protocol.Writer
	isOpen      bool // writeObject adds to names
}

var openNote noteWriter

// beginNote returns the place for a note's body. One of the functions below must end it.
func beginNote(first ...byte) *protocol.Writer {
	assertLockHeld()
	n := &openNote
	n.body, n.names, n.isOpen = append(lite.Emptied(n.body), first...), lite.Emptied(n.names), true
	return &n.body
}

func endNote(section *protocol.Writer, n protocol.Note) {
	openNote.isOpen = false
	n.Body = openNote.body
	if len(n.Body) > 0 {
		section.Note(n)
	}
}

// endNoteTo adds the note to a section, for one process. It may be called again for another.
func endNoteTo(section *protocol.Writer, process uint32) {
	endNote(section, protocol.Note{To: process, Names: openNote.names})
}

// endNoteAbout adds a note for the holders of an object, which is the only one that it names.
func endNoteAbout(section *protocol.Writer, o *object) { endNote(section, protocol.Note{About: o.id}) }

// endNoteToAll adds a note that names no object, and has it wake all processes.
func endNoteToAll(section *protocol.Writer) {
	endNote(section, protocol.Note{})
	wakeAll()
}

func applyNote(from uint32, body []byte) {
	r := &protocol.Reader{Rest: body}
	for len(r.Rest) > 0 {
		switch r.Byte() {
		case ofOutput:
			applyOutput(from, int(r.Byte()), r.Bytes())
		case ofDirectStream:
			applyDirect(int(r.Byte()), r.Bool())
		case ofLastOutput:
			streams[r.Byte()].noteLastOutput(from)
		case ofStateOfC:
			anywhere.withdraw(r.Text())
		case ofWrites:
			applyWrites(from, r)
		case ofBundle:
			applyCallForBundle(r)
		case ofExplanation:
			explain(r.Text())
		case ofDirectory:
			applyDirectory(r.Text())
		case ofChange:
			applyChange(r)
		case ofGodebug:
			runtime.DGSetGodebug(r.Text())
		case ofPlacement:
			applyPlacement(r)
		case ofCoverage:
			coverage.apply(r.Bytes())
		case ofCount:
			race.setCommitCount(from, r.Uint())
		case ofWrite:
			race.apply(from, r)
		case ofOffer:
			readChannel(r).applyOffer(from, r)
		case ofAnswer:
			readChannel(r).applyAnswer(from, r)
		case ofServing:
			applyServing(from, r)
		case ofPaging:
			if isRecall := Paging.ApplyNote(from, r); isRecall {
				collection.next.recalled = true
			}
		case ofCollection:
			collection.applyNote(from, r.Byte())
		case ofFarewell:
			peers.farewells = append(peers.farewells, from)
		case ofSurvival:
			applySurvival(from, r)
		default:
			r.Rest, r.Failed = nil, true
		}
	}
	if r.Failed {
		fail(describeProcess(from) + " has sent a malformed commit")
	}
}
