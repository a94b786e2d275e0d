package machine

import (
	"encoding/binary"
	"errors"

	"github.com/distgear/distgear/internal/base/binenc"
)

// ErrMalformed is returned for bytes that are not the encoding of a possible state.
var ErrMalformed = errors.New("malformed state")

// AppendWho appends a caller's session and request number.
func AppendWho(b []byte, w Who) []byte {
	b = binary.AppendUvarint(b, uint64(w.Session))
	return binary.AppendUvarint(b, w.Req)
}

// ReadWho decodes the output of AppendWho.
func ReadWho(r *binenc.Reader) Who {
	return Who{Session: Session(r.Uvarint()), Req: r.Uvarint()}
}

// AppendWhos appends a list of callers, with its length in front.
func AppendWhos(b []byte, ws []Who) []byte {
	b = binary.AppendUvarint(b, uint64(len(ws)))
	for _, w := range ws {
		b = AppendWho(b, w)
	}
	return b
}

// ReadWhos decodes the output of AppendWhos. It returns nil for an empty list.
func ReadWhos(r *binenc.Reader) []Who {
	n := r.Count(2)
	if n == 0 {
		return nil
	}

	ws := make([]Who, 0, n)
	for range n {
		ws = append(ws, ReadWho(r))
	}
	return ws
}

// Sink receives a snapshot in parts. A machine appends each part to the buffer that Begin returns,
// and passes the result to End.
type Sink interface {
	Begin() []byte
	End(part []byte)
}

// Bits is a set of small numbers, with a fixed capacity. The zero value has capacity 0.
type Bits []uint64

// NewBits returns an empty set for the numbers below n.
func NewBits(n int) Bits { return make(Bits, (n+63)/64) }

// Has reports whether i is in the set.
func (b Bits) Has(i int) bool { return b[i/64]&(1<<(i%64)) != 0 }

// Add puts i into the set.
func (b Bits) Add(i int) { b[i/64] |= 1 << (i % 64) }
