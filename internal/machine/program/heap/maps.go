package heap

// This file keeps the entries of maps. A part is a bucket of entries, as they were sent. A map grows by
// linear hashing, one bucket at a time, and an entry only ever moves to a later part.

import (
	"bytes"
	"crypto/sha256"
	"math/bits"
	"slices"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const entriesPerBucket = 12

// longIdentity is the number of bytes beyond which the rest of an identity is stored as its digest. A key may
// be a string of any size, and a bucket is read and written as a whole. The result is longer than every identity
// that is stored as it is, so it equals none of those.
const longIdentity = protocol.LongIdentity

func shortenIdentity(e protocol.Entry) (protocol.Entry, []byte) {
	digest := sha256.Sum256(e.Identity[longIdentity:])
	e.Identity = slices.Concat(e.Identity[:longIdentity], digest[:])

	var w protocol.Writer
	w.Entry(e)
	return e, w
}

// hash must be the same in all replicas, which that of package maphash is not. The seed keeps a program's
// input from choosing its bucket.
func (h *Machine) hash(key []byte) uint64 {
	if h.ofCopies {
		key = protocol.HashedPart(key)
	}

	sum := h.seed
	for _, b := range key {
		high, low := bits.Mul64(sum^uint64(b)^0x2d358dccaa6c78a5, 0x9e3779b97f4a7c15)
		sum = high ^ low
	}
	return sum
}

func (h *Machine) bucketOf(o *object, e protocol.Entry) uint64 {
	mask := uint64(1)<<bits.Len64(o.splits) - 1
	bucket := h.hash(e.ID()) & mask
	if bucket > o.splits {
		return bucket & (mask >> 1)
	}
	return bucket
}

// eachEntry visits the entries of a bucket or a record with their bytes, and reports whether all were whole.
func eachEntry(entries []byte, visit func(e protocol.Entry, encoded []byte)) bool {
	for r := (protocol.Reader{Rest: entries}); len(entries) > 0; entries = r.Rest {
		e := r.Entry()
		if r.Failed {
			return false
		}
		visit(e, entries[:len(entries)-len(r.Rest)])
	}
	return true
}

func (h *Machine) addNamesOfEntry(e protocol.Entry, _ []byte) {
	h.addNames(e.Key)
	h.addNames(e.Element)
}

// applyEntries applies the rest of a RecordEntries, and returns its entries.
func (h *Machine) applyEntries(id uint64, o *object, r *protocol.Reader) []byte {
	h.touch(id)
	o.mapType = append(o.mapType[:0], r.Bytes()...)

	entries := r.Bytes()
	whole := eachEntry(entries, func(e protocol.Entry, encoded []byte) {
		h.addNamesOfEntry(e, nil)
		if len(e.Identity) > longIdentity {
			e, encoded = shortenIdentity(e)
		}
		if len(e.Element) == 0 {
			encoded = nil
		} else {
			o.entries++
		}

		bucket := h.changePart(id, o, h.bucketOf(o, e))
		start, end := findEntry(*bucket, e.ID())
		if end > start {
			o.entries--
			h.noteRemovedEntries(o, 1)
		}
		*bucket = slices.Replace(*bucket, start, end, encoded...)

		if o.entries > entriesPerBucket*(o.splits+1) {
			h.split(id, o)
		}
	})
	r.Failed = r.Failed || !whole
	return entries
}

// findEntry returns the range of an entry in a bucket, or the empty range at its end.
func findEntry(bucket, key []byte) (start, end int) {
	for r := (protocol.Reader{Rest: bucket}); len(r.Rest) > 0; start = end {
		e := r.Entry()
		end = len(bucket) - len(r.Rest)
		if bytes.Equal(e.ID(), key) {
			break
		}
	}
	return start, end
}

// split adds a bucket, which takes its entries from the one whose number lacks its highest bit.
func (h *Machine) split(id uint64, o *object) {
	o.splits++
	from := h.changePart(id, o, o.splits&^(1<<(bits.Len64(o.splits)-1)))
	to := h.changePart(id, o, o.splits)

	all := *from
	*from, *to = all[:0], make([]byte, 0, len(all))
	eachEntry(all, func(e protocol.Entry, encoded []byte) {
		if h.bucketOf(o, e) == o.splits {
			*to = append(*to, encoded...)
		} else {
			*from = append(*from, encoded...)
		}
	})
}

func (h *Machine) clearMap(id uint64, o *object) {
	h.touch(id)
	h.noteRemovedEntries(o, o.entries)
	h.visits.discardContent(id, o)
	o.first, o.entries, o.splits = nil, 0, 0
}

// sendEntries sends a bucket. The receiver hashes the keys, so it must have the content of all that these
// lead to. That is why maps are sent after all other objects of a transfer.
func (h *Machine) sendEntries(p *process, id uint64, o *object, bucket []byte) {
	w := h.writerFor(p)
	w.Record(protocol.RecordEntries, id)
	w.Bytes(o.mapType)
	w.Bytes(bucket)
}
