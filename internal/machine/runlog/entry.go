package runlog

import (
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// Reason is why an owner releases a run.
type Reason uint8

// The reasons. Except for Kept, the numbers are those of journal.Reason.
const (
	Kept      Reason = iota // the owner keeps the run
	Ended                   // with Outcome and Report
	Suspended               // until a time or a signal; with neither, until a node can take it
	Parked                  // an operator has to decide; Text has the question
	Panicked                // the handler panicked with Text
)

// Entry is one atomic append by the owner of a run.
type Entry struct {
	Lease        taskqueue.Lease
	Unit         []byte   // empty: nothing is recorded
	TakenSignals []uint64 // numbers of the signals that the entry consumes

	Reason  Reason
	WakeIn  int64    // Suspended: ms until the run wakes; 0: never, or at once if Signals is nil
	Signals []string // Suspended
	Text    string   // Parked, Panicked
	Outcome taskqueue.Outcome
	Report  []byte // Ended: the report for the caller that raised the run
	Summary []byte // Ended: the record that operators see
	Keep    bool   // Ended: keep the journal, the run may be undone
	State   string // Ended: the state in the run's record; empty: it follows from Outcome
	Stuck   string // Kept: the step whose undo needs an operator from now on
}

// AppendEntry appends an entry.
func AppendEntry(b []byte, e *Entry) []byte {
	b = slices.Grow(b, 64+len(e.Unit)+len(e.Text)+len(e.Report)+len(e.Summary))
	b = taskqueue.AppendLease(b, e.Lease)
	b = binenc.AppendBytes(b, e.Unit)
	b = binary.AppendUvarint(b, uint64(len(e.TakenSignals)))
	for _, n := range e.TakenSignals {
		b = binary.AppendUvarint(b, n)
	}

	b = append(b, byte(e.Reason))
	switch e.Reason {
	case Suspended:
		b = binary.AppendUvarint(b, uint64(max(e.WakeIn, 0)))
		b = binary.AppendUvarint(b, uint64(len(e.Signals)))
		for _, name := range e.Signals {
			b = binenc.AppendBytes(b, name)
		}
	case Parked, Panicked:
		b = binenc.AppendBytes(b, e.Text)
	case Ended:
		b = append(b, byte(e.Outcome))
		b = binenc.AppendBytes(b, e.Report)
		b = binenc.AppendBytes(b, e.Summary)
		b = appendOptionalText(binenc.AppendBool(b, e.Keep), e.State)
	case Kept:
		b = appendOptionalText(b, e.Stuck)
	}
	return b
}

// appendOptionalText appends the last field of an entry, which is omitted if empty.
func appendOptionalText(b []byte, s string) []byte {
	if s == "" {
		return b
	}
	return binenc.AppendBytes(b, s)
}

func readOptionalText(r *binenc.Reader) string {
	if r.Bad() || len(r.Rest()) == 0 {
		return ""
	}

	s := r.Text()
	if s == "" { // it would have been left out
		r.Fail()
	}
	return s
}

// ParseEntry decodes an entry. Its byte slices point into b.
func ParseEntry(b []byte) (e Entry, err error) {
	r := binenc.NewReader(b)
	e.Lease = taskqueue.Lease{Number: r.Uvarint(), Epoch: r.Uint32()}
	e.Unit = r.Bytes()
	for n := r.Count(1); n > 0; n-- {
		e.TakenSignals = append(e.TakenSignals, r.Uvarint())
	}

	switch e.Reason = Reason(r.Byte()); e.Reason {
	case Suspended:
		e.WakeIn = r.Int()
		for n := r.Count(1); n > 0; n-- {
			e.Signals = append(e.Signals, r.Text())
		}
	case Parked, Panicked:
		e.Text = r.Text()
	case Ended:
		e.Outcome = taskqueue.Outcome(r.Byte())
		e.Report, e.Summary, e.Keep, e.State = r.Bytes(), r.Bytes(), r.Bool(), readOptionalText(&r)
		if e.Outcome > taskqueue.NeverRan {
			r.Fail()
		}
	case Kept:
		e.Stuck = readOptionalText(&r)
	default:
		r.Fail()
	}

	if !r.End() {
		return Entry{}, machine.ErrMalformed
	}
	return e, nil
}
