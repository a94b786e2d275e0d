package tuples

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"
	"time"
)

// A Type says how a Term reads a JSON value. A value of another type does not match.
type Type uint8

// The types.
const (
	Null   Type = iota // null, or missing
	Bool               // false is less than true
	Number             // exact for all int64, uint64 and float64; see Field.Exact for others
	String             // ordered by the bytes of its UTF-8
	Time               // a string in the form of RFC 3339; ordered by the instant, whatever its zone
	Length             // the number of elements of an array, or members of an object
	typeEnd
)

// AppendKey appends the key of a JSON value: bytes that are equal, and ordered, as the values are.
// An empty value stands for the zero value of the type. AppendKey reports false if the value is of
// another type.
func AppendKey(b []byte, t Type, value string) ([]byte, bool) {
	switch t {
	case Null:
		return b, value == ""
	case Bool:
		if value == "true" {
			return append(b, 1), true
		}
		return append(b, 0), value == "" || value == "false"
	case Number:
		return appendNumberKey(b, value)
	case String:
		if value != "" && value[0] != '"' {
			return b, false
		}
		return append(b, unquote(value)...), true
	case Time:
		return appendTimeKey(b, value)
	default:
		return appendLengthKey(b, value)
	}
}

// appendNumberKey appends the nearest float64, and then by how much an integer differs from it.
func appendNumberKey(b []byte, value string) ([]byte, bool) {
	if magnitude, negative, ok := parseInteger(strings.TrimSuffix(value, ".0")); ok {
		nearest, excess := splitInteger(magnitude, negative)
		return appendRoundedKey(b, nearest, excess), true
	}

	if value[0] != '-' && (value[0] < '0' || value[0] > '9') {
		return b, false
	}
	nearest, err := strconv.ParseFloat(value, 64)
	if err != nil {
		return b, false
	}
	return appendRoundedKey(b, nearest, 0), true
}

// splitInteger returns the float64 that is nearest to an integer, and by how much the integer is greater.
func splitInteger(magnitude uint64, negative bool) (nearest float64, excess int64) {
	nearest = float64(magnitude)
	excess = int64(magnitude) // right if it was rounded up to 1<<64
	if nearest < 1<<64 {
		excess = int64(magnitude - uint64(nearest))
	}
	if negative {
		return -nearest, -excess
	}
	return nearest, excess
}

func appendRoundedKey(b []byte, nearest float64, excess int64) []byte {
	ordered := math.Float64bits(nearest) | 1<<63 // also makes -0 equal to 0
	if nearest < 0 {
		ordered = ^math.Float64bits(nearest)
	}
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(b, ordered), uint16(excess+1<<15))
}

// BetweenFloats returns the key of an integer for a comparison with float64 values. Their JSON has rounded
// digits, which may be on the other side of an integer that is next to them.
func BetweenFloats(key string) string {
	const none = "\x80\x00"
	switch nearest, excess := key[:8], key[8:]; {
	case excess < none:
		return nearest + "\x00\x00"
	case excess > none:
		return nearest + "\xff\xff"
	}
	return key
}

// parseInteger reads digits with an optional sign. The empty text is 0.
func parseInteger(text string) (magnitude uint64, negative, ok bool) {
	if negative = len(text) > 1 && text[0] == '-'; negative {
		text = text[1:]
	}

	for i := range len(text) {
		digit := uint64(text[i] - '0')
		if digit > 9 || magnitude > (math.MaxUint64-digit)/10 {
			return 0, false, false
		}
		magnitude = magnitude*10 + digit
	}
	return magnitude, negative, true
}

func appendTimeKey(b []byte, value string) ([]byte, bool) {
	var t time.Time
	if value != "" {
		var err error
		if t, err = time.ParseInLocation(time.RFC3339, unquote(value), time.UTC); err != nil {
			return b, false
		}
	}
	return appendInstant(b, t), true
}

func appendInstant(b []byte, t time.Time) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, uint64(t.Unix())^1<<63), uint32(t.Nanosecond()))
}

// LengthKey returns the key of an array or object with n children.
func LengthKey(n int) string { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }

func appendLengthKey(b []byte, value string) ([]byte, bool) {
	if value != "" && value[0] != '[' && value[0] != '{' {
		return b, false
	}

	var n uint32
	for m := newMembers(value); m.next(); {
		n++
	}
	return binary.BigEndian.AppendUint32(b, n), true
}
