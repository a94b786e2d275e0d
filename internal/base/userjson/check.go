package userjson

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"
)

// strictness selects which unknown fields are faults.
type strictness int

const (
	refuseUnknown strictness = iota
	refuseMisspelt
	refuseNone
)

// checker compares parsed JSON with the target type and collects the mismatches.
type checker struct {
	text       []byte
	strictness strictness
	faults     []Fault
	rewrites   []rewrite
}

// A rewrite replaces a literal with the spelling that encoding/json reads, such as 3.0 with 3.
type rewrite struct {
	from, to int
	literal  string
}

func (c *checker) newFault(n node, path, reason string) Fault {
	line, column := position(c.text, n.from)
	return Fault{Line: line, Column: column, Path: path, Reason: reason}
}

func (c *checker) report(n node, path, format string, args ...any) {
	c.faults = append(c.faults, c.newFault(n, path, fmt.Sprintf(format, args...)))
}

// rewritten returns the JSON of n with its integers and times written as encoding/json reads them.
func (c *checker) rewritten(n node) []byte {
	if len(c.rewrites) == 0 {
		return c.text[n.from:n.to]
	}

	var out []byte
	at := n.from
	for _, i := range c.rewrites {
		out = append(append(out, c.text[at:i.from]...), i.literal...)
		at = i.to
	}
	return append(out, c.text[at:n.to]...)
}

// kindNames names the kinds of nodes in error messages.
var kindNames = map[byte]string{'{': "an object", '[': "a list", '"': "a string", '0': "a number", 't': "true or false", 'n': "null"}

// expectKind reports whether n has the given kind. If not, it records a fault, unless n is null,
// which every type accepts.
func (c *checker) expectKind(kind byte, n node, path string) bool {
	if n.kind != kind && n.kind != 'n' {
		c.report(n, path, "want %s, found %s", kindNames[kind], kindNames[n.kind])
	}
	return n.kind == kind
}

// check records the faults of n as a value of type t.
func (c *checker) check(n node, t reflect.Type, path string) {
	if t == reflect.TypeFor[time.Time]() {
		c.checkTime(n, path)
		return
	}
	if unmarshalsItself(t) {
		c.checkByDecoding(n, t, path)
		return
	}

	switch k := t.Kind(); k {
	case reflect.Pointer:
		c.check(n, t.Elem(), path)
	case reflect.Interface:
		if t.NumMethod() > 0 && n.kind != 'n' {
			c.report(n, path, "%s cannot be read from JSON: only null can", t)
		}
	case reflect.Bool:
		c.expectKind('t', n, path)
	case reflect.String:
		if t != reflect.TypeFor[json.Number]() {
			c.expectKind('"', n, path)
			return
		}
		c.checkByDecoding(n, t, path)
	case reflect.Float32, reflect.Float64:
		if c.expectKind('0', n, path) {
			if _, err := strconv.ParseFloat(string(c.text[n.from:n.to]), t.Bits()); err != nil {
				c.report(n, path, "%s is out of the range of %s", c.text[n.from:n.to], k)
			}
		}
	case reflect.Struct:
		if c.expectKind('{', n, path) {
			c.checkStruct(n, t, path)
		}
	case reflect.Map:
		if c.expectKind('{', n, path) {
			for _, m := range n.members {
				c.check(m.value, t.Elem(), joinPath(path, m.name))
			}
		}
	case reflect.Slice, reflect.Array:
		c.checkList(n, t, path)
	default:
		if k < reflect.Int || k > reflect.Uintptr {
			c.checkByDecoding(n, t, path)
		} else if c.expectKind('0', n, path) {
			c.checkInteger(n, t, path)
		}
	}
}

// unmarshalsItself reports whether only decoding shows what t accepts.
func unmarshalsItself(t reflect.Type) bool {
	return t.Kind() != reflect.Interface && t.Kind() != reflect.Pointer && (Unmarshals(reflect.PointerTo(t)) || TakesAnyName(t))
}

// checkByDecoding decodes n on its own, so that an error gets n's position.
func (c *checker) checkByDecoding(n node, t reflect.Type, path string) {
	if err := unmarshal(c.text[n.from:n.to], reflect.New(t).Interface()); err != nil {
		c.report(n, path, "%s", reasonOf(err))
	}
}

// checkTime checks that n is a time, and records a rewrite if time.Time does not read its spelling.
// A time without a zone is a fault: nodes in different zones would disagree about it.
func (c *checker) checkTime(n node, path string) {
	literal := c.text[n.from:n.to]
	if new(time.Time).UnmarshalJSON(literal) == nil {
		return
	}

	found := kindNames[n.kind]
	var text string
	if json.Unmarshal(literal, &text) == nil {
		found = quote(text)
		text = strings.ToUpper(text)
		for _, clock := range []string{"T15:04:05", " 15:04:05", " 15:04:05 "} {
			for _, zone := range []string{"Z07:00", "Z0700", "Z07"} {
				if t, err := time.Parse(time.DateOnly+clock+zone, text); err == nil {
					c.rewrites = append(c.rewrites, rewrite{n.from, n.to, strconv.Quote(t.Format(time.RFC3339Nano))})
					return
				}
			}
		}
	}
	c.report(n, path, `want a date, a time and a zone, such as "2026-03-04T05:06:07Z", found %s`, found)
}

func (c *checker) checkList(n node, t reflect.Type, path string) {
	if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && n.kind == '"' {
		c.checkByDecoding(n, t, path) // base64
		return
	}
	if !c.expectKind('[', n, path) {
		return
	}

	if t.Kind() == reflect.Array && len(n.elements) > t.Len() {
		c.report(n, path, "%d elements, at most %d fit", len(n.elements), t.Len())
	}
	for i, e := range n.elements {
		c.check(e, t.Elem(), fmt.Sprintf("%s[%d]", path, i))
	}
}

func (c *checker) checkStruct(n node, t reflect.Type, path string) {
	fields, _ := Fields(t)
	seen := map[string]string{}
	for _, m := range n.members {
		at := node{from: m.at}
		f, ok := matchField(fields, m.name)
		if !ok {
			if c.strictness == refuseUnknown || c.strictness == refuseMisspelt && isMisspelt(m.name, fields, n.members) {
				f := c.newFault(at, joinPath(path, m.name), unknownFieldReason(m.name, fields))
				f.Foreign = !isMisspelt(m.name, fields, n.members)
				c.faults = append(c.faults, f)
			}
			continue
		}

		if before, twice := seen[f.Name]; twice {
			c.report(at, joinPath(path, m.name), "%q means the same field: remove one", before)
		}
		seen[f.Name] = m.name

		if f.Quoted {
			c.checkQuoted(m.value, f, joinPath(path, m.name))
			continue
		}
		c.check(m.value, f.Type, joinPath(path, m.name))
	}
}

// checkQuoted checks the value of a field whose tag has the option "string".
func (c *checker) checkQuoted(n node, f Field, path string) {
	if c.expectKind('"', n, path) {
		var inner string
		_ = json.Unmarshal(c.text[n.from:n.to], &inner)
		if err := unmarshal([]byte(inner), reflect.New(f.Type).Interface()); err != nil {
			c.report(n, path, "%s", reasonOf(err))
		}
	}
}

// matchField finds the field that encoding/json uses for a name: an exact match, or else one that
// differs only in case and allows that.
func matchField(fields []Field, name string) (Field, bool) {
	for _, f := range fields {
		if f.Name == name {
			return f, true
		}
	}
	for _, f := range fields {
		if f.Matches(name) {
			return f, true
		}
	}
	return Field{}, false
}

func joinPath(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// checkInteger checks that n is an integer in the range of t, and records a rewrite if n is not
// written in plain digits.
func (c *checker) checkInteger(n node, t reflect.Type, path string) {
	literal := string(c.text[n.from:n.to])
	digits, ok := plainInteger(literal)
	if !ok {
		c.report(n, path, "%s is not an integer", literal)
		return
	}

	var err error
	var least, most string
	if t.Kind() <= reflect.Int64 {
		_, err = strconv.ParseInt(digits, 10, t.Bits())
		least, most = strconv.FormatInt(math.MinInt64>>(64-t.Bits()), 10), strconv.FormatInt(math.MaxInt64>>(64-t.Bits()), 10)
	} else {
		_, err = strconv.ParseUint(digits, 10, t.Bits())
		least, most = "0", strconv.FormatUint(math.MaxUint64>>(64-t.Bits()), 10)
	}

	if err != nil {
		c.report(n, path, "%s is not from %s to %s", literal, least, most)
	} else if digits != literal {
		c.rewrites = append(c.rewrites, rewrite{n.from, n.to, digits})
	}
}

// plainInteger rewrites a JSON number without fraction and exponent. It returns false if the number
// is not an integer.
func plainInteger(literal string) (string, bool) {
	number, sign := literal, ""
	if strings.HasPrefix(number, "-") {
		number, sign = number[1:], "-"
	}
	number, exponent, _ := strings.Cut(strings.ToLower(number), "e")
	whole, fraction, _ := strings.Cut(number, ".")
	digits := strings.TrimLeft(whole+fraction, "0")
	if digits == "" {
		return "0", true
	}

	// The value is digits × 10^shift.
	significant := strings.TrimRight(digits, "0")
	shift := len(digits) - len(significant) - len(fraction)
	if exponent != "" {
		e, err := strconv.Atoi(exponent)
		if err != nil {
			return sign + tooLong, !strings.HasPrefix(exponent, "-")
		}
		// Beyond this limit the result is the same, but the sums could overflow.
		limit := len(literal) + len(tooLong)
		shift += min(max(e, -limit), limit)
	}

	switch {
	case shift < 0:
		return "", false
	case shift+len(significant) > len(tooLong):
		return sign + tooLong, true
	}
	return sign + significant + strings.Repeat("0", shift), true
}

// tooLong stands for an integer that no type can hold.
const tooLong = "999999999999999999999"
