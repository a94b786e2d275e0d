package taskqueue

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// The messages between a node and a machine in the ledger. Numbers are uvarints, signed ones
// zigzag; a text or a value is its length and its bytes. A list has no length: it ends where its
// bytes end.
//
// Any bytes may be parsed. The functions that parse a list call back for each element that they
// have read, so there may be calls before ErrMalformed is returned. A caller that applies a list as
// a whole parses it twice, or collects its elements first.

// The flags that a spec begins with.
const (
	specSame       = 1 << iota // all but ID, size and input are those of the spec before it; there is no other flag then
	specIdempotent             // Spec.Idempotent
	specRare                   // the fields of hasRareFields follow
	specBackoff                // Spec.Backoff follows
)

// hasRareFields reports whether any of the fields is set that most specs leave at zero.
func (s *Spec) hasRareFields() bool {
	return s.Key != "" || s.Labels != "" || s.Batch != "" || s.Priority != 0 || s.NotBefore != 0 || s.Deadline != 0 || s.Retain != 0
}

// AppendSpec appends a task to a list of tasks to be submitted. previous is the spec before it in
// the list; nil: it is the first. Spec.Size is not sent, because it is the length of the input.
func AppendSpec(b []byte, s, previous *Spec, input []byte) []byte {
	if previous != nil {
		same := *previous
		same.ID, same.Size, same.Sums = s.ID, s.Size, s.Sums
		if same == *s {
			b = append(b, specSame)
			b = appendText(b, s.ID)
			return appendText(b, input)
		}
	}

	flags := byte(0)
	if s.Idempotent {
		flags |= specIdempotent
	}
	if s.hasRareFields() {
		flags |= specRare
	}
	if !s.Backoff.IsZero() {
		flags |= specBackoff
	}

	b = append(b, flags)
	b = appendText(b, s.ID)
	b = appendText(b, input)
	b = appendText(b, s.Kind)
	b = binary.AppendUvarint(b, uint64(s.Retries))
	b = binary.AppendUvarint(b, uint64(s.Timeout))

	if flags&specRare != 0 {
		b = appendText(b, s.Key)
		b = appendText(b, s.Labels)
		b = appendText(b, s.Batch)
		b = append(b, byte(s.Priority))
		b = binary.AppendVarint(b, s.NotBefore)
		b = binary.AppendVarint(b, s.Deadline)
		b = binary.AppendVarint(b, s.Retain)
	}
	if flags&specBackoff != 0 {
		b = s.Backoff.Append(b)
	}
	return b
}

// ParseSpecs calls f with each task of a list, in order. s is reused, and input points into b.
func ParseSpecs(b []byte, f func(s *Spec, input []byte)) error {
	r := newReader(b)
	var s Spec
	for first := true; !r.atEnd(); first = false {
		flags := r.Byte()
		id := r.Text()
		input := r.Bytes()

		if flags&specSame != 0 {
			r.require(flags == specSame && !first)
		} else {
			r.require(flags&^(specIdempotent|specRare|specBackoff) == 0)
			s = Spec{Idempotent: flags&specIdempotent != 0}
			s.Kind, s.Retries, s.Timeout = r.Text(), r.uint16(), r.Uint32()
			if flags&specRare != 0 {
				s.Key, s.Labels, s.Batch, s.Priority = r.Text(), r.Text(), r.Text(), int8(r.Byte())
				s.NotBefore, s.Deadline, s.Retain = r.Varint(), r.Varint(), r.Varint()
			}
			if flags&specBackoff != 0 {
				s.Backoff = backoff.Read(&r.Reader)
				r.require(!s.Backoff.IsZero())
			}
		}
		if r.Bad() {
			return ErrMalformed
		}

		s.ID, s.Size = id, uint32(min(uint64(len(input)), math.MaxUint32))
		f(&s, input)
	}
	return nil
}

// Grant notifies a worker of a lease.
type Grant struct {
	Lease          // its Number is in the message's envelope
	ID      string // of the task
	Kind    string
	Key     string
	Trace   string // see Spec.SetTrace
	Attempt uint32 // counts the attempts that count for Retries, from 1
	Timeout uint32 // ms
	Input   []byte
	Sum     uint64 // Task.KeySum; only a worker with MarksLabel can parse a grant that has one
}

// AppendGrant appends a grant.
func AppendGrant(b []byte, g *Grant) []byte {
	b = binary.AppendUvarint(b, uint64(g.Epoch))
	b = appendText(b, g.ID)
	b = appendText(b, g.Kind)
	b = appendText(b, g.keyWithTrace())
	b = binary.AppendUvarint(b, uint64(g.Attempt))
	b = binary.AppendUvarint(b, uint64(g.Timeout))
	b = appendText(b, g.Input)
	if g.Sum != 0 {
		b = binary.AppendUvarint(b, g.Sum)
	}
	return b
}

// ParseGrant parses the grant of the task with a number. Input points into b.
func ParseGrant(number uint64, b []byte) (g Grant, err error) {
	r := newReader(b)
	g.Number, g.Epoch = number, r.Uint32()
	g.ID, g.Kind, g.Key = r.Text(), r.Text(), r.Text()
	g.Attempt, g.Timeout = r.Uint32(), r.Uint32()
	g.Input = r.Bytes()
	if !r.atEnd() {
		g.Sum = r.Uvarint()
		r.require(g.Sum != 0)
	}
	g.splitKey()
	return g, r.end()
}

// The bits for Report.Snoozed and Report.Misfit in the byte of the outcome.
const (
	reportSnoozed = 1 << 7
	reportMisfit  = 1 << 6
)

// AppendReport appends a report to a list.
func AppendReport(b []byte, r *Report[[]byte]) []byte {
	b = AppendLease(b, r.Lease)
	outcome := byte(r.Outcome) << 1
	if r.Permanent {
		outcome |= 1
	}
	if r.Snoozed {
		outcome |= reportSnoozed
	}
	if r.Misfit {
		outcome |= reportMisfit
	}
	b = append(b, outcome)
	if r.Outcome != OK {
		b = binary.AppendUvarint(b, uint64(max(r.RetryAfter, 0)))
		b = appendText(b, ShortenMessage(r.Message))
	}
	return appendText(b, r.Val)
}

// ParseReports calls f with each report of a list, in order. p is valid during the call, and its
// Val points into b.
func ParseReports(b []byte, f func(p *Report[[]byte])) error {
	r := newReader(b)
	for !r.atEnd() {
		p := Report[[]byte]{Lease: r.lease()}
		outcome := r.Byte()
		p.Outcome, p.Permanent = Outcome(outcome&^(reportSnoozed|reportMisfit)>>1), outcome&1 != 0
		p.Snoozed, p.Misfit = outcome&reportSnoozed != 0, outcome&reportMisfit != 0
		if p.Outcome != OK {
			p.RetryAfter, p.Message = r.Int(), r.Text()
		}
		p.Val = r.Bytes()

		if r.Bad() || p.Outcome > NeverRan || p.Snoozed && p.Outcome != Clean || p.Misfit && p.Outcome != NeverRan {
			return ErrMalformed
		}
		f(&p)
	}
	return nil
}

// AppendLease appends a lease to a list.
func AppendLease(b []byte, l Lease) []byte {
	b = binary.AppendUvarint(b, l.Number)
	return binary.AppendUvarint(b, uint64(l.Epoch))
}

// ParseLeases parses a list of leases.
func ParseLeases(b []byte) ([]Lease, error) {
	var leases []Lease
	r := newReader(b)
	for !r.atEnd() {
		leases = append(leases, r.lease())
	}
	return leases, r.end()
}

// AppendProgress appends a worker's progress with a task to a list.
func AppendProgress(b []byte, l Lease, done, total int64) []byte {
	b = AppendLease(b, l)
	b = binary.AppendVarint(b, done)
	return binary.AppendVarint(b, total)
}

// ParseProgress calls f with each element of a list that AppendProgress wrote, in order.
func ParseProgress(b []byte, f func(l Lease, done, total int64)) error {
	r := newReader(b)
	for !r.atEnd() {
		l, done, total := r.lease(), r.Varint(), r.Varint()
		if r.Bad() {
			return ErrMalformed
		}
		f(l, done, total)
	}
	return nil
}

// EndNotice notifies a session that a task which it watches has ended or was parked.
type EndNotice struct {
	ID       string
	State    State // Ended or Parked
	Outcome  Outcome
	Cause    Cause
	Attempts uint32
	Reason   string // Task.Reason
	Val      []byte // the result; after a failure, the value of the last report
}

// AppendEndNotice appends a notice.
func AppendEndNotice(b []byte, e *EndNotice) []byte {
	b = append(b, byte(e.State), byte(e.Outcome), byte(e.Cause))
	b = appendText(b, e.ID)
	b = binary.AppendUvarint(b, uint64(e.Attempts))
	b = appendText(b, e.Reason)
	return appendText(b, e.Val)
}

// ParseEndNotice parses a notice. Val points into b.
func ParseEndNotice(b []byte) (e EndNotice, err error) {
	r := newReader(b)
	e.State, e.Outcome, e.Cause = State(r.Byte()), Outcome(r.Byte()), Cause(r.Byte())
	e.ID, e.Attempts, e.Reason, e.Val = r.Text(), r.Uint32(), r.Text(), r.Bytes()
	r.require((e.State == Ended || e.State == Parked) && e.Outcome <= NeverRan && e.Cause <= CauseRequested)
	return e, r.end()
}

// ProgressNotice notifies a session of the progress of a task that it watches.
type ProgressNotice struct {
	ID          string
	Done, Total int64
}

// AppendProgressNotice appends a notice.
func AppendProgressNotice(b []byte, n *ProgressNotice) []byte {
	b = appendText(b, n.ID)
	b = binary.AppendVarint(b, n.Done)
	return binary.AppendVarint(b, n.Total)
}

// ParseProgressNotice parses a notice.
func ParseProgressNotice(b []byte) (n ProgressNotice, err error) {
	r := newReader(b)
	n.ID, n.Done, n.Total = r.Text(), r.Varint(), r.Varint()
	return n, r.end()
}

// AppendRefusal appends that the task with an ID was not accepted, and why.
func AppendRefusal(b []byte, id string, why error) []byte {
	b = appendText(b, id)
	return binary.AppendUvarint(b, ErrorNumber(why))
}

// ParseRefusal parses what AppendRefusal wrote.
func ParseRefusal(b []byte) (id string, why error, err error) {
	r := newReader(b)
	id, why = r.Text(), ErrorFromNumber(r.Uvarint())
	r.require(why != nil)
	return id, why, r.end()
}

// AppendOffer appends an offer.
func AppendOffer(b []byte, o *Offer) []byte {
	b = binary.AppendUvarint(b, uint64(max(o.Slots, 0)))
	b = binary.AppendUvarint(b, uint64(max(o.Prefetch, 0)))
	b = binary.AppendUvarint(b, uint64(max(o.Bytes, 0)))

	b = binary.AppendUvarint(b, uint64(len(o.Kinds)))
	for _, k := range o.Kinds {
		b = appendText(b, k)
	}

	b = binary.AppendUvarint(b, uint64(len(o.Labels)))
	for _, name := range slices.Sorted(maps.Keys(o.Labels)) {
		b = appendText(b, name)
		b = appendText(b, o.Labels[name])
	}
	return b
}

// ParseOffer parses an offer.
func ParseOffer(b []byte) (Offer, error) {
	r := newReader(b)
	o := Offer{Slots: r.size(), Prefetch: r.size(), Bytes: r.size()}
	for range r.Count(1) {
		o.Kinds = append(o.Kinds, r.Text())
	}

	last := ""
	for i := range r.Count(2) {
		name, value := r.Text(), r.Text()
		r.require(i == 0 || name > last)
		if o.Labels == nil {
			o.Labels = make(map[string]string)
		}
		o.Labels[name], last = value, name
	}
	return o, r.end()
}

// AppendLimits appends limits. The costs of rates and RetainFailed are left out when they are zero, so that
// older hubs can read the others.
func AppendLimits(b []byte, l *Limits) []byte {
	for _, v := range []int64{
		int64(l.Capacity), l.Rate, int64(l.Burst), int64(l.Running), l.KeyRate, int64(l.KeyRunning),
		l.Retain, int64(l.MaxRetained), int64(l.MaxLosses),
	} {
		b = binary.AppendUvarint(b, uint64(max(v, 0)))
	}
	b = append(b, flagBits(l.Sticky))

	if l.RateCost != 0 || l.KeyRateCost != 0 || l.RetainFailed > 0 {
		b = binary.AppendUvarint(b, uint64(max(l.RateCost, 0)))
		b = binary.AppendUvarint(b, uint64(max(l.KeyRateCost, 0)))
	}
	if l.RetainFailed > 0 {
		b = binary.AppendUvarint(b, uint64(l.RetainFailed))
	}
	return b
}

// ParseLimits parses limits.
func ParseLimits(b []byte) (l Limits, err error) {
	r := newReader(b)
	l.Capacity, l.Rate, l.Burst, l.Running = r.size(), int64(r.size()), r.size(), r.size()
	l.KeyRate, l.KeyRunning = int64(r.size()), r.size()
	l.Retain, l.MaxRetained, l.MaxLosses = int64(r.size()), r.size(), r.size()
	l.Sticky = r.Byte() == 1
	if !r.atEnd() {
		l.RateCost, l.KeyRateCost = int64(r.size()), int64(r.size())
	}
	if !r.atEnd() {
		l.RetainFailed = r.time()
	}
	return l, r.end()
}

// The flags of a schedule.
const (
	scheduleSkipMissed = 1 << iota
	scheduleCatchUpAll
	schedulePaused
	scheduleAsked // AskedAfter follows
	scheduleHeld
	scheduleExtended // its ScheduleExtension follows
)

// AppendSchedule appends a schedule without its name.
func AppendSchedule(b []byte, s *Schedule[[]byte]) []byte {
	b = appendText(b, s.Timetable)
	b = binary.AppendVarint(b, s.Next)
	b = binary.AppendVarint(b, s.Last)
	b = append(b, flagBits(s.SkipMissed, s.CatchUpAll, s.Paused, s.AskedAfter != 0, s.Held, !s.ScheduleExtension.IsZero()))
	if s.AskedAfter != 0 {
		b = binary.AppendVarint(b, s.AskedAfter)
	}
	if !s.ScheduleExtension.IsZero() {
		b = appendText(b, s.encode())
	}
	return AppendSpec(b, &s.Spec, nil, s.Val)
}

// ParseSchedule parses the schedule with a name. Its Val points into b.
func ParseSchedule(name string, b []byte) (s Schedule[[]byte], err error) {
	r := newReader(b)
	s.Name, s.Timetable, s.Next, s.Last = name, r.Text(), r.Varint(), r.Varint()
	flags := r.Flags(scheduleSkipMissed | scheduleCatchUpAll | schedulePaused | scheduleAsked | scheduleHeld | scheduleExtended)
	s.SkipMissed, s.CatchUpAll, s.Paused = flags&scheduleSkipMissed != 0, flags&scheduleCatchUpAll != 0, flags&schedulePaused != 0
	s.Held = flags&scheduleHeld != 0
	if flags&scheduleAsked != 0 {
		s.AskedAfter = r.Varint()
	}
	if flags&scheduleExtended != 0 {
		s.ScheduleExtension = r.scheduleExtension()
	}
	if r.Bad() || s.SkipMissed && s.CatchUpAll {
		return s, ErrMalformed
	}

	specs := 0
	err = ParseSpecs(r.Rest(), func(spec *Spec, val []byte) {
		s.Spec, s.Val = *spec, val
		specs++
	})
	if err == nil && specs != 1 {
		err = ErrMalformed
	}
	return s, err
}

// NextTimeQuery asks a session for the first time of a schedule after After, in ms since 1970.
type NextTimeQuery struct {
	Name      string
	Timetable string
	Last      int64 // Schedule.Last; the answer repeats it
	After     int64
}

// AppendNextTimeQuery appends a query.
func AppendNextTimeQuery(b []byte, q *NextTimeQuery) []byte {
	b = appendText(b, q.Name)
	b = appendText(b, q.Timetable)
	b = binary.AppendVarint(b, q.Last)
	return binary.AppendVarint(b, q.After)
}

// ParseNextTimeQuery parses a query.
func ParseNextTimeQuery(b []byte) (q NextTimeQuery, err error) {
	r := newReader(b)
	q.Name, q.Timetable, q.Last, q.After = r.Text(), r.Text(), r.Varint(), r.Varint()
	return q, r.end()
}

func appendText[B []byte | string](b []byte, s B) []byte { return binenc.AppendBytes(b, s) }

// flagBits returns a byte whose lowest bit is the first flag.
func flagBits(flags ...bool) (b byte) {
	for i, on := range flags {
		if on {
			b |= 1 << i
		}
	}
	return b
}

// reader decodes the types of this package. See binenc.Reader for how it fails.
type reader struct{ binenc.Reader }

func newReader(b []byte) reader { return reader{binenc.NewReader(b)} }

// end returns ErrMalformed if there was a fault, or if not all bytes were read.
func (r *reader) end() error {
	if !r.End() {
		return ErrMalformed
	}
	return nil
}

// atEnd reports whether nothing follows. After a fault nothing does.
func (r *reader) atEnd() bool { return len(r.Rest()) == 0 }

// require makes the reader bad if ok is false.
func (r *reader) require(ok bool) {
	if !ok {
		r.Fail()
	}
}

func (r *reader) uint16() uint16 { return uint16(r.Uint(math.MaxUint16)) }

// size reads an amount from 0 to 1<<50.
func (r *reader) size() int { return int(r.Uint(1 << 50)) }

func (r *reader) time() int64 { return int64(r.Uint(MaxTime)) }

func (r *reader) session() machine.Session { return machine.Session(r.Uvarint()) }

func (r *reader) lease() Lease { return Lease{Number: r.Uvarint(), Epoch: r.Uint32()} }
