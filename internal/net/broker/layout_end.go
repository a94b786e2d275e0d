package broker

import (
	"cmp"
	"encoding/binary"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// StoredEnd returns the number of the last record in the files of a stream, and the number that the
// stream's index names, or 0. If the files end earlier, a server that opens them takes the missing
// records for deleted ones, and no trace is left. That is no damage only in a replicated stream,
// whose files may lag behind its Raft log.
func StoredEnd(dir, stream string) (last, indexed uint64, err error) {
	root, folder := os.DirFS(dir), path.Join(streamsDir, stream, blocksDir)
	entries, err := fs.ReadDir(root, folder)
	if err != nil {
		return 0, 0, ignoreAbsent(err)
	}

	var blocks []int
	for _, e := range entries {
		if n, err := strconv.Atoi(strings.TrimSuffix(e.Name(), blockExt)); err == nil {
			blocks = append(blocks, n)
		}
	}
	slices.SortFunc(blocks, func(a, b int) int { return cmp.Compare(b, a) })

	for _, n := range blocks {
		block, err := fs.ReadFile(root, path.Join(folder, strconv.Itoa(n)+blockExt))
		if err != nil {
			return 0, 0, err
		}
		highest, hasRecord := scanBlock(block)
		if last = max(last, highest); hasRecord {
			break // earlier blocks have lower numbers
		}
	}

	index, err := fs.ReadFile(root, path.Join(folder, "index.db"))
	return last, indexedLast(index), ignoreAbsent(err)
}

// scanBlock returns the highest number among the whole entries of a block. An entry is a record, or
// the tombstone of a deleted one: NATS keeps one for the last record. It begins with its length in 4
// bytes and its number in 8.
func scanBlock(b []byte) (highest uint64, hasRecord bool) {
	const (
		minEntry     = 22
		headersBit   = 1 << 31 // in the length
		tombstoneBit = 1 << 62 // in the number
		erasedBit    = 1 << 63
	)
	for len(b) >= minEntry {
		size, seq := int(binary.LittleEndian.Uint32(b)&^headersBit), binary.LittleEndian.Uint64(b[4:])
		if size < minEntry || size > len(b) {
			break
		}
		highest, hasRecord = max(highest, seq&^(tombstoneBit|erasedBit)), hasRecord || seq != 0 && seq&tombstoneBit == 0
		b = b[size:]
	}
	return highest, hasRecord
}

// indexedLast returns the last number that an index names, or 0. After two bytes it has varints: the
// count and the size of the records, the first number, its time, and the last number.
func indexedLast(b []byte) (value uint64) {
	const magic, version = 11, 4
	if len(b) < 2 || b[0] != magic || b[1] > version {
		return 0
	}

	b = b[2:]
	for range 5 {
		var n int
		if value, n = binary.Uvarint(b); n <= 0 {
			return 0
		}
		b = b[n:]
	}
	return value
}
