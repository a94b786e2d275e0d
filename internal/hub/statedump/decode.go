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
	path    []step   // to the value that is being read
	members []member // of the objects on that path
	unused  []*draft
	number  []byte // scratch

	// boxes has the values of the interfaces in the key that is being read. It is nil outside a key.
	boxes       map[uint64]box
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

func (d *decoderState) newDraft(elements uint64) *draft {
	if len(d.unused) == 0 {
		return &draft{elements: elements}
	}

	reused := d.unused[len(d.unused)-1]
	d.unused = d.unused[:len(d.unused)-1]
	*reused = draft{elements: elements, changes: reused.changes[:0], data: reused.data[:0], encoded: reused.encoded}
	return reused
}

func (d *decoderState) release(used *draft) { d.unused = append(d.unused, used) }

func (im *importer) value(d *draft, s spot, raw []byte) {
	before := len(im.members)
	switch kind := s.typ.Kind; {
	case kind.IsNumber():
		im.readNumber(d, s, raw)
	case kind == catalogue.Array:
		im.array(d, s.first(), raw, nil, s.typ.Size)
	case s.isTime && (raw[0] == '"' || isMarked(raw, "$")):
		im.time(d, s, raw)
	case kind == catalogue.Struct, kind == catalogue.Lock:
		im.structure(d, s, raw)
	case kind == catalogue.String:
		im.string(d, s, raw)
	case kind == catalogue.Slice:
		im.slice(d, s, raw, nil)
	case kind == catalogue.Interface:
		im.iface(d, s, raw)
	default:
		d.setPointer(d.placeOf(s), im.pointer(useOf(s.typ), raw))
	}
	im.members = im.members[:before]
}

// member reads the value with a name. Unless it is required, one that is missing is zero.
func (im *importer) member(o object, name string, d *draft, s spot, isRequired bool) {
	var spare, zeroes []byte
	if s.typ.Kind == catalogue.Slice {
		spare = o.takeSpare(name)
	} else if s.typ.Kind == catalogue.Array && s.typ.Size > shortArray {
		zeroes = o.take(name + zeroesSuffix)
	}

	raw := o.take(name)
	switch im.enter(name); {
	case raw == nil && isRequired:
		fail("this member is missing")
	case raw == nil:
	case spare != nil:
		im.slice(d, s, raw, spare)
	case zeroes != nil:
		im.array(d, s.first(), raw, zeroes, s.typ.Size)
	default:
		im.value(d, s, raw)
	}
	im.leave()
}

func (im *importer) structure(d *draft, s spot, raw []byte) {
	if raw[0] != '{' {
		fail("write a %.200s as an object in braces", s.typ.Name)
	}

	o := im.membersOf(raw)
	for _, f := range s.fields {
		im.member(o, f.Name, d, s.member(f), false)
	}
	o.finish(s.typ.Name)
}

func (im *importer) time(d *draft, s spot, raw []byte) {
	var o object
	if raw[0] == '{' {
		o = im.membersOf(raw)
		raw = o.require("$value")
	}

	wall, ext, zone := parseTime(raw)
	d.setNumbers(d.placeOf(s.member(s.fields[0])), binary.LittleEndian.AppendUint64(im.number[:0], wall))
	d.setNumbers(d.placeOf(s.member(s.fields[1])), binary.LittleEndian.AppendUint64(im.number[:0], uint64(ext)))
	if loc := s.member(s.fields[2]); zone != "" {
		d.setPointer(d.placeOf(loc), im.pointerByName(catalogue.Variable, zone))
	} else {
		im.member(o, "$zone", d, loc, false)
	}
	o.finish("a time")
}

// array reads a row whose length is known. zeroes is the count beside it, or nil.
func (im *importer) array(d *draft, first spot, raw, zeroes []byte, length uint64) {
	if isMarked(raw, "$") && !isMarked(raw, "$base64") {
		o := im.membersOf(raw)
		raw, zeroes = o.require("$value"), o.take(zeroesSuffix)
		o.finish("an array")
	}

	switch read := im.row(d, first, raw, length); {
	case zeroes != nil && read+parseLength(zeroes) != length:
		fail(`this has %d elements and %d %q, and must have %d in all; %s, or correct that count`,
			read, parseLength(zeroes), zeroesSuffix, length, keepAllParts)
	case read < length && length <= shortArray:
		fail("this has %d elements, and must have %d", read, length)
	}
}

// row reads at most some values, and returns their number.
func (im *importer) row(d *draft, first spot, raw []byte, most uint64) (length uint64) {
	if first.typ.isByte() && raw[0] != '[' {
		text := parseText(raw)
		if uint64(len(text)) > most {
			fail("this has %d bytes, and there is room for %d", len(text), most)
		}
		d.setNumbers(d.placeOf(first), text)
		return uint64(len(text))
	}

	for i, element := range elementsOf(raw) {
		if i == most {
			fail("this has more than the %d elements for which there is room", most)
		}
		im.enterElement(i)
		im.value(d, first.after(i), element)
		im.leave()
		length++
	}
	return length
}

func (im *importer) readNumber(d *draft, s spot, raw []byte) {
	if !isMarked(raw, "$") {
		im.number = parseNumber(im.number[:0], &s.typ.Definition, raw)
		d.setNumbers(d.placeOf(s), im.number)
		return
	}

	o := im.membersOf(raw)
	for _, kind := range [...]catalogue.Kind{catalogue.Int, catalogue.Uint, catalogue.Float} {
		wide := catalogue.Number{Kind: kind, Size: wordSize}
		if value := o.take("$" + wide.String()); value != nil {
			im.readWide(d, s, wide, value)
			o.finish("a wide number")
			return
		}
	}
	d.setNumbers(d.placeOf(s), parseNumber(nil, &s.typ.Definition, raw))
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
func (im *importer) readWide(d *draft, s spot, wide catalogue.Number, raw []byte) {
	if im.boxes != nil || !wide.Holds(s.typ.AsNumber()) || !im.hasOutgrown(wide.Kind) {
		fail("no build has stored an %s in place of this %.200s", wide, s.typ.Name)
	}

	number := catalogue.Wide{byte(wide.Kind)}
	copy(number[1:], parseNumber(nil, &catalogue.Definition{Name: wide.String(), Kind: wide.Kind, Size: wordSize}, raw))
	d.wide = append(d.wide, wideNumber{d.placeOf(s), number})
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
	isClosed bool
	length   uint64
}

// readBuffer reads the content of a channel. finishBuffer must follow.
func (im *importer) readBuffer(object uint64, s shape, raw []byte) buffer {
	b, o := buffer{object: object, shape: s}, im.membersOf(raw)
	if closed := o.take("closed"); closed != nil {
		b.isClosed = parseNumber(nil, &catalogue.Definition{Name: "bool", Kind: catalogue.Bool}, closed)[0] != 0
	}

	if values := o.take("buffer"); values != nil {
		im.enter("buffer")
		for i, value := range elementsOf(values) {
			im.enterElement(i)
			im.addValue(&b, func(d *draft) { im.value(d, s.typ.start(), value) })
			im.leave()
		}
		im.leave()
	}
	o.finish("a channel")
	return b
}

func (im *importer) addValue(b *buffer, read func(*draft)) {
	if b.length == b.count {
		fail("the channel has room for %d values", b.count)
	}
	d := im.newDraft(b.typ.count)
	read(d)

	if !b.typ.isSizeless { // a copy sends no such values
		var values protocol.Writer
		values.Uint(b.length)
		values.Bytes(d.asValue())
		im.records.Record(protocol.RecordValues, b.object)
		im.records.Uint(0)
		im.records.Bytes(values)
		im.endRecord()
	}
	b.length++
	im.release(d)
}

func (im *importer) finishBuffer(b *buffer) {
	var fact protocol.Writer
	fact.Bool(b.isClosed)
	fact.Uint(0) // the values that have left it
	fact.Uint(b.length)
	im.records.Fact(b.object, 0, fact)
	im.endRecord()
}
