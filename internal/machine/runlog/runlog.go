// Package runlog holds the hub's state of one durable run, apart from its task: the journal, the
// pending signals, and the signals that the run waits for. The journal is opaque to the hub; only
// the run's owner parses it.
//
//	var r runlog.Run
//	err := r.Append(unit, taken, 0)   // an entry of the run's owner
//	ready := r.Suspend(names, false)  // ready: one of the signals is pending
//	s, wake, err := r.Signal(name, v) // wake: the run was waiting for it
//
// The lease of the run's task decides which node may append. See docs/adr/0007-durable-events.md.
//
// # Guarantees
//
// Units are kept in order. Signals are numbered from 1, and each is kept until it is taken, once. A
// run that suspends for a pending signal is ready at once.
//
// # Failures
//
// Signal refuses more than MaxSignals pending signals; Append refuses a journal of more than
// MaxJournal bytes, plus the reserve that the owner asks for to end a run whose journal is full.
//
// # Files
//
//	runlog.go  the state of a run, its lease and its snapshot
//	raising.go what a raise says about its run
//	debounce.go  the part of that by which raises join one run
//	fields.go  the fields of a run that are kept in an extension
//	waits.go   what a suspended run waits for, apart from signals
//	tickets.go what attempts of actions with limits ask for
//	retention.go  how long ended runs are kept
//	outcomes.go   outcomes that nodes deposit in the ledger
//	arrivals.go   when the ledger accepted each signal
//	talk.go    status, replies and the callers that wait for them
//	talk_wire.go  the same in operations
//	rounds.go  going on with a new journal
//	shelf.go   the journal of a waiting run on disk
//	entry.go   entries that an owner appends
//	notes.go   notes of interventions
//	view.go    the description of a run for inspection
//	labels.go  the labels of a run
//	keys.go    the keys that a run needs, and sealing it anew
//	retry.go   a failed run that is resumed with the same ID
//	superseded.go  a failed run whose ID another has taken
package runlog

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The limits of one run.
const (
	MaxJournal = 3 << 20 // bytes: a lease must fit in one message; large values are stored elsewhere
	MaxSignals = 10_000  // pending signals

	// MaxSignalBytes limits the names and values of pending signals together, which a lease carries too.
	MaxSignalBytes = 3 << 20
)

// The space beyond MaxJournal, in bytes, that an owner asks for to undo and end a run.
const (
	Reserve    = 512 << 10 // with a hub: the lease still fits in one message
	MaxReserve = 256 << 20 // in a process that is alone, whose journals hold large values too

	// MaxLargeValues is what a process that is alone adds to its reserve for values that a hub would store elsewhere.
	MaxLargeValues = 1 << 30
)

// maxKept is the size, in bytes, up to which End keeps the journal and input of a run, so that it can
// be forked.
const maxKept = 32 << 10

// RecordedSize returns an upper bound on the space that a unit of n bytes takes in a journal.
func RecordedSize(n int) int { return n + binary.MaxVarintLen32 }

// maxPanics is the number of consecutive panics, without a unit between them, that parks a run (D9).
const maxPanics = 3

// Run is the state of one durable run. The zero value is a run that has not begun. A Run is not safe
// for concurrent use.
type Run struct {
	sum       uint64 // see Begin
	journal   []byte // length-prefixed units
	panics    uint8  // in a row
	flags     uint8
	shelved   bool      // see shelf.go
	marksKeys bool      // see MarkKeys
	version   uint32    // see SetRaisedVersion
	extra     *runExtra // nil for most runs

	awaitedBy  uint64         // see AddWaiter
	handlerSum uint64         // see SetHandlerSum; 0: it was not called
	valueSums  taskqueue.Sums // see SetValueSums
}

// The flags of a Run.
const (
	cancelled = 1 << iota
	adopt
	unwind
	ended
	adopting // like adopt, but only until the run is parked again or waits
	extended // only in a snapshot: an extension follows
	unwound  // see Unwound
	deposits // see SetHasDeposits
	allFlags = cancelled | adopt | unwind | ended | adopting | unwound | deposits
)

// runExtra holds the fields that most runs do not need.
type runExtra struct {
	signals    []Signal // pending, oldest first
	lastSignal uint64   // number of the last signal
	waits      []string // names of signals that a suspended run waits for
	summary    []byte   // of a run that has ended
	input      []byte   // of an ended run that keeps its journal; its task holds the result instead
	notes      []Note
	epochBase  uint64   // see SetEpochBase
	forks      []string // see AddFork
	labels     string   // see labels.go

	alsoAwaitedBy []uint64 // see AddWaiter
	talk          *talk    // nil for most runs
}

// Signal is a signal to a run.
type Signal struct {
	Number uint64
	Name   string
	Value  []byte

	At          int64 // when the ledger accepted it, in ms since 1970; 0: not known
	AfterCancel bool  // the run had been cancelled by then
}

func (r *Run) ensureExtra() *runExtra {
	if r.extra == nil {
		r.extra = &runExtra{}
	}
	return r.extra
}

// Begin records the checksum of the request that raised the run, which distinguishes it from another
// request with the same ID.
func (r *Run) Begin(sum uint64) { r.sum = sum }

// Fork makes the run continue from a journal, adopting the current shapes of its plans.
func (r *Run) Fork(journal []byte) {
	r.setJournal(journal)
	r.flags |= adopt
}

// Sum returns the checksum that Begin recorded.
func (r *Run) Sum() uint64 { return r.sum }

// Append applies an entry of the owner: it appends unit, unless that is empty, and removes the
// signals with the numbers in taken. The journal may exceed MaxJournal by reserve bytes.
//
// The reserve comes with the entry and does not follow from Cancel: a hub that replays the log of
// an older one must refuse the same entries.
func (r *Run) Append(unit []byte, taken []uint64, reserve uint64) error {
	r.requireJournal()

	// An owner can release a run that has used its reserve, even an older owner that asks for none.
	exempt := len(unit) == 0 && len(r.journal) > RecordedSize(MaxJournal)
	if !exempt && len(r.journal)+len(unit) > MaxJournal+int(min(reserve, MaxReserve+MaxLargeValues)) {
		return taskqueue.ErrJournalFull
	}

	if len(unit) > 0 {
		r.journal = binenc.AppendBytes(r.journal, unit)
		r.panics = 0
	}
	if r.extra != nil && len(taken) > 0 {
		r.extra.signals = slices.DeleteFunc(r.extra.signals, func(s Signal) bool { return slices.Contains(taken, s.Number) })
	}
	return nil
}

// Fold replaces the journal from an offset on by other units. It reports false, and changes nothing, if no
// unit begins or ends at the offset, or the result would be malformed or larger.
func (r *Run) Fold(offset uint64, units []byte) bool {
	if offset > uint64(len(r.Units())) || len(units) > len(r.journal)-int(offset) || !ValidJournal(r.journal[:offset]) || !ValidJournal(units) {
		return false
	}
	r.journal = slices.Concat(r.journal[:offset], units)
	return true
}

// Untaken returns the pending signals that programs have sent.
func (r *Run) Untaken() (untaken []Signal) {
	for _, s := range r.Signals() {
		if IsUserSignal(s.Name) {
			untaken = append(untaken, s)
		}
	}
	return untaken
}

// SetHasDeposits records whether the ledger has outcomes of the run's commands: see Deposit.
func (r *Run) SetHasDeposits(has bool) {
	r.flags &^= deposits
	if has {
		r.flags |= deposits
	}
}

// HasDeposits reports what SetHasDeposits has recorded.
func (r *Run) HasDeposits() bool { return r.flags&deposits != 0 }

// Signal stores a signal until it is taken. wake reports whether the suspended run was waiting for it.
func (r *Run) Signal(name string, value []byte) (s Signal, wake bool, err error) {
	m := r.ensureExtra()
	if len(m.signals) >= MaxSignals {
		return s, false, taskqueue.ErrTooManySignals
	}

	m.lastSignal++
	s = Signal{Number: m.lastSignal, Name: name, Value: value}
	m.signals = append(m.signals, s)

	if wake = slices.Contains(m.waits, name); wake {
		m.waits = nil
	}
	return s, wake, nil
}

// Suspend records the signals that the run waits for. It reports whether the run can continue at
// once, because one of them is pending, or the run was cancelled and its owner does not know that.
func (r *Run) Suspend(names []string, knowsCancel bool) (ready bool) {
	r.Wake()
	if r.flags&cancelled != 0 && !knowsCancel {
		return true
	}
	if len(names) == 0 {
		return false
	}

	m := r.ensureExtra()
	for _, s := range m.signals {
		if slices.Contains(names, s.Name) {
			return true
		}
	}
	m.waits = names
	return false
}

// Wake records that the run no longer waits for signals.
func (r *Run) Wake() {
	if r.extra != nil {
		r.extra.waits = nil
	}
}

// Waits returns the names of the signals that the run waits for.
func (r *Run) Waits() []string {
	if r.extra == nil {
		return nil
	}
	return r.extra.waits
}

// Signals returns the pending signals.
func (r *Run) Signals() []Signal {
	if r.extra == nil {
		return nil
	}
	return r.extra.signals
}

// Cancel records that the run is to be cancelled.
func (r *Run) Cancel() { r.flags |= cancelled }

// Adopt records an operator's decision that changed plans continue in the shape that the current
// handler gives them (D5).
func (r *Run) Adopt() { r.flags |= adopting }

// Adopted ends the effect of Adopt. It is called when the run waits: the new shapes are then in its
// journal.
func (r *Run) Adopted() { r.flags &^= adopting }

// AwaitsNewSignal begins the reason of a parked run that gets another try with each signal.
const AwaitsNewSignal = "the handler waits for a signal before its recorded calls"

// Park records that the run is parked. A pending Adopt becomes void and its note is marked as refused:
// the decision must not apply to a later version of the handler.
func (r *Run) Park() {
	if r.flags&adopting == 0 {
		return
	}

	r.flags &^= adopting
	for i, n := range slices.Backward(r.Notes()) {
		if n.Verb == AdoptVerb {
			r.extra.notes[i].Text = AdoptRefused
			return
		}
	}
}

// Unwind records that an ended run is to be undone (S16).
func (r *Run) Unwind() { r.flags |= unwind }

// Unwinding reports whether Unwind was called since the run's last end.
func (r *Run) Unwinding() bool { return r.flags&unwind != 0 }

// Unwound reports whether EndWhole has ended the run after Unwind, so that nothing is left to undo.
func (r *Run) Unwound() bool { return r.flags&unwound != 0 }

// Panicked counts a panic of the handler, and reports whether the run must be parked.
func (r *Run) Panicked() (park bool) {
	r.panics++
	return r.panics >= maxPanics
}

// Resume resets the count of panics.
func (r *Run) Resume() { r.panics = 0 }

// End marks the run as ended and stores its summary. The journal and input are kept if they are
// small, or if keep is set because the run may still be undone.
func (r *Run) End(summary, input []byte, keep bool) {
	r.flags = r.flags&^(unwind|adopting) | ended

	notes := r.Notes()
	r.extra = nil
	if len(notes) > 0 {
		r.ensureExtra().notes = notes
	}
	if len(summary) > 0 {
		r.ensureExtra().summary = summary
	}

	if keep = keep || len(r.Units()) > 0 && len(r.journal)+len(input) <= maxKept; !keep {
		r.journal = nil
	} else {
		r.ensureExtra().input = input
	}
}

// EndWhole is End for a ledger that has an archive. The run keeps its journal and input whatever their
// size, and the signals that it has not taken.
func (r *Run) EndWhole(summary, input []byte) {
	if r.Unwinding() {
		r.flags |= unwound
	}
	r.flags = r.flags&^(unwind|adopting) | ended

	m := r.ensureExtra()
	m.signals, m.summary, m.input = r.Untaken(), nilIfEmpty(summary), input
}

// Ended reports whether End was called. The run's task then holds the report.
func (r *Run) Ended() bool { return r.flags&ended != 0 }

// Input returns the input that End kept, or nil. Until End, the run's task holds the input.
func (r *Run) Input() []byte {
	if r.extra == nil {
		return nil
	}
	return r.extra.input
}

// KeepsInput reports whether Input is the run's input, and the task's value may be its result. A snapshot does not
// tell an empty input from none, but End keeps the input with each journal.
func (r *Run) KeepsInput() bool { return len(r.Input()) > 0 || r.Ended() && r.HasUnits() }

// Summary returns the summary that End stored.
func (r *Run) Summary() []byte {
	if r.extra == nil {
		return nil
	}
	return r.extra.summary
}

// Refers reports whether the journal, summary or input contains ref, a reference to a stored payload.
func (r *Run) Refers(ref []byte) bool {
	if bytes.Contains(r.Units(), ref) || r.raisesRefer(ref) {
		return true
	}
	return r.extra != nil && (bytes.Contains(r.extra.summary, ref) || bytes.Contains(r.extra.input, ref))
}

// Size returns about how many bytes of memory the run retains, without its notes, which may still come after its end.
func (r *Run) Size() int {
	n := len(r.journal)
	if r.extra != nil {
		n += len(r.extra.summary) + len(r.extra.input) + len(r.readTalk().status)
		for _, s := range r.extra.signals {
			n += len(s.Name) + len(s.Value)
		}
	}
	return n
}

// Lease is the state that a new owner of a run receives.
type Lease struct {
	Cancelled bool
	Adopt     bool
	Unwind    bool
	Units     [][]byte
	Signals   []Signal
}

// AppendLease appends the encoded Lease for a new owner.
func (r *Run) AppendLease(b []byte) []byte {
	f := r.flags & (cancelled | adopt | unwind)
	if r.flags&adopting != 0 {
		f |= adopt
	}

	b = append(b, f)
	b = binenc.AppendBytes(b, r.UnitsForNodes())
	return appendSignals(b, r.Signals())
}

// ParseLease decodes the output of AppendLease. Its byte slices point into b.
func ParseLease(b []byte) (l Lease, err error) {
	r := binenc.NewReader(b)
	f := r.Flags(cancelled | adopt | unwind)
	l.Cancelled, l.Adopt, l.Unwind = f&cancelled != 0, f&adopt != 0, f&unwind != 0

	for u := binenc.NewReader(unitsFromHub(r.Bytes())); len(u.Rest()) > 0 && !u.Bad(); {
		if l.Units = append(l.Units, u.Bytes()); u.Bad() {
			r.Fail()
		}
	}
	l.Signals = readSignals(&r)

	if !r.End() {
		return Lease{}, machine.ErrMalformed
	}
	return l, nil
}

func appendSignals(b []byte, ss []Signal) []byte {
	b = binary.AppendUvarint(b, uint64(len(ss)))
	for i := range ss {
		b = AppendSignal(b, &ss[i])
	}
	return b
}

func readSignals(r *binenc.Reader) (ss []Signal) {
	for n := r.Count(3); n > 0; n-- {
		ss = append(ss, readSignal(r))
	}
	return ss
}

// maxShownSignals is the size of the values, in bytes, beyond which AppendUntaken leaves out the values.
const maxShownSignals = 512 << 10

// AppendUntaken appends the signals that an ended run has not taken, or nothing if there are none.
func (r *Run) AppendUntaken(b []byte) []byte {
	untaken, room := r.Untaken(), maxShownSignals
	if len(untaken) == 0 {
		return b
	}

	for i := range untaken {
		if room -= len(untaken[i].Value); room < 0 {
			untaken[i].Value = nil
		}
	}
	return appendSignals(b, untaken)
}

// ParseUntaken is the inverse of AppendUntaken. The values point into b.
func ParseUntaken(b []byte) []Signal {
	r := binenc.NewReader(b)
	return readSignals(&r)
}

// AppendSignal appends one signal.
func AppendSignal(b []byte, s *Signal) []byte {
	b = binary.AppendUvarint(b, s.Number)
	b = binenc.AppendBytes(b, s.Name)
	return binenc.AppendBytes(b, s.Value)
}

// ParseSignal parses one signal. Its value points into b.
func ParseSignal(b []byte) (Signal, error) {
	r := binenc.NewReader(b)
	s := readSignal(&r)
	if !r.End() {
		return Signal{}, machine.ErrMalformed
	}
	return s, nil
}

func readSignal(r *binenc.Reader) Signal {
	return Signal{Number: r.Uvarint(), Name: r.Text(), Value: r.Bytes()}
}

// AppendBinary appends the state.
func (r *Run) AppendBinary(b []byte) []byte {
	if extension := r.extension(); extension != nil {
		b = binenc.AppendBytes(append(b, r.flags|extended, r.panics), extension)
	} else {
		b = append(b, r.flags, r.panics)
	}
	b = binary.LittleEndian.AppendUint64(b, r.sum)
	b = binenc.AppendBytes(b, r.Units())

	b = binenc.AppendBool(b, r.extra != nil)
	if m := r.extra; m != nil {
		b = binary.AppendUvarint(b, m.lastSignal)
		b = appendSignals(b, m.signals)
		b = binary.AppendUvarint(b, uint64(len(m.waits)))
		for _, name := range m.waits {
			b = binenc.AppendBytes(b, name)
		}
		b = binenc.AppendBytes(b, m.summary)
		b = binenc.AppendBytes(b, m.input)
		b = appendNotes(b, m.notes)
	}
	return b
}

// Restore replaces the state with one that AppendBinary encoded. It does not retain b.
func (r *Run) Restore(b []byte) error {
	x := binenc.NewReader(slices.Clone(b))
	flags := x.Flags(allFlags | extended)
	*r = Run{flags: flags &^ extended, panics: x.Byte()}
	var extension []byte
	if flags&extended != 0 {
		extension = x.Bytes()
		r.restoreExtension(extension)
	}
	r.sum = x.Fixed64()
	r.journal = nilIfEmpty(x.Bytes())

	if x.Bool() {
		m := r.ensureExtra()
		m.lastSignal = x.Uvarint()
		m.signals = readSignals(&x)
		ReadArrivals(arrivalsField(extension), m.signals)
		for n := x.Count(1); n > 0; n-- {
			m.waits = append(m.waits, x.Text())
		}
		m.summary = nilIfEmpty(x.Bytes())
		m.input = nilIfEmpty(x.Bytes())
		m.notes = readNotes(&x)
	}

	if !x.End() {
		return machine.ErrMalformed
	}
	return nil
}

func nilIfEmpty(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return b
}
