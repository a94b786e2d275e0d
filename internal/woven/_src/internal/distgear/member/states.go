package member

// This file has the form in which a goroutine travels, and in which the hub keeps it.

import (
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

// A state is all that a goroutine can start or go on from.
type state struct {
	site   *site
	labels unsafe.Pointer   // for profiles
	taking runtime.DGTaking // see progress.go

	// A goroutine that has not begun is a closure. Any other is what capture.go makes of it.
	run    func()
	frames []byte
	shared []unsafe.Pointer

	// A goroutine may be about to perform an operation: see receipts.go.
	ticket   uint64
	mayOffer bool // the operation may send on a channel without a buffer
	receipts []receipt

	trip   trip
	weight int64 // of a heavy job on its way back to home: see heavy_jobs.go

	losses  placement.Losses // in this state
	excused bool             // the loss of its present process would not count
}

// anyProcess is the holder of a goroutine for which home is to find a process.
const anyProcess = 0

// A body is a state's beginning, and then any number of these additions. The hub can append more.
const (
	addedReceipt byte = iota
	addedLosses
)

// encode writes a body for the process that is to hold the goroutine. It shares what the state leads to.
func (s *state) encode(w *protocol.Writer, holder uint32) {
	w.Uint(uint64(holder))
	s.site.encode(w)
	encodePointer(w, closureOf(s.run))
	encodePointer(w, s.labels)
	w.Uint(uint64(s.taking.Kind))
	w.Bool(s.taking.Holds)
	w.Uint(s.taking.MadeKinds)

	w.Bytes(s.frames)
	w.Uint(uint64(len(s.shared)))
	for _, p := range s.shared {
		encodePointer(w, p)
	}
	w.Uint(s.ticket)
	w.Bool(s.mayOffer)
	w.Uint(uint64(s.trip.member))
	w.Uint(s.trip.exit)
	w.Uint(uint64(s.weight))
	s.encodeAdditions(w, 0)
}

func (s *state) encodeAdditions(w *protocol.Writer, receiptsSent int) {
	for _, each := range s.receipts[receiptsSent:] {
		w.Byte(addedReceipt)
		each.encode(w)
	}
	w.Byte(addedLosses)
	w.Bool(s.excused)

	wasLost := s.losses != placement.Losses{}
	w.Bool(wasLost)
	if wasLost {
		w.Uint(uint64(s.losses.Count))
		w.Uint(uint64(s.losses.Excused))
		w.Uint(uint64(s.losses.Shortages))
		w.Uint(uint64(s.losses.Lacked))
	}
}

func decodeLosses(r *protocol.Reader) placement.Losses {
	if wasLost := r.Bool(); !wasLost {
		return placement.Losses{}
	}
	return placement.Losses{Count: int(r.Uint()), Excused: int(r.Uint()), Shortages: int(r.Uint()), Lacked: int64(r.Uint())}
}

func decodeState(r *protocol.Reader) (s state, holder uint32) {
	holder, s.site = uint32(r.Uint()), decodeSite(r)
	*(*unsafe.Pointer)(unsafe.Pointer(&s.run)) = decodePointer(r)
	s.labels = decodePointer(r)
	s.taking = runtime.DGTaking{Kind: uint32(r.Uint()), Holds: r.Bool(), MadeKinds: r.Uint()}

	s.frames = append(s.frames, r.Bytes()...)
	for range r.Uint() {
		s.shared = append(s.shared, decodePointer(r))
	}
	s.ticket, s.mayOffer = r.Uint(), r.Bool()
	s.trip, s.weight = trip{uint32(r.Uint()), r.Uint()}, int64(r.Uint())

	for len(r.Rest) > 0 {
		if r.Byte() == addedReceipt {
			s.receipts = append(s.receipts, decodeReceipt(r))
		} else {
			s.excused, s.losses = r.Bool(), decodeLosses(r)
		}
	}
	require(!r.Failed, "the state of a goroutine is malformed")
	return s, holder
}

// encode writes the go statement, and what else a process must know before it runs a goroutine.
func (s *site) encode(w *protocol.Writer) {
	w.Uint(uint64(s.pc))
	w.Uint(uint64(s.code))
	w.Uint(uint64(s.argument))
	w.Bool(s.AtHome)
	w.Text(s.reason)
	w.Bool(s.readsMappings)
	w.Bool(s.Searched)
	w.Uint(uint64(s.workOfSiblings))
	s.clientUse.encode(w)
	w.Bool(anyApart) // the receiver may have joined after that was announced
	w.Uint(uint64(beginning.processors))
	w.Uint(uint64(beginning.cpus))
}

func decodeSite(r *protocol.Reader) *site {
	s := siteAt(uintptr(r.Uint()), uintptr(r.Uint()))
	s.noteArgument(uintptr(r.Uint()))
	s.AtHome = r.Bool() || s.AtHome
	if reason := r.Text(); s.reason == "" {
		s.reason = reason
	}
	s.readsMappings = r.Bool() || s.readsMappings
	s.Searched = r.Bool() || s.Searched
	if work := int64(r.Uint()); inMember {
		s.workOfSiblings = work
	}
	s.clientUse.decode(r)
	anyApart = r.Bool() || anyApart
	beginning.processors, beginning.cpus = int(r.Uint()), int(r.Uint())
	return s
}

// endBody ends the note in which a body was written, and has the hub keep the objects that it names.
func endBody(id uint64) []byte {
	openNote.isOpen = false
	draft.channels.Byte(protocol.RecordCarry)
	draft.channels.Uint(id)
	draft.channels.Bytes(openNote.names)
	return append([]byte(nil), openNote.body...)
}

// A record is a family's copy of what the hub has of it, as of the next commit. It keeps the objects of that
// state in this process, so the hub cannot free them.
type record struct {
	last     state
	isDue    bool // the hub lacks last, or additions to it
	isRemote bool // home may have receipts for its ticket

	prepaid int64 // the cost of sending last. Many goroutines may take checkpoints before the next commit
	drawn   int64 // the part of prepaid that the reserve has paid

	// Once this process has sent last, additions are enough.
	isSent       bool
	names        []byte
	receiptsSent int
}

func (f *family) replaceRecord(s state) {
	if !f.isSent {
		credit.Refund(f.prepaid, f.drawn)
	}
	if f.isRemote {
		receiptBook.spent = append(receiptBook.spent, f.last.ticket)
	}
	f.keepCreatedFiles()
	f.record = record{last: s, names: f.names[:0]}
}

// updateRecord follows a change of f.last. It does not ask for a commit.
func (f *family) updateRecord() {
	f.isDue = true
	f.noteChange()
}

func (s *state) costOfSending() int64 { return placement.CostOfSending(int64(len(s.frames))) }

// encodeRecords is a part of each commit. Of several checkpoints of a goroutine only the last is sent.
func encodeRecords() {
	for _, f := range families.changed {
		if !f.isDue || f.seen.Load() {
			continue
		}

		w := beginNote()
		f.last.excused = f.last.excused || leaving
		if f.isSent {
			openNote.names = append(openNote.names, f.names...)
			f.last.encodeAdditions(w, f.receiptsSent)
		} else {
			f.last.encode(w, self)
		}

		g := protocol.Goroutine{ID: f.id, Name: f.name, Pinned: f.isSent, Body: endBody(f.id)}
		draft.message.Checkpoints = append(draft.message.Checkpoints, g)
		f.isDue, f.isSent = false, true
		f.names, f.receiptsSent = append(f.names[:0], openNote.names...), len(f.last.receipts)
	}
	encodeSpentTickets()
}
