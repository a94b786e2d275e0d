package machine

import (
	"encoding/binary"
	"math"

	"github.com/distgear/distgear/internal/base/binenc"
)

const barrierVersion = 1

// AppendBinary appends the state to b. Equal states append equal bytes.
func (x *Barrier) AppendBinary(b []byte) []byte {
	b = append(b, barrierVersion)
	b = binary.AppendUvarint(b, x.finished)
	b = binary.AppendUvarint(b, uint64(x.parties))
	b = binary.AppendUvarint(b, x.broken)
	b = binenc.AppendBool(b, x.acting)

	b = binary.AppendUvarint(b, uint64(len(x.arrivals)))
	for _, a := range x.arrivals {
		b = binenc.AppendBool(AppendWho(b, a.who), a.action)
	}
	return b
}

// Restore replaces the state with one that AppendBinary encoded. If b is malformed, it returns
// ErrMalformed and leaves the state unchanged.
func (x *Barrier) Restore(b []byte) error {
	r := binenc.NewReader(b)
	if r.Byte() != barrierVersion {
		return ErrMalformed
	}

	n := Barrier{finished: r.Uint(math.MaxUint64 - 1), parties: int(r.Uint(math.MaxInt)), broken: r.Uint(WasReset), acting: r.Bool()}
	for range r.Count(3) {
		n.arrivals = append(n.arrivals, arrival{ReadWho(&r), r.Bool()})
	}

	switch {
	case !r.End():
		return ErrMalformed
	case (n.parties == 0) != (len(n.arrivals) == 0) || n.broken != 0 && n.parties != 0:
		// parties is set exactly while there are waiters, and a broken barrier has none.
		return ErrMalformed
	case n.acting && (len(n.arrivals) < n.parties || n.parties == 0 || !n.arrivals[n.parties-1].action),
		!n.acting && n.parties > 0 && len(n.arrivals) >= n.parties:
		return ErrMalformed
	}

	*x = n
	return nil
}
