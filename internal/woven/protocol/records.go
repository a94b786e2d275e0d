package protocol

// This file is the language in which processes and the hub's heap talk about objects. The Body of Changes
// and of an Update is the sender's clock and a list of records; that of a Piece has no clock.
//
// The hub knows no Go. To it an object is numbers, leaves that may name other objects, and facts.

// The kinds of records, and what follows each. Their numbers are stored in the ledger.
const (
	// These three make an empty object: see Declarations.
	RecordDeclare byte = iota + 1
	RecordLike
	RecordNext

	// RecordContent has an object and a list of changes, by ascending offsets, for a part of it that is
	// still empty. A process sends one for each block.
	RecordContent

	// RecordMemory has an object and a list of changes. Those of an Array lie within one chunk.
	RecordMemory

	// RecordEntries has a map, Bytes that describe its type, and Bytes with one Entry after the other.
	RecordEntries

	// RecordClear has a map, and deletes its entries. RecordWithdraw does so at the hub alone.
	RecordClear
	RecordWithdraw

	// RecordValues has a channel, the number of values that have ever left it, and Bytes with new values:
	// each is its number and Bytes with a list of changes. The hub sends values only to the channel's takers,
	// when they get its token. Those are home, the maker, and each process that has sent RecordTake.
	RecordValues

	// RecordTake has a channel, and a Bool that asks for its values at once.
	RecordTake

	// RecordFact has an object, a key, and Bytes that name no object and replace the key's earlier ones. Empty
	// Bytes delete the fact. The key of a channel's fact is 0 or the sender, with whose hold the fact ends. Of
	// these a holder gets only the latest, before its next other message or after a moment.
	RecordFact

	// RecordNote has a Note, which the hub passes on and does not keep.
	RecordNote

	// RecordCarry has the ID of a goroutine that the commit starts or has a checkpoint of, and Bytes with
	// the objects that it names. These replace the objects of the goroutine's last RecordCarry.
	RecordCarry

	// RecordLazy has the size from which the sender gets an Array without content. See chunks.go.
	RecordLazy

	// RecordSurvey says that the sender will look for objects to let go of, once it has the same record back.
	RecordSurvey

	// RecordUnreached has an object that the survey has not reached. With RecordKept the sender wants to
	// hold such an object all the same, until no process reaches it. RecordDrop has a Drop, and ends both.
	RecordUnreached
	RecordKept
	RecordDrop

	// RecordDropped has an object that the receiver no longer holds. RecordDropEnd follows the last, with
	// a Bool that is false if the survey was out of date, and must be repeated.
	RecordDropped
	RecordDropEnd

	// RecordFreed has an object that the receiver has kept and the hub has freed. RecordFreeEnd follows the
	// last, with a Bool that says whether it answers DropReclaiming. What else was kept is then plainly held.
	RecordFreed
	RecordFreeEnd

	// RecordRoot has a Root, which replaces the one with its path.
	RecordRoot

	// RecordHold has the object of a root's variable, which the hub sends with all that it leads to.
	RecordHold

	// RecordStale has a map, which it makes lazy, Bytes that describe its type, its length, and Bytes with the keys
	// that have changed: each is Bytes with its identity, and a Bool that says whether it exists. See lazy_maps.go.
	RecordStale

	// RecordQuery has a lazy map, a Query, a cursor, and Bytes with keys. RecordAnswer has the map, the next cursor,
	// and Bytes with what was found.
	RecordQuery
	RecordAnswer
)

// A Drop says what the hub is to do once a process has let go of objects.
type Drop = byte

// The values of a Drop.
const (
	DropPlain  Drop = iota // it collects when that is worth the work
	DropUrgent             // it collects at once

	// DropReclaiming is for a sender that will use the kept objects again, though not before RecordFreeEnd.
	// The hub collects at once, and frees only what no other process reaches or keeps.
	DropReclaiming
)

// The sections of a commit, in the order in which they take effect. Nothing leads to new objects before
// their commit, so the hub applies the pieces of the first two as they come.
const (
	SectionObjects  = iota // declarations
	SectionContents        // of new objects; also the last output of a member that ends the program
	SectionDrop
	SectionOutput
	SectionMemory
	SectionMaps
	SectionChannels
	Sections
)

// A Class is what the hub knows of an object's type.
type Class byte

// The classes.
const (
	Mixed         Class = iota // numbers and leaves
	Array                      // only numbers
	Variable                   // Mixed memory that a process gets with its first goroutine
	ArrayVariable              // a Variable with only numbers
	Map
	Channel
	Immovable // it has no content
	Growing   // Mixed memory of copies. A change beyond its end makes it larger: a later build has more fields
)

// ResultArray is the class of an Array that was shared by a store into shared memory, and not handed to any goroutine. Such
// an array is mostly a result that only home reads, so a member with lazy arrays gets it without content whatever its size.
// It is larger than BlockSize.
const ResultArray = Array | 1<<7

// BlockSize is the unit, in bytes, in which the hub keeps memory with leaves.
const BlockSize = 4096

// Declarations writes or reads the declarations of one message. Each gives an ID a shape: a Class, a size
// in bytes, and then whatever processes need to make a copy. Most take two bytes, because they have the
// successor of the last ID and one of the last few shapes.
type Declarations struct {
	latest uint64
	count  int // of the shapes so far
	shapes [ShapeSlots]string
}

// ShapeSlots is the number of shapes that Declarations remembers.
const ShapeSlots = 16

// Reset begins another message.
func (d *Declarations) Reset() { d.latest, d.count = 0, 0 }

// Write appends the record that declares an object.
func (d *Declarations) Write(w *Writer, id uint64, shape string) {
	isNext := id == d.latest+1
	d.latest = id

	for slot := range min(d.count, ShapeSlots) {
		if d.shapes[slot] != shape {
			continue
		}
		if isNext {
			w.Byte(RecordNext)
		} else {
			w.Record(RecordLike, id)
		}
		w.Byte(byte(slot))
		return
	}

	d.shapes[d.count%ShapeSlots] = shape
	d.count++
	w.Record(RecordDeclare, id)
	w.Text(shape)
}

// Read reads the rest of a declaration. The caller keeps the shapes by their slots: shape is nil if it is
// the one that the slot has.
func (d *Declarations) Read(r *Reader, kind byte) (id uint64, slot int, shape []byte) {
	d.latest++
	if kind != RecordNext {
		d.latest = r.Object()
	}

	if kind == RecordDeclare {
		slot, shape = d.count%ShapeSlots, r.Bytes()
		d.count++
		r.Failed = r.Failed || shape == nil
	} else if slot = int(r.Byte()); slot >= min(d.count, ShapeSlots) {
		slot, r.Failed = 0, true
	}
	return d.latest, slot, shape
}

// Object appends the ID of an object, as two numbers that are short.
func (w *Writer) Object(id uint64) {
	w.Uint(id >> makerShift)
	w.Uint(id & (1<<makerShift - 1))
}

// Object reads the ID of an object.
func (r *Reader) Object() uint64 { return ID(uint32(r.Uint()), r.Uint()) }

// Record begins a record about an object.
func (w *Writer) Record(kind byte, id uint64) {
	w.Byte(kind)
	w.Object(id)
}

// Fact appends a RecordFact.
func (w *Writer) Fact(id, key uint64, value []byte) {
	w.Record(RecordFact, id)
	w.Uint(key)
	w.Bytes(value)
}

// An Entry assigns to a key of a map, or deletes it if Element is empty.
type Entry struct {
	Key, Element []byte // lists of changes

	// Identity is equal exactly for equal keys. It is empty if that holds for Key itself.
	Identity []byte
}

// Entry appends an entry.
func (w *Writer) Entry(e Entry) {
	w.Bytes(e.Key)
	w.Bytes(e.Element)
	w.Bytes(e.Identity)
}

// Entry reads an entry.
func (r *Reader) Entry() Entry { return Entry{Key: r.Bytes(), Element: r.Bytes(), Identity: r.Bytes()} }

// A Note goes to one process, or to the holders of an object, or with neither to all; never to its sender.
type Note struct {
	To    uint32
	About uint64
	Names []byte // the objects that Body names
	Body  []byte
}

// Note appends a RecordNote.
func (w *Writer) Note(n Note) {
	w.Record(RecordNote, n.About)
	w.Uint(uint64(n.To))
	w.Bytes(n.Names)
	w.Bytes(n.Body)
}

// Note reads the rest of a RecordNote.
func (r *Reader) Note() Note {
	return Note{About: r.Object(), To: uint32(r.Uint()), Names: r.Bytes(), Body: r.Bytes()}
}
