package tuples

import (
	"encoding/json"
	"strconv"
	"strings"
)

// The functions of this file read JSON in place. They accept any text without a panic, and take
// what is malformed for a missing value.

// PathSeparator stands between the names of a Term's path.
const PathSeparator = "\x00"

// lookup returns the text of the value at a path, or "" if it is missing or null. The empty path is
// the whole.
func lookup(data, path string, foldCase bool) string {
	for more := path != ""; more && data != ""; {
		var name string
		name, path, more = strings.Cut(path, PathSeparator)
		data = child(data, name, foldCase)
	}

	if data = skipBlanks(data); data == "null" {
		return ""
	}
	return data
}

// child returns a member of an object, or an element of an array. With foldCase, a member whose name
// differs in case is taken if none has the exact name.
func child(data, name string, foldCase bool) (value string) {
	members := newMembers(data)
	if members.isArray {
		position, err := strconv.Atoi(name)
		for ; err == nil && members.next(); position-- {
			if position == 0 {
				return members.value
			}
		}
		return ""
	}

	for members.next() {
		found := unquote(members.name)
		if found == name {
			return members.value
		}
		if foldCase && strings.EqualFold(found, name) {
			value = members.value
		}
	}
	return value
}

// members iterates over an object or an array.
type members struct {
	rest        string
	isArray     bool
	name, value string // as JSON
}

func newMembers(data string) members {
	data = skipBlanks(data)
	if data == "" || data[0] != '{' && data[0] != '[' {
		return members{}
	}
	return members{rest: data[1:], isArray: data[0] == '['}
}

func (m *members) next() bool {
	if !m.isArray {
		m.name = m.nextValue()
	}
	m.value = m.nextValue()
	return m.value != ""
}

// nextValue consumes a value, and the comma or colon after it.
func (m *members) nextValue() string {
	rest := skipBlanks(m.rest)
	n := valueLen(rest)

	m.rest = skipBlanks(rest[n:])
	if n > 0 && m.rest != "" && (m.rest[0] == ',' || m.rest[0] == ':') {
		m.rest = m.rest[1:]
	}
	return rest[:n]
}

func skipBlanks(s string) string {
	for s != "" && s[0] <= ' ' {
		s = s[1:]
	}
	return s
}

// valueLen returns the length of the value with which s begins.
func valueLen(s string) int {
	depth := 0
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			if i = closingQuote(s, i); depth == 0 {
				return min(i+1, len(s))
			}
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == '}' || c == ']' || c == ',' || c <= ' '):
			return i
		case c == '}' || c == ']':
			if depth--; depth == 0 {
				return i + 1
			}
		}
	}
	return len(s)
}

// closingQuote returns the position of the quote that ends the string at s[at], or len(s).
func closingQuote(s string, at int) int {
	for {
		n := strings.IndexByte(s[at+1:], '"')
		if n < 0 {
			return len(s)
		}
		at += 1 + n

		backslashes := 0
		for s[at-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return at
		}
	}
}

// unquote returns the text of a JSON string.
func unquote(quoted string) string {
	if len(quoted) < 2 {
		return ""
	}
	if strings.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}

	var text string
	_ = json.Unmarshal([]byte(quoted), &text) // a malformed string counts as empty
	return text
}

// EachChild calls visit with the name and the JSON of each member of an object, or with the position
// and the JSON of each element of an array.
func EachChild(data string, visit func(name, value string)) {
	for i, m := 0, newMembers(data); m.next(); i++ {
		if m.isArray {
			visit(strconv.Itoa(i), m.value)
		} else {
			visit(unquote(m.name), m.value)
		}
	}
}
