package machine

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

const latchVersion = 1

// AppendBinary appends the state to b. Equal states append equal bytes.
func (l *Latch) AppendBinary(b []byte) []byte {
	b = append(b, latchVersion)
	b = binary.AppendUvarint(b, uint64(l.count))
	b = binenc.AppendBool(b, l.open)
	b = binary.AppendUvarint(b, uint64(len(l.ids)))
	for _, id := range slices.Sorted(maps.Keys(l.ids)) {
		b = binenc.AppendBytes(b, id)
	}
	return AppendWhos(b, l.waiters)
}

// Restore replaces the state with one that AppendBinary encoded. If b is malformed, it returns
// ErrMalformed and leaves the state unchanged.
func (l *Latch) Restore(b []byte) error {
	r := binenc.NewReader(b)
	if r.Byte() != latchVersion {
		return ErrMalformed
	}

	n := Latch{count: r.Int(), open: r.Bool()}
	last := ""
	for i := r.Count(1); i > 0 && !r.Bad(); i-- {
		id := r.Text()
		if n.ids == nil {
			n.ids = make(map[string]struct{})
		} else if id <= last {
			return ErrMalformed
		}
		n.ids[id] = struct{}{}
		last = id
	}
	n.waiters = ReadWhos(&r)

	switch {
	case !r.End():
		return ErrMalformed
	case n.open && (n.ids != nil || n.waiters != nil):
		return ErrMalformed
	case !n.open && (n.count == 0) != n.Idle() || !n.open && n.count > 0 && int64(len(n.ids)) >= n.count:
		return ErrMalformed
	}

	*l = n
	return nil
}

// AppendBinary appends the state to b. Equal states append equal bytes.
func (g *WaitGroup) AppendBinary(b []byte) []byte {
	b = append(b, latchVersion)
	return AppendWhos(binary.AppendUvarint(b, uint64(g.n)), g.waiters)
}

// Restore replaces the state with one that AppendBinary encoded. If b is malformed, it returns
// ErrMalformed and leaves the state unchanged.
func (g *WaitGroup) Restore(b []byte) error {
	r := binenc.NewReader(b)
	if r.Byte() != latchVersion {
		return ErrMalformed
	}

	n := WaitGroup{n: r.Int()}
	n.waiters = ReadWhos(&r)
	if !r.End() || n.n == 0 && n.waiters != nil {
		return ErrMalformed
	}

	*g = n
	return nil
}
