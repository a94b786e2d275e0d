package machine

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

const semaphoreVersion = 1

// AppendBinary appends the state to b. Equal states append equal bytes.
func (x *Semaphore) AppendBinary(b []byte) []byte {
	b = append(b, semaphoreVersion)
	b = binary.AppendUvarint(b, uint64(x.size))

	b = binary.AppendUvarint(b, uint64(len(x.held)))
	for _, s := range slices.Sorted(maps.Keys(x.held)) {
		b = binary.AppendUvarint(b, uint64(s))
		b = binary.AppendUvarint(b, uint64(x.held[s]))
	}

	b = binary.AppendUvarint(b, uint64(x.Waiting()))
	for _, w := range x.waiters[x.head:] {
		b = binary.AppendUvarint(AppendWho(b, w.who), uint64(w.n))
	}
	return b
}

// Restore replaces the state with one that AppendBinary encoded. If b is malformed, it returns
// ErrMalformed and leaves the state unchanged.
func (x *Semaphore) Restore(b []byte) error {
	r := binenc.NewReader(b)
	if r.Byte() != semaphoreVersion {
		return ErrMalformed
	}

	n := Semaphore{size: r.Int()}
	n.free = n.size
	last := Session(0)
	for i := r.Count(2); i > 0; i-- {
		s, h := Session(r.Uvarint()), r.Int()
		if n.held == nil {
			n.held = make(map[Session]int64)
		} else if s <= last {
			return ErrMalformed
		}
		if h <= 0 || h > math.MaxInt64-(n.size-n.free) { // more than the size is held after it has shrunk
			return ErrMalformed
		}
		n.held[s], last = h, s
		n.free -= h
	}

	for i := r.Count(3); i > 0; i-- {
		w := permitWaiter{ReadWho(&r), r.Int()}
		if w.n <= 0 {
			return ErrMalformed
		}
		n.waiters = append(n.waiters, w)
	}

	if !r.End() || n.Waiting() > 0 && n.waiters[0].n <= n.free || n.Idle() != (n.size == 0) {
		return ErrMalformed
	}
	*x = n
	return nil
}
