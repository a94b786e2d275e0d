package journal

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Unit collects records that are appended together: one input of a run and its consequences. The
// zero value is empty.
type Unit struct{ w writer }

// NewUnit returns an empty unit that uses buf as its initial buffer.
func NewUnit(buf []byte) Unit { return Unit{w: writer{buf[:0]}} }

// Empty reports whether the unit has no records.
func (u *Unit) Empty() bool { return len(u.w.b) == 0 }

// Bytes returns the encoded unit with the time at, in ns since 1970, and empties u.
func (u *Unit) Bytes(at int64) []byte {
	b := make([]byte, 0, 1+binary.MaxVarintLen64+len(u.w.b))
	b = binary.AppendVarint(append(b, Version), at)
	b = append(b, u.w.b...)

	u.w.b = u.w.b[:0]
	return b
}

// Add appends a record.
func (u *Unit) Add(r *Record) {
	w := &u.w
	w.b = append(w.b, byte(r.Kind), 0)
	at := len(w.b)
	w.record(r)

	// One byte was reserved for the length. A longer length moves the body.
	size := uint64(len(w.b) - at)
	if size < 1<<7 {
		w.b[at-1] = byte(size)
		return
	}
	var space [binary.MaxVarintLen64]byte
	n := binary.PutUvarint(space[:], size)
	w.b = slices.Insert(w.b, at, space[1:n]...)
	copy(w.b[at-1:], space[:n])
}

// Parse decodes a unit into its time, in ns since 1970, and its records.
func Parse(unit []byte) (at int64, recs []Record, err error) {
	if len(unit) == 0 {
		return 0, nil, fmt.Errorf("%w: an empty unit", ErrMalformed)
	}
	if unit[0] > Version && unit[0] != extendedMark {
		return 0, nil, fmt.Errorf("%w: version %d; this program reads up to %d: run it with one that is at least as new", ErrNewer, unit[0], Version)
	}
	in := binenc.NewLenientReader(unit[1:])
	at = in.Varint()
	if unit[0] == 0 || in.Bad() {
		return 0, nil, fmt.Errorf("%w: no header", ErrMalformed)
	}

	for len(in.Rest()) > 0 {
		k, body := Kind(in.Byte()), in.Bytes()
		if in.Bad() {
			return 0, nil, fmt.Errorf("%w: record %d is cut off", ErrMalformed, len(recs))
		}
		if k == 0 || k >= numKinds {
			return 0, nil, fmt.Errorf("%w: record %d is of the unknown kind %d", ErrMalformed, len(recs), k)
		}

		r := reader{binenc.NewLenientReader(body)}
		recs = append(recs, Record{Kind: k})
		r.record(&recs[len(recs)-1])
		if !r.End() {
			return 0, nil, fmt.Errorf("%w: record %d (%s)", ErrMalformed, len(recs)-1, k)
		}
	}
	return at, recs, nil
}

// The flags of records.
const (
	isUndo uint8 = 1 << iota
	hasInput
	isTimeout
	isWholeRun
)

// The flags of reports.
const (
	isOver uint8 = 1 << (4 + iota)
	hasError
)

// The flags of a plan's steps.
const (
	isEvent uint8 = 1 << iota
	canUndo
	isPivot
	isComputed
	hasPolicy
	isIdempotent
	isDurable
	isElsewhere
)

// writer encodes the bodies of records.
type writer struct{ b []byte }

func (w *writer) byte(c uint8)     { w.b = append(w.b, c) }
func (w *writer) uvarint(n uint64) { w.b = binary.AppendUvarint(w.b, n) }
func (w *writer) text(s string)    { w.b = binenc.AppendBytes(w.b, s) }
func (w *writer) bytes(s []byte)   { w.b = binenc.AppendBytes(w.b, s) }

// flagIf returns f if on is true, and otherwise 0.
func flagIf(f uint8, on bool) uint8 {
	if on {
		return f
	}
	return 0
}

// record encodes a body: the plan's number, if the kind has one, and then the kind's fields.
func (w *writer) record(r *Record) {
	switch r.Kind {
	case Value, Slept, Stopped, Closed, Stored:
	default:
		w.uvarint(uint64(r.Plan))
	}

	switch r.Kind {
	case Planned, Adopted:
		if r.Kind == Adopted {
			w.uvarint(uint64(r.Number))
		}
		w.plan(r.Shape)
	case Sent:
		w.step(r)
		w.uvarint(uint64(r.Number))
		w.text(r.Node)
		w.uvarint(r.Life)
		if r.HasInput {
			w.bytes(r.Input)
		}
	case Reported:
		w.step(r)
		w.uvarint(uint64(r.Number))
		w.report(&r.Report)
	case Ended:
		w.step(r)
		w.report(&r.Report)
	case Decided:
		w.step(r)
		w.byte(r.How)
		w.text(r.Text)
	case Cancelled:
		w.byte(flagIf(isTimeout, r.Timeout))
	case Unwound:
		if r.WholeRun { // otherwise the record stays as earlier releases read it
			w.byte(isWholeRun)
		}
	case Value:
		w.text(r.Name)
		w.bytes(r.Input)
	case Slept:
		w.b = binary.AppendVarint(w.b, r.Until)
	case Closed:
		w.report(&r.Report)
	case Stored:
		w.bytes(r.Input)
	case Forked:
		w.uvarint(uint64(r.Step))
		w.text(r.Name)
	case Repeated:
		w.step(r)
		w.uvarint(uint64(r.Tally.Tries))
		w.uvarint(uint64(r.Tally.Losses))
		w.uvarint(uint64(r.Tally.Leaves))
		w.byte(uint8(r.Tally.Outcome))
	}
}

func (w *writer) step(r *Record) {
	w.uvarint(uint64(r.Step))
	w.byte(flagIf(isUndo, r.Undo) | flagIf(hasInput, r.HasInput))
}

func (w *writer) report(r *Report) {
	e := r.Error
	w.byte(uint8(r.Outcome)&0xf | flagIf(isOver, r.Over) | flagIf(hasError, e != nil))
	w.bytes(r.Payload)
	if e == nil {
		return
	}

	w.text(e.Message)
	w.text(e.Stack)
	w.uvarint(uint64(len(e.Chain)))
	for _, s := range e.Chain {
		w.text(s)
	}
	w.byte(e.Flags)
	w.uvarint(uint64(e.AfterMS))
}

func (w *writer) plan(p *Plan) {
	w.text(p.Name)
	w.b = binary.LittleEndian.AppendUint64(w.b, p.Hash())
	w.byte(flagIf(1, p.Rollback))

	w.uvarint(uint64(len(p.Steps)))
	for i := range p.Steps {
		s := &p.Steps[i]
		w.text(s.Name)
		w.text(s.Kind)
		w.text(s.Node)
		w.uvarint(uint64(len(s.Labels)))
		for _, l := range s.Labels {
			w.text(l)
		}
		w.uvarint(uint64(len(s.After)))
		for _, a := range s.After {
			w.uvarint(uint64(a))
		}

		w.byte(flagIf(isEvent, s.Event) | flagIf(canUndo, s.Undo) | flagIf(isPivot, s.Pivot) |
			flagIf(isComputed, s.Computed) | flagIf(isElsewhere, s.Elsewhere) | flagIf(hasPolicy, s.Policy) |
			flagIf(isIdempotent, s.Policy && s.Idempotent) | flagIf(isDurable, s.Policy && s.Durable))
		w.bytes(s.Input)
		if s.Policy {
			w.uvarint(uint64(s.Retries))
		}
	}

	// The flags of a step are all taken, so the few steps that have a Backoff follow in a list.
	for i := range p.Steps {
		if policy := p.Steps[i].Backoff; !policy.IsZero() {
			w.uvarint(uint64(i))
			w.b = policy.Append(w.b)
		}
	}
}

// reader decodes the bodies of records.
type reader struct{ binenc.Reader }

func (r *reader) record(x *Record) {
	switch x.Kind {
	case Value, Slept, Stopped, Closed, Stored:
	default:
		x.Plan = r.Uint32()
	}

	switch x.Kind {
	case Planned, Adopted:
		if x.Kind == Adopted {
			x.Number = r.Uint32()
		}
		x.Shape = r.plan()
	case Sent:
		r.step(x)
		x.Number, x.Node, x.Life = r.Uint32(), r.Text(), r.Uvarint()
		if x.HasInput {
			x.Input = r.Bytes()
		}
	case Reported:
		r.step(x)
		x.Number = r.Uint32()
		r.report(&x.Report)
	case Ended:
		r.step(x)
		r.report(&x.Report)
	case Decided:
		r.step(x)
		x.How, x.Text = r.Byte(), r.Text()
	case Cancelled:
		x.Timeout = r.Byte()&isTimeout != 0
	case Unwound:
		x.WholeRun = len(r.Rest()) > 0 && r.Byte()&isWholeRun != 0
	case Value:
		x.Name, x.Input = r.Text(), r.Bytes()
	case Slept:
		x.Until = r.Varint()
	case Closed:
		r.report(&x.Report)
	case Stored:
		x.Input = r.Bytes()
	case Forked:
		x.Step, x.Name = r.Uint32(), r.Text()
	case Repeated:
		r.step(x)
		x.Tally = Tally{Tries: r.Uint32(), Losses: r.Uint32(), Leaves: r.Uint32(), Outcome: wire.Outcome(r.Uint(uint64(wire.NeverRan)))}
	}
}

func (r *reader) step(x *Record) {
	x.Step = r.Uint32()
	f := r.Byte()
	x.Undo, x.HasInput = f&isUndo != 0, f&hasInput != 0 && x.Kind == Sent
}

func (r *reader) report(p *Report) {
	f := r.Byte()
	p.Outcome, p.Over = wire.Outcome(f&0xf), f&isOver != 0
	if p.Outcome > wire.NeverRan {
		r.Fail()
		return
	}
	p.Payload = r.Bytes()
	if f&hasError == 0 {
		return
	}

	e := &Error{Message: r.Text(), Stack: r.Text()}
	for range r.Count(1) {
		e.Chain = append(e.Chain, r.Text())
	}
	e.Flags, e.AfterMS = r.Byte(), r.Uint32()
	p.Error = e
}

func (r *reader) plan() *Plan {
	p := &Plan{Name: r.Text()}
	hash := r.Fixed64()
	p.Rollback = r.Byte() != 0

	for i := range r.Count(1) {
		s := Step{Name: r.Text(), Kind: r.Text(), Node: r.Text()}
		for range r.Count(1) {
			s.Labels = append(s.Labels, r.Text())
		}
		for range r.Count(1) {
			a := r.Uint32()
			if uint64(a) >= i { // a step depends only on earlier steps, which rules out cycles
				r.Fail()
			}
			s.After = append(s.After, a)
		}

		f := r.Byte()
		s.Event, s.Undo, s.Pivot, s.Computed = f&isEvent != 0, f&canUndo != 0, f&isPivot != 0, f&isComputed != 0
		s.Policy, s.Idempotent, s.Durable = f&hasPolicy != 0, f&isIdempotent != 0, f&isDurable != 0
		s.Elsewhere = f&isElsewhere != 0
		if s.Input = r.Bytes(); s.Policy {
			s.Retries = r.Uint32()
		}
		p.Steps = append(p.Steps, s)
	}

	for len(r.Rest()) > 0 {
		i, policy := r.Uvarint(), backoff.Read(&r.Reader)
		if i >= uint64(len(p.Steps)) || policy.IsZero() {
			r.Fail()
			return p
		}
		p.Steps[i].Backoff = policy
	}

	if !r.Bad() && hash != p.Hash() {
		r.Fail()
	}
	return p
}
