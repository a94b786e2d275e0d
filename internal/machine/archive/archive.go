// Package archive keeps records that no longer change, such as ended tasks, until their time is over.
// They lie in a table.Map, so they are on the hub's disk, in its snapshots and in its backups.
//
//	a := archive.Open(tbl, codec)
//	a.Add(now, records)
//	data, ok := a.Find("order-1")
//	a.Expire(now, 2048, keepLonger) // when Due says so
//
// One entry of the table for each record would be simpler. But a hub fills its tables from the log at
// each start, and each new ID would be a random write. So records are packed into compressed blocks,
// and an index of a few bytes for each record leads from an ID to its block. See
// docs/adr/ended-runs.md.
//
// # Guarantees
//
// A record is found until its time is over, or it is removed or shed. All results are a function of the
// calls. The bytes in the table are not: replicas may compress and index differently.
//
// # Failures
//
// A block that cannot be read as it was written ends the process with a panic, as a damaged table does.
//
// # Files
//
//	archive.go  adding, finding, listing and expiring records
//	block.go    blocks and their descriptions as bytes
//	digest.go   what replicas can compare
//	index.go    from the hash of an ID, or of a term, to blocks
//	select.go   the blocks that a search has to read
//	tally.go    counts of the records by class
package archive

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/table"
)

// The first bytes of the archive's keys. The table's owner may use all others.
const (
	keyBlock       = "b" // + number: the compressed records
	keyDescription = "d" // + inverted number, so that the newest is first: see description
	keyExpiry      = "e" // + time + number: empty
	keyDispensable = "g" // + number: empty
	keyBucket      = "i" // + highest hash: sorted entries of the index
	keyUnindexed   = "p" // + number of a block: hashes that may not be in their buckets yet
	keyBound       = "u" // + highest hash of a bucket: empty, so that a start need not read the buckets

	// The same three for the index of terms.
	keyTermBucket    = "j"
	keyTermUnindexed = "q"
	keyTermBound     = "v"
)

// Forever is the Until of a record that stays until it is removed.
const Forever = 1 << 50

// A Record is what an archive keeps under an ID.
type Record struct {
	ID   string
	Data []byte

	// The other fields are given to Add, and are not stored with each record.
	Until       int64  // the record is kept at least until then, in ms
	Marks       uint64 // any bits, by which Newest skips blocks
	Dispensable bool   // Shed may drop the record early
	Dependent   bool   // the record may be needed after Until, so it is dropped only after asking

	// Select finds blocks by these. Earlier releases cannot read a block whose records have them.
	At    int64    // any time, in ms; 0: none
	Terms []string // any words

	// Count uses these.
	Class        byte  // below Classes
	CountedUntil int64 // in ms
}

// Archive is the records of one table. It is not safe for concurrent use.
type Archive struct {
	table *table.Map
	codec *Codec
	index index // of IDs
	terms index // apart from the IDs, because a common term is in every block

	tallies     tallies
	live        blockSet
	lastBlock   uint64
	records     int
	dispensable int   // blocks
	due         int64 // of the block that expires first; 0: there is none

	// The block that was read last. Records that are asked for together have mostly ended together.
	cachedBlock uint64
	cached      []Record
}

// Open returns the archive that a table holds, which may be empty. It reads a few bytes for each block.
func Open(tbl *table.Map, codec *Codec) *Archive {
	a := &Archive{table: tbl, codec: codec, live: blockSet{}}
	for key, value := range withPrefix(tbl, keyDescription, "") {
		number, d := ^numberOf(key), parseDescription(value)
		a.lastBlock = max(a.lastBlock, number)
		a.count(number, d, +1)
	}

	a.loadTallies()
	a.index = openIndex(tbl, a.live, indexKeys{keyBucket, keyUnindexed, keyBound})
	a.terms = openIndex(tbl, a.live, indexKeys{keyTermBucket, keyTermUnindexed, keyTermBound})
	a.lastBlock = max(a.lastBlock, a.index.lastUnindexed(), a.terms.lastUnindexed())
	a.updateDue()
	return a
}

// Len returns the number of records, including those that are dropped only with the rest of their block.
func (a *Archive) Len() int { return a.records }

// Due returns when Expire has something to do, in ms; 0: never.
func (a *Archive) Due() int64 { return a.due }

// CanShed reports whether Shed would drop something.
func (a *Archive) CanShed() bool { return a.dispensable > 0 }

// blockBytes is the size of the records at which a block is full. Finding one record decompresses all.
const blockBytes = 64 << 10

// Add adds records. They hide earlier ones with the same IDs.
func (a *Archive) Add(now int64, records []Record) {
	// A block is dropped as a whole, so its records must have similar lives: within a factor of two.
	class := func(r *Record) int {
		lifetime := 2 * bits.Len64(uint64(max(r.Until-now, 0)))
		if r.Dispensable {
			return lifetime + 1
		}
		return lifetime
	}
	byClass := func(x, y Record) int { return cmp.Compare(class(&x), class(&y)) }
	if !slices.IsSortedFunc(records, byClass) {
		slices.SortStableFunc(records, byClass)
	}

	for len(records) > 0 {
		n, size := 0, 0
		for ; n < len(records) && size < blockBytes && class(&records[n]) == class(&records[0]); n++ {
			size += len(records[n].ID) + len(records[n].Data)
		}
		a.addBlock(records[:n])
		records = records[n:]
	}
}

func (a *Archive) addBlock(records []Record) {
	a.lastBlock++
	number, d, terms := a.lastBlock, describe(records), termsOf(records)
	d.terms = len(terms) / fieldBytes

	a.table.Put(keyBlock+table.NumberKey(number), a.codec.pack(records))
	a.table.Put(descriptionKey(number), d.encode())
	a.table.Put(expiryKey(d.until, number), "")
	if d.dispensable {
		a.table.Put(keyDispensable+table.NumberKey(number), "")
	}

	a.count(number, d, +1)
	a.addTally(number, records)
	a.index.add(number, idsOf(records))
	if len(terms) > 0 {
		a.terms.add(number, terms)
	}
	if a.due == 0 || d.until < a.due {
		a.due = d.until
	}
}

// count adds a block to the totals, or with a sign of -1 takes it out of them.
func (a *Archive) count(number uint64, d description, sign int) {
	a.live.set(number, sign > 0)
	a.records += sign * d.records
	if d.dispensable {
		a.dispensable += sign
	}
}

// Find returns the data of the latest record with an ID. The caller must not change it.
func (a *Archive) Find(id string) (data []byte, ok bool) {
	number, i := a.locate(id)
	if number == 0 {
		return nil, false
	}
	return a.read(number)[i].Data, true
}

// locate returns the block of the latest record with an ID, and its place there. The block is 0 if there
// is no such record.
func (a *Archive) locate(id string) (number uint64, place int) {
	if a.records == 0 {
		return 0, 0
	}

	for _, number := range a.index.blocksOf(id) {
		for i, r := range slices.Backward(a.read(number)) {
			if r.ID == id {
				return number, i
			}
		}
	}
	return 0, 0
}

// read returns the records of a block that exists.
func (a *Archive) read(number uint64) []Record {
	if a.cachedBlock != number {
		packed, _ := a.table.Get(keyBlock + table.NumberKey(number))
		a.cachedBlock, a.cached = number, a.codec.unpack(packed)
	}
	return a.cached
}

// Remove removes the record that Find would return, if there is one.
func (a *Archive) Remove(id string) {
	number, place := a.locate(id)
	if number == 0 {
		return
	}

	// The record leaves a gap, so that the places of the others stay right for a list that is being read.
	records := a.read(number)
	records[place] = Record{}
	a.table.Put(keyBlock+table.NumberKey(number), a.codec.pack(records))

	a.removeFromTally(number, place)
	d := a.descriptionOf(number)
	d.records--
	a.records--
	a.table.Put(descriptionKey(number), d.encode())

	// No time would ever drop such a block.
	if d.records == 0 && d.until >= Forever {
		a.drop(0, number, nil) // no record is left to reprieve
		a.index.dropped(len(records))
	}
}

func (a *Archive) descriptionOf(number uint64) description {
	value, _ := a.table.Get(descriptionKey(number))
	return parseDescription(value)
}

// A Position is a place in the order of Newest, at any replica. The zero value is the beginning.
type Position struct {
	Block uint64
	Place int // of the record in that block that was yielded last
}

// Newest yields the records after a position, the one that was added last first. It leaves out blocks
// without any of the marks. The loop must not change the archive.
func (a *Archive) Newest(after Position, marks uint64) iter.Seq2[Position, Record] {
	return a.NewestWith(after, marks, 0)
}

// NewestWith is Newest, and also leaves out the blocks that lack one of the required marks.
func (a *Archive) NewestWith(after Position, marks, required uint64) iter.Seq2[Position, Record] {
	return func(yield func(Position, Record) bool) {
		for at, r := range a.Select(after, &Selection{Marks: marks, Required: required}) {
			if r.ID != "" && !yield(at, r) {
				return
			}
		}
	}
}

// A Reprieve decides whether a record of a block that is being dropped is still needed. If so, it sets
// the fields with which the record is added again. It may call Find.
type Reprieve func(r *Record) (needed bool)

// Expire drops the blocks whose time is over, until about most records are gone.
func (a *Archive) Expire(now int64, most int, reprieve Reprieve) {
	for most > 0 && a.due != 0 && a.due <= now {
		key, _ := a.firstKey(keyExpiry)
		most -= 1 + a.drop(now, numberOf(key[8:]), reprieve)
	}
}

// Shed drops the oldest block of dispensable records, if there is one.
func (a *Archive) Shed(now int64, reprieve Reprieve) {
	if key, ok := a.firstKey(keyDispensable); ok {
		a.drop(now, numberOf(key), reprieve)
	}
}

// drop drops a block, apart from the records that are still needed, and returns how many records it had.
func (a *Archive) drop(now int64, number uint64, reprieve Reprieve) (records int) {
	d := a.descriptionOf(number)
	var needed []Record
	if d.dependent {
		for _, r := range a.read(number) {
			if r.ID == "" || !reprieve(&r) {
				continue
			}
			if latest, _ := a.locate(r.ID); latest == number { // otherwise it would hide a later record
				needed = append(needed, r)
			}
		}
	}

	a.table.Delete(keyBlock + table.NumberKey(number))
	a.table.Delete(descriptionKey(number))
	a.table.Delete(expiryKey(d.until, number))
	a.table.Delete(keyDispensable + table.NumberKey(number))
	a.count(number, d, -1)
	a.dropTally(number)
	a.cachedBlock, a.cached = 0, nil
	a.updateDue()

	a.Add(now, needed)
	a.index.dropped(d.records)
	a.terms.dropped(d.terms)
	if len(a.live) == 0 {
		a.lastBlock = 0 // the table is empty, so a replica that opens it begins there too
	}
	return d.records
}

func (a *Archive) updateDue() {
	a.due = 0
	if key, ok := a.firstKey(keyExpiry); ok {
		a.due = int64(numberOf(key))
	}
}

// firstKey returns the lowest key with a prefix, without that prefix.
func (a *Archive) firstKey(prefix string) (string, bool) {
	for key := range withPrefix(a.table, prefix, "") {
		return key, true
	}
	return "", false
}

// withPrefix yields the entries whose keys have a prefix, from prefix+from on. The keys lack the prefix.
func withPrefix(tbl *table.Map, prefix, from string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for key, value := range tbl.From(prefix + from) {
			key, ok := strings.CutPrefix(key, prefix)
			if !ok || !yield(key, value) {
				return
			}
		}
	}
}

func descriptionKey(number uint64) string { return keyDescription + table.NumberKey(^number) }

func expiryKey(until int64, number uint64) string {
	return keyExpiry + table.NumberKey(uint64(until)) + table.NumberKey(number)
}

// numberOf is the inverse of table.NumberKey for the beginning of a key.
func numberOf(key string) uint64 { return binary.BigEndian.Uint64([]byte(key[:8])) }

// blockSet is a set of numbers of blocks, with one bit for each.
type blockSet map[uint64]uint64

func (s blockSet) has(number uint64) bool { return s[number/64]>>(number%64)&1 != 0 }

func (s blockSet) set(number uint64, member bool) {
	word, bit := number/64, uint64(1)<<(number%64)
	switch {
	case member:
		s[word] |= bit
	case s[word] == bit:
		delete(s, word)
	default:
		s[word] &^= bit
	}
}
