package pages

import "github.com/distgear/distgear/internal/woven/protocol"

// An Envelope carries a request from home's relay to a hub, or the answer, outside the relay's
// session. It may be lost or arrive twice.
type Envelope struct {
	ID      uint64 // the same in the answer
	Program string
	Session uint64 // of home

	// Writes is the number of a write, counted from 1. For a read it is the number of the last
	// write that the answer must reflect.
	Writes uint64

	Body []byte
}

// Encode returns the bytes of e.
func (e Envelope) Encode() []byte {
	w := make(protocol.Writer, 0, 32+len(e.Program)+len(e.Body))
	w.Uint(e.ID)
	w.Text(e.Program)
	w.Uint(e.Session)
	w.Uint(e.Writes)
	return append(w, e.Body...)
}

// ParseEnvelope returns an envelope whose Body points into data, and reports whether it is whole.
func ParseEnvelope(data []byte) (Envelope, bool) {
	r := protocol.Reader{Rest: data}
	e := Envelope{ID: r.Uint(), Program: r.Text(), Session: r.Uint(), Writes: r.Uint()}
	e.Body = r.Rest
	return e, !r.Failed
}
