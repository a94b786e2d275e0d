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

// bbolt limits keys, and rewrites a value whenever its neighbour changes. So an entry is stored as
//
//	entrySpace key            → inline value
//	entrySpace key            → chunked id length
//	chunkSpace id offset      → at most chunkSize bytes of the value
//
// Of a key longer than OrderedPrefix, the rest is replaced by its hash, and precedes the value.
const (
	chunkSpace, entrySpace = 'c', 'e'
	inline, chunked        = 0, 1

	chunkSize = 4*pageSize - 64 // with bbolt's headers, whole pages
)

// A Tx is a transaction, for one goroutine at a time. The slices that it returns are read-only,
// and valid until it ends.
type Tx struct {
	db     *DB
	bolt   *bbolt.Tx
	bucket *bbolt.Bucket

	puts, putBytes int64
	changed        bool
	err            error // of a read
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
	// Many keys in few places are a load in order, which will not come back to fill the pages.
	nodes := tx.changedNodes()
	if tx.puts > 8*nodes {
		tx.bucket.FillPercent = 1
	}

	// The commit reads every changed page again.
	if size := tx.bolt.Size(); nodes > 256 && 2*size+4*tx.putBytes < int64(tx.db.mapped) {
		defer tx.db.resident.watch(tx.db.bolt.Info().Data, size)()
	}
	return tx.bolt.Commit()
}

// touch counts one access to the mapped file.
func (tx *Tx) touch() {
	if tx.db.resident.due() {
		tx.db.resident.trim(tx.db.bolt.Info().Data, max(tx.bolt.Size(), tx.db.Size()))
	}
}

func entryKey(key []byte) []byte {
	if len(key) <= OrderedPrefix {
		return slices.Concat([]byte{entrySpace}, key)
	}
	sum := sha256.Sum256(key[OrderedPrefix:])
	return slices.Concat([]byte{entrySpace}, key[:OrderedPrefix], sum[:])
}

func appendPair(tag byte, a, b uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64([]byte{tag}, a), b)
}

func parsePair(record []byte) (a, b uint64) {
	return binary.BigEndian.Uint64(record[1:]), binary.BigEndian.Uint64(record[9:])
}

// decode returns the key and the value of a stored entry.
func (tx *Tx) decode(stored, record []byte) (key, value []byte) {
	key, value = stored[1:], record[1:]
	if record[0] == chunked {
		id, length := parsePair(record)
		value = make([]byte, 0, length)
		for offset := uint64(0); offset < length; offset += chunkSize {
			value = append(value, tx.lookUp(appendPair(chunkSpace, id, offset))...)
		}
	}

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

	_, value := tx.decode(stored, record)
	return value, tx.err == nil
}

// Range yields the entries from the key from on, and before the key to. A nil to means no end.
// The loop must not change the transaction, nor keep the slices beyond one iteration.
func (tx *Tx) Range(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		end := entryKey(to)
		tx.each(entryKey(from), func(stored, record []byte) bool {
			if to != nil && bytes.Compare(stored, end) >= 0 {
				return false
			}
			key, value := tx.decode(stored, record)
			return tx.err == nil && yield(key, value)
		})
	}
}

// Put sets the value of key. The caller must not change value until the update has ended.
// Many keys are put fastest in ascending order.
func (tx *Tx) Put(key, value []byte) error {
	stored := entryKey(key)
	if err := tx.deleteChunks(stored); err != nil {
		return err
	}
	if len(key) > OrderedPrefix {
		rest := key[OrderedPrefix:]
		value = slices.Concat(binary.BigEndian.AppendUint64(nil, uint64(len(rest))), rest, value)
	}
	if len(value) <= chunkSize {
		return tx.put(stored, slices.Concat([]byte{inline}, value))
	}

	id, err := tx.bucket.NextSequence()
	if err != nil {
		return err
	}
	for offset := 0; offset < len(value); offset += chunkSize {
		if err := tx.put(appendPair(chunkSpace, id, uint64(offset)), value[offset:min(offset+chunkSize, len(value))]); err != nil {
			return err
		}
	}
	return tx.put(stored, appendPair(chunked, id, uint64(len(value))))
}

func (tx *Tx) put(stored, record []byte) error {
	const header = 16

	tx.changed = true
	tx.puts++
	tx.putBytes += int64(header + len(stored) + len(record))
	return tx.bucket.Put(stored, record)
}

// Delete removes key, if it is there.
func (tx *Tx) Delete(key []byte) error { return tx.delete(entryKey(key)) }

func (tx *Tx) delete(stored []byte) error {
	if err := tx.deleteChunks(stored); err != nil {
		return err
	}
	tx.changed = true
	return tx.bucket.Delete(stored)
}

func (tx *Tx) deleteChunks(stored []byte) error {
	tx.touch()
	if tx.bucket.Sequence() == 0 {
		return nil // no value has ever been chunked
	}
	record := tx.bucket.Get(stored)
	if record == nil || record[0] != chunked {
		return nil
	}

	id, length := parsePair(record)
	for offset := uint64(0); offset < length; offset += chunkSize {
		tx.touch()
		if err := tx.bucket.Delete(appendPair(chunkSpace, id, offset)); err != nil {
			return err
		}
	}
	return nil
}

// DeletePrefix removes at most limit keys that begin with prefix, and returns their number.
// The prefix must not be longer than OrderedPrefix.
func (tx *Tx) DeletePrefix(prefix []byte, limit int) (int, error) {
	prefix = entryKey(prefix)
	var keys [][]byte
	tx.each(prefix, func(stored, _ []byte) bool {
		if len(keys) >= limit || !bytes.HasPrefix(stored, prefix) {
			return false
		}
		keys = append(keys, bytes.Clone(stored))
		return true
	})

	for _, stored := range slices.Backward(keys) {
		if err := tx.delete(stored); err != nil {
			return 0, err
		}
	}
	return len(keys), nil
}

// Drop removes all keys that begin with prefix, in as many updates as keep memory small.
func (db *DB) Drop(prefix []byte) (err error) {
	const batch = 2048

	for deleted := batch; deleted == batch && err == nil; {
		err = db.Update(func(tx *Tx) (err error) {
			deleted, err = tx.DeletePrefix(prefix, batch)
			return err
		})
	}
	return err
}
