package fsm

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// Snapshot is the state in the third format. That what State writes today is the same state is checked each time.
func (w *world) Snapshot() []byte {
	b := w.whole()
	o := New(Config{})
	if err := o.Restore(w.slices(512)); err != nil {
		panic(err)
	}
	if !bytes.Equal(o.whole(), b) {
		panic("a snapshot is another state")
	}
	return b
}

// Restore takes up what Snapshot returned.
func (w *world) Restore(b []byte) error {
	if len(b) == 0 {
		return w.State.Restore(nil)
	}
	return w.State.Restore(slices.Values([][]byte{b}))
}

// slices writes a snapshot in parts of so many bytes.
func (w *world) slices(size int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		next, stop := w.State.Snapshot()
		defer stop()
		for {
			part, last := next(size)
			if !yield(bytes.Clone(part)) || last {
				return
			}
		}
	}
}

// whole is the state in the third format, which this package does not write any more: equal states give equal bytes.
func (s *State) whole() []byte {
	b := []byte{snapshotThird}
	b = binary.AppendUvarint(b, uint64(s.now))
	b = binary.AppendUvarint(b, s.token)
	b = binary.AppendVarint(b, s.drift)
	b = binary.AppendUvarint(b, uint64(len(s.floors[:proto.KindProgram])))
	for _, f := range s.floors[:proto.KindProgram] {
		b = binary.AppendUvarint(b, f)
	}
	b = binary.AppendUvarint(b, uint64(len(s.names)))
	index := make(map[*object]uint64, len(s.names))
	var state []byte
	for _, name := range slices.Sorted(maps.Keys(s.names)) {
		o := s.names[name]
		index[o] = uint64(len(index)) + 1
		b = binenc.AppendBytes(b, o.name)
		b = append(b, byte(o.kind))
		b = binary.AppendUvarint(b, o.param)
		state = o.AppendBinary(state[:0])
		b = binenc.AppendBytes(b, state)
	}
	b = binary.AppendUvarint(b, uint64(len(s.sessions)))
	for _, id := range slices.Sorted(maps.Keys(s.sessions)) {
		b = s.sessions[id].append(b, index)
	}
	return binenc.AppendBytes(b, s.roster.AppendBinary(nil))
}

func (ses *session) append(b []byte, index map[*object]uint64) []byte {
	b = binary.AppendUvarint(b, uint64(ses.id))
	b = binenc.AppendBytes(b, ses.name)
	b = binenc.AppendBool(b, ses.quiet)
	for _, v := range []uint64{ses.ttl, ses.stamp, ses.applied, ses.out.last, uint64(len(ses.handles))} {
		b = binary.AppendUvarint(b, v)
	}
	for i, o := range ses.handles {
		switch {
		case o == nil:
			b = append(b, handleFree)
		case o.gone:
			b = append(b, handleGone, byte(o.kind))
		case o.handleOf(ses) == uint64(i)+1:
			b = binary.AppendUvarint(append(b, handleOpen), index[o])
		default:
			b = binary.AppendUvarint(append(b, handleSecond), index[o])
		}
	}
	chunks := ses.out.chunks
	if ses.out.cur.n > 0 {
		chunks = append(slices.Clip(chunks), ses.out.cur)
	}
	b = binary.AppendUvarint(b, uint64(len(chunks)))
	for _, c := range chunks {
		b = binary.AppendUvarint(b, c.first)
		b = binary.AppendUvarint(b, c.n)
		b = binenc.AppendBytes(b, c.bytes)
	}
	return b
}
