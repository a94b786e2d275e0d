package codec

import (
	"bytes"
	"strconv"
)

// The most digits that a float32 and a float64 hold for every number.
const (
	exactDigits32 = 6
	exactDigits64 = 15
)

// roundedNumber returns a number in a JSON value that a float of the given size would not hold, or nil. For a float64,
// only integers count: a fraction is expected to become the nearest float.
func roundedNumber(value []byte, bits int) []byte {
	for i := 0; i < len(value); {
		switch c := value[i]; {
		case c == '"':
			i = skipString(value, i)
		case '0' <= c && c <= '9':
			end := skipValue(value, i)
			if isRounded(value[i:end], bits) {
				return value[i:end]
			}
			i = end
		default:
			i++
		}
	}
	return nil
}

func isRounded(number []byte, bits int) bool {
	if len(number) <= exactDigits32 && !bytes.ContainsAny(number, "eE") || bits == 64 && (len(number) <= exactDigits64 || bytes.ContainsAny(number, ".eE")) {
		return false
	}

	// A float is written with the fewest digits that identify it, and an integer with all of them.
	v, _ := strconv.ParseFloat(string(number), bits) // encoding/json has refused a number that is out of range
	var room [32]byte
	if bytes.Equal(appendFloat(room[:0], v, bits), number) {
		return false
	}
	written := normalizeNumber(string(number))
	for _, text := range []string{strconv.FormatFloat(v, 'e', -1, bits), strconv.FormatFloat(v, 'e', -1, 64), strconv.FormatFloat(v, 'e', 40, 64)} {
		if normalizeNumber(text) == written {
			return false
		}
	}
	return true
}
