package archive

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"sort"

	"github.com/distgear/distgear/internal/machine/table"
)

// index leads from the hash of an ID, or of a term, to the blocks that may have it. It is divided into buckets by
// ranges of hashes, and each bucket is one value of the table, so a lookup is one read.
//
// A bucket is not written for each new entry. New entries wait in memory, and a cursor that goes round
// and round writes one bucket for every entriesPerWrite of them. On its way it also removes the entries
// of dropped blocks. Until the cursor has gone round, the hashes of a block are in the table as a list
// of their own, so a snapshot lacks nothing.
type index struct {
	table   *table.Map
	keys    indexKeys
	live    blockSet
	buckets []bucket // by highest; the last one ends at maxHash

	cursor    int      // the bucket that is written next
	credit    int      // entries that were added or dropped, and for which the cursor has not moved yet
	unindexed []uint64 // the blocks whose lists are in the table, oldest first
	covered   int      // so many of them were there when the cursor began this round
	obsolete  int      // so many of them are in their buckets, and their lists can go
}

// indexKeys are the first bytes of an index's keys in the table.
type indexKeys struct{ bucket, unindexed, bound string }

// bucket has the entries whose hashes are above those of the bucket before it, up to highest.
type bucket struct {
	highest uint64
	waiting []byte // entries that are not in the table's value yet
}

// An entry is a hash and the number of a block, of five bytes each, in big-endian order. Of a billion
// IDs, one lookup in a thousand reads a block in vain.
const (
	fieldBytes = 5
	entryBytes = 2 * fieldBytes
	maxHash    = 1<<(8*fieldBytes) - 1
)

const (
	maxBucketEntries = 400 // a page of the disk
	entriesPerWrite  = 16  // more take more memory, and fewer more writes
)

type entry struct{ hash, block uint64 }

// hashOf is cryptographic because IDs come from outside, and many with one hash would slow down the hub.
func hashOf(id string) uint64 {
	sum := sha256.Sum256([]byte(id))
	return readField(sum[:])
}

func readField[B []byte | string](b B) uint64 {
	return uint64(b[0])<<32 | uint64(b[1])<<24 | uint64(b[2])<<16 | uint64(b[3])<<8 | uint64(b[4])
}

func appendField(b []byte, v uint64) []byte {
	return binary.BigEndian.AppendUint32(append(b, byte(v>>32)), uint32(v))
}

func entryAt[B []byte | string](entries B, i int) entry {
	return entry{readField(entries[i*entryBytes:]), readField(entries[i*entryBytes+fieldBytes:])}
}

func openIndex(tbl *table.Map, live blockSet, keys indexKeys) index {
	x := index{table: tbl, keys: keys, live: live}
	for key := range withPrefix(tbl, x.keys.bound, "") {
		x.buckets = append(x.buckets, bucket{highest: numberOf(key)})
	}
	x.buckets = append(x.buckets, bucket{highest: maxHash})

	for key, hashes := range withPrefix(tbl, x.keys.unindexed, "") {
		addWaiting(&x, numberOf(key), hashes)
	}
	x.covered = len(x.unindexed)
	return x
}

// lastUnindexed returns the highest number of a block that has a list, or 0.
func (x *index) lastUnindexed() uint64 {
	if len(x.unindexed) == 0 {
		return 0
	}
	return x.unindexed[len(x.unindexed)-1]
}

func (x *index) bucketOf(hash uint64) *bucket {
	return &x.buckets[sort.Search(len(x.buckets), func(i int) bool { return x.buckets[i].highest >= hash })]
}

func (x *index) keyOf(b *bucket) string { return x.keys.bucket + table.NumberKey(b.highest) }

// idsOf returns the hashes of the IDs of records.
func idsOf(records []Record) []byte {
	hashes := make([]byte, 0, fieldBytes*len(records))
	for i := range records {
		hashes = appendField(hashes, hashOf(records[i].ID))
	}
	return hashes
}

// add adds the hashes of a new block.
func (x *index) add(block uint64, hashes []byte) {
	x.table.Put(x.keys.unindexed+table.NumberKey(block), string(hashes))
	addWaiting(x, block, hashes)
	x.advance(len(hashes) / fieldBytes)
}

func addWaiting[B []byte | string](x *index, block uint64, hashes B) {
	x.unindexed = append(x.unindexed, block)
	for ; len(hashes) > 0; hashes = hashes[fieldBytes:] {
		hash := readField(hashes)
		b := x.bucketOf(hash)
		b.waiting = appendField(appendField(b.waiting, hash), block)
	}
}

// dropped is called when a block with so many records is gone.
func (x *index) dropped(records int) {
	if len(x.live) > 0 {
		x.advance(records)
		return
	}

	for _, prefix := range []string{x.keys.bucket, x.keys.bound, x.keys.unindexed} {
		x.table.DeletePrefix(prefix, math.MaxInt)
	}
	*x = openIndex(x.table, x.live, x.keys)
}

// blocksOf returns the blocks that may have an ID, the newest first.
func (x *index) blocksOf(id string) (blocks []uint64) {
	hash := hashOf(id)
	b := x.bucketOf(hash)
	consider := func(e entry) {
		if e.hash == hash && x.live.has(e.block) {
			blocks = append(blocks, e.block)
		}
	}

	for i := range len(b.waiting) / entryBytes {
		consider(entryAt(b.waiting, i))
	}

	stored, _ := x.table.Get(x.keyOf(b))
	n := len(stored) / entryBytes
	for i := sort.Search(n, func(i int) bool { return entryAt(stored, i).hash >= hash }); i < n && entryAt(stored, i).hash == hash; i++ {
		consider(entryAt(stored, i))
	}

	slices.Sort(blocks)
	slices.Reverse(blocks)
	return slices.Compact(blocks)
}

// advance moves the cursor for so many entries that were added or dropped, but round at most once.
func (x *index) advance(entries int) {
	x.credit += entries
	for writes := len(x.buckets); writes > 0 && x.credit >= entriesPerWrite; writes-- {
		// The bucket of a term that all blocks have cannot be split, so it is written less often.
		x.credit -= entriesPerWrite * max(1, x.writeBucket()/maxBucketEntries)
		if x.cursor == len(x.buckets) {
			x.cursor, x.obsolete, x.covered = 0, x.covered, len(x.unindexed)
		}
	}

	if x.credit > 0 {
		x.credit %= entriesPerWrite
	}

	// Two lists go for each one that may have come. The newest stays, even if its block is gone: Open continues
	// the numbers of blocks from it.
	n := min(x.obsolete, 2, max(len(x.unindexed)-1, 0))
	for _, block := range x.unindexed[:n] {
		x.table.Delete(x.keys.unindexed + table.NumberKey(block))
	}
	x.unindexed, x.obsolete, x.covered = x.unindexed[n:], x.obsolete-n, x.covered-n
}

// writeBucket brings the bucket at the cursor up to date, and moves the cursor past it. It splits a bucket
// that is too large, and removes one that is empty. It returns how many entries the bucket had.
func (x *index) writeBucket() (entries int) {
	b := &x.buckets[x.cursor]
	stored, _ := x.table.Get(x.keyOf(b))
	merged := x.merge(stored, b.waiting)
	b.waiting, entries = nil, len(stored)/entryBytes

	if len(merged) == 0 && b.highest != maxHash {
		x.table.Delete(x.keyOf(b))
		x.table.Delete(x.keys.bound + table.NumberKey(b.highest))
		x.buckets = slices.Delete(x.buckets, x.cursor, x.cursor+1)
		return entries
	}

	for n := len(merged) / entryBytes; n > maxBucketEntries; n = len(merged) / entryBytes {
		lower := bucket{highest: entryAt(merged, maxBucketEntries/2).hash}
		size := sort.Search(n, func(i int) bool { return entryAt(merged, i).hash > lower.highest })
		if size == n {
			break // the rest is one term, or one ID that was used again and again
		}

		x.table.Put(x.keyOf(&lower), string(merged[:size*entryBytes]))
		x.table.Put(x.keys.bound+table.NumberKey(lower.highest), "")
		x.buckets = slices.Insert(x.buckets, x.cursor, lower)
		x.cursor++
		merged = merged[size*entryBytes:]
	}

	if string(merged) != stored {
		x.table.Put(x.keyOf(&x.buckets[x.cursor]), string(merged))
	}
	x.cursor++
	return entries
}

// merge returns the entries of both lists that belong to live blocks, sorted and each once. stored is
// sorted.
func (x *index) merge(stored string, waiting []byte) []byte {
	compare := func(a, b entry) int { return cmp.Or(cmp.Compare(a.hash, b.hash), cmp.Compare(a.block, b.block)) }
	added := make([]entry, len(waiting)/entryBytes)
	for i := range added {
		added[i] = entryAt(waiting, i)
	}
	slices.SortFunc(added, compare)

	merged := make([]byte, 0, len(stored)+len(waiting))
	var last entry
	write := func(e entry) {
		if e != last && x.live.has(e.block) {
			merged, last = appendField(appendField(merged, e.hash), e.block), e
		}
	}

	for i := range len(stored) / entryBytes {
		e := entryAt(stored, i)
		for ; len(added) > 0 && added[0].hash <= e.hash && compare(added[0], e) < 0; added = added[1:] {
			write(added[0])
		}
		write(e)
	}
	for _, e := range added {
		write(e)
	}
	return merged
}
