package statedump

// This file writes the lines of an export.

import (
	"encoding/json"
	"io"
	"math/bits"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Sizes in bytes.
const (
	fullLine  = 256 << 10 // from here on, a line refers to objects that could stand in it
	fullPart  = 64 << 10  // of a large row: its stored bytes, or its text
	longInRow = 4 << 10   // a row with more stored bytes is written in parts
)

// Origin is what a file says about where it comes from.
type Origin struct {
	Name string
	At   time.Time
}

// idOffset scatters the IDs of different exports, so that a reference from one finds no object in another. If each began
// at 1, it would find a wrong one. The offset leaves more than a billion of the 32-bit IDs that every release imports.
func (o Origin) idOffset() uint32 { return 3 * uint32(o.At.Nanosecond()) }

// An exporter writes one file.
type exporter struct {
	*census
	w     io.Writer
	lines uint64

	out   []byte // the line so far
	depth int    // of its open brackets
	inKey bool

	// paths has those of the objects that roots name, and of the maps in them. trail has the path and the fields down to the
	// present value while the line of such an object is written, and is empty otherwise.
	paths map[uint64]string
	trail []string

	queue  []queued
	lastID uint32
	text   []byte // scratch
}

// A queued object has one pointer, and has got an ID because it could not stand there.
type queued struct {
	object uint64
	id     uint32
}

// Export writes a file. It calls pause several times in a millisecond, and reads the heap only between those calls. So the
// hub may work during pause, and during the Write of w. An error of either ends the export.
func Export(state *coordinator.Snapshot, origin Origin, w io.Writer, pause func() error) error {
	return catch(func() {
		s := &source{types: newTypes(), frozen: state.Heap, pause: pause}
		h := header{Form: formName, Version: Version, Name: anyText(origin.Name), At: origin.At.UTC(), Copies: state.LastCopy, Clock: state.Heap.Clock}
		for r := (protocol.Reader{Rest: state.Catalogue}); len(r.Rest) > 0; s.spend(workOfRead) {
			encoded := r.Bytes()
			s.add(string(encoded))
			h.Catalogue = append(h.Catalogue, readEntry(encoded))
		}

		e := &exporter{census: takeCensus(s, state.Heap.Roots, origin.idOffset()), w: w, paths: map[uint64]string{}}
		e.lastID = e.shared
		e.writeHeader(&h, state.Heap.Roots)
		e.writeObjects()

		e.out = strconv.AppendUint(append(e.out, `{"end":true,"lines":`...), e.lines+1, 10)
		e.endLine()
	})
}

func (e *exporter) writeHeader(h *header, roots []protocol.Root) {
	for _, stored := range roots {
		r := root{Path: anyText(stored.Path), IsVariable: stored.IsVariable, Record: stored.Fields}
		if s, id := e.describe(stored.Object); id != 0 {
			r.ID, r.Type = id, anyText(s.String())
			e.paths[stored.Object] = strings.ReplaceAll(stored.Path, "*", "")
		}
		h.Roots = append(h.Roots, r)
	}

	encoded, err := json.Marshal(h)
	failIf(err)
	e.out = append(e.out, encoded[:len(encoded)-1]...)
	e.endLine()
}

func (e *exporter) writeObjects() {
	for _, n := range e.all {
		e.spend(1)
		for rest := n.shared; rest != 0; rest &= rest - 1 {
			object := n.first + uint64(bits.TrailingZeros32(rest))
			_, id := e.describe(object)

			for e.queue = append(e.queue, queued{object, id}); len(e.queue) > 0; e.queue = e.queue[1:] {
				e.writeObject(e.queue[0].object, e.queue[0].id)
			}
		}
	}
}

// beginLine begins the line of an object, or with the member "in" that of a part.
func (e *exporter) beginLine(member string, object uint64, id uint32) {
	e.out = strconv.AppendUint(append(append(append(e.out, `{"`...), member...), `":`...), uint64(id), 10)
	if path := e.paths[object]; path != "" {
		e.put(`,"path":`)
		e.putText(path)
	}
}

func (e *exporter) endLine() {
	e.put("}\n")
	e.checkLine()
	e.lines++
	_, err := e.w.Write(e.out)
	failIf(err)

	e.spend(len(e.out) / bytesPerWork)
	e.out = e.out[:0]
}

func (e *exporter) checkLine() {
	if len(e.out) > mostLine {
		fail("a single struct, key or element takes more than %d MiB as JSON; keep its large arrays in slices", mostLine>>20)
	}
}

func (e *exporter) writeObject(object uint64, id uint32) {
	s, _ := e.describe(object)
	e.beginLine("id", object, id)
	e.put(`,"type":`)
	e.putText(s.String())

	switch {
	case s.Class == storedform.OfMap:
		e.endLine()
		e.writeEntries(object, id, s)
	case s.Class == storedform.OfChannel:
		e.writeChannel(object, id, s)
	case s.Class != storedform.OfMemory:
		e.endLine()
	case s.Count > 1 && bytesOf(s.Type, s.Count) > longInRow:
		e.endLine()
		e.writeRow(object, id, s)
	default:
		if path := e.paths[object]; path != "" {
			e.trail = append(e.trail, path)
		}
		e.put(`,"value":`)
		if s.isLongRow() {
			e.wholeRow(object, s)
		} else {
			e.content(object, s)
		}
		e.trail = e.trail[:0]
		e.endLine()
	}
}

// wholeRow writes a row that needs no parts.
func (e *exporter) wholeRow(object uint64, s shape) {
	m := e.open(object, s)
	defer e.release(m)

	used := e.withoutZeroes(m, s.Type.Start(), s.Count)
	e.row(m, s.Type.Start(), used, unbounded)
	e.countZeroes(s.Count - used)
}

// writeRow writes the parts of a large slice or array.
func (e *exporter) writeRow(object uint64, id uint32, s shape) {
	m, start := e.open(object, s), s.Type.Start()
	defer e.release(m)

	perPart := max(uint64(fullPart/bytesOf(s.Type, 1)), 1)
	for from := uint64(0); from < s.Count; {
		e.beginLine("in", object, id)
		e.out = strconv.AppendUint(append(e.out, `,"from":`...), from, 10)
		e.put(`,"values":`)

		length := min(perPart, s.Count-from)
		used := e.withoutZeroes(m, start.After(from), length)
		if written := e.row(m, start.After(from), used, fullPart); written < used {
			length, used = written, written
		}
		e.countZeroes(length - used)

		from += length
		e.out = strconv.AppendUint(append(e.out, `,"to":`...), from, 10)
		e.endLine()
		m.ForgetBlocks()
	}
}

// countZeroes follows the elements of a row. Without that count, an import would take an element that a filter has removed
// for one more zero at the end.
func (e *exporter) countZeroes(count uint64) {
	if count > 0 {
		e.out = strconv.AppendUint(append(e.out, `,"zeroes":`...), count, 10)
	}
}

func (e *exporter) writeChannel(object uint64, id uint32, s shape) {
	buffer := e.bufferOf(object)
	e.out = strconv.AppendBool(append(e.out, `,"value":{"closed":`...), buffer.IsClosed)
	e.put("}")
	e.endLine()

	for i := range buffer.Length {
		e.beginLine("in", object, id)
		e.storedMember("value", s.Type, e.buffered(object, i))
		e.endLine()
	}
}
