package machine

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

const mapVersion = 1

// AppendBinary appends the state to b. appendValue appends a value, and must
// append equal bytes for equal values if equal states are to give equal bytes.
func (m *Map[V]) AppendBinary(b []byte, appendValue func([]byte, V) []byte) []byte {
	var scratch []byte
	b = append(b, mapVersion)
	b = binary.AppendUvarint(b, m.rev)

	b = binary.AppendUvarint(b, uint64(m.slots.numFree))
	for _, i := range m.slots.freeList() {
		b = binary.AppendUvarint(b, uint64(i))
	}

	// Entries are in slot order. Their slot numbers follow from those of the free slots.
	b = binary.AppendUvarint(b, uint64(m.index.n))
	for i := range m.slots.n {
		e := m.slots.at(i)
		if e.rev == 0 {
			continue
		}
		c := m.slots.content(i)
		scratch = appendValue(scratch[:0], c.v)
		b = binenc.AppendBytes(binenc.AppendBytes(b, c.key), scratch)
		b = binary.AppendUvarint(b, e.rev)
		b = binary.AppendUvarint(b, uint64(e.at))

		ks := m.cachers.bySlot[i]
		b = binary.AppendUvarint(b, uint64(len(ks)))
		for _, k := range ks {
			b = binary.AppendUvarint(b, uint64(k))
		}
	}

	return m.appendWatchers(b)
}

func (m *Map[V]) appendWatchers(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(m.keyWatchers)))
	for _, key := range slices.Sorted(maps.Keys(m.keyWatchers)) {
		b = AppendWhos(binenc.AppendBytes(b, key), m.keyWatchers[key])
	}

	b = binary.AppendUvarint(b, uint64(len(m.prefixWatchers)))
	for _, w := range m.prefixWatchers {
		b = AppendWho(binenc.AppendBytes(b, w.prefix), w.who)
	}
	return b
}

// Restore replaces the state with one that AppendBinary encoded. parse decodes one value, and must
// not retain its argument. If b is malformed or parse fails, the state is unchanged.
func (m *Map[V]) Restore(b []byte, parse func([]byte) (V, error)) error {
	r := binenc.NewReader(b)
	if r.Byte() != mapVersion {
		return ErrMalformed
	}

	n := Map[V]{rev: r.Uvarint()}
	n.SetCodec(m.slots.codec)
	var unused []uint32 // in reverse order of reuse
	free := map[uint32]bool{}
	for i := r.Count(1); i > 0 && !r.Bad(); i-- {
		slot := r.Uint32()
		if free[slot] {
			return ErrMalformed
		}
		free[slot] = true
		unused = append(unused, slot)
	}

	if err := n.restoreEntries(&r, free, parse); err != nil {
		return err
	}
	for _, slot := range unused {
		n.slots.free(slot)
	}
	n.restoreWatchers(&r)
	if !r.End() {
		return ErrMalformed
	}

	m.DropTable()
	*m = n
	return nil
}

// restoreWatchers decodes the output of appendWatchers. It fails r if the input is malformed.
func (m *Map[V]) restoreWatchers(r *binenc.Reader) {
	last := ""
	for i := r.Count(1); i > 0 && !r.Bad(); i-- {
		key := r.Text()
		if m.keyWatchers == nil {
			m.keyWatchers = make(map[string][]Who)
		} else if key <= last {
			r.Fail()
		}
		last = key
		if m.keyWatchers[key] = ReadWhos(r); m.keyWatchers[key] == nil {
			r.Fail()
		}
	}

	for i := r.Count(1); i > 0 && !r.Bad(); i-- {
		prefix := r.Text()
		m.prefixWatchers = append(m.prefixWatchers, prefixWatcher{ReadWho(r), prefix})
	}
}

func (m *Map[V]) restoreEntries(r *binenc.Reader, free map[uint32]bool, parse func([]byte) (V, error)) error {
	count := r.Count(1)
	total := count + uint64(len(free))
	for slot := range free {
		if uint64(slot) >= total {
			return ErrMalformed
		}
	}

	if count > 0 {
		m.index.init()
	}
	for range total {
		i := m.slots.grow()
		if free[i] {
			continue
		}

		key := r.Text()
		v, err := parse(r.Bytes())
		if err != nil {
			return fmt.Errorf("maps: value: %w", err)
		}
		rev, at := r.Uint(m.rev), r.Int()
		if _, twice := m.slot(key); r.Bad() || twice || rev == 0 {
			return ErrMalformed
		}

		*m.slots.at(i) = entry{rev, at}
		m.slots.putContent(i, content[V]{key, v})
		m.index.add(m.index.hash(key), i)
		if at != 0 {
			m.expiring++
		}

		for k := r.Uint(MaxCachersPerKey); k > 0 && !r.Bad(); k-- {
			s := Session(r.Uvarint())
			if slices.Contains(m.cachers.bySlot[i], s) {
				return ErrMalformed
			}
			m.cachers.put(i, s)
		}
	}

	m.findDeadlines()
	return nil
}
