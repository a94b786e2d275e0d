// Package heaptest writes the records of a process, and keeps a process's copies of what a heap sends.
package heaptest

import (
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Store is a heap.Store in memory.
type Store map[string]string

// Get implements heap.Store.
func (s Store) Get(key string) (string, bool) {
	value, ok := s[key]
	return value, ok
}

// Put implements heap.Store.
func (s Store) Put(key, value string) { s[key] = value }

// Delete implements heap.Store.
func (s Store) Delete(key string) { delete(s, key) }

// Records is a list of records. Each method returns it with one more.
type Records []byte

// With adds whatever write does.
func (r Records) With(write func(w *protocol.Writer)) Records {
	w := protocol.Writer(r)
	write(&w)
	return Records(w)
}

// Declare makes an empty object. The size of a map or a channel is 0.
func (r Records) Declare(id uint64, class protocol.Class, size uint64) Records {
	shape := protocol.Writer{byte(class)}
	shape.Uint(size)
	return r.With(func(w *protocol.Writer) { new(protocol.Declarations).Write(w, id, string(shape)) })
}

// Change applies a list of changes, such as that of Numbers or Pointer, to memory.
func (r Records) Change(id uint64, changes []byte) Records {
	return append(r.About(protocol.RecordMemory, id), changes...)
}

// About adds a record that has nothing but an object.
func (r Records) About(kind byte, id uint64) Records {
	return r.With(func(w *protocol.Writer) { w.Record(kind, id) })
}

// Entry changes a map.
func (r Records) Entry(id uint64, e protocol.Entry) Records {
	var entries protocol.Writer
	entries.Entry(e)
	return r.About(protocol.RecordEntries, id).With(func(w *protocol.Writer) {
		w.Text("type")
		w.Bytes(entries)
	})
}

// Values says how many values have left a channel, and adds some from a number on.
func (r Records) Values(id, taken, number uint64, values ...[]byte) Records {
	var all protocol.Writer
	for i, value := range values {
		all.Uint(number + uint64(i))
		all.Bytes(value)
	}
	return r.About(protocol.RecordValues, id).With(func(w *protocol.Writer) {
		w.Uint(taken)
		w.Bytes(all)
	})
}

// Name sends a process a note with a pointer to an object.
func (r Records) Name(to uint32, id uint64) Records {
	var names protocol.Writer
	names.Object(id)
	return r.With(func(w *protocol.Writer) { w.Note(protocol.Note{To: to, Names: names}) })
}

// Carry says which objects a goroutine names.
func (r Records) Carry(goroutine uint64, ids ...uint64) Records {
	var names protocol.Writer
	for _, id := range ids {
		names.Object(id)
	}
	return append(r, protocol.RecordCarry).With(func(w *protocol.Writer) {
		w.Uint(goroutine)
		w.Bytes(names)
	})
}

// Root makes an object the variable of a root.
func (r Records) Root(path string, id uint64) Records {
	return append(r, protocol.RecordRoot).With(func(w *protocol.Writer) { w.Root(protocol.Root{Path: path, Object: id, IsVariable: true}) })
}

// Lazy asks for arrays without their content, from a size on.
func (r Records) Lazy(size uint64) Records {
	return append(r, protocol.RecordLazy).With(func(w *protocol.Writer) { w.Uint(size) })
}

// Commit returns the message that commits the records.
func (r Records) Commit() *protocol.Message {
	const clock = 1
	return &protocol.Message{Kind: protocol.Changes, Body: append([]byte{clock}, r...)}
}

// Piece returns the message that sends the records ahead of their commit.
func (r Records) Piece() *protocol.Message {
	return &protocol.Message{Kind: protocol.Piece, Count: protocol.SectionMemory, Body: r}
}

// Numbers returns the list of changes that writes some bytes.
func Numbers(offset uint64, numbers []byte) []byte {
	w := protocol.Writer{protocol.ChangeBytes}
	w.Uint(offset)
	w.Bytes(numbers)
	return append(w, protocol.ChangeEnd)
}

// Pointer returns the list of changes that stores a pointer to an object, or nil for 0.
func Pointer(offset, target uint64) []byte {
	w := protocol.Writer{protocol.ChangePointer}
	w.Uint(offset)
	if target == 0 {
		w.Byte(protocol.ToImage)
	} else {
		w.Byte(protocol.ToObject)
		w.Object(target)
	}
	return append(w, 0, protocol.ChangeEnd)
}
