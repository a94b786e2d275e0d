package table

import (
	"iter"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// Map is an ordered map that is part of a replicated state. Methods that Table has too do the same.
type Map struct {
	table  *Table
	len    int
	bytes  int64
	frozen *Frozen // the snapshot in progress, or nil
}

// NewMap returns an empty map.
func (p *Pool) NewMap() *Map { return &Map{table: p.NewTable()} }

// Len returns the number of entries.
func (s *Map) Len() int { return s.len }

// Bytes returns the size of all keys and values.
func (s *Map) Bytes() int64 { return s.bytes }

// Reads returns the number of entries that this replica has read from its engine.
func (s *Map) Reads() uint64 { return s.table.Reads() }

// Get returns the value of key, and reports whether there is one.
func (s *Map) Get(key string) (value string, ok bool) { return s.table.Get(key) }

// From yields the entries from key on, in ascending order.
func (s *Map) From(key string) iter.Seq2[string, string] { return s.table.From(key) }

// Drop discards the map.
func (s *Map) Drop() { s.table.Drop() }

// Put sets the value of key.
func (s *Map) Put(key, value string) {
	s.beforeChange(key)
	s.table.Put(key, value)
	s.len++
	s.bytes += int64(len(key) + len(value))
}

// Delete removes key, if it is there.
func (s *Map) Delete(key string) {
	if s.beforeChange(key) {
		s.table.Delete(key)
	}
}

// beforeChange takes the entry of key out of the totals, and saves it for a snapshot in progress.
func (s *Map) beforeChange(key string) (exists bool) {
	old, exists := s.table.Get(key)
	if exists {
		s.len--
		s.bytes -= int64(len(key) + len(old))
	}
	s.frozen.save(key, old, exists)
	return exists
}

// DeletePrefix removes the first keys that begin with prefix, up to most, and reports whether none
// is left.
func (s *Map) DeletePrefix(prefix string, most int) (done bool) {
	const batch = 1024

	for from := prefix; ; {
		var keys []string
		done = true
		for key := range s.From(from) {
			if !strings.HasPrefix(key, prefix) {
				break
			}
			if len(keys) >= min(most, batch) {
				from, done = key, false
				break
			}
			keys = append(keys, key)
		}

		for _, key := range keys {
			s.Delete(key)
		}
		if most -= len(keys); done || most <= 0 {
			return done
		}
	}
}

// Sink receives a snapshot in parts, like machine.Sink.
type Sink interface {
	Begin() []byte
	End(part []byte)
}

// Frozen encodes a map as it was when Freeze was called, while the map keeps changing. It writes
// the entries in order, except that an entry is written just before it changes.
//
// A read transaction of the engine would be simpler. But it would lack the changes that a full disk
// has refused, and the engine could reuse no page as long as it lasts.
type Frozen struct {
	source  *Map
	sink    Sink
	next    string // all smaller keys are written
	changed *Table // the other keys that have changed, which Next skips
}

// Freeze starts encoding the map. A map can have only one open Frozen.
func (s *Map) Freeze(sink Sink) *Frozen {
	s.frozen = &Frozen{source: s, sink: sink, changed: s.table.pool.NewTable()}
	return s.frozen
}

// Next writes a part of at most about size bytes, and reports whether it was the last one.
func (f *Frozen) Next(size int) (last bool) {
	b := f.sink.Begin()
	last = true
	for key, value := range f.source.From(f.next) {
		if size < 0 {
			f.next, last = key, false
			break
		}
		if _, changed := f.changed.Get(key); !changed {
			b = appendEntry(b, key, value)
		}
		size -= 2 + len(key) + len(value)
	}
	f.sink.End(b)

	if last {
		f.Close()
	}
	return last
}

// Close detaches f from its map.
func (f *Frozen) Close() {
	if f.source.frozen == f {
		f.source.frozen = nil
		f.changed.Drop()
	}
}

// save writes an entry that is about to change, unless it is already written. f may be nil.
func (f *Frozen) save(key, value string, exists bool) {
	if f == nil || key < f.next {
		return
	}
	if _, changed := f.changed.Get(key); changed {
		return
	}

	f.changed.Put(key, "")
	if exists {
		f.sink.End(appendEntry(f.sink.Begin(), key, value))
	}
}

func appendEntry(b []byte, key, value string) []byte {
	return binenc.AppendBytes(binenc.AppendBytes(b, key), value)
}

// Thaw adds the entries of a part that a Frozen wrote, and reports whether it was well formed.
func (s *Map) Thaw(part []byte) (ok bool) {
	for r := binenc.NewReader(part); len(r.Rest()) > 0; {
		key, value := r.Text(), r.Text()
		if r.Bad() {
			return false
		}
		s.Put(key, value)
	}
	return true
}
