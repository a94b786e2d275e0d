package objects

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/tuples"
	"github.com/distgear/distgear/internal/net/fault"
)

// A Space is a named tuple space at a node. Its entries are JSON, and are in the ledger even in a process
// that is alone. Package space adds the types.
type Space struct {
	*Base
	calls sync.Pool // of *spaceCall
	lanes sync.Map  // laneKey[T] → *Lane[T]
}

// GetSpace returns the node's tuple space with the given name, and creates it on first use.
func GetSpace(h Host, name string) *Space {
	id := ID{Kind: proto.KindSpace, Name: name}
	return Share(h, id, func() *Space {
		s := &Space{}
		s.Base = NewBase(h, id, s)
		s.calls.New = func() any { return &spaceCall{} }
		return s
	}).(*Space)
}

// Event implements ledger.Sink. The ledger reports to each operation that waits, so there is nothing to do
// for the space as a whole.
func (s *Space) Event(*proto.Output) {}

// Lost implements ledger.Sink.
func (s *Space) Lost() {}

// A spaceCall is an operation in progress. Calls are reused, with their buffers.
type spaceCall struct {
	stepAnswer
	op      proto.Op
	mode    tuples.Mode // of a query
	sent    []byte
	scratch []byte
	session machine.Session // in which it was answered
	isKept  bool            // see IsKept
}

// Collect implements ledger.Collector.
func (c *spaceCall) Collect(of machine.Session, o *proto.Output) (done bool) {
	c.session = of
	return c.stepAnswer.Collect(of, o)
}

// Return implements ledger.Returner.
func (c *spaceCall) Return(o *proto.Output) (ops []proto.Op, done bool) {
	switch {
	case o.Code == machine.OK && c.mode == tuples.Take && len(o.Val) > 0:
		ops = append(ops, proto.Op{Verb: proto.VerbSpaceWrite, Val: bytes.Clone(o.Val)})
	case o.Code == machine.OK && c.mode == tuples.Claim, o.Code == machine.Granted:
		for _, r := range parseRecords(o.Val) {
			ops = append(ops, proto.Op{Verb: proto.VerbSpaceRelease, A: r.ID, B: r.Revision})
		}
	}
	return ops, true
}

// IsKept implements ledger.Claimer.
func (c *spaceCall) IsKept() bool { return c.isKept }

// A receipt collects the answer to the VerbSpaceReceived for a list of records.
type receipt struct{ records []byte }

// Collect implements ledger.Collector.
func (receipt) Collect(machine.Session, *proto.Output) (done bool) { return true }

// Return implements ledger.Returner.
func (r receipt) Return(o *proto.Output) (ops []proto.Op, done bool) {
	if o.Code == machine.OK {
		ops = append(ops, proto.Op{Verb: proto.VerbSpaceWrite, Val: r.records})
	}
	return ops, true
}

// parseRecords returns the records of a list, which they point into.
func parseRecords(list []byte) (records []tuples.Record) {
	for len(list) > 0 {
		var r tuples.Record
		var ok bool
		if list, ok = r.Next(list); ok {
			records = append(records, r)
		}
	}
	return records
}

// do sends c.op, which is answered at once. After an error, c must not be reused.
func (s *Space) do(ctx context.Context, what string, c *spaceCall) error {
	var err error
	switch {
	case s.Err != nil:
		return s.Err
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case s.Node.Ledger.Alone():
		obj := s.object()
		if err = obj.DoAlone(ctx, &c.op, c); err == nil && c.code == machine.Gone {
			s.closeObject(obj)
			err = ledger.ErrGone
		}
	case c.op.Verb == proto.VerbSpaceFind && !c.op.ReadOnly(): // entries that arrive too late must go back
		err = s.object().WaitInto(ctx, c.op, c)
	default:
		err = s.object().DoInto(ctx, c.op, c, c.op.ReadOnly())
	}
	return s.callError(ctx, what, c, err)
}

func (s *Space) callError(ctx context.Context, what string, c *spaceCall, err error) error {
	switch {
	case err != nil:
		return withCause(ctx, s.userError(what, err))
	case c.code == machine.Invalid && c.aux == tuples.Truncated:
		return fmt.Errorf("%w: %s of space %q: the entries have more than %d KiB together; ask for fewer", ErrInvalid, what, s.Name, tuples.MaxAnswer>>10)
	case c.code == machine.Invalid:
		return errMalformed
	}
	return nil
}

// An Encoder appends the JSON of the i-th entry of a write.
type Encoder func(b []byte, i int) ([]byte, error)

// CheckEntry returns an error if the JSON of an entry is too large.
func (s *Space) CheckEntry(data []byte) error {
	if len(data) > tuples.MaxEntrySize {
		return fmt.Errorf("%w: an entry of space %q has %d bytes as JSON, and may have %d KiB", ErrInvalid, s.Name, len(data), tuples.MaxEntrySize>>10)
	}
	return nil
}

// Write adds n entries, all or none, and returns the ID of the first. ttl is in ms; 0 means never.
func (s *Space) Write(ctx context.Context, n int, ttl int64, encode Encoder) (first uint64, err error) {
	c := s.calls.Get().(*spaceCall)
	c.sent = c.sent[:0]
	for i := range n {
		if c.scratch, err = encode(c.scratch[:0], i); err != nil {
			return 0, err
		}
		if err := s.CheckEntry(c.scratch); err != nil {
			return 0, err
		}
		if c.sent = tuples.AppendRecord(c.sent, &tuples.Record{TTL: ttl, Data: c.scratch}); len(c.sent) > tuples.MaxAnswer {
			return 0, fmt.Errorf("%w: one write to space %q has at most %d KiB, which is reached at entry %d of %d; write fewer at a time",
				ErrInvalid, s.Name, tuples.MaxAnswer>>10, i+1, n)
		}
	}

	c.op = proto.Op{Verb: proto.VerbSpaceWrite, A: proto.PutIsNew, Val: c.sent}
	if err := s.do(ctx, "write", c); err != nil {
		return 0, err
	}
	defer s.calls.Put(c)

	if c.code != machine.OK {
		return 0, fmt.Errorf("%w: space %q would have more than %d entries", fault.ErrOverloaded, s.Name, tuples.MaxEntries)
	}
	return c.num, nil
}

// Found describes the answer to a query.
type Found struct {
	N         int  // matches; 0 if there were too few
	Truncated bool // further matches did not fit
}

// Find answers a query, and calls visit with each match. With wait, it waits for q.Min of them. The record
// is valid only during the call. If visit fails, what was taken or claimed goes back into the space.
func (s *Space) Find(ctx context.Context, what string, q *tuples.Query, wait bool, visit func(tuples.Record) error) (Found, error) {
	c := s.calls.Get().(*spaceCall)
	c.mode, c.sent = q.Mode, q.AppendBinary(c.sent[:0])
	c.op = proto.Op{Verb: proto.VerbSpaceFind, Val: c.sent, B: 1}
	if q.Mode != tuples.Read && q.Mode != tuples.Count {
		c.op.A = 1
	}
	if c.op.A == 1 && !s.Node.Ledger.Alone() {
		c.op.Key, c.isKept = []byte(proto.TakeConfirmed), s.Node.HasLevel(proto.LevelStrict)
		s.Node.Ledger.BeginTake()
		defer s.Node.Ledger.EndTake()
	}

	// In a process that is alone, an operation that does not wait is much cheaper.
	c.code = machine.Refused
	if !wait || s.Node.Ledger.Alone() {
		if err := s.do(ctx, what, c); err != nil {
			return Found{}, err
		}
	}
	if wait && c.code == machine.Refused {
		if err := s.await(ctx, what, c); err != nil {
			return Found{}, err
		}
	}
	defer s.calls.Put(c)

	for list := c.val; len(list) > 0; {
		var r tuples.Record
		var ok bool
		if list, ok = r.Next(list); !ok {
			break
		}
		if err := visit(r); err != nil {
			return Found{}, errors.Join(err, s.giveBack(ctx, c))
		}
	}

	if c.code == machine.Granted {
		if err := s.confirmReceipt(ctx, what, c); err != nil {
			return Found{}, err
		}
	}
	return Found{int(c.num), c.code != machine.Refused && c.aux == tuples.Truncated}, nil
}

// confirmReceipt has the hub delete the entries that it has granted to a take.
func (s *Space) confirmReceipt(ctx context.Context, what string, c *spaceCall) error {
	op := proto.Op{Verb: proto.VerbSpaceReceived}
	for _, r := range parseRecords(c.val) {
		op.Val = tuples.AppendVersion(op.Val, r.Version)
	}

	// The records are copied because c is reused, and a late answer needs them.
	return withCause(ctx, s.userError(what, s.object().Confirm(ctx, c.session, op, receipt{bytes.Clone(c.val)})))
}

// await sends the query of c, and waits for its matches.
func (s *Space) await(ctx context.Context, what string, c *spaceCall) error {
	if s.Err != nil {
		return s.Err
	}

	c.op.B = 0
	for {
		err := s.object().WaitInto(ctx, c.op, c)
		switch {
		case c.op.A == 0 && errors.Is(err, ledger.ErrNoAnswer):
			return context.Cause(ctx) // a read changes nothing, so nothing is unknown
		case c.mode != tuples.Take && errors.Is(err, ledger.ErrLost):
			continue // a claim has ended with its session
		}
		return s.callError(ctx, what, c, err)
	}
}

// giveBack returns what a query has taken or claimed. It waits for the hub even if ctx has ended, because
// the caller may end its process next.
func (s *Space) giveBack(ctx context.Context, c *spaceCall) error {
	const patience = 10 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()

	ops, _ := c.Return(&proto.Output{Code: c.code, Val: c.val})
	for _, op := range ops {
		if err := s.object().GiveBack(ctx, op); err != nil {
			return fmt.Errorf("%w: whether it is back in the space: %w", fault.ErrUnknown, s.userError("return", err))
		}
	}
	return nil
}

// Change sends an operation on one entry, and reports whether it was answered OK.
func (s *Space) Change(ctx context.Context, what string, op proto.Op) (num uint64, ok bool, err error) {
	c := s.calls.Get().(*spaceCall)
	if c.op = op; op.Verb == proto.VerbSpaceReplace {
		if err := s.CheckEntry(op.Val); err != nil {
			return 0, false, err
		}
	}
	if err := s.do(ctx, what, c); err != nil {
		return 0, false, err
	}

	defer s.calls.Put(c)
	return c.num, c.code == machine.OK, nil
}

// ChangeClaim confirms, releases or extends a claim. Only VerbSpaceExtend has a lease, in ms.
func (s *Space) ChangeClaim(ctx context.Context, what string, verb proto.Verb, claim tuples.Version, lease int64) error {
	op := proto.Op{Verb: verb, A: claim.ID, B: claim.Revision}
	if verb == proto.VerbSpaceExtend {
		op.Val = binary.AppendUvarint(nil, uint64(lease))
	}

	_, ok, err := s.Change(ctx, what, op)
	if err == nil && !ok {
		return claimLostError(s.Base)
	}
	return err
}
