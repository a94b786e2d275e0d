// Package sealed describes an encrypted value to a process without keys: that it is encrypted, and which key
// it needs. The ledger leases work by that. Package seal has the keys.
//
//	value = magic(4 bytes) ID of the key(4) salt(20) ciphertext tag(16)
//	text  = "\x00sealed " value in base64
//
// No payload of package codec, no reference and no unit of a journal begins like a value, and no UTF-8 does.
package sealed

import (
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"
)

// Magic begins each sealed value. Its last byte is the version of the format.
const Magic = "\xe5DG\x01"

// The sizes of a value's parts, in bytes.
const (
	IDSize     = 4
	SaltSize   = 20
	HeaderSize = len(Magic) + IDSize + SaltSize
	Overhead   = HeaderSize + 16 // by which a value grows when it is sealed
)

// A KeyID names a key by eight hexadecimal digits, and tells nothing of the key itself.
type KeyID string

// None stands for values that are not sealed, in a list of keys.
const None KeyID = "none"

// Is reports whether a value is sealed.
func Is[B []byte | string](value B) bool {
	return len(value) >= Overhead && string(value[:len(Magic)]) == Magic
}

// KeyOf returns the key that a value needs, or "" if the value is not sealed.
func KeyOf[B []byte | string](value B) KeyID {
	if !Is(value) {
		return ""
	}
	return KeyID(hex.EncodeToString([]byte(value[len(Magic) : len(Magic)+IDSize])))
}

// KeyWithin returns the key of the first sealed value in an encoded report, or "" if there is none.
func KeyWithin(report string) KeyID {
	if i := strings.Index(report, Magic); i >= 0 {
		return KeyOf(report[i:])
	}
	return ""
}

// PlainSize returns the size that a value has when it is opened. Limits apply to that size.
func PlainSize(value []byte) int {
	if Is(value) {
		return len(value) - Overhead
	}
	return len(value)
}

// Placeholder returns what people see instead of a value that needs a key.
func Placeholder(id KeyID) string { return "(sealed with the key " + string(id) + ")" }

const textPrefix = "\x00sealed "

// AsText returns a sealed value as a text, which survives JSON.
func AsText(value []byte) string { return textPrefix + base64.RawStdEncoding.EncodeToString(value) }

// IsText reports whether a text has the form of AsText.
func IsText(text string) bool { return strings.HasPrefix(text, textPrefix) }

// FromText is the inverse of AsText. It returns nil for any other text.
func FromText(text string) []byte {
	encoded, ok := strings.CutPrefix(text, textPrefix)
	if !ok {
		return nil
	}
	value, err := base64.RawStdEncoding.DecodeString(encoded)
	if err != nil || !Is(value) {
		return nil
	}
	return value
}

// KindSeals is the kind that a member announces while it sends no plain values.
const KindSeals = "_seals"

const labelPrefix = "_key:"

// Label returns the label that a worker must have for a task with the key. It is also the kind that a member
// with the key announces.
func (id KeyID) Label() string { return labelPrefix + string(id) }

// ParseLabel is the inverse of Label.
func ParseLabel(label string) (id KeyID, ok bool) {
	rest, ok := strings.CutPrefix(label, labelPrefix)
	return KeyID(rest), ok
}

// KeysIn returns the keys among the labels of a task, which are sorted and joined by newlines. None is among
// them if the task has both plain and sealed values.
func KeysIn(labels string) (ids []KeyID) {
	for label := range strings.SplitSeq(labels, "\n") {
		if id, ok := ParseLabel(label); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// WithKeys returns the labels of a task with other keys. Empty IDs are ignored.
func WithKeys(labels string, ids ...KeyID) string {
	all := slices.DeleteFunc(strings.Split(labels, "\n"), func(label string) bool {
		return label == "" || strings.HasPrefix(label, labelPrefix)
	})
	for _, id := range ids {
		if id != "" {
			all = append(all, id.Label())
		}
	}

	slices.Sort(all)
	return strings.Join(slices.Compact(all), "\n")
}

// WithFurtherKey returns the labels of a task that has got a value with a key. The values that the task has
// without a key stay visible as None.
func WithFurtherKey(labels string, id KeyID) string {
	ids := KeysIn(labels)
	switch {
	case id == "" || slices.Contains(ids, id):
		return labels
	case len(ids) == 0:
		ids = []KeyID{None}
	}
	return WithKeys(labels, append(ids, id)...)
}

// Describe names keys in a message, without None.
func Describe(ids []KeyID) string {
	var names []string
	for _, id := range ids {
		if id != None {
			names = append(names, string(id))
		}
	}

	if len(names) == 1 {
		return "the key " + names[0]
	}
	return "the keys " + strings.Join(names, " and ")
}
