package objects

import (
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// PageValues fills p with the entries of a map of a process that is alone, if q asks for this map.
func (m *MapCore) PageValues(p *proto.Page, q proto.Query) {
	if m.alone == nil || m.Name != q.ID {
		return
	}

	m.alone.mu.Lock()
	defer m.alone.mu.Unlock()
	proto.PageValues(p, q, machineOf(m.alone), func(c *cell) string { return string(EncodeLocal(m.Base, m.values.unwrap(c))) })
}

// PageValues fills p with the items of a queue of a process that is alone, if query asks for this
// queue.
func (q *Queue[T]) PageValues(p *proto.Page, query proto.Query) {
	if q.alone == nil || q.Core.Name != query.ID {
		return
	}

	q.alone.mu.Lock()
	defer q.alone.mu.Unlock()
	proto.PageValues(p, query, &q.alone.machine, func(v T) string { return string(EncodeLocal(q.Core.Base, v)) })
}

// EncodeLocal encodes a value of a process that is alone, for display. A value that shares memory
// with the program is replaced by the name of its type: the program may be changing it, and to
// read a Go map meanwhile would end the process.
func EncodeLocal(b *Base, v any) []byte {
	if v == nil {
		return nil
	}

	if b.Node.Encoded || codec.CopiesAny(v) {
		if encoded, err := codec.AppendAny(nil, v); err == nil {
			return encoded
		}
	}
	return fmt.Appendf([]byte{codec.TagRaw}, "(a %T in the program's memory)", v)
}
