package storedform

// This file writes keys so that the hub takes them for equal to those of copies. It follows map_keys.go of package copies.

import (
	"math"
	"slices"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// zeroRun is the size of the blocks of zeroes that a copy leaves out of a key.
const zeroRun = 512

// ShortStringKey returns the Key of a string that is shorter than LongString. Such an entry has no Identity.
func ShortStringKey(text []byte) []byte {
	var c Changes
	c.Text(0, text)
	return c.End()
}

// IsOwnIdentity reports whether the keys of a type are integers or bools, or arrays of them. NumbersKey writes those.
func IsOwnIdentity(t *catalogue.Type) bool {
	element, _ := t.Elements()
	return catalogue.Bool <= element.Kind && element.Kind <= catalogue.Uint
}

// NumbersKey returns the Key with some bytes. Such an entry has no Identity.
func NumbersKey(numbers []byte) []byte {
	var c Changes
	for start := 0; start < len(numbers); {
		end := start
		for end < len(numbers) && slices.Max(numbers[end:min(end+zeroRun, len(numbers))]) != 0 {
			end = min(end+zeroRun, len(numbers))
		}
		if end > start {
			c.Numbers(uint64(start), numbers[start:end])
		}
		start = end + zeroRun
	}
	return c.End()
}

// An Identity is that of any other key. It has the parts of the key in their order: the fields of a struct as its Form
// has them, and the elements of an array.
type Identity protocol.Writer

// NewIdentity begins one.
func NewIdentity() Identity { return Identity{0} }

// Integer adds the stored bytes of an integer or a bool.
func (id *Identity) Integer(stored []byte) { *id = append(*id, stored...) }

// Float adds a float, or one half of a complex number. It must not be NaN, which equals nothing.
func (id *Identity) Float(f float64) {
	if f == 0 {
		f = 0 // of either sign
	}
	(*protocol.Writer)(id).Bool(true)
	(*protocol.Writer)(id).Uint(math.Float64bits(f))
}

// Text adds a string.
func (id *Identity) Text(text []byte) { (*protocol.Writer)(id).Bytes(text) }

// Pointer adds a pointer or a channel.
func (id *Identity) Pointer(p Pointer) { p.write((*protocol.Writer)(id)) }

// Interface adds the number of the type in an interface, whose value must follow, or 0 for nil.
func (id *Identity) Interface(typeNumber uint64) { (*protocol.Writer)(id).Uint(typeNumber) }
