package statedump

// This file writes the values that lead to other objects. An object stands in place of its pointer if no other leads to it,
// and it is small. Otherwise the pointer is a reference, which also gives the object's shape unless that is the usual one.
// So an import can declare and check an object before it has seen its line.

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// What may stand in place.
const (
	deepestInPlace  = 24       // open brackets
	largestInPlace  = 64 << 10 // stored bytes
	longestInPlace  = 1 << 20  // bytes of a string or a []byte
	entriesInPlace  = 256
	bufferedInPlace = 256
)

func (e *exporter) hasRoom() bool { return e.depth < deepestInPlace && len(e.out) < fullLine }

func fitsInPlace(t *storedform.Type, values uint64) bool {
	return bytesOf(t, values) <= largestInPlace || t.IsByte() && values <= longestInPlace
}

// mayStandInPlace reports whether a whole object that is not shared is small enough.
func (e *exporter) mayStandInPlace(object uint64, s shape) bool {
	switch {
	case !e.hasRoom():
		return false
	case s.Class == storedform.OfMemory:
		return fitsInPlace(s.Type, s.Count)
	case s.Class == storedform.OfMap:
		// A map that a root leads to has the same form at any size, for the sake of users' filters.
		_, o := e.find(object)
		return o.Length == 0 || o.Length <= entriesInPlace && len(e.trail) == 0
	case s.Class == storedform.OfChannel:
		return e.bufferOf(object).Length <= bufferedInPlace
	}
	return true
}

// pointer writes a pointer, a map, a channel, a function, or the value of an interface.
func (e *exporter) pointer(u use, p storedform.Pointer) {
	if p.IsNil() {
		e.put("null")
		return
	}

	if p.To == protocol.ToObject && p.Address == 0 {
		s, sharedAs := e.describe(p.Target)
		if e.inKey && u.kind == catalogue.Interface || sharedAs == 0 && e.mayStandInPlace(p.Target, s) {
			e.inPlace(u, p, s)
			return
		}
	}
	e.beginReference(u, p)
	e.end("}")
}

// inPlace writes an object in place of its pointer.
func (e *exporter) inPlace(u use, p storedform.Pointer, s shape) {
	start := len(e.out)
	isWritten := e.asUsual(u, p.Target, s)
	if !isWritten {
		e.begin("{")
		e.describeTarget(u, p, s)
		e.name("$value")
		e.content(p.Target, s)
		e.end("}")
		return
	}

	// A target that is nil, or looks like a reference, must not be taken for the pointer.
	if written := e.out[start:]; u.kind != catalogue.Map && (bytes.HasPrefix(written, []byte(`{"$`)) || string(written) == "null") {
		e.out = append(slices.Insert(e.out, start, []byte(`{"$value":`)...), '}')
	}
}

// asUsual writes an object if the type of its pointer says enough about its shape, and reports whether it has.
func (e *exporter) asUsual(u use, object uint64, s shape) bool {
	usual := u.usualShape()
	if s.Class == storedform.OfMap && usual.Class == storedform.OfMap {
		if _, o := e.find(object); s != usual && o.Length > 0 {
			return false
		}
		e.content(object, s)
		return true
	}
	if s.Class != storedform.OfMemory || usual.Class != storedform.OfMemory || s.Type != usual.Type || s.Count < usual.Count || u.typ.IsSizeless {
		return false
	}

	m := e.open(object, s)
	defer e.release(m)

	// Go gives a small value room to spare. With package unsafe, a pointer to one element may mean many.
	isUsual := s == usual || u.kind == catalogue.Interface || !s.IsRow && !usual.IsRow && e.withoutZeroes(m, s.Type.Start(), s.Count) <= 1
	if isUsual {
		e.value(m, u.typ.Start())
	}
	return isUsual
}

// content writes all of an object.
func (e *exporter) content(object uint64, s shape) {
	switch s.Class {
	case storedform.OfMemory:
		m := e.open(object, s)
		if s.isSingle() {
			e.value(m, s.Type.Start())
		} else {
			e.array(m, s.Type.Start(), s.Count, "")
		}
		e.release(m)

	case storedform.OfMap:
		e.smallMap(object, s)

	case storedform.OfChannel:
		buffer := e.bufferOf(object)
		e.begin(`{"closed":` + strconv.FormatBool(buffer.IsClosed))
		e.begin(`,"buffer":[`)
		for i := range buffer.Length {
			e.separate()
			e.storedValue(s.Type, e.buffered(object, i))
		}
		e.end("]")
		e.end("}")

	default:
		e.put("null")
	}
}

// beginReference writes a pointer that is not nil, without the closing brace.
func (e *exporter) beginReference(u use, p storedform.Pointer) {
	e.begin("{")

	var s shape
	switch fact := e.FactAt(p.Target); {
	case p.To == protocol.ToImage:
		e.put(`"$empty":true`)
	case p.To == protocol.ToType:
		e.name("$typeof")
		e.putText(e.numbered(p.Target).Name)
	case p.To == protocol.ToObject:
		var id uint32
		if s, id = e.describe(p.Target); id == 0 {
			e.lastID++
			id, e.queue = e.lastID, append(e.queue, queued{p.Target, e.lastID})
			if s.Class == storedform.OfMap && len(e.trail) > 0 {
				e.paths[p.Target] = strings.Join(e.trail, ".")
			}
		}
		e.out = strconv.AppendUint(append(e.out, `"$ref":`...), uint64(id), 10)
	case fact.Subject == catalogue.Variable:
		e.name("$name")
		e.putText(fact.Name)
	case fact.Subject == catalogue.Function:
		e.name("$func")
		e.putText(fact.Name)
	default:
		fail("a pointer leads to the entry %d of the catalogue, which is neither a variable nor a function", p.Target)
	}

	if p.To != protocol.ToImage && p.Address != 0 {
		e.name("$at")
		e.out = appendCount(e.out, p.Address)
	}
	e.describeTarget(u, p, s)
}

// describeTarget writes what the type of a pointer does not say about its target.
func (e *exporter) describeTarget(u use, p storedform.Pointer, s shape) {
	if p.To == protocol.ToObject && s != u.usualShape() {
		e.name("$of")
		e.putText(s.String())
	}
	if !u.fits(p, s) {
		e.name("$unsafe")
		e.putText(u.seal(p, s))
	}
}

func (e *exporter) iface(l storedform.Leaf) {
	if l.Number == 0 {
		e.put("null")
		return
	}

	t := e.numbered(l.Number)
	e.begin(`{"$type":`)
	e.putText(t.Name)
	e.name("$value")
	e.pointer(useInInterface(t), l.Pointer)
	e.end("}")
}

func (e *exporter) string(l storedform.Leaf) {
	if l.HasText() {
		e.out = appendText(e.out, l.Text, false)
		return
	}

	u := use{kind: catalogue.String, typ: e.Named("uint8"), length: l.Number}
	if l.To == protocol.ToObject {
		s, sharedAs := e.describe(l.Target)
		if e.inKey || sharedAs == 0 && l.Number <= longestInPlace && len(e.out) < fullLine && s.Class == storedform.OfMemory && u.fits(l.Pointer, s) {
			m := e.open(l.Target, s)
			e.text = m.AppendText(e.text[:0], l)
			e.out = appendText(e.out, e.text, false)
			e.release(m)
			return
		}
	}

	e.beginReference(u, l.Pointer)
	e.out = appendCount(append(e.out, `,"$len":`...), l.Number)
	e.end("}")
}

// slice writes a slice. If it is the member with a name, its spare capacity is another member.
func (e *exporter) slice(m *storedform.Memory, at storedform.Spot, name string) {
	p, elem := m.Leaf(at).Pointer, at.Type.ElemType()
	length, capacity := m.Bounds(at)
	u := use{kind: catalogue.Slice, typ: elem, length: capacity}

	var s shape
	var sharedAs uint32
	if p.To == protocol.ToObject {
		s, sharedAs = e.describe(p.Target)
	}

	switch {
	case p.IsNil():
		e.put("null")
	case length > capacity:
		fail("a slice is longer than its capacity; look for a data race, and fix the slice with distgear state set")
	case capacity == 0 && p.To != protocol.ToOwn && elem != nil && elem.IsByte():
		e.put(`""`)
	case capacity == 0 && p.To != protocol.ToOwn:
		e.put("[]")
	case s.Class == storedform.OfMemory && sharedAs == 0 && elem != nil && s.Type == elem.Element && p.Address < s.Count && u.fits(p, s) &&
		e.hasRoom() && fitsInPlace(elem, capacity) && !elem.IsSizeless && !e.endsInManyZeroes(p, s, length):
		target := e.open(p.Target, s)
		e.sliceInPlace(target, storedform.Spot{Node: elem.Form().Top, Type: elem, Index: p.Address}, length, capacity, name)
		e.release(target)
	default:
		e.beginReference(u, p)
		e.out = appendCount(append(e.out, `,"$len":`...), length)
		e.out = appendCount(append(e.out, `,"$cap":`...), capacity)
		e.end("}")
	}
}

// endsInManyZeroes reports whether a slice of bytes looks like a buffer that is not full. In place, it would need all its zeroes.
func (e *exporter) endsInManyZeroes(p storedform.Pointer, s shape, length uint64) bool {
	if !s.Type.IsByte() || length <= longInRow {
		return false
	}

	m := e.open(p.Target, s)
	defer e.release(m)
	return e.withoutZeroes(m, s.Type.Start().After(p.Address+length-longInRow), longInRow) == 0
}

func (e *exporter) sliceInPlace(m *storedform.Memory, first storedform.Spot, length, capacity uint64, name string) {
	if length == capacity {
		e.row(m, first, length, unbounded)
		return
	}

	if name == "" {
		e.begin(`{"$value":`)
		defer e.end("}")
	}
	e.row(m, first, length, unbounded)

	e.name(name + spareSuffix)
	if spare := first.After(length); e.withoutZeroes(m, spare, capacity-length) == 0 {
		e.out = appendCount(e.out, capacity-length)
	} else {
		e.row(m, spare, capacity-length, unbounded)
	}
}
