package storedform

// This file reads single values of JSON. An error says what is wrong, and never repeats the value, which may be a secret.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/woven/catalogue"
)

// ErrRange is within the error for a number that its type cannot hold.
var ErrRange = errors.New("the number is out of range")

// longestNumber bounds the digits and the exponent of an integer that is written as a fraction.
const longestNumber = 400

// AppendNumber appends the stored bytes of a bool or a number of a type. raw is one value of JSON. A number may be in
// quotes, and a time.Duration may also be a string such as "1h30m".
func AppendNumber(stored []byte, t *catalogue.Definition, raw []byte) ([]byte, error) {
	text := string(raw)
	if len(text) >= 2 && text[0] == '"' {
		text = text[1 : len(text)-1]
	}

	switch t.Kind {
	case catalogue.Bool:
		if text != "true" && text != "false" {
			return nil, errors.New("write true or false")
		}
		if text == "true" {
			return append(stored, 1), nil
		}
		return append(stored, 0), nil

	case catalogue.Float:
		f, err := strconv.ParseFloat(text, int(8*t.Size))
		return appendFloat(stored, f, t.Size), describeFloatError(err, t)

	case catalogue.Complex:
		c, err := strconv.ParseComplex(text, int(8*t.Size))
		return appendFloat(appendFloat(stored, real(c), t.Size/2), imag(c), t.Size/2), describeFloatError(err, t)

	default:
		bits, err := parseInteger(t, text)
		return binary.LittleEndian.AppendUint64(stored, bits)[:len(stored)+int(t.Size)], err
	}
}

func appendFloat(stored []byte, f float64, size uint64) []byte {
	if size == 4 {
		return binary.LittleEndian.AppendUint32(stored, math.Float32bits(float32(f)))
	}
	return binary.LittleEndian.AppendUint64(stored, math.Float64bits(f))
}

func describeFloatError(err error, t *catalogue.Definition) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, strconv.ErrRange):
		return fmt.Errorf("%w for %d bits", ErrRange, 8*t.Size)
	case t.Kind == catalogue.Complex:
		return errors.New(`write a complex number such as "(1+2i)"`)
	}
	return errors.New(`write a number such as 2.5, or "NaN", "+Inf" or "-Inf"`)
}

func parseInteger(t *catalogue.Definition, text string) (uint64, error) {
	least, most := int64(0), uint64(math.MaxUint64)>>(64-8*t.Size)
	if t.Kind == catalogue.Int || t.Kind == catalogue.Counter {
		most /= 2
		least = -int64(most) - 1
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= least && (n < 0 || uint64(n) <= most) {
		return uint64(n), nil
	}

	n := parseWholeNumber(text)
	if n == nil && t.Name == "time.Duration" {
		d, err := time.ParseDuration(text)
		if err != nil {
			return 0, errors.New(`write nanoseconds, or a duration such as "1h30m"`)
		}
		return uint64(d), nil
	}

	switch {
	case n == nil:
		return 0, errors.New("write a whole number")
	case n.IsUint64() && n.Uint64() <= most:
		return n.Uint64(), nil
	case n.IsInt64() && least <= n.Int64() && n.Sign() < 0:
		return uint64(n.Int64()), nil
	}
	return 0, fmt.Errorf("%w: it must be from %d to %d", ErrRange, least, most)
}

// parseWholeNumber also accepts 1e6 and 3.0, as jq and Python write them. It returns nil for all else.
func parseWholeNumber(text string) *big.Int {
	_, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	power, err := strconv.Atoi(exponent)
	if len(text) > longestNumber || exponent != "" && err != nil || power > longestNumber || power < -longestNumber || strings.Trim(text, "0123456789+-.eE") != "" {
		return nil
	}

	if r, ok := new(big.Rat).SetString(text); ok && r.IsInt() {
		return r.Num()
	}
	return nil
}

// ParseText returns the bytes of a string of JSON, or of {"$base64": …}. The result may be a part of raw.
func ParseText(raw []byte) ([]byte, error) {
	if !utf8.Valid(raw) {
		return nil, errors.New(`the text is not UTF-8; write other bytes as {"$base64": "…"}`)
	}

	if len(raw) >= 2 && raw[0] == '"' {
		if inner := raw[1 : len(raw)-1]; bytes.IndexByte(inner, '\\') < 0 {
			return inner, nil
		}
		var text string
		if json.Unmarshal(raw, &text) == nil {
			return []byte(text), nil
		}
	}

	var encoded map[string][]byte
	if json.Unmarshal(raw, &encoded) != nil || len(encoded) != 1 || encoded["$base64"] == nil {
		return nil, errors.New(`write a string in quotes, or {"$base64": "…"}`)
	}
	return encoded["$base64"], nil
}
