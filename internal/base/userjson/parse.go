package userjson

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"
)

// A node is a JSON value and its range of bytes in the text.
type node struct {
	kind     byte // one of { [ " 0 t n: object, list, string, number, boolean, null
	from, to int
	members  []member // of an object
	elements []node   // of a list
}

// A member is a name and a value in an object.
type member struct {
	name  string
	at    int // offset of the name
	value node
}

// maxDepth is how deep values nest at most, as in encoding/json.
const maxDepth = 10_000

// parser is a recursive-descent JSON parser whose errors name the writer's likely mistake. Each parse
// method starts at the first byte of its value and leaves pos after the last.
type parser struct {
	text      []byte
	pos       int
	depth     int
	buildTree bool // record members and elements, which the checker needs
}

// syntaxError is the panic value with which the parser stops; parse recovers it.
type syntaxError struct {
	at     int
	reason string
}

// parse returns data as UTF-8 and the single value in it. With buildTree, root has its nested values.
func parse(data []byte, buildTree bool) (text []byte, root node, err error) {
	p := &parser{text: toUTF8(data), buildTree: buildTree}
	defer func() {
		if r := recover(); r != nil {
			e, ok := r.(syntaxError)
			if !ok {
				panic(r)
			}
			line, column := position(p.text, e.at)
			err = &Error{[]Fault{{Line: line, Column: column, Reason: e.reason}}}
		}
	}()

	p.checkEncoding()
	p.skipSpace()
	if p.pos == len(p.text) {
		return nil, node{}, ErrEmpty
	}

	root = p.parseValue()
	p.skipSpace()
	if p.pos < len(p.text) {
		p.failTrailing()
	}
	return p.text, root, nil
}

func (p *parser) fail(at int, format string, args ...any) {
	panic(syntaxError{at, fmt.Sprintf(format, args...)})
}

// checkEncoding fails if the text is not UTF-8, as with a legacy code page.
func (p *parser) checkEncoding() {
	for i := 0; i < len(p.text); {
		r, size := utf8.DecodeRune(p.text[i:])
		if r == utf8.RuneError && size == 1 {
			p.fail(i, "byte 0x%02x is not UTF-8: save the file as UTF-8", p.text[i])
		}
		i += size
	}
}

// failTrailing fails because more text follows the value.
func (p *parser) failTrailing() {
	if strings.IndexByte(`{["`, p.text[p.pos]) >= 0 {
		p.fail(p.pos, "a second value begins here: give one, or put several into a list [ … , … ]")
	}
	p.fail(p.pos, "%s follows the end of the JSON: remove it", p.describeNext())
}

// describeNext describes the next character for an error message.
func (p *parser) describeNext() string {
	if p.pos >= len(p.text) {
		return "the end"
	}
	r, _ := utf8.DecodeRune(p.text[p.pos:])
	return fmt.Sprintf("%q", r)
}

func (p *parser) skipSpace() {
	for p.pos < len(p.text) {
		switch p.text[p.pos] {
		case ' ', '\t', '\r', '\n':
			p.pos++
		default:
			return
		}
	}
}

// peek returns the next byte, or 0 at the end.
func (p *parser) peek() byte {
	if p.pos < len(p.text) {
		return p.text[p.pos]
	}
	return 0
}

func (p *parser) parseValue() node {
	n := node{from: p.pos}
	switch c := p.peek(); {
	case c == '{':
		n.kind = '{'
		n.members = p.parseObject()
	case c == '[':
		n.kind = '['
		n.elements = p.parseList()
	case c == '"':
		n.kind = '"'
		p.parseString()
	case c == '-' || c >= '0' && c <= '9':
		n.kind = '0'
		p.parseNumber()
	default:
		n.kind = p.parseLiteral()
	}
	n.to = p.pos
	return n
}

// enter consumes the opening bracket of an object or a list.
func (p *parser) enter() {
	if p.depth++; p.depth > maxDepth {
		p.fail(p.pos, "the values nest deeper than %d levels", maxDepth)
	}
	p.pos++
	p.skipSpace()
}

// nextItem consumes the comma or closing bracket after a member or an element, and reports whether
// another one follows.
func (p *parser) nextItem(end byte, what string) bool {
	p.skipSpace()
	switch p.peek() {
	case ',':
		comma := p.pos
		p.pos++
		p.skipSpace()
		if p.peek() == end {
			p.fail(comma, "a comma too many before %q: remove it", end)
		}
		return true
	case end:
		p.pos++
		p.depth--
		return false
	}
	p.fail(p.pos, "want a comma or %q after the %s, found %s", end, what, p.describeNext())
	return false
}

func (p *parser) parseObject() []member {
	p.enter()
	if p.peek() == '}' {
		p.pos++
		p.depth--
		return nil
	}

	var members []member
	seen := map[string]bool{}
	for {
		m := member{at: p.pos}
		if p.peek() != '"' {
			p.fail(p.pos, "want a name in double quotes, found %s", p.describeNext())
		}
		m.name = p.parseString()
		if seen[m.name] {
			p.fail(m.at, "the name %q is given twice: remove one", m.name)
		}
		seen[m.name] = true

		p.skipSpace()
		if p.peek() != ':' {
			p.fail(p.pos, "want a colon after the name %q, found %s", m.name, p.describeNext())
		}
		p.pos++
		p.skipSpace()

		if m.value = p.parseValue(); p.buildTree {
			members = append(members, m)
		}
		if !p.nextItem('}', "value of "+quote(m.name)) {
			return members
		}
	}
}

func (p *parser) parseList() []node {
	p.enter()
	if p.peek() == ']' {
		p.pos++
		p.depth--
		return nil
	}

	var elements []node
	for {
		if n := p.parseValue(); p.buildTree {
			elements = append(elements, n)
		}
		if !p.nextItem(']', "element") {
			return elements
		}
	}
}

func (p *parser) parseString() string {
	begin := p.pos
	for p.pos++; p.pos < len(p.text); p.pos++ {
		switch c := p.text[p.pos]; {
		case c == '"':
			p.pos++
			var s string
			if err := json.Unmarshal(p.text[begin:p.pos], &s); err != nil {
				p.fail(begin, "the string has a wrong escape: write a backslash as \\\\")
			}
			return s
		case c == '\\':
			p.pos++
		case c == '\n' || c == '\r':
			p.fail(begin, "the string has no closing quote on its line: close it, or write the new line as \\n")
		case c < 0x20:
			p.fail(p.pos, "a control character in a string: write it as \\u%04x", c)
		}
	}
	p.fail(begin, "the string has no closing quote")
	return ""
}

func (p *parser) parseNumber() {
	begin := p.pos
	for p.pos < len(p.text) && strings.IndexByte("+-.0123456789eE", p.text[p.pos]) >= 0 {
		p.pos++
	}
	if s := p.text[begin:p.pos]; !json.Valid(s) {
		p.fail(begin, "%s is not how JSON writes a number", s)
	}
}

// parseLiteral reads true, false or null and returns its kind. For anything else it fails with a hint.
func (p *parser) parseLiteral() byte {
	begin := p.pos
	for p.pos < len(p.text) && (p.text[p.pos] >= 'a' && p.text[p.pos] <= 'z' || p.text[p.pos] >= 'A' && p.text[p.pos] <= 'Z' || p.text[p.pos] == '_') {
		p.pos++
	}
	word := string(p.text[begin:p.pos])
	switch word {
	case "true", "false":
		return 't'
	case "null":
		return 'n'
	}

	p.pos = begin
	switch lower := strings.ToLower(word); lower {
	case "":
		if strings.HasPrefix(string(p.text[begin:]), "//") || strings.HasPrefix(string(p.text[begin:]), "/*") || p.peek() == '#' {
			p.fail(begin, "JSON has no comments: remove it")
		}
		if strings.HasPrefix(string(p.text[begin:]), "'") || strings.ContainsRune("“”„‘’", firstRune(p.text[begin:])) {
			p.fail(begin, "%s does not begin a value: strings must be in double quotes", p.describeNext())
		}
		p.fail(begin, "want a value, found %s", p.describeNext())
	case "true", "false", "null":
		p.fail(begin, "%s is written %s", word, lower)
	case "none", "nil", "undefined":
		p.fail(begin, "%s is written null", word)
	case "nan", "inf", "infinity":
		p.fail(begin, "JSON has no number %s", word)
	}
	p.fail(begin, "%s is not a value: strings must be in double quotes", word)
	return 0
}

func firstRune(b []byte) rune {
	r, _ := utf8.DecodeRune(b)
	return r
}

func quote(s string) string { return fmt.Sprintf("%q", s) }
