package tuples

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// A snapshot is a head and any number of parts with entries:
//
//	head    = partHead revision count (entry session end)* count (id session tx)* listeners listeners
//	entries = partEntries entry*
//	entry   = id revision expires attempts data
//
// The lists of the head are claims, reservations, waiters and watchers.
const (
	partHead = 1 + iota
	partEntries
)

func (s *Space) appendHead(b []byte) []byte {
	b = binary.AppendUvarint(append(b, partHead), s.revision)

	b = binary.AppendUvarint(b, uint64(len(s.claims)))
	for _, c := range s.claimsInOrder(func(*claim) bool { return true }) {
		b = binary.AppendUvarint(c.entry.appendBinary(b), uint64(c.session))
		b = binary.AppendUvarint(b, uint64(c.end))
	}

	b = binary.AppendUvarint(b, uint64(len(s.reserved)))
	for _, id := range slices.Sorted(maps.Keys(s.reserved)) {
		b = binary.AppendUvarint(b, id)
		b = binary.AppendUvarint(b, uint64(s.reserved[id].session))
		b = binary.AppendUvarint(b, s.reserved[id].tx)
	}
	return s.watchers.appendBinary(s.waiters.appendBinary(b))
}

func (s *Space) readHead(r *binenc.Reader) {
	*s = Space{revision: r.Uvarint()}
	for range r.Count(7) {
		if c := (&claim{s.readEntry(r), machine.Session(r.Uvarint()), r.Int()}); !r.Bad() {
			s.addClaim(c)
		}
	}
	for range r.Count(3) {
		s.reserve(r.Uvarint(), reservation{machine.Session(r.Uvarint()), r.Uvarint()})
	}
	s.waiters.read(r)
	s.watchers.read(r)
}

func (ls *listeners) appendBinary(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(ls.len()))
	for _, l := range ls.inOrder() {
		b = binary.AppendUvarint(machine.AppendWho(b, l.who), l.changes)
		b = binary.AppendUvarint(b, uint64(l.missing))
		b = binenc.AppendBytes(b, l.query.AppendBinary(nil))
	}
	return b
}

func (ls *listeners) read(r *binenc.Reader) {
	for range r.Count(4) {
		l := &listener{who: machine.ReadWho(r), changes: r.Uvarint(), missing: int(r.Uint(MaxEntries))}
		if !l.query.Parse(r.Bytes()) {
			r.Fail()
			return
		}
		ls.add(l)
	}
}

func (e *entry) appendBinary(b []byte) []byte {
	return binenc.AppendBytes(appendRecordHead(b, Version{e.id, e.revision}, e.expires, uint64(e.attempts)), e.data)
}

// readEntry reads an entry, and fails if the space has its ID already.
func (s *Space) readEntry(r *binenc.Reader) *entry {
	e := &entry{id: r.Uvarint(), revision: r.Uint(s.revision), expires: r.Int(), attempts: r.Uint32(), data: r.Text()}
	if e.id == 0 || e.id > e.revision || s.claims[e.id] != nil || s.byID(e.id) != nil {
		r.Fail()
	}
	return e
}

// AppendBinary appends the whole state to b.
func (s *Space) AppendBinary(b []byte) []byte {
	b = append(binenc.AppendBytes(b, s.appendHead(nil)), partEntries)
	s.entries.ascend(item{}, func(it *item) bool {
		b = it.entry.appendBinary(b)
		return true
	})
	return b
}

// Restore replaces the state by one that AppendBinary encoded. After an error it is unchanged.
func (s *Space) Restore(b []byte) error {
	r := binenc.NewReader(b)
	var restored Space
	if restored.Thaw(r.Bytes()) != nil || restored.Thaw(r.Rest()) != nil {
		return machine.ErrMalformed
	}
	*s = restored
	return nil
}

// Frozen encodes a space as it was when Freeze was called, in parts, while the space keeps changing.
type Frozen struct {
	sink    machine.Sink
	entries []*entry // that are still to be written
}

// Freeze writes the head, and notes a pointer to each entry. Next writes the other parts.
func (s *Space) Freeze(sink machine.Sink) *Frozen {
	sink.End(s.appendHead(sink.Begin()))

	f := &Frozen{sink, make([]*entry, 0, s.entries.len)}
	s.entries.ascend(item{}, func(it *item) bool {
		f.entries = append(f.entries, it.entry)
		return true
	})
	return f
}

// Next writes a part of about size bytes, and reports whether it was the last one.
func (f *Frozen) Next(size int) (last bool) {
	b := append(f.sink.Begin(), partEntries)
	for limit := len(b) + size; len(f.entries) > 0 && len(b) <= limit; {
		b = f.entries[0].appendBinary(b)
		f.entries[0], f.entries = nil, f.entries[1:]
	}
	f.sink.End(b)
	return len(f.entries) == 0
}

// Close drops the entries that are not written.
func (f *Frozen) Close() { f.entries = nil }

// Thaw restores one part that Freeze or Next wrote. Call it with each part in order. After an error
// the space is unusable.
func (s *Space) Thaw(part []byte) error {
	r := binenc.NewReader(part)
	switch r.Byte() {
	case partHead:
		s.readHead(&r)
	case partEntries:
		for len(r.Rest()) > 0 {
			if e := s.readEntry(&r); !r.Bad() {
				s.link(e)
			}
		}
	default:
		r.Fail()
	}

	if !r.End() {
		return machine.ErrMalformed
	}
	return nil
}
