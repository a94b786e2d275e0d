package stateview

// This file writes texts and collections as JSON, one page at a time.

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

// The bytes that are shown of a text. Each may take six in JSON.
const (
	ofOutermostText = 32 << 10
	ofText          = 4 << 10
	ofTextWhenFull  = 64
)

// takeCursor returns where a value is to begin. That is 0 for all but the outermost.
func (e *encoder) takeCursor(at *location) uint64 {
	if at.level > 0 || e.after == "" {
		return 0
	}

	cursor, err := strconv.ParseUint(e.after, 10, 64)
	if err != nil {
		giveUp(status.BadRequest, "%.50q is not the cursor of an earlier response", e.after)
	}
	e.after = ""
	return cursor
}

// addToPage adds an element to those of the collection at a location, and reports whether it had room.
func (e *encoder) addToPage(page *[]string, at *location, encode func() string) bool {
	if len(*page) >= e.limit || len(*page) > 0 && e.isFull() {
		return false
	}

	// The next page has room for all of the element that has filled this one.
	before := len(e.omissions)
	element := encode()
	if at.level == 0 && len(*page) > 0 && e.isFull() {
		e.omissions = e.omissions[:before]
		return false
	}
	*page = append(*page, element)
	return true
}

func (e *encoder) omitRest(at *location, shown int, length uint64, noun string, next uint64) string {
	return e.omit(at, fmt.Sprintf("%d of %d %s", length-uint64(shown), length, noun), strconv.FormatUint(next, 10))
}

func (e *encoder) encodeSequence(v value, s sequence, at *location) string {
	switch {
	case s.bytes != nil:
		return e.encodeText(s, at)
	case v.kind() == catalogue.Chan:
		return e.once(v, at, func() string { return e.encodeChannel(v, s, at) })
	case s.length == 0:
		return e.encodeElements(s, at)
	}
	return e.once(v, at, func() string { return e.encodeElements(s, at) })
}

func (e *encoder) encodeElements(s sequence, at *location) string {
	var page []string
	for i := e.takeCursor(at); i < s.length; i++ {
		if !e.addToPage(&page, at, func() string { return e.encode(s.at(i), at.index(strconv.FormatUint(i, 10))) }) {
			return e.array(append(page, e.object(e.omitRest(at, len(page), s.length, "elements", i))))
		}
	}
	return e.array(page)
}

func (e *encoder) encodeChannel(v value, buffer sequence, at *location) string {
	o, _ := v.asObject()
	capacity, isClosed := e.catalogue.ShapeOf(o).Count, storedform.BufferOf(o).IsClosed
	return e.object(e.named("$capacity", e.marshal(capacity)), e.named("$closed", e.marshal(isClosed)), e.named("$buffer", e.encodeElements(buffer, at)))
}

func (e *encoder) encodeList(list value, at *location) string {
	element := list.elementAfter(list.field("root"))
	if id := e.takeCursor(at); id != 0 {
		if element = list.elementWithID(id); !element.exists() {
			giveUp(status.NotFound, "the element at the cursor has left %s; begin again without a cursor", at)
		}
	}

	var page []string
	for ; element.exists(); element = list.elementAfter(element) {
		if id := element.object.ID; !e.addToPage(&page, at, func() string { return e.encode(element, at.index(handleOf(id))) }) {
			return e.array(append(page, e.object(e.omitRest(at, len(page), list.field("len").unsigned(), "elements", id))))
		}
	}
	return e.array(page)
}

func (e *encoder) encodeMap(m storedMap, at *location) string {
	var page []string
	next, hasRest := m.scan(e.takeCursor(at), func(one entry) bool {
		return e.addToPage(&page, at, func() string { return e.encodeEntry(m, one, at) })
	})

	// The hub's order decides which entries a page has. Within the page, a reader expects that of the keys.
	if slices.Sort(page); m.keyType.Kind == catalogue.Int || m.keyType.Kind == catalogue.Uint {
		slices.SortStableFunc(page, func(a, b string) int { return cmp.Compare(numberInName(a), numberInName(b)) })
	}

	if hasRest && uint64(len(page)) < m.Length {
		rest := e.omitRest(at, len(page), m.Length, "entries", next)
		if !m.hasNames() {
			rest = e.object(rest)
		}
		page = append(page, rest)
	}
	if m.hasNames() {
		return e.object(page...)
	}
	return e.array(page)
}

func numberInName(encodedMember string) float64 {
	name, _, _ := strings.Cut(encodedMember[1:], `"`)
	number, _ := strconv.ParseFloat(name, 64)
	return number
}

func (e *encoder) encodeEntry(m storedMap, one entry, at *location) string {
	if name, inPath, ok := nameOf(m.key(one)); ok {
		return e.named(name, e.encode(m.element(one), at.index(inPath)))
	}

	pair := e.encodeMembers(nil, m.pair(one), at.index(handleOf(one.position)))
	if m.hasNames() {
		return e.named("$"+handleOf(one.position), pair)
	}
	return pair
}

func (e *encoder) encodeText(s sequence, at *location) string {
	most := uint64(ofText)
	if at.level == 0 {
		most = ofOutermostText
	} else if e.isFull() {
		most = ofTextWhenFull
	}

	// A page ends between two characters.
	from := min(e.takeCursor(at), s.length)
	text := s.bytes(from, min(s.length-from, most+utf8.UTFMax))
	end := min(len(text), int(most))
	for end < len(text) && !utf8.RuneStart(text[end]) {
		end++
	}
	text = text[:end]

	var encoded string
	isString := s.at == nil
	if utf8.Valid(text) && (isString || !bytes.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })) {
		encoded = e.marshal(string(text))
	} else {
		encoded = e.mark("$base64", text)
	}

	if next := from + uint64(end); next < s.length {
		return e.object(e.named("$part", encoded), e.omitRest(at, end, s.length, "bytes", next))
	}
	return encoded
}
