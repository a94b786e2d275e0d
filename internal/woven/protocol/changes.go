package protocol

// This file is the language of changes of memory. A list of changes ends with ChangeEnd; each other is a
// code, an offset and a value.

// The codes of changes, and their values. Their numbers are stored in the ledger.
const (
	ChangeEnd byte = iota

	// These change numbers.
	ChangeBytes   // Bytes
	ChangeMasked  // Bytes with one for each word, whose bits say which of its bytes count; then the words
	ChangeTickets // a Uint: the word of a condition
	ChangeCounter // a Uint to add to the four bytes of a wait group
	ChangeAdd32   // a Uint to add to a summed word
	ChangeAdd64

	// These set a leaf, which begins at a multiple of eight.
	ChangePointer // a pointer
	ChangeText    // Bytes: a string, by value
	ChangeString  // a pointer and a length
	ChangeMethods // a type, and unless that is 0 the type of an interface
)

// The first byte of a pointer, and what follows it.
const (
	ToImage  byte = iota // an address that is the same in all processes, or 0
	ToObject             // an object and an offset
	ToOwn                // the address of a variable of the standard library, and an offset
	ToType               // a type and an offset
)

// A type is pairs of numbers, of which each first lies between 0 and leastAddress, and then an address or 0.
const leastAddress = 32

// A Change is what the hub reads of a change.
type Change struct {
	Code        byte
	Offset      uint64
	Mask, Bytes []byte
	Number      uint64 // of a leaf, the object that it names, or 0
}

// IsLeaf reports whether the change sets a leaf.
func (c *Change) IsLeaf() bool { return c.Code >= ChangePointer }

// Change reads the next change of a list into c, and reports whether there was one.
func (r *Reader) Change(c *Change) bool {
	if c.Code = r.Byte(); c.Code == ChangeEnd {
		return false
	}

	c.Offset, c.Number = r.Uint(), 0
	switch c.Code {
	case ChangeBytes, ChangeText:
		c.Bytes = r.Bytes()
	case ChangeMasked:
		c.Mask = r.Bytes()
		c.Bytes = r.Take(8 * uint64(len(c.Mask)))
	case ChangeTickets, ChangeCounter, ChangeAdd32, ChangeAdd64:
		c.Number = r.Uint()
	case ChangePointer:
		c.Number = r.pointer()
	case ChangeString:
		c.Number = r.pointer()
		r.Uint()
	case ChangeMethods:
		if r.typeAddress() != 0 {
			r.typeAddress()
		}
	default:
		r.Failed = true
	}
	return !r.Failed
}

// pointer reads a pointer, and returns the object that it names, or 0.
func (r *Reader) pointer() (id uint64) {
	switch r.Byte() {
	case ToImage:
	case ToObject:
		id = r.Object()
	case ToOwn:
		r.Uint()
	case ToType:
		r.typeAddress()
	default:
		r.Failed = true
	}
	r.Uint()
	return id
}

func (r *Reader) typeAddress() uint64 {
	for {
		if n := r.Uint(); n == 0 || n >= leastAddress {
			return n
		}
		r.Uint()
	}
}
