package stateview

// This file assigns numbers, strings, and the types of library.go.

import (
	"encoding/binary"
	"errors"
	"math"
	"math/big"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// check gives up if JSON does not fit the type of a value.
func (e *editor) check(v value, err error) {
	if err != nil {
		e.refuse(status.BadRequest, "has the type %s: %v", v.Type.Name, err)
	}
}

func (v value) wide() catalogue.Wide { return v.Wide(v.Spot) }

func (v value) writeNumber(stored []byte, apart catalogue.Wide) {
	if v.writeNumbers(v.place(), stored); apart != v.wide() {
		v.writeApart(v.place(), apart)
	}
}

func (e *editor) putNumber(v value, stored []byte, apart catalogue.Wide) {
	if apart == v.wide() && (apart != catalogue.Wide{} || string(stored) == string(v.bytesFrom(0, v.Type.Size))) {
		return
	}

	e.differ()
	if !storedform.IsPlain(v.kind()) {
		e.refuse(status.BadRequest, "counts the goroutines of a wait group or a condition, and only they can change it")
	}
	e.checkWritable(v)
	v.writeNumber(stored, apart)
}

var (
	likeThousands = regexp.MustCompile(`^-?[1-9]\d{0,2}\.000$`)
	likeSeconds   = regexp.MustCompile(`^-?[1-9]\d{0,5}$`) // as nanoseconds, less than a millisecond
)

// refuseAmbiguous ends at a command's word that JSON reads differently from many people.
func (e *editor) refuseAmbiguous(v value, word []byte) {
	switch {
	case v.Type.Name == "time.Duration" && likeSeconds.Match(word):
		e.check(v, errors.New("a bare number means nanoseconds; write a short time with its unit, as in 30s or 30ns"))
	case (v.kind() == catalogue.Int || v.kind() == catalogue.Uint) && likeThousands.Match(word):
		e.check(v, errors.New("a number such as 1.000 is ambiguous; write it as 1000 or as 1"))
	}
}

func (e *editor) setNumber(v value, l *literal) {
	// What Show has printed may be set again.
	if l.isOutermost && e.mode == asChange && (e.isInHidden || string(l.raw) != string(e.report(v))) {
		e.refuseAmbiguous(v, l.raw)
	}

	stored, err := storedform.AppendNumber(nil, &v.Type.Definition, l.raw)
	wider := e.widerNumber(v)
	if wider == nil || err == nil && wider.Kind != catalogue.Float {
		if errors.Is(err, storedform.ErrRange) && v.Type.Size < wordSize {
			e.refuse(status.BadRequest, "has the type %s: %v. If a build has widened it, a copy must store the first larger number, which ends the older copies", v.Type.Name, err)
		}
		e.check(v, err)
		e.putNumber(v, stored, catalogue.Wide{})
		return
	}

	// Show prints the shortest digits of a float32, which as a float64 would be another number.
	if err == nil && v.wide() == (catalogue.Wide{}) && string(stored) == string(v.bytesFrom(0, v.Type.Size)) {
		return
	}

	_, errOfWider := storedform.AppendNumber(nil, wider, l.raw)
	e.check(v, errOfWider)
	bits, _ := storedform.AppendNumber(nil, &catalogue.Definition{Kind: wider.Kind, Size: wordSize}, l.raw)
	if f := math.Float64frombits(binary.LittleEndian.Uint64(bits)); err == nil && (float64(float32(f)) == f || math.IsNaN(f)) {
		e.putNumber(v, stored, catalogue.Wide{})
	} else {
		e.putNumber(v, make([]byte, v.Type.Size), catalogue.Wide(append([]byte{byte(wider.Kind)}, bits...)))
	}
}

// widerNumber returns the type that all builds which may still join have for a number, if that is not the stored one.
func (e *editor) widerNumber(v value) (widest *catalogue.Definition) {
	for _, f := range e.outgrown() {
		name, owner, _ := strings.Cut(f.Name, " ")
		letters := strings.TrimRight(name, "0123456789")
		bits, _ := strconv.ParseUint(name[len(letters):], 10, 64)
		kind := map[string]catalogue.Kind{"int": catalogue.Int, "uint": catalogue.Uint, "float": catalogue.Float}[letters]

		d := &catalogue.Definition{Name: name, Kind: kind, Size: bits / 8}
		if slices.Contains(e.at.owners, owner) && d.Size > v.Type.Size && d.AsNumber().Holds(v.Type.AsNumber()) && (widest == nil || d.Size > widest.Size) {
			widest = d
		}
	}
	return widest
}

func (e *editor) outgrown() []catalogue.Fact {
	if e.outgrownFacts == nil {
		e.outgrownFacts = slices.DeleteFunc(append([]catalogue.Fact{}, e.catalogue.Facts...), func(f catalogue.Fact) bool { return f.Subject != catalogue.Outgrown })
	}
	return e.outgrownFacts
}

// parseText reads a string or bytes. A command's word such as 42 or true can only be meant as a text there.
func (e *editor) parseText(v value, l *literal) []byte {
	if l.isOutermost && !l.isString() && !l.isObject() && !l.isArray() {
		return l.raw
	}
	text, err := storedform.ParseText(l.raw)
	e.check(v, err)
	return text
}

// hasText reports whether a string, or a slice or an array of bytes, has some content.
func (v value) hasText(text []byte) bool {
	s, isStored := v.sequence()
	return isStored && s.bytes != nil && s.length == uint64(len(text)) && string(s.bytes(0, s.length)) == string(text)
}

func (e *editor) setString(v value, l *literal) {
	text := e.parseText(v, l)
	if v.hasText(text) {
		return
	}

	// The hub writes a whole block for each change of it, so a long text should not lie within one.
	e.differ()
	if len(text) < storedform.LongString || e.catalogue.Defined("uint8") == nil {
		e.putLeaf(v, storedform.TextLeaf(text))
	} else {
		e.putLeaf(v, storedform.Leaf{Pointer: e.storeNumbers("uint8", text), Number: uint64(len(text))})
	}
}

// storeNumbers makes a row of numbers from their bytes.
func (e *editor) storeNumbers(typeName string, stored []byte) storedform.Pointer {
	if len(stored) == 0 {
		return storedform.ToNothing()
	}
	t := e.knownType(typeName)
	row := e.newRow(t, uint64(len(stored))/t.Size)
	row.writeNumbers(0, stored)
	return row.store(true)
}

// setBytes gives a slice a new array, since other slices may share the old one.
func (e *editor) setBytes(v value, text []byte) {
	if !v.hasText(text) {
		e.differ()
		e.putSlice(v, e.storeNumbers("uint8", text), uint64(len(text)), uint64(len(text)))
	}
}

// unwrapAll looks through the structs that stand for one field. It gives the word of every atomic.Pointer a type.
func (v value) unwrapAll() value {
	if v.kind() != catalogue.Struct || !v.unwrap().exists() {
		return v
	}

	inner := v.unwrap()
	if target, ok := strings.CutPrefix(v.Type.Name, "sync/atomic.Pointer["); ok && inner.Type.Elem == "" {
		inner.Type = v.catalogue.PointerTo(strings.TrimSuffix(target, "]"))
	}
	return inner
}

// setLibraryValue reports false for a value that Show prints as what it consists of.
func (e *editor) setLibraryValue(v value, l *literal) (isDone bool) {
	if inner := v.unwrapAll(); inner != v {
		e.setVisible(inner, l)
		return true
	}

	switch name := v.Type.Name; {
	case l.ref != nil || l.isNull():
		return false
	case v.isList():
		e.keepList(v, l)
	case name == "net.IP" && l.isString():
		e.setIP(v, l)
	case name == "net/netip.Addr" && l.isString():
		e.setAddress(v, l)
	case name == "math/big.Int" && !l.isObject():
		e.setBigInt(v, l)
	case name == "time.Time" && v.asLibraryValue() != nil:
		e.setTime(v, l)
	case name == "sync/atomic.Bool" && v.asLibraryValue() != nil:
		stored, err := storedform.AppendNumber(nil, &catalogue.Definition{Kind: catalogue.Bool}, l.raw)
		e.check(v, err)
		e.putWord(v.field("v"), uint64(stored[0]))
	default:
		return false
	}
	return true
}

func (e *editor) putWord(v value, n uint64) { e.putNumber(v, word(n)[:v.Type.Size], catalogue.Wide{}) }

// setTime changes the instant, and leaves the zone. Only a copy can make one.
func (e *editor) setTime(v value, l *literal) {
	t, err := storedform.ParseTime(l.raw)
	e.check(v, err)
	if t.UTC().Equal(v.instant()) {
		return
	}

	e.putWord(v.field("wall"), t.Wall)
	e.putWord(v.field("ext"), uint64(t.Ext))
	if zone := v.field("loc"); t == (storedform.Time{}) && zone.exists() {
		e.putLeaf(zone, storedform.Leaf{}) // programs compare with time.Time{}
	}
}

func (e *editor) parseAddress(v value, l *literal) netip.Addr {
	address, err := netip.ParseAddr(l.text())
	if err != nil || address.Zone() != "" {
		e.check(v, errors.New(`write an address without a zone, such as "192.0.2.1"`))
	}
	return address
}

func (e *editor) setIP(v value, l *literal) {
	if v.hasText([]byte(l.text())) && v.asLibraryValue() == nil {
		return // it has another length than an address
	}
	if address := e.parseAddress(v, l); v.asLibraryValue() != address.Unmap() {
		bytes := address.As16() // as net.ParseIP has it
		e.setBytes(v, bytes[:])
	}
}

func (e *editor) setAddress(v value, l *literal) {
	address := e.parseAddress(v, l)
	if v.asLibraryValue() == address {
		return
	}

	e.differ()
	family := "net/netip.z6noz"
	if address.Is4() {
		family = "net/netip.z4"
	}
	number, bytes := e.catalogue.Number(catalogue.Variable, family), address.As16()
	if number == 0 {
		e.refuse(status.Conflict, "would be the first address of its family in the state, and only a copy can store that")
	}
	e.putWord(v.field("addr").field("hi"), binary.BigEndian.Uint64(bytes[:]))
	e.putWord(v.field("addr").field("lo"), binary.BigEndian.Uint64(bytes[wordSize:]))
	e.putLeaf(v.field("z").field("value"), storedform.Leaf{Pointer: storedform.Pointer{To: protocol.ToOwn, Target: number}})
}

func (e *editor) setBigInt(v value, l *literal) {
	const mostDecimals = mostDigits * 20

	digits := strings.Trim(string(l.raw), `"`)
	n, ok := new(big.Int).SetString(digits[:min(len(digits), mostDecimals)], 10)
	if !ok || len(digits) > mostDecimals {
		e.check(v, errors.New("write a whole number with all its digits, of which there may be "+strconv.Itoa(mostDecimals)))
	}
	if old, ok := v.asLibraryValue().(*big.Int); ok && old.Cmp(n) == 0 {
		return
	}

	e.differ()
	var stored []byte
	for _, digit := range n.Bits() {
		stored = append(stored, word(uint64(digit))...)
	}
	abs, length := v.field("abs"), uint64(len(n.Bits()))
	e.putSlice(abs, e.storeNumbers(abs.Type.Elem, stored), length, length)
	e.putWord(v.field("neg"), uint64(max(-n.Sign(), 0)))
}
