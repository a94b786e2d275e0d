// Package pages applies the requests of protocol/store.go to any ordered table. It is pure, so that
// the store in a temporary file and the one in the ledger respond alike.
package pages

import (
	"bytes"
	"iter"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// BatchSize is the number of bytes at which a request or an answer ends. One more entry may be in it.
const BatchSize = 512 << 10

// A Table is an ordered map.
type Table interface {
	Get(key []byte) (value []byte, ok bool)

	// Range yields the entries from the key from on, and before the key to.
	Range(from, to []byte) iter.Seq2[[]byte, []byte]
}

// Empty is a Table without entries.
type Empty struct{}

// Get implements Table.
func (Empty) Get([]byte) ([]byte, bool) { return nil, false }

// Range implements Table.
func (Empty) Range(_, _ []byte) iter.Seq2[[]byte, []byte] { return func(func(_, _ []byte) bool) {} }

// IsWrite reports whether a request is a StoreWrite.
func IsWrite(request []byte) bool { return len(request) > 0 && request[0] == protocol.StoreWrite }

// Read answers a StoreGet or a StoreScan, as far as BatchSize allows.
func Read(table Table, request []byte) []byte {
	r, answer := protocol.Reader{Rest: request}, protocol.Writer{protocol.StoreDone}
	switch r.Byte() {
	case protocol.StoreGet:
		for len(r.Rest) > 0 && len(answer) < BatchSize {
			value, ok := table.Get(r.Bytes())
			answer.Bool(ok)
			if ok {
				answer.Bytes(value)
			}
		}
	case protocol.StoreScan:
		answer = scan(table, &r, answer)
	default:
		r.Failed = true
	}

	if r.Failed {
		return Malformed()
	}
	return answer
}

func scan(table Table, r *protocol.Reader, answer protocol.Writer) []byte {
	from, leaveOut, to := r.Bytes(), r.Bool(), r.Bytes()
	maxEntries, maxBytes := int(min(r.Uint(), BatchSize)), int(min(r.Uint(), BatchSize))

	entries := 0
	for key, value := range table.Range(from, to) {
		if leaveOut && bytes.Equal(key, from) {
			continue
		}
		size := len(key) + len(value) + 8
		if entries > 0 && len(answer)+size > maxBytes {
			break
		}
		if entries == 4 { // a long scan
			answer = slices.Grow(answer, size*min(maxEntries, maxBytes/size))
		}

		answer.Bytes(key)
		answer.Bytes(value)
		if entries++; entries >= maxEntries {
			break
		}
	}
	return answer
}

// A Change is one change of a StoreWrite.
type Change struct {
	Kind       byte
	Key, Value []byte
}

// ReadChange reads the next change, and reports whether it was well formed.
func ReadChange(r *protocol.Reader) (c Change, ok bool) {
	c.Kind, c.Key = r.Byte(), r.Bytes()
	if c.Kind == protocol.StorePut {
		c.Value = r.Bytes()
	}
	return c, !r.Failed && c.Kind >= protocol.StorePut && c.Kind <= protocol.StoreDrop
}

// Full returns the answer StoreFull.
func Full(text string) []byte { return refusal(protocol.StoreFull, text) }

// Failure returns the answer StoreFailed.
func Failure(text string) []byte { return refusal(protocol.StoreFailed, text) }

// Malformed returns the answer to a request that cannot be parsed.
func Malformed() []byte { return Failure("a message of the store is malformed") }

func refusal(status byte, text string) []byte {
	w := protocol.Writer{status}
	w.Text(text)
	return w
}
