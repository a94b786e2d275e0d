package machine

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

const electionVersion = 1

// AppendBinary appends the state to b. Equal states append equal bytes.
func (x *Election) AppendBinary(b []byte) []byte {
	b = append(b, electionVersion)
	b = binary.AppendUvarint(b, x.token)
	b = binary.AppendUvarint(b, uint64(len(x.candidates)))
	for _, c := range x.candidates {
		b = binenc.AppendBytes(AppendWho(b, c.who), c.value)
	}
	return AppendWhos(b, x.watchers)
}

// Restore replaces the state with one that AppendBinary encoded. If b is malformed, it returns
// ErrMalformed and leaves the state unchanged.
func (x *Election) Restore(b []byte) error {
	r := binenc.NewReader(b)
	if r.Byte() != electionVersion {
		return ErrMalformed
	}

	n := Election{token: r.Uvarint()}
	for i := r.Count(3); i > 0 && !r.Bad(); i-- {
		n.candidates = append(n.candidates, candidate{who: ReadWho(&r), value: r.Text()})
	}
	n.watchers = ReadWhos(&r)
	if !r.End() || (n.token == 0) != (len(n.candidates) == 0) {
		return ErrMalformed
	}

	// No request may appear twice.
	seen := map[Who]bool{}
	for _, c := range n.candidates {
		seen[c.who] = true
	}
	for _, w := range n.watchers {
		seen[w] = true
	}
	if len(seen) < len(n.candidates)+len(n.watchers) {
		return ErrMalformed
	}

	*x = n
	return nil
}
