package machine

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

const topicVersion = 1

// AppendBinary appends the state to b. Equal states append equal bytes.
func (t *Topic[V]) AppendBinary(b []byte) []byte {
	b = append(b, topicVersion)
	return AppendWhos(binary.AppendUvarint(b, t.last), t.subs)
}

// Restore replaces the state with one that AppendBinary encoded. If b is malformed, it returns
// ErrMalformed and leaves the state unchanged.
func (t *Topic[V]) Restore(b []byte) error {
	r := binenc.NewReader(b)
	if r.Byte() != topicVersion {
		return ErrMalformed
	}

	n := Topic[V]{last: r.Uvarint(), subs: ReadWhos(&r)}
	seen := make(map[Who]bool, len(n.subs))
	for _, w := range n.subs {
		seen[w] = true
	}
	if !r.End() || len(seen) < len(n.subs) {
		return ErrMalformed
	}

	*t = n
	return nil
}
