package tuples

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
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
		b = binenc.AppendBytes(b, l.query.appendWith(nil, flagLenient))
	}
	return b
}

func (ls *listeners) read(r *binenc.Reader) {
	for range r.Count(4) {
		l := &listener{who: machine.ReadWho(r), changes: r.Uvarint(), missing: int(r.Uint(MaxEntries))}
		if !l.query.parseWith(r.Bytes(), flagLenient) {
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
	s.Thawed()
	return nil
}

// Frozen encodes a space as it was when Freeze was called, in parts, while the space keeps changing.
//
// It has no copy of the entries. Next writes them by ID, and one that leaves before its turn is written
// at that moment.
type Frozen struct {
	sink       machine.Sink
	source     *Space
	entries    *sorted             // those of the space, or the ones that it had when it was destroyed
	next, last uint64              // the IDs that are still to be written
	changed    map[uint64]struct{} // the IDs among them that Next must skip
}

// Freeze writes the head, in time proportional to the number of claims and listeners. Next writes the
// other parts. A space can have only one open Frozen.
func (s *Space) Freeze(sink machine.Sink) *Frozen {
	sink.End(s.appendHead(sink.Begin()))
	s.frozen = &Frozen{sink: sink, source: s, entries: &s.entries, last: s.revision, changed: map[uint64]struct{}{}}
	return s.frozen
}

// Next writes a part of about size bytes, and reports whether it was the last one.
func (f *Frozen) Next(size int) (last bool) {
	b := append(f.sink.Begin(), partEntries)
	last = true
	f.entries.ascend(item{id: f.next}, func(it *item) bool {
		if it.id > f.last || size < 0 {
			last = it.id > f.last
			return false
		}

		before := len(b)
		if _, skip := f.changed[it.id]; !skip {
			b = f.appendEntry(b, it.entry)
		}
		f.next, size = it.id+1, size-max(len(b)-before, 1)
		return true
	})
	f.sink.End(b)

	if last {
		f.Close()
	}
	return last
}

func (f *Frozen) appendEntry(b []byte, e *entry) []byte {
	begin := len(b)
	b = e.appendBinary(b)
	machine.ReportElement(f.sink, 0, b[begin:])
	return b
}

// Close detaches f from its space.
func (f *Frozen) Close() {
	if f.source.frozen == f {
		f.source.frozen = nil
	}
}

// markChanged has Next skip an ID, and reports whether Next would have written it. f may be nil.
func (f *Frozen) markChanged(id uint64) bool {
	if f == nil || id < f.next || id > f.last {
		return false
	}
	_, before := f.changed[id]
	f.changed[id] = struct{}{}
	return !before
}

// save writes an entry that is about to leave, if the snapshot still needs it. f may be nil.
func (f *Frozen) save(e *entry) {
	if f.markChanged(e.id) {
		f.sink.End(f.appendEntry(append(f.sink.Begin(), partEntries), e))
	}
}

// takeOverEntries keeps the entries of a space that is about to be destroyed. f may be nil.
func (f *Frozen) takeOverEntries() {
	if f != nil {
		entries := f.source.entries
		f.entries = &entries
	}
}

// Thaw restores one part that Freeze or Next wrote. Call it with each part in order, and then
// call Thawed. After an error the space is unusable.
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

// Thawed completes the space after its last part.
func (s *Space) Thawed() {
	for _, w := range s.waiters.byWho { // any order: there are no effects
		s.noteMatches(w, nil)
	}
}
