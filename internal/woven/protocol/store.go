package protocol

// This file is the language of Store messages. Each run has one store at the hub: an ordered map
// from keys to values, on disk, in which home keeps what it has evicted. Keys and values may have
// any length, and a value may be empty.
//
// Keys are ordered by their first OrderedPrefix bytes, and beyond that in any fixed order. Home
// has one StoreWrite under way at most, and does not read what that one changes. So the hub may
// serve requests in any order, and may repeat a write.

// OrderedPrefix is the number of bytes by which the store orders keys.
const OrderedPrefix = 256

// The first byte of a request.
const (
	// StoreGet is followed by keys. The answer has for each a Bool, and if that is true the value.
	StoreGet byte = iota + 1

	// StoreScan is followed by a key to begin at, a Bool that says to leave that key out, a key to
	// end before, and the greatest numbers of entries and of bytes. The answer has keys and values
	// in turn. It may stop early, but has at least one entry if there is any.
	StoreScan

	// StoreWrite is followed by changes, which take effect in order.
	StoreWrite
)

// The first byte of a change.
const (
	StorePut    byte = iota + 1 // a key and a value
	StoreDelete                 // a key
	StoreDrop                   // a prefix, shorter than OrderedPrefix, of the keys to delete
)

// The first byte of an answer.
const (
	StoreDone   byte = iota + 1
	StoreFull        // with a Text. Some changes may have taken effect, and home repeats them all
	StoreFailed      // with a Text. The program ends
)
