package tuples

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// An exact key orders JSON numbers by the value of their digits, however many there are.
//
// A number is plain if it is an integer whose magnitude fits into 64 bits, or has the digits with which Go writes
// a float64. Its exact key is its rounded key, from appendNumberKey. So a pattern of plain numbers is also valid
// without Field.Exact, which older hubs do not know.
//
// The key of any other number begins with a rounded key that sorts it behind the next lower plain number, and
// before the next higher one. Its exponent and digits follow. No step takes more time than reading the text.

const (
	// maxPatternExponent limits the numbers of patterns, so that they differ from all with farExponent.
	maxPatternExponent = 1_000_000_000_000_000

	// farExponent stands for every exponent with more than maxExponentDigits. Such numbers are in order with all
	// others, but not among themselves.
	farExponent       = 1 << 62
	maxExponentDigits = 17
)

// NumberKey returns the exact key of a JSON number in a pattern.
func NumberKey(text string) (string, error) {
	var room [40]byte
	switch d, ok := parseDecimal(room[:0], text); {
	case !ok:
		return "", fmt.Errorf("%.40q is not a number", text)
	case d.exponent > maxPatternExponent || d.exponent < -maxPatternExponent:
		return "", fmt.Errorf("the exponent of %.40s has more than 15 digits, so it cannot be compared exactly", text)
	}

	key, _ := appendExactKey(room[:0], text)
	return string(key), nil
}

// IsExact reports whether a term of the pattern has Field.Exact set.
func (p *Pattern) IsExact() bool {
	return slices.ContainsFunc(p.Terms, func(t Term) bool { return t.Exact })
}

// appendExactKey is AppendKey for the type Number with Field.Exact.
func appendExactKey(b []byte, value string) ([]byte, bool) {
	const keptByFloat = 15 // digits
	if len(value) <= keptByFloat && !strings.ContainsAny(value, "eE") {
		return appendNumberKey(b, value)
	}
	if magnitude, negative, ok := parseInteger(value); ok {
		nearest, excess := splitInteger(magnitude, negative)
		return appendRoundedKey(b, nearest, excess), true
	}

	var room [40]byte
	d, ok := parseDecimal(room[:0], value)
	if !ok {
		return b, false
	}

	nearest, excess, side := d.neighbour()
	if side == 0 {
		return appendRoundedKey(b, nearest, excess), true
	}
	if side < 0 {
		excess--
	}
	return d.appendDigitsKey(appendRoundedKey(b, nearest, excess)), true
}

// A decimal is the number 0.digits × 10^exponent. Zero is the zero value.
type decimal struct {
	negative bool
	digits   []byte // neither the first nor the last is '0'
	exponent int64
}

// parseDecimal reads a JSON number. It appends the digits to room.
func parseDecimal(room []byte, text string) (d decimal, ok bool) {
	text, d.negative = strings.CutPrefix(text, "-")
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		if d.exponent, ok = parseExponent(text[i+1:]); !ok {
			return d, false
		}
		text = text[:i]
	}

	whole, fraction, hasPoint := strings.Cut(text, ".")
	if !isDigits(whole) || hasPoint && !isDigits(fraction) {
		return d, false
	}
	significant := bytes.TrimLeft(append(append(room, whole...), fraction...), "0")

	switch d.digits = bytes.TrimRight(significant, "0"); {
	case len(d.digits) == 0:
		return decimal{}, true
	case d.exponent == farExponent || d.exponent == -farExponent:
		d.digits = append(room, '1')
	default:
		d.exponent += int64(len(significant) - len(fraction))
	}
	return d, true
}

func parseExponent(text string) (exponent int64, ok bool) {
	text, negative := strings.CutPrefix(text, "-")
	if !negative {
		text = strings.TrimPrefix(text, "+")
	}
	if !isDigits(text) {
		return 0, false
	}

	exponent = farExponent
	if text = strings.TrimLeft(text, "0"); len(text) <= maxExponentDigits {
		magnitude, _, _ := parseInteger(text)
		exponent = int64(magnitude)
	}
	if negative {
		exponent = -exponent
	}
	return exponent, true
}

func isDigits(text string) bool {
	for i := range len(text) {
		if text[i]-'0' > 9 {
			return false
		}
	}
	return text != ""
}

// neighbour returns the parts of the rounded key of a plain number next to d. side is the sign of d minus that
// number.
func (d *decimal) neighbour() (nearest float64, excess int64, side int) {
	sign := 1
	if d.negative {
		sign = -1
	}

	// From 2^53 on, integers are closer to each other than floats.
	if whole, ok := d.wholePart(); ok && whole >= 1<<53 {
		if int64(len(d.digits)) > d.exponent {
			side = sign
		}
		nearest, excess = splitInteger(whole, d.negative)
		return nearest, excess, side
	}
	if len(d.digits) == 0 {
		return 0, 0, 0
	}

	// Cutting digits and exponent keeps the order of numbers, and changes no plain one.
	const enoughDigits, beyondFloats = 24, 400
	var text, digits [32]byte
	short := append(append(text[:0], "0."...), d.digits[:min(len(d.digits), enoughDigits)]...)
	short = strconv.AppendInt(append(short, 'e'), min(max(d.exponent, -beyondFloats), beyondFloats), 10)
	nearest, _ = strconv.ParseFloat(string(short), 64) // infinite if it is out of range
	if nearest = min(nearest, math.MaxFloat64); nearest == 0 {
		return 0, 0, sign
	}

	plain, _ := parseDecimal(digits[:0], string(strconv.AppendFloat(text[:0], nearest, 'e', -1, 64)))
	side = cmp.Or(cmp.Compare(d.exponent, plain.exponent), bytes.Compare(d.digits, plain.digits))
	return float64(sign) * nearest, 0, sign * side
}

// wholePart returns the magnitude of d without its fraction, and reports whether that fits into 64 bits.
func (d *decimal) wholePart() (whole uint64, ok bool) {
	for i := range d.exponent { // it overflows within 21 rounds
		var digit uint64
		if i < int64(len(d.digits)) {
			digit = uint64(d.digits[i] - '0')
		}
		if whole > (math.MaxUint64-digit)/10 {
			return 0, false
		}
		whole = whole*10 + digit
	}
	return whole, true
}

// appendDigitsKey appends bytes that order d among the numbers of its sign.
func (d *decimal) appendDigitsKey(b []byte) []byte {
	start := len(b)
	b = binary.BigEndian.AppendUint64(b, uint64(d.exponent)^1<<63)
	b = append(append(b, d.digits...), 0) // inverted, the end sorts behind further digits

	if d.negative {
		for i := start; i < len(b); i++ {
			b[i] = ^b[i]
		}
	}
	return b
}

// IsLongInteger reports whether a JSON value is an integer beyond 64 bits, without point or exponent. Such a
// number may be plain, as 10^20 is, but it shares its rounded key with the integers around it.
func IsLongInteger(value string) bool {
	_, _, fits := parseInteger(value)
	return !fits && isDigits(strings.TrimPrefix(value, "-"))
}
