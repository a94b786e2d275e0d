package wire

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

// Reader iterates over the frames of one message.
//
//	r, err := wire.Read(data)
//	for r.Next(&f) { … }
//	err = r.Err()
//
// The zero value is an empty message. A Reader is not safe for concurrent use.
type Reader struct {
	Life uint64 // of the source
	Name []byte // of the source
	in   binenc.Reader

	resuming  bool // nextWithPrefix is reading the command after a frame for resumeSlot
	ticketing bool // the same for ticketSlot
}

// Read parses the header of a message.
func Read(data []byte) (Reader, error) {
	if len(data) < 10 || data[0] != Version {
		return Reader{}, ErrMalformed
	}
	n := int(data[9])
	if len(data) < 10+n {
		return Reader{}, ErrMalformed
	}

	return Reader{
		Life: binary.LittleEndian.Uint64(data[1:]),
		Name: data[10 : 10+n : 10+n],
		in:   binenc.NewLenientReader(data[10+n:]),
	}, nil
}

// SplitHeader returns the header of a message and its frames. A message without a whole header has no frames.
func SplitHeader(data []byte) (header, frames []byte) {
	if len(data) < 10 || len(data) < 10+int(data[9]) {
		return data, nil
	}
	return data[:10+int(data[9])], data[10+int(data[9]):]
}

// Err returns the error that stopped Next, or nil at the end of the message.
func (r *Reader) Err() error {
	if r.in.Bad() {
		return ErrMalformed
	}
	return nil
}

// Next parses the next frame into f, overwriting all its fields. It returns false at the end of the
// message or at a malformed frame.
func (r *Reader) Next(f *Frame) bool {
	if len(r.in.Rest()) == 0 {
		return false
	}

	*f = Frame{Type: Type(r.in.Byte())}
	switch f.Type {
	case TCommand:
		f.Slot = r.in.Uint32()
		f.Gen = r.in.Uvarint()
		readBody(&r.in, f)
	case TSend:
		f.Gen = r.in.Uvarint()
		readBody(&r.in, f)
	case TReport:
		f.Slot = r.in.Uint32()
		f.Gen = r.in.Uvarint()
		readReport(&r.in, &f.Report)
		if f.Slot == traceSlot && !r.in.Bad() {
			return r.nextTraced(f)
		}
		switch {
		case f.Slot == resumeSlot && !r.in.Bad():
			return r.nextWithPrefix(f, &f.Resumed, &r.resuming)
		case f.Slot == ticketSlot && !r.in.Bad():
			return r.nextWithPrefix(f, &f.Ticket, &r.ticketing)
		case f.Slot == progressSlot:
			convertProgress(f)
		case f.Slot == directSlot:
			convertDirect(f)
		}
	case TCancel, TAsk:
		f.Slot = r.in.Uint32()
		f.Gen = r.in.Uvarint()
	case TCredit:
		f.Gen = r.in.Uvarint()
	case THello:
	default:
		r.in.Fail()
	}
	return !r.in.Bad()
}

func readBody(r *binenc.Reader, f *Frame) {
	f.Flags = Flags(r.Byte())
	f.Kind = r.Bytes()

	if f.Flags&hasKey != 0 {
		f.Key = r.Bytes()
	}
	f.Attempt = 1
	if f.Flags&hasAttempt != 0 {
		f.Attempt = r.Uint32()
	}
	if f.Flags&hasStart != 0 {
		f.Start = int64(r.Fixed64())
	}
	if f.Flags&hasRun != 0 {
		f.Run = r.Uint32()
	}
	if f.Flags&hasOwner != 0 {
		readOwner(r, f)
	}

	f.Input = r.Bytes()
}

// readOwner decodes the Owner of a command. It rejects a zero epoch and a run ID that is longer than
// the key, which have no meaning.
func readOwner(r *binenc.Reader, f *Frame) {
	f.Owner.Epoch, f.Owner.Run = r.Uvarint(), r.Uint32()
	n := r.Uvarint()
	if f.Owner.Epoch == 0 || uint64(f.Owner.Run) > uint64(len(f.Key)) || n>>1 > 1<<32-1 {
		r.Fail()
		return
	}
	f.Owner.Number, f.Owner.Attach = uint32(n>>1), n&1 != 0
}

func readReport(r *binenc.Reader, p *Report) {
	o := r.Byte()
	p.Outcome = Outcome(o & 0xf)
	p.Over = true
	if p.Outcome > NeverRan {
		r.Fail()
		return
	}

	p.Payload = r.Bytes()
	if o>>4 == 0 {
		return
	}
	p.Error = readError(r)
}

// ParseError decodes the output of AppendError, which must be all of b.
func ParseError(b []byte) (*Error, error) {
	r := binenc.NewLenientReader(b)
	e := readError(&r)
	if !r.End() {
		return e, ErrMalformed
	}
	return e, nil
}

func readError(r *binenc.Reader) *Error {
	e := &Error{Message: r.Text(), Stack: r.Text(), Flags: r.Byte(), AfterMS: r.Uint32()}
	for range r.Count(1) { // each identity has at least its length byte
		e.Chain = append(e.Chain, r.Text())
	}
	return e
}

// nextWithPrefix replaces f, which appendResumed or appendTicket wrote, with the command that follows it, and
// stores the payload of f in a field of that command. reading is the Reader's flag for this kind of frame.
func (r *Reader) nextWithPrefix(f *Frame, field *[]byte, reading *bool) bool {
	if *reading { // a series of such frames must not deepen the stack
		return true
	}

	payload := f.Report.Payload
	*reading = true
	ok := r.Next(f)
	*reading, *field = false, payload
	return ok
}
