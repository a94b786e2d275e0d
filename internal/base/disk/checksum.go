package disk

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// ErrDamaged is the error of a transaction that has read something other than was written.
var ErrDamaged = errors.New("a checksum is wrong")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func entrySum(stored, body []byte) uint32 {
	return crc32.Update(crc32.Checksum(stored, castagnoli), castagnoli, body)
}

// verifyEntry reports whether an entry of the tree is intact, and otherwise sets tx.err.
func (tx *Tx) verifyEntry(stored, record []byte) bool {
	end := len(record) - crc32.Size
	if end < 1 || binary.LittleEndian.Uint32(record[end:]) != entrySum(stored, record[:end]) {
		tx.err = ErrDamaged
	}
	return tx.err == nil
}

// A key that has changed on disk misleads the search for itself and for others. The search then
// ends beside that key, so a key counts as absent only if both neighbours are intact.

// seekMapped returns the record of a stored key, or nil.
func (tx *Tx) seekMapped(stored []byte) []byte {
	cursor := tx.bucket.Cursor()
	next, record := cursor.Seek(stored)
	if next != nil && !tx.verifyEntry(next, record) {
		return nil
	}
	if bytes.Equal(next, stored) {
		return record
	}

	// Neighbours on the wrong side show that a branch has changed.
	previous, record := cursor.Prev()
	if previous != nil {
		tx.verifyEntry(previous, record)
	}
	if next != nil && bytes.Compare(next, stored) < 0 || previous != nil && bytes.Compare(previous, stored) >= 0 {
		tx.err = ErrDamaged
	}
	return nil
}

// seekInLeaf returns the index of the first element of a leaf that is not before stored.
func (tx *Tx) seekInLeaf(p *page, stored []byte) (i int, found bool) {
	i, found = p.seek(stored)
	if i < p.count() {
		tx.verifyEntry(p.leaf(i))
	}
	if i > 0 && !found {
		tx.verifyEntry(p.leaf(i - 1))
	}
	return i, found && tx.err == nil
}
