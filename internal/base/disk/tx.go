package disk

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"

	"go.etcd.io/bbolt"
)

// OrderedPrefix is the number of bytes by which keys are ordered. Longer keys that agree in those
// are in an arbitrary order, which is the same in every file.
const OrderedPrefix = 1024

// A Tx is a transaction, for one goroutine at a time. The slices that it returns are read-only,
// and valid until it ends.
type Tx struct {
	db     *DB
	bolt   *bbolt.Tx
	bucket *bbolt.Bucket

	err         error // of a read
	valueWaited bool  // the last value came from the disk
	concurrent  bool  // it began beside other readers

	// Of an update.
	changed          bool
	puts, putBytes   int64   // into the tree
	allocated, freed []int64 // slots
	freedBytes       int64
	unwritten        []piece
}

func (db *DB) begin(writable bool) (*Tx, error) {
	tx, err := db.bolt.Begin(writable)
	if err != nil {
		return nil, err
	}
	return &Tx{db: db, bolt: tx, bucket: tx.Bucket([]byte(bucketName))}, nil
}

func (tx *Tx) close() { _ = tx.bolt.Rollback() }

func (tx *Tx) changedNodes() int64 {
	stats := tx.bolt.Stats()
	return stats.GetNodeCount()
}

func (tx *Tx) commit() error {
	if err := tx.writeValues(); err != nil {
		return err
	}

	// Many keys in few places are a load in order, which will not come back to fill the pages.
	nodes := tx.changedNodes()
	if tx.puts > 8*nodes {
		tx.bucket.FillPercent = 1
	}

	// The commit reads every changed page again.
	if size := tx.bolt.Size(); nodes > 256 && 2*size+4*tx.putBytes < int64(tx.db.mapped) {
		defer tx.db.resident.watch(tx.db.bolt.Info().Data, size)()
	}
	return classify(tx.bolt.Commit())
}

// touch counts one access to the mapped file.
func (tx *Tx) touch() {
	if tx.db.resident.due() {
		tx.db.resident.trim(tx.db.bolt.Info().Data, max(tx.bolt.Size(), tx.db.treeSize.Load()))
	}
}

// entryKey returns a key as the tree has it, since bbolt takes neither empty keys nor long ones. Of
// a key longer than OrderedPrefix, the rest is replaced by its hash, and precedes the value.
func entryKey(key []byte) []byte {
	if len(key) <= OrderedPrefix {
		return slices.Concat([]byte{0}, key)
	}
	sum := sha256.Sum256(key[OrderedPrefix:])
	return slices.Concat([]byte{0}, key[:OrderedPrefix], sum[:])
}

// decode returns the key and the value of a stored entry.
func (tx *Tx) decode(r *valueReader, stored, record []byte) (key, value []byte) {
	key, value = stored[1:], r.read(record)
	if len(key) > OrderedPrefix && tx.err == nil {
		end := 8 + binary.BigEndian.Uint64(value)
		return slices.Concat(key[:OrderedPrefix], value[8:end]), value[end:]
	}
	return key, value
}

// Get returns the value of key, and reports whether there is one.
func (tx *Tx) Get(key []byte) ([]byte, bool) {
	stored := entryKey(key)
	record := tx.lookUp(stored)
	if record == nil {
		return nil, false
	}

	_, value := tx.decode(&valueReader{tx: tx}, stored, record)
	return value, tx.err == nil
}

// Range yields the entries from the key from on, and before the key to. A nil to means no end.
// The loop must not change the transaction, nor keep the slices beyond one iteration.
func (tx *Tx) Range(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		end, reader := entryKey(to), &valueReader{tx: tx}
		tx.each(entryKey(from), func(stored, record []byte) bool {
			if to != nil && bytes.Compare(stored, end) >= 0 {
				return false
			}
			key, value := tx.decode(reader, stored, record)
			return tx.err == nil && yield(key, value)
		})
	}
}

// Put sets the value of key. The caller must not change value until the update has ended.
// Many keys are put fastest in ascending order.
func (tx *Tx) Put(key, value []byte) error {
	if len(key) > OrderedPrefix {
		rest := key[OrderedPrefix:]
		value = slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(len(rest))), rest, value)
	}
	stored := entryKey(key)
	record, err := tx.storeValue(stored, value)
	if err != nil {
		return err
	}

	tx.freeValue(tx.lookUp(stored))
	tx.changed = true
	tx.puts++
	tx.putBytes += int64(elementSize + len(stored) + len(record))
	return tx.bucket.Put(stored, record)
}

// Delete removes key, if it is there.
func (tx *Tx) Delete(key []byte) error {
	stored := entryKey(key)
	tx.freeValue(tx.lookUp(stored))
	return tx.delete(stored)
}

func (tx *Tx) delete(stored []byte) error {
	tx.touch()
	tx.changed = true
	return tx.bucket.Delete(stored)
}

func (tx *Tx) freeValue(record []byte) {
	for offset, length := range slotsOf(record) {
		tx.freed = append(tx.freed, offset)
		tx.freedBytes += int64(length)
	}
}

// Freed returns the bytes of the values outside the tree that the update has replaced or deleted.
func (tx *Tx) Freed() int64 { return tx.freedBytes }

// DeletePrefix removes at most limit keys that begin with prefix, and returns their number.
// The prefix must not be longer than OrderedPrefix.
func (tx *Tx) DeletePrefix(prefix []byte, limit int) (int, error) {
	prefix = entryKey(prefix)
	var keys [][]byte
	tx.each(prefix, func(stored, record []byte) bool {
		if len(keys) >= limit || !bytes.HasPrefix(stored, prefix) {
			return false
		}
		keys = append(keys, bytes.Clone(stored))
		tx.freeValue(record)
		return true
	})

	for _, stored := range slices.Backward(keys) {
		if err := tx.delete(stored); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}
