package heap

// This file serves the lazy maps of copies: see protocol/lazy_maps.go. A map is lazy in the holders with a share.

import (
	"math"
	"math/bits"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// One answer to a scan ends after so many buckets, or bytes of them. Entries also bring what they lead to.
const (
	bucketsOfEntries = 32
	bucketsOfDigests = 256
	mostScanned      = 1 << 20
)

func (h *Machine) isLargeMap(o *object) bool {
	return o.class == protocol.Map && o.entries >= protocol.LazyEntries && h.ofCopies
}

// giveLazily sends a new holder the type and the length of a map.
func (h *Machine) giveLazily(p *process, id uint64, o *object) {
	o.shares = append(o.shares, share{process: p.number})
	h.sendStaleKeys(p, id, o, nil)
}

func (h *Machine) sendStaleKeys(p *process, id uint64, o *object, keys []byte) {
	w := h.writerFor(p)
	w.Record(protocol.RecordStale, id)
	w.Bytes(o.mapType)
	w.Uint(o.entries)
	w.Bytes(keys)
}

// addressEntries chooses the receivers of entries that were just applied, and sends the other holders the keys.
func (h *Machine) addressEntries(id uint64, o *object, entries []byte) {
	var keys protocol.Writer
	for i := range o.holders.count() {
		p := h.live(o.holders.at(i).process)
		if p == nil || p.retired {
			continue
		}
		if h.isLargeMap(o) && o.shareOf(p.number) == nil {
			o.shares = append(o.shares, share{process: p.number})
		}
		if o.shareOf(p.number) == nil || p.number == h.commit.sender {
			h.addReceiver(p.number)
			continue
		}

		if keys == nil {
			eachEntry(entries, func(e protocol.Entry, _ []byte) {
				keys.Bytes(e.ID())
				keys.Bool(len(e.Element) > 0)
			})
		}
		h.sendStaleKeys(p, id, o, keys)
	}
}

// noteRemovedEntries counts possible garbage. No process need hold what the entries of a lazy map have led to,
// so no drop would bring the next collection nearer.
func (h *Machine) noteRemovedEntries(o *object, count uint64) {
	if len(o.shares) > 0 {
		h.collector.orphaned += count * costOfObject
	}
}

// answerQuery applies the rest of a RecordQuery. The answer is passed on in its place, behind what it names.
func (h *Machine) answerQuery(p *process, id uint64, o *object, r *protocol.Reader) {
	query, cursor, keys := r.Byte(), r.Uint(), protocol.Reader{Rest: r.Bytes()}

	var found []byte
	if query == protocol.QueryKeys {
		found = h.findEntries(id, o, &keys)
	} else {
		found, cursor = h.scan(id, o, query, cursor)
	}
	r.Failed = r.Failed || keys.Failed || query > protocol.QueryDigests
	if r.Failed {
		return
	}
	if query != protocol.QueryDigests {
		eachEntry(found, h.addNamesOfEntry)
	}

	var answer protocol.Writer
	answer.Record(protocol.RecordAnswer, id)
	answer.Uint(cursor)
	answer.Bytes(found)
	h.commit.record, h.commit.receivers = answer, append(h.commit.receivers, p.number)
	h.Post(p.number, nil, false)
}

func (h *Machine) findEntries(id uint64, o *object, keys *protocol.Reader) (found []byte) {
	for len(keys.Rest) > 0 {
		e := protocol.Entry{Identity: keys.Bytes()}
		if len(e.Identity) > longIdentity {
			e, _ = shortenIdentity(e)
		}
		bucket := h.part(id, o, h.bucketOf(o, e))
		start, end := findEntry(bucket, e.Identity)
		found = append(found, bucket[start:end]...)
	}
	return found
}

// scan reads some buckets. A cursor is a hash with its bits reversed: in that order each bucket is one interval,
// and a split halves it. In the order of their numbers, a split would move entries ahead of the cursor again.
func (h *Machine) scan(id uint64, o *object, query protocol.Query, cursor uint64) (found []byte, next uint64) {
	buckets := bucketsOfEntries
	if query == protocol.QueryDigests {
		buckets = bucketsOfDigests
	}

	for scanned := 0; buckets > 0 && scanned < mostScanned; buckets-- {
		number, depth := o.bucketAt(cursor)
		bucket := h.part(id, o, number)
		scanned += len(bucket)
		if query == protocol.QueryEntries {
			found = append(found, bucket...)
		} else {
			eachEntry(bucket, func(e protocol.Entry, _ []byte) {
				digest := protocol.Digest(e.ID())
				found = append(found, digest[:]...)
			})
		}

		cursor = (cursor | math.MaxUint64>>depth) + 1
		if cursor == 0 {
			break
		}
	}
	return found, cursor
}

// bucketAt returns the bucket of a cursor, and the number of leading bits that all its cursors have in common.
func (o *object) bucketAt(cursor uint64) (number uint64, depth int) {
	hash, depth := bits.Reverse64(cursor), bits.Len64(o.splits)
	if size := uint64(1) << depth; hash%size|size/2 > o.splits {
		depth-- // the bucket has yet to be split
	}
	return hash % (1 << depth), depth
}
