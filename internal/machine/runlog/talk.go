package runlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine"
)

// talk is the state of a run that has a status, rounds or signals with IDs. The IDs themselves and the
// replies are in the executor's table.
type talk struct {
	round        uint64
	firstRound   uint64 // see FirstRound
	highestRound uint64 // that the ID has had, if Reinstate has gone back to an earlier one
	keptUntil    uint64 // see KeepUntil
	status       []byte
	statusNumber uint64 // which call of SetStatus in this round has set status; 0: none

	requests, earlierRequests Requests // up to now, and up to the beginning of this round

	inherited []uint64 // see NoteInheritedSignals

	open   []uint64 // the signals with IDs that may still get a reply, ascending
	raises []Raise  // of pending signals, ascending
	askers []Asker  // each waits for one of open, except within an operation
}

// An Asker is a caller that waits for the reply to a signal.
type Asker struct {
	Session machine.Session
	Ticket  uint64 // names the caller within its session
	Signal  uint64
}

// HasTalk reports whether the run has ever had a status, a further round or a signal with an ID.
func (r *Run) HasTalk() bool { return r.extra != nil && r.extra.talk != nil }

func (r *Run) readTalk() talk {
	if !r.HasTalk() {
		return talk{}
	}
	return *r.extra.talk
}

func (r *Run) ensureTalk() *talk {
	if m := r.ensureExtra(); m.talk == nil {
		m.talk = &talk{}
	}
	return r.extra.talk
}

// SetStatus stores the value of the call of SetStatus that has a number in this round.
func (r *Run) SetStatus(status []byte, number uint64) {
	t := r.ensureTalk()
	t.status, t.statusNumber = nilIfEmpty(status), number
}

// IsPending reports whether the run has a signal that it has not taken.
func (r *Run) IsPending(signal uint64) bool {
	_, found := slices.BinarySearchFunc(r.Signals(), signal, func(s Signal, n uint64) int { return cmp.Compare(s.Number, n) })
	return found
}

// OpenReply records that the latest signal may get a reply.
func (r *Run) OpenReply(signal uint64) {
	t := r.ensureTalk()
	t.open = append(t.open, signal)
}

// MayReply reports whether a signal may still get a reply while the run is open. The end of the run does not
// change that, because an operator may retry it.
func (r *Run) MayReply(signal uint64) bool {
	_, found := slices.BinarySearch(r.readTalk().open, signal)
	return found
}

// CloseReply records that a signal gets no further reply, and reports whether it could have got one.
func (r *Run) CloseReply(signal uint64) bool {
	i, found := slices.BinarySearch(r.readTalk().open, signal)
	if found {
		r.extra.talk.open = slices.Delete(r.extra.talk.open, i, i+1)
	}
	return found
}

// NoteTaken records that an entry has taken signals. Only those in received can get a reply later.
func (r *Run) NoteTaken(taken, received []uint64) {
	t := r.ensureTalk()
	for _, number := range taken {
		if !slices.Contains(received, number) {
			r.CloseReply(number)
		}
	}
	if len(taken) > 0 {
		t.raises = slices.DeleteFunc(t.raises, func(x Raise) bool { return slices.Contains(taken, x.Signal) })
	}
}

// MaxAskers is how many callers may wait for the replies of one run.
const MaxAskers = 20_000

// Askers returns the callers that wait for replies.
func (r *Run) Askers() []Asker { return r.readTalk().askers }

// AddAsker adds a caller, unless it waits already.
func (r *Run) AddAsker(a Asker) {
	if t := r.ensureTalk(); !slices.Contains(t.askers, a) {
		t.askers = append(t.askers, a)
	}
}

// RemoveAskers removes the callers for which remove returns true. It calls remove once for each, in order.
func (r *Run) RemoveAskers(remove func(Asker) bool) {
	if !r.HasTalk() {
		return
	}

	t := r.extra.talk
	kept := t.askers[:0]
	for _, a := range t.askers {
		if !remove(a) {
			kept = append(kept, a)
		}
	}
	t.askers = kept
}

// HasRoomForSignals reports whether the pending signals stay within their limits with count more. size is that of
// their names and values, and of their raises, in bytes.
func (r *Run) HasRoomForSignals(count, size int) bool {
	size += r.raiseBytes()
	for _, pending := range r.Signals() {
		size += len(pending.Name) + sealed.PlainSize(pending.Value)
	}
	return size <= bounds.Of(MaxSignalBytes, 1<<10) && len(r.Signals())+count <= bounds.Of(MaxSignals, 3)
}

// raiseBytes returns the size of the raises that pending signals hold.
func (r *Run) raiseBytes() (size int) {
	for _, x := range r.readTalk().raises {
		size += x.Size()
	}
	return size
}

// raisesRefer is Refers for the inputs that pending signals hold.
func (r *Run) raisesRefer(ref []byte) bool {
	return slices.ContainsFunc(r.readTalk().raises, func(x Raise) bool { return bytes.Contains(x.Input, ref) })
}

// The tags of this file in the extensions of a run, its lease and its view.
const (
	tagRound = 20 + iota
	tagStatusNumber
	tagStatus
	tagOpenReplies
	tagRaises
	tagAskers
	tagFirstRound
	tagHighestRound
	tagKeptUntil
	tagInherited
)

// appendRoundFields appends what an owner needs to know of talk.
func (r *Run) appendRoundFields(b []byte) []byte {
	if !r.HasTalk() {
		return b
	}
	t := r.extra.talk
	b = binenc.AppendUintField(binenc.AppendUintField(b, tagRound, t.round), tagStatusNumber, t.statusNumber)
	return r.AppendFirstRound(appendRequests(b, tagEarlierRequests, t.earlierRequests))
}

// AppendTalkView appends the fields that View.ReadTalk reads to an extension.
func (r *Run) AppendTalkView(b []byte) []byte {
	if !r.HasTalk() {
		return b
	}
	return binenc.AppendField(r.appendRoundFields(b), tagStatus, r.extra.talk.status)
}

// ReadTalk sets the round and the status of a view from an extension.
func (v *View) ReadTalk(extension []byte) {
	v.Round, v.StatusNumber = binenc.UintField(extension, tagRound), binenc.UintField(extension, tagStatusNumber)
	v.EarlierRequests, v.HandlerSum = requestsField(extension, tagEarlierRequests), binenc.UintField(extension, tagHandlerSum)
	v.Status, _ = binenc.Field(extension, tagStatus)
}

// appendTalk appends talk to the extension of the run's snapshot.
func (r *Run) appendTalk(b []byte) []byte {
	if !r.HasTalk() {
		return b
	}

	t := r.extra.talk
	var raises, askers []byte
	for _, x := range t.raises {
		raises = binenc.AppendBytes(appendNumbers(raises, x.Signal, x.Sum, x.Version), x.Input)
		raises = binenc.AppendBytes(binenc.AppendBytes(raises, x.Key), x.Labels)
	}
	for _, a := range t.askers {
		askers = appendNumbers(askers, uint64(a.Session), a.Ticket, a.Signal)
	}

	b = binenc.AppendField(r.AppendTalkView(b), tagOpenReplies, appendNumbers(nil, t.open...))
	b = binenc.AppendField(binenc.AppendField(b, tagRaises, raises), tagAskers, askers)
	b = appendRequests(b, tagRequests, t.requests)
	if t.keptUntil != 0 {
		b = binenc.AppendUintField(binenc.AppendUintField(b, tagHighestRound, t.highestRound), tagKeptUntil, t.keptUntil)
	}
	if len(t.inherited) > 0 {
		b = binenc.AppendField(b, tagInherited, appendNumbers(nil, t.inherited...))
	}
	return b
}

// restoreTalk is the inverse of appendTalk.
func (r *Run) restoreTalk(extension []byte) {
	if _, ok := binenc.Field(extension, tagRound); !ok {
		return
	}

	var v View
	v.ReadTalk(extension)
	t := r.ensureTalk()
	t.round, t.status, t.statusNumber = v.Round, nilIfEmpty(v.Status), v.StatusNumber
	t.requests, t.earlierRequests = requestsField(extension, tagRequests), v.EarlierRequests
	t.firstRound = ParseFirstRound(extension)
	t.highestRound, t.keptUntil = binenc.UintField(extension, tagHighestRound), binenc.UintField(extension, tagKeptUntil)

	for x := fieldReader(extension, tagInherited); hasMore(&x); {
		t.inherited = append(t.inherited, x.Uvarint())
	}
	for x := fieldReader(extension, tagOpenReplies); hasMore(&x); {
		t.open = append(t.open, x.Uvarint())
	}
	for x := fieldReader(extension, tagRaises); hasMore(&x); {
		t.raises = append(t.raises, Raise{Signal: x.Uvarint(), Sum: x.Uvarint(), Version: x.Uvarint(), Input: x.Bytes(), Key: x.Text(), Labels: x.Text()})
	}
	for x := fieldReader(extension, tagAskers); hasMore(&x); {
		t.askers = append(t.askers, Asker{Session: machine.Session(x.Uvarint()), Ticket: x.Uvarint(), Signal: x.Uvarint()})
	}
}

func appendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

func fieldReader(extension []byte, tag uint64) binenc.Reader {
	field, _ := binenc.Field(extension, tag)
	return binenc.NewReader(field)
}

func hasMore(r *binenc.Reader) bool { return !r.Bad() && len(r.Rest()) > 0 }
