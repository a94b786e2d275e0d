package statedump

// This file knows the syntax of JSON. It builds no tree: a value is its bytes, and is taken apart when its type is known.
// encoding/json would take several times as long, and would hold each line twice.

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/hub/storedform"
)

const (
	readSize = 256 << 10

	// mostIndented is the size in bytes of the longest value in a file. `jq .` makes a line of Export longer.
	mostIndented = 2 * mostLine
)

// A scanner splits a file into its values. Each is a line, unless a tool has indented it.
type scanner struct {
	r      io.Reader
	buffer []byte
	start  int // of what is unread
	atEnd  bool

	line     int // on which the latest value begins
	nextLine int
}

func newScanner(r io.Reader) *scanner {
	buffered := bufio.NewReader(r)
	s := &scanner{r: buffered, line: 1, nextLine: 1}

	mark, err := buffered.Peek(3)
	if !errors.Is(err, io.EOF) {
		failIf(err)
	}
	switch text := string(mark); {
	case text == "\xef\xbb\xbf":
		_, _ = buffered.Discard(3) // they are buffered
	case len(text) == 3 && text[:2] == "\xff\xfe":
		s.r = &utf16Reader{r: buffered, order: binary.LittleEndian}
		_, _ = buffered.Discard(2)
	case len(text) == 3 && text[:2] == "\xfe\xff":
		s.r = &utf16Reader{r: buffered, order: binary.BigEndian}
		_, _ = buffered.Discard(2)
	case text == "\x1f\x8b\x08", text == "\x28\xb5\x2f":
		fail("the file is compressed; pass it through gunzip or unzstd")
	}
	return s
}

// next returns the next value, which is valid until the next call, or nil at the end.
func (s *scanner) next() []byte {
	for {
		unread := s.buffer[s.start:]
		rest := skipSpace(unread)
		s.nextLine += bytes.Count(unread[:len(unread)-len(rest)], []byte{'\n'})
		s.start += len(unread) - len(rest)

		if len(rest) > 0 {
			if s.line = s.nextLine; rest[0] != '{' {
				fail("this is not a JSON object; a file of distgear state export has one in each line")
			}
			if size := sizeOfValue(rest); size > 0 {
				s.start += size
				s.nextLine += bytes.Count(rest[:size], []byte{'\n'})
				return rest[:size]
			}
		}

		switch {
		case s.atEnd && len(rest) == 0:
			return nil
		case s.atEnd:
			fail("the file is cut off within this value, or a bracket or a quote is missing")
		case len(rest) > mostIndented:
			fail("this value has more than %d MiB, or a bracket or a quote is missing", mostIndented>>20)
		}
		s.fill()
	}
}

// fill at least doubles what is unread, so a long value is searched only a few times for its end.
func (s *scanner) fill() {
	unread := copy(s.buffer, s.buffer[s.start:])
	wanted := min(max(unread, 1), mostIndented+1-unread)
	s.buffer, s.start = slices.Grow(s.buffer[:unread], max(wanted, readSize)), 0

	for len(s.buffer) < unread+wanted && !s.atEnd {
		n, err := s.r.Read(s.buffer[len(s.buffer):cap(s.buffer)])
		s.buffer = s.buffer[:len(s.buffer)+n]
		if s.atEnd = errors.Is(err, io.EOF); !s.atEnd {
			failIf(err)
		}
	}
}

// A utf16Reader reads what Windows PowerShell makes of a redirected output.
type utf16Reader struct {
	r       *bufio.Reader
	order   binary.ByteOrder
	pending []byte
}

func (u *utf16Reader) Read(b []byte) (n int, err error) {
	for len(u.pending) < len(b) && err == nil {
		var r, low rune
		if r, err = u.readUnit(); err == nil && utf16.IsSurrogate(r) {
			low, err = u.readUnit()
			r = utf16.DecodeRune(r, low)
		}
		if err == nil {
			u.pending = utf8.AppendRune(u.pending, r)
		}
	}

	n = copy(b, u.pending)
	u.pending = u.pending[:copy(u.pending, u.pending[n:])]
	return n, err
}

func (u *utf16Reader) readUnit() (rune, error) {
	unit, err := u.r.Peek(2)
	if err != nil {
		return 0, err
	}
	r := rune(u.order.Uint16(unit))
	_, err = u.r.Discard(2)
	return r, err
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\r' || c == '\t' }

func skipSpace(b []byte) []byte {
	for len(b) > 0 && isSpace(b[0]) {
		b = b[1:]
	}
	return b
}

// sizeOfValue returns the length of the value with which b begins, or 0 if that does not end.
func sizeOfValue(b []byte) int {
	depth := 0
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case c == '"':
			size := sizeOfString(b[i:])
			if size == 0 {
				return 0
			}
			i += size - 1
		case c == '{' || c == '[':
			if depth++; depth > 2*mostDepth {
				fail("this value is nested too deeply")
			}
			continue
		case depth == 0 && (c == '}' || c == ']' || c == ',' || isSpace(c)):
			return i
		case c == '}' || c == ']':
			depth--
		default:
			continue
		}

		if depth == 0 {
			return i + 1
		}
	}
	return 0
}

func sizeOfString(b []byte) int {
	for end := 1; ; end++ {
		quote := bytes.IndexByte(b[end:], '"')
		if quote < 0 {
			return 0
		}
		end += quote

		backslashes := 0
		for b[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return end + 1
		}
	}
}

// cutValue returns the value with which b begins, and what follows it and its white space. That is not empty.
func cutValue(b []byte) (value, rest []byte) {
	size := sizeOfValue(b)
	if rest = skipSpace(b[size:]); size == 0 || len(rest) == 0 {
		fail("this is not valid JSON: a value is missing")
	}
	return b[:size], rest
}

// cutSeparator follows an element or a member, and reports whether it was the last.
func cutSeparator(b []byte, closing byte) (rest []byte, wasLast bool) {
	if b[0] != ',' && (b[0] != closing || len(b) != 1) {
		fail("this is not valid JSON: a comma or a %q is missing", closing)
	}
	return skipSpace(b[1:]), b[0] == closing
}

// elementsOf yields the elements of an array, with their indexes.
func elementsOf(raw []byte) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		if raw[0] != '[' {
			fail("write a list in brackets")
		}

		rest := skipSpace(raw[1:])
		for i, wasLast := uint64(0), string(rest) == "]"; !wasLast; i++ {
			var element []byte
			element, rest = cutValue(rest)
			if rest, wasLast = cutSeparator(rest, ']'); !yield(i, element) {
				return
			}
		}
	}
}

// A member is one of an object.
type member struct {
	rawName, name, value []byte
	isTaken              bool
}

// appendMembers appends the members of an object.
func appendMembers(members []member, raw []byte) []member {
	if raw[0] != '{' {
		fail("write an object in braces")
	}

	rest := skipSpace(raw[1:])
	for wasLast := string(rest) == "}"; !wasLast; {
		var m member
		if m.rawName, rest = cutValue(rest); m.rawName[0] != '"' || rest[0] != ':' {
			fail("this is not valid JSON: a name in quotes or its colon is missing")
		}
		m.name = parseText(m.rawName)
		m.value, rest = cutValue(skipSpace(rest[1:]))
		rest, wasLast = cutSeparator(rest, '}')
		members = append(members, m)
	}
	return members
}

// An object is the members of one, each of which must be taken once.
type object []member

// take returns the value of a member, or nil.
func (o object) take(name string) []byte {
	for i := range o {
		if m := &o[i]; !m.isTaken && string(m.name) == name {
			m.isTaken = true
			return m.value
		}
	}
	return nil
}

// takeSpare returns the spare capacity of the slice in a member, or nil.
func (o object) takeSpare(name string) []byte { return o.take(name + spareSuffix) }

// require returns the value of a member.
func (o object) require(name string) []byte {
	value := o.take(name)
	if value == nil {
		fail("the member %q is missing", name)
	}
	return value
}

// finish refuses the members that were not taken. what is the kind of the object.
func (o object) finish(what string) {
	for _, m := range o {
		switch {
		case m.isTaken:
		case slices.ContainsFunc(o, func(other member) bool { return other.isTaken && bytes.Equal(other.name, m.name) }):
			fail("the member %.100q occurs twice", m.name)
		default:
			fail("%.200s has no member %.100q", what, m.name)
		}
	}
}

func isNull(raw []byte) bool { return string(raw) == "null" }

// isMarked reports whether a value is an object whose first name begins with a text. Those with "$" have no other names.
func isMarked(raw []byte, mark string) bool {
	if raw[0] != '{' {
		return false
	}
	first := skipSpace(raw[1:])
	return len(first) > len(mark) && first[0] == '"' && string(first[1:1+len(mark)]) == mark
}

// parseText returns the bytes of a string, or of {"$base64": …}. The result may be a part of raw.
func parseText(raw []byte) []byte {
	// package storedform takes the general way for all of these.
	if inner, ok := bytes.CutPrefix(raw, []byte(`{"$base64":"`)); ok {
		if text, err := base64.StdEncoding.AppendDecode([]byte{}, bytes.TrimSuffix(inner, []byte(`"}`))); err == nil {
			return text
		}
	}

	text, err := storedform.ParseText(raw)
	if err != nil {
		fail("%v", err)
	}
	return text
}
