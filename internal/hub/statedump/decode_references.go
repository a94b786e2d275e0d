package statedump

// This file reads the values that encode_references.go writes. A copy follows each pointer unchecked, so its target must
// fit its type.

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// pointer reads a pointer, a map, a channel, a function, or the value of an interface.
func (im *importer) pointer(u use, raw []byte) storedform.Pointer {
	switch {
	case isNull(raw) && u.kind != catalogue.Interface:
		return storedform.Pointer{}
	case !isMarked(raw, "$"):
		return im.asUsual(u, raw)
	}

	o := im.membersOf(raw)
	if len(o) == 1 && string(o[0].name) == "$value" {
		return im.asUsual(u, o[0].value)
	}
	p := im.reference(u, o)
	o.finish("a reference")
	return p
}

// asUsual reads an object that stands in place of its pointer, and has the shape that the pointer's type suggests.
func (im *importer) asUsual(u use, raw []byte) storedform.Pointer {
	s := u.usualShape()
	switch {
	case s.Class == storedform.NoClass:
		fail(`the type of this value is not known from its place; write null, or a reference with "$of"`)
	case s.Class == storedform.OfMap:
		object := im.newObject(s)
		im.content(object, s, raw)
		return storedform.ToObject(object)
	case u.typ.IsSizeless:
		im.value(im.newMemory(s.Type, s.Count), u.typ.Start(), raw)
		return storedform.ToNothing()
	}

	object, m := im.newObject(s), im.newMemory(s.Type, s.Count)
	im.value(m, u.typ.Start(), raw)
	im.finishObject(object, m)
	return storedform.ToObject(object)
}

func (im *importer) finishObject(object uint64, m *storedform.Memory) {
	im.fill(protocol.RecordContent, object, m)
	if im.boxes != nil {
		im.boxes[object] = m
	} else {
		im.release(m)
	}
}

// content reads all of a new object.
func (im *importer) content(object uint64, s shape, raw []byte) {
	switch s.Class {
	case storedform.OfMemory:
		m := im.newMemory(s.Type, s.Count)
		if s.isSingle() {
			im.value(m, s.Type.Start(), raw)
		} else {
			im.array(m, s.Type.Start(), raw, nil, s.Count)
		}
		im.finishObject(object, m)

		if s.Type.IsClosure() {
			im.requireCode(s, raw)
		}
	case storedform.OfMap:
		im.smallMap(object, s, raw)
	case storedform.OfChannel:
		b := im.readBuffer(object, s, raw)
		im.finishBuffer(&b)
	default:
		if !isNull(raw) {
			fail("a %.200s has no content; write null", s)
		}
	}
}

// requireCode refuses a function whose first field names no code. A call would end the copy, and not merely panic.
func (im *importer) requireCode(s shape, raw []byte) {
	if !s.isSingle() {
		for _, first := range elementsOf(raw) {
			raw = first
			break
		}
	}

	name := slices.Collect(s.Type.Start().Members())[0].Node.Name
	if code := im.membersOf(raw).take(name); code == nil || !isMarked(code, "$") {
		fail(`a function needs its code in the member %q, as {"$func": NAME}`, name)
	}
}

// reference takes the members of a pointer that is not nil.
func (im *importer) reference(u use, o object) (p storedform.Pointer) {
	s := u.usualShape()
	if of := o.take("$of"); of != nil {
		s = im.parseShape(string(parseText(of)))
	}

	ref, value := o.take("$ref"), []byte(nil)
	if ref == nil {
		value = o.take("$value")
	} else if field := slices.IndexFunc(o, func(m member) bool { return !bytes.HasPrefix(m.name, []byte("$")) }); field >= 0 {
		fail(`this is only a reference, so it cannot have the member %.100q; change the line with "id": %d instead`, o[field].name, parseID(ref))
	}
	switch {
	case ref == nil && value == nil:
		p = im.referenceWithoutObject(o)
	case s.Class == storedform.NoClass:
		fail(`the type of this object is not known from its place; give it as "$of"`)
	case ref != nil:
		p = storedform.ToObject(im.mention(parseID(ref), s))
	default:
		p = storedform.ToObject(im.newObject(s))
		im.enter("$value")
		im.content(p.Target, s, value)
		im.leave()
	}

	if at := o.take("$at"); at != nil && p.To != protocol.ToImage {
		p.Address = parseUint(at)
	}
	if p.To == protocol.ToObject && !s.hasAddress(p.Address) {
		fail("a %.200s has no address %d", s, p.Address)
	}

	// Only the program can know that a conversion is sound. The export has sealed those that it has found.
	switch seal := o.take("$unsafe"); {
	case u.fits(p, s):
	case seal == nil:
		fail("the target of this reference has another type than its place, or too few elements")
	case string(seal) != `"`+u.seal(p, s)+`"`:
		fail(`this reference with "$unsafe" is not as the export wrote it, and could crash a copy; leave it as it was, or write null`)
	}
	return p
}

func (im *importer) referenceWithoutObject(o object) storedform.Pointer {
	if name := o.take("$name"); name != nil {
		return im.pointerByName(catalogue.Variable, string(parseText(name)))
	}
	if name := o.take("$func"); name != nil {
		return im.pointerByName(catalogue.Function, string(parseText(name)))
	}
	if name := o.take("$typeof"); name != nil {
		return storedform.Pointer{To: protocol.ToType, Target: im.defined(string(parseText(name))).Number}
	}
	if string(o.take("$empty")) != "true" {
		o.finish("a reference")
		fail(`a reference needs "$ref", or an object in its "$value"`)
	}
	return storedform.ToNothing()
}

func (im *importer) pointerByName(subject catalogue.Subject, name string) storedform.Pointer {
	number := im.Number(subject, name)
	if number == 0 {
		fail("the catalogue has no %s %.200q", subjectNames()[subject], name)
	}
	return storedform.Pointer{To: protocol.ToOwn, Target: number}
}

func (im *importer) iface(m *storedform.Memory, s storedform.Spot, raw []byte) {
	if isNull(raw) {
		return
	}
	if !isMarked(raw, "$") {
		fail(`write null, or {"$type": …, "$value": …} for an interface`)
	}

	o := im.membersOf(raw)
	t := im.defined(string(parseText(o.require("$type"))))
	if im.Number(catalogue.Needed, t.Name) == 0 || t.Kind == catalogue.Interface {
		fail("no copy has ever stored a %.200s in an interface", t.Name)
	}

	value := o.require("$value")
	o.finish("an interface")
	im.enter("$value")
	p, place := im.pointer(useInInterface(t), value), m.Place(s)
	im.leave()
	m.SetLeaf(place, storedform.Leaf{Pointer: p, Number: t.Number})
}

func (im *importer) string(m *storedform.Memory, s storedform.Spot, raw []byte) {
	place := m.Place(s)
	if isMarked(raw, "$") && !isMarked(raw, "$base64") {
		o := im.membersOf(raw)
		length := parseLength(o.require("$len"))
		p := im.reference(use{kind: catalogue.String, typ: im.Named("uint8"), length: length}, o)
		o.finish("a reference")
		m.SetLeaf(place, storedform.Leaf{Pointer: p, Number: length})
		return
	}

	text := parseText(raw)
	if len(text) == 0 {
		return
	}
	if len(text) < storedform.LongString || im.boxes != nil || im.Named("uint8") == nil {
		m.SetLeaf(place, storedform.TextLeaf(text))
		return
	}

	// As in a copy, a long string is an object. Otherwise the hub would rewrite it with each change of its neighbours.
	length := uint64(len(text))
	of := shape{Class: storedform.OfMemory, Type: im.Named("uint8"), Count: length, IsRow: true}
	object, content := im.newObject(of), im.newMemory(of.Type, length)
	content.SetNumbers(0, text)
	im.finishObject(object, content)
	m.SetLeaf(place, storedform.Leaf{Pointer: storedform.ToObject(object), Number: length})
}

func parseLength(raw []byte) uint64 {
	length := parseUint(raw)
	if int64(length) < 0 {
		fail("a length is too large")
	}
	return length
}

// slice reads a slice. spare may be nil.
func (im *importer) slice(m *storedform.Memory, s storedform.Spot, raw, spare []byte) {
	var p storedform.Pointer
	var length, capacity uint64

	switch {
	case isNull(raw):
		return
	case !isMarked(raw, "$") || isMarked(raw, "$base64"):
		p, length, capacity = im.sliceInPlace(s.Type, raw, spare)
	default:
		o := im.membersOf(raw)
		if given := o.take("$len"); given == nil {
			p, length, capacity = im.sliceInPlace(s.Type, o.require("$value"), o.take(spareSuffix))
		} else {
			if length, capacity = parseLength(given), parseLength(o.require("$cap")); length > capacity {
				fail("the slice is longer than its capacity")
			}
			p = im.reference(use{kind: catalogue.Slice, typ: s.Type.ElemType(), length: capacity}, o)
		}
		o.finish("a slice")
	}

	place := m.Place(s)
	m.SetLeaf(place, storedform.Leaf{Pointer: p})
	im.number = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(im.number[:0], length), capacity)
	m.SetNumbers(place+wordSize, im.number)
}

func (im *importer) sliceInPlace(t *storedform.Type, raw, spare []byte) (p storedform.Pointer, length, capacity uint64) {
	elem := t.ElemType()
	isText := elem != nil && elem.IsByte() && raw[0] != '['

	var text []byte
	if isText {
		text = parseText(raw)
		length = uint64(len(text))
	} else {
		length = lengthOf(raw)
	}

	isSpareZero := spare == nil || '0' <= spare[0] && spare[0] <= '9'
	switch capacity = length; {
	case spare == nil:
	case isSpareZero:
		capacity += min(parseUint(spare), storedform.MostObject+1)
	case spare[0] == '[':
		capacity += lengthOf(spare)
	default:
		capacity += uint64(len(parseText(spare)))
	}

	switch {
	case capacity == 0 || elem != nil && elem.IsSizeless:
		return storedform.ToNothing(), length, capacity
	case elem == nil:
		fail("no copy has ever stored an element of a %.200s, so the catalogue lacks its type", t.Name)
	case bytesOf(elem, capacity) > storedform.MostObject:
		fail("the slice is larger than %d GiB", storedform.MostObject>>30)
	}

	of := shape{Class: storedform.OfMemory, Type: elem.Element, Count: capacity * elem.Count, IsRow: true}
	object, m := im.newObject(of), im.newMemory(elem, of.Count)
	if isText {
		m.SetNumbers(0, text)
	} else {
		im.row(m, elem.Start(), raw, length)
	}
	if !isSpareZero {
		im.row(m, elem.Start().After(length), spare, capacity-length)
	}
	im.finishObject(object, m)
	return storedform.ToObject(object), length, capacity
}

func lengthOf(list []byte) (length uint64) {
	for range elementsOf(list) {
		length++
	}
	return length
}
