package codec

import (
	"bytes"
	"encoding/json"
	"iter"
)

// This file finds the parts of valid JSON without decoding them. With other bytes its results mean nothing, but its
// functions still end, and do not panic.

// A cursor moves through the members of an object or the elements of an array.
type cursor struct {
	b                []byte
	i                int // at the opening bracket at first; the caller moves it past each value
	isObject         bool
	nameFrom, nameTo int // of the current member, with its quotes
}

// next moves to the next value. If there is none, it moves past the closing bracket and returns false.
func (c *cursor) next() bool {
	b := c.b
	i := skipSpace(b, c.i)
	if i < len(b) && b[i] != '}' && b[i] != ']' { // the opening bracket, or a comma
		i = skipSpace(b, i+1)
	}
	if i >= len(b) || b[i] == '}' || b[i] == ']' {
		c.i = min(i+1, len(b))
		return false
	}

	if c.isObject {
		c.nameFrom, c.nameTo = i, skipString(b, i)
		i = skipSpace(b, skipSpace(b, c.nameTo)+1)
	}
	c.i = min(i, len(b))
	return true
}

// rawName returns the name of the current member, with its escapes.
func (c *cursor) rawName() []byte {
	if c.nameTo-c.nameFrom < len(`""`) {
		return nil
	}
	return c.b[c.nameFrom+1 : c.nameTo-1]
}

// name returns the name of the current member, or "" in an array.
func (c *cursor) name() string {
	if raw := c.rawName(); bytes.IndexByte(raw, '\\') < 0 {
		return string(raw)
	}

	var name string
	_ = json.Unmarshal(c.b[c.nameFrom:c.nameTo], &name) // the JSON is valid
	return name
}

// parts yields a cursor at each member or element of the JSON value at b[i:], and the bytes of that part's value.
func parts(b []byte, i int) iter.Seq2[*cursor, []byte] {
	return func(yield func(*cursor, []byte) bool) {
		i := skipSpace(b, i)
		if i >= len(b) || b[i] != '{' && b[i] != '[' {
			return
		}

		for c := (cursor{b: b, i: i, isObject: b[i] == '{'}); c.next(); {
			end := skipValue(b, c.i)
			if !yield(&c, b[c.i:end]) {
				return
			}
			c.i = end
		}
	}
}

func skipSpace(b []byte, i int) int {
	for i < len(b) && b[i] <= ' ' {
		i++
	}
	return i
}

// skipString returns the end of the string that begins at b[i].
func skipString(b []byte, i int) int {
	for i++; i < len(b); i++ {
		if i += unescapedLen(b[i:], false); i >= len(b) {
			break
		}
		switch b[i] {
		case '"':
			return i + 1
		case '\\':
			i++
		}
	}
	return len(b)
}

// skipValue returns the end of the value that begins at b[i].
func skipValue(b []byte, i int) int {
	for depth := 0; i < len(b); {
		switch b[i] {
		case '"':
			if i = skipString(b, i); depth == 0 {
				return i
			}
			continue
		case '{', '[':
			depth++
		case '}', ']':
			if depth == 0 {
				return i
			}
			if depth--; depth == 0 {
				return i + 1
			}
		case ',', ' ', '\t', '\r', '\n':
			if depth == 0 {
				return i
			}
		}
		i++
	}
	return len(b)
}
