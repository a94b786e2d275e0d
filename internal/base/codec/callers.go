package codec

import (
	"encoding/json"
	"slices"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/userjson"
)

// IsCallers reports whether a payload is JSON that was not written from a type of the program: it comes from a person
// or another program. Its faults, and its missing and extra fields, are then no sign of a changed type.
func IsCallers(data []byte) bool {
	return len(data) > 0 && data[0] == TagJSON && userjson.IsInput(data[1:])
}

// HasFitted reports whether a payload is a caller's JSON that a handler has checked.
func HasFitted(data []byte) bool { return IsCallers(data) && userjson.HasFitted(data[1:]) }

// AsCallers returns a payload of the same value for which IsCallers holds, or data itself if that is not JSON.
func AsCallers(data []byte) []byte {
	if len(data) == 0 || data[0] != TagJSON || IsCallers(data) {
		return data
	}
	return slices.Concat([]byte{TagJSON}, []byte(userjson.UntypedMark), data[1:])
}

// AsMistake is AsCallers for a payload that its receiver is known not to decode. It also converts text.
func AsMistake(data []byte) []byte {
	if len(data) > 0 && data[0] == TagRaw && utf8.Valid(data[1:]) {
		text, _ := payloadToJSON(data) // cannot fail for raw data
		data = append([]byte{TagJSON}, text...)
	}
	return AsCallers(data)
}

// MarkUntyped returns AsCallers(data) if v, whose payload is data, is JSON without a type of its own: a
// json.RawMessage or a map[string]any. Otherwise, or if the result would exceed limit bytes, it returns data.
func MarkUntyped[T any](data []byte, v T, limit int) []byte {
	switch any(v).(type) {
	case json.RawMessage, map[string]any:
		if len(data)+len(userjson.UntypedMark) <= limit {
			return AsCallers(data)
		}
	}
	return data
}
