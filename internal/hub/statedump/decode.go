package statedump

// This file reads the values that encode.go writes, by their stored types. An error never repeats a value, which may be a
// secret.

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// decoderState is what an importer needs within a line.
type decoderState struct {
	memories

	path    []step   // to the value that is being read
	members []member // of the objects on that path

	number, element []byte // scratch

	// boxes has the objects that stand in place in the key that is being read. It is nil outside a key.
	boxes       map[uint64]*storedform.Memory
	unequalKeys uint64
}

// A step is a member, or without a name an element.
type step struct {
	name  string
	index uint64
}

func (d *decoderState) enter(name string)         { d.path = append(d.path, step{name: name}) }
func (d *decoderState) enterElement(index uint64) { d.path = append(d.path, step{index: index}) }
func (d *decoderState) leave()                    { d.path = d.path[:len(d.path)-1] }

// membersOf returns the members of an object. They are valid until the value around it has been read.
func (d *decoderState) membersOf(raw []byte) object {
	before := len(d.members)
	d.members = appendMembers(d.members, raw)
	return d.members[before:len(d.members):len(d.members)]
}

func (im *importer) value(m *storedform.Memory, s storedform.Spot, raw []byte) {
	before := len(im.members)
	switch kind := s.Type.Kind; {
	case kind.IsNumber():
		im.readNumber(m, s, raw)
	case kind == catalogue.Array:
		im.array(m, s.First(), raw, nil, s.Type.Size)
	case kind == catalogue.Struct, kind == catalogue.Lock:
		im.structure(m, s, raw)
	case kind == catalogue.String:
		im.string(m, s, raw)
	case kind == catalogue.Slice:
		im.slice(m, s, raw, nil)
	case kind == catalogue.Interface:
		im.iface(m, s, raw)
	default:
		m.SetLeaf(m.Place(s), storedform.Leaf{Pointer: im.pointer(useOf(s.Type), raw)})
	}
	im.members = im.members[:before]
}

// member reads the value with a name. Unless it is required, one that is missing is zero.
func (im *importer) member(o object, name string, m *storedform.Memory, s storedform.Spot, isRequired bool) {
	var spare, zeroes []byte
	if s.Type.Kind == catalogue.Slice {
		spare = o.takeSpare(name)
	} else if s.Type.Kind == catalogue.Array && s.Type.Size > shortArray {
		zeroes = o.take(name + zeroesSuffix)
	}

	raw := o.take(name)
	switch im.enter(name); {
	case raw == nil && isRequired:
		fail("this member is missing")
	case raw == nil:
	case spare != nil:
		im.slice(m, s, raw, spare)
	case zeroes != nil:
		im.array(m, s.First(), raw, zeroes, s.Type.Size)
	default:
		im.value(m, s, raw)
	}
	im.leave()
}

func (im *importer) structure(m *storedform.Memory, s storedform.Spot, raw []byte) {
	if fields, isTime := fieldsOfTime(s); isTime && (raw[0] == '"' || isMarked(raw, "$")) {
		im.time(m, fields, raw)
		return
	}
	if raw[0] != '{' {
		fail("write a %.200s as an object in braces", s.Type.Name)
	}

	o := im.membersOf(raw)
	for f := range s.Members() {
		im.member(o, f.Node.Name, m, f, false)
	}
	o.finish(s.Type.Name)
}

func (im *importer) time(m *storedform.Memory, fields timeFields, raw []byte) {
	var o object
	if raw[0] == '{' {
		o = im.membersOf(raw)
		raw = o.require("$value")
	}

	t, zone := parseTime(raw)
	m.SetNumbers(m.Place(fields.wall), binary.LittleEndian.AppendUint64(im.number[:0], t.Wall))
	m.SetNumbers(m.Place(fields.ext), binary.LittleEndian.AppendUint64(im.number[:0], uint64(t.Ext)))
	if zone != "" {
		m.SetLeaf(m.Place(fields.loc), storedform.Leaf{Pointer: im.pointerByName(catalogue.Variable, zone)})
	} else {
		im.member(o, "$zone", m, fields.loc, false)
	}
	o.finish("a time")
}

// array reads a row whose length is known. zeroes is the count beside it, or nil.
func (im *importer) array(m *storedform.Memory, first storedform.Spot, raw, zeroes []byte, length uint64) {
	if isMarked(raw, "$") && !isMarked(raw, "$base64") {
		o := im.membersOf(raw)
		raw, zeroes = o.require("$value"), o.take(zeroesSuffix)
		o.finish("an array")
	}

	switch read := im.row(m, first, raw, length); {
	case zeroes != nil && read+parseLength(zeroes) != length:
		fail(`this has %d elements and %d %q, and must have %d in all; %s, or correct that count`,
			read, parseLength(zeroes), zeroesSuffix, length, keepAllParts)
	case read < length && length <= shortArray:
		fail("this has %d elements, and must have %d", read, length)
	}
}

// row reads at most some values, and returns their number.
func (im *importer) row(m *storedform.Memory, first storedform.Spot, raw []byte, most uint64) (length uint64) {
	if first.Type.IsByte() && raw[0] != '[' {
		text := parseText(raw)
		if uint64(len(text)) > most {
			fail("this has %d bytes, but only %d fit", len(text), most)
		}
		m.SetNumbers(m.Place(first), text)
		return uint64(len(text))
	}

	for i, element := range elementsOf(raw) {
		if i == most {
			fail("this has more than the %d elements that fit", most)
		}
		im.enterElement(i)
		im.value(m, first.After(i), element)
		im.leave()
		length++
	}
	return length
}

func (im *importer) readNumber(m *storedform.Memory, s storedform.Spot, raw []byte) {
	if !isMarked(raw, "$") {
		im.number = parseNumber(im.number[:0], &s.Type.Definition, raw)
		m.SetNumbers(m.Place(s), im.number)
		return
	}

	o := im.membersOf(raw)
	for _, kind := range [...]catalogue.Kind{catalogue.Int, catalogue.Uint, catalogue.Float} {
		wide := catalogue.Number{Kind: kind, Size: wordSize}
		if value := o.take("$" + wide.String()); value != nil {
			im.readWide(m, s, wide, value)
			o.finish("a wide number")
			return
		}
	}
	m.SetNumbers(m.Place(s), parseNumber(nil, &s.Type.Definition, raw))
}

// parseNumber appends the stored bytes of a number.
func parseNumber(stored []byte, t *catalogue.Definition, raw []byte) []byte {
	if isMarked(raw, "$bits") && (t.Kind == catalogue.Float || t.Kind == catalogue.Complex) {
		o := object(appendMembers(nil, raw))
		bits, err := hex.AppendDecode(stored, parseText(o.require("$bits")))
		if o.finish("a number"); err != nil || uint64(len(bits)-len(stored)) != t.Size {
			fail("write %d bytes in hexadecimal digits", t.Size)
		}
		return bits
	}

	stored, err := storedform.AppendNumber(stored, t, raw)
	if err != nil && !errors.Is(err, storedform.ErrRange) {
		fail("this is a %.200s: %v", t.Name, err)
	} else if err != nil {
		fail("%v", err)
	}
	return stored
}

// readWide reads a number that does not fit its stored type. A build that lacks the wider type would end at it, unless the
// catalogue has shut that out.
func (im *importer) readWide(m *storedform.Memory, s storedform.Spot, wide catalogue.Number, raw []byte) {
	if im.boxes != nil || !wide.Holds(s.Type.AsNumber()) || !im.hasOutgrown(wide.Kind) {
		fail("no build has stored an %s in place of this %.200s", wide, s.Type.Name)
	}

	number := catalogue.Wide{byte(wide.Kind)}
	copy(number[1:], parseNumber(nil, &catalogue.Definition{Name: wide.String(), Kind: wide.Kind, Size: wordSize}, raw))
	m.SetWide(m.Place(s), number)
}

func (im *importer) hasOutgrown(kind catalogue.Kind) bool {
	prefix := strings.TrimSuffix(catalogue.Number{Kind: kind, Size: wordSize}.String(), "64")
	for _, f := range im.Facts {
		if f.Subject == catalogue.Outgrown && strings.HasPrefix(f.Name, prefix) {
			return true
		}
	}
	return false
}

// A buffer is that of a new channel.
type buffer struct {
	object uint64
	shape
	storedform.Buffer
}

// readBuffer reads the content of a channel. finishBuffer must follow.
func (im *importer) readBuffer(object uint64, s shape, raw []byte) buffer {
	b, o := buffer{object: object, shape: s}, im.membersOf(raw)
	if closed := o.take("closed"); closed != nil {
		b.IsClosed = parseNumber(nil, &catalogue.Definition{Name: "bool", Kind: catalogue.Bool}, closed)[0] != 0
	}

	if values := o.take("buffer"); values != nil {
		im.enter("buffer")
		for i, value := range elementsOf(values) {
			im.enterElement(i)
			im.addValue(&b, func(m *storedform.Memory) { im.value(m, s.Type.Start(), value) })
			im.leave()
		}
		im.leave()
	}
	o.finish("a channel")
	return b
}

func (im *importer) addValue(b *buffer, read func(*storedform.Memory)) {
	if b.Length == b.Count {
		fail("the channel has capacity for %d values", b.Count)
	}
	m := im.newMemory(b.Type, b.Type.Count)
	read(m)

	if !b.Type.IsSizeless { // a copy sends no such values
		var values protocol.Writer
		values.Uint(b.Length)
		values.Bytes(m.AppendValue(nil))
		im.records.Record(protocol.RecordValues, b.object)
		im.records.Uint(0)
		im.records.Bytes(values)
		im.endRecord()
	}
	b.Length++
	im.release(m)
}

func (im *importer) finishBuffer(b *buffer) {
	b.Write(&im.records, b.object)
	im.endRecord()
}
