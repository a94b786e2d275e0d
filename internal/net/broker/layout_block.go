package broker

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/minio/highwayhash"
)

// A stream or a Raft log is a series of numbered blocks, and a block is a series of entries.
// Integers are little-endian:
//
//	0   length of the entry, with headersBit
//	4   sequence number, with tombstoneBit or erasedBit
//	12  time in ns
//	20  length of the subject
//	22  subject; with headersBit the length of the headers and the headers; data
//	-8  checksum of all but the three lengths
const (
	entryHeadLen = 22
	checksumLen  = 8
	maxEntryLen  = 32 << 20

	headersBit   = 1 << 31
	tombstoneBit = 1 << 62
	erasedBit    = 1 << 63

	indexFile    = "index.db"
	newBlocksDir = "__new_msgs__" // replaces blocksDir at the end of a purge of all records
)

// An entry is a record, or the tombstone of a deleted one. Its slices alias the block.
type entry struct {
	size      int
	seq       uint64
	time      int64
	tombstone bool
	erased    bool // it only occupies its number
	subject   []byte
	data      []byte
}

// newChecksum returns the hash that NATS uses for the files of a store, or for one of its blocks.
func newChecksum(name string) hash.Hash64 {
	key := sha256.Sum256([]byte(name))
	sum, _ := highwayhash.New64(key[:]) // the key has the right length
	return sum
}

// checksummed returns b without its last bytes, and reports whether those are its checksum.
func checksummed(name string, b []byte) (body []byte, ok bool) {
	if len(b) < checksumLen {
		return nil, false
	}
	body = b[:len(b)-checksumLen]
	sum := newChecksum(name)
	sum.Write(body)
	return body, sum.Sum64() == binary.LittleEndian.Uint64(b[len(body):])
}

// A blockParser parses the entries of one block.
type blockParser struct {
	sum        hash.Hash64
	subjectLen int // of the records without headers
}

func newBlockParser(store string, block, subjectLen int) blockParser {
	return blockParser{newChecksum(store + "-" + strconv.Itoa(block)), subjectLen}
}

// parse parses the entry at the beginning of b, and reports whether it is intact.
func (p blockParser) parse(b []byte) (e entry, ok bool) {
	if len(b) < entryHeadLen {
		return e, false
	}
	length := binary.LittleEndian.Uint32(b)
	return p.parseAs(b, int(length&^headersBit), length&headersBit != 0)
}

// parseAs is parse with a given content of the first field.
func (p blockParser) parseAs(b []byte, size int, hasHeaders bool) (e entry, ok bool) {
	le := binary.LittleEndian
	if size < entryHeadLen+checksumLen || size > min(len(b), maxEntryLen) {
		return e, false
	}
	seq, subjectLen, body := le.Uint64(b[4:]), int(le.Uint16(b[20:])), b[entryHeadLen:size-checksumLen]
	if subjectLen > len(body) {
		return e, false
	}
	e = entry{
		size: size, seq: seq &^ (tombstoneBit | erasedBit), time: int64(le.Uint64(b[12:])),
		tombstone: seq&tombstoneBit != 0, erased: seq&erasedBit != 0 || seq == 0,
		subject: body[:subjectLen], data: body[subjectLen:],
	}

	// The checksum does not cover the lengths, so they are compared with what they delimit.
	hashed := e.data
	switch {
	case hasHeaders:
		const end = "\r\n\r\n"
		if len(e.data) < 4 {
			return e, false
		}
		hashed = e.data[4:]
		headersLen := int(le.Uint32(e.data))
		if headersLen < len(end) || headersLen > len(hashed) || bytes.Index(hashed[:headersLen], []byte(end)) != headersLen-len(end) {
			return e, false
		}
		e.data = hashed[headersLen:]
	case !e.tombstone && !e.erased && subjectLen != p.subjectLen:
		return e, false
	}

	p.sum.Reset()
	p.sum.Write(b[4:20])
	p.sum.Write(e.subject)
	p.sum.Write(hashed)
	return e, p.sum.Sum64() == le.Uint64(b[size-checksumLen:])
}

// resync returns the offset of the first intact entry after the damaged one with which b begins, or len(b).
func (p blockParser) resync(b []byte) int {
	// Sequence numbers are small. That spares nearly all offsets the checksum.
	const implausible = (1<<64 - 1<<48) &^ (tombstoneBit | erasedBit)
	for at := 1; at+entryHeadLen <= len(b); at++ {
		if binary.LittleEndian.Uint64(b[at+4:])&implausible != 0 {
			continue
		}
		if _, ok := p.parse(b[at:]); ok {
			return at
		}
	}
	return len(b)
}

// isTorn reports whether the rest of a block from offset at, where no intact entry begins, can be the
// result of a write that did not complete. A kill leaves a part of an entry. A power loss may also
// leave sectors of zeros (the rule of etcd's isTornEntry).
func (p blockParser) isTorn(block []byte, at int) bool {
	rest := block[at:]
	if len(rest) < entryHeadLen {
		return true
	}

	length := binary.LittleEndian.Uint32(rest)
	size := int(length &^ headersBit)
	if size > len(rest) {
		_, onlyLengthIsWrong := p.parseAs(rest, len(rest), length&headersBit != 0)
		return !onlyLengthIsWrong && p.resync(rest) == len(rest)
	}

	const sector = 512
	for from, end := at, at+max(size, entryHeadLen); from < end; from = from/sector*sector + sector {
		piece := block[from:min(from/sector*sector+sector, len(block))]
		if !slices.ContainsFunc(piece, func(b byte) bool { return b != 0 }) {
			return true
		}
	}
	return false
}

// listBlocks returns the folder with the blocks of a store, and their numbers in ascending order.
func listBlocks(root fs.FS, store string) (folder string, blocks []int, err error) {
	for _, name := range []string{newBlocksDir, blocksDir} {
		folder = path.Join(store, name)
		files, err := fs.ReadDir(root, folder)
		if ignoreAbsent(err) != nil {
			return folder, nil, err
		}
		for _, f := range files {
			number, isBlock := strings.CutSuffix(f.Name(), blockExt)
			if n, err := strconv.Atoi(number); isBlock && err == nil {
				blocks = append(blocks, n)
			}
		}
		if len(blocks) > 0 {
			break
		}
	}
	slices.Sort(blocks)
	return folder, blocks, nil
}

func blockName(folder string, block int) string {
	return path.Join(folder, strconv.Itoa(block)+blockExt)
}

// indexedLast returns the last number that the index of a store names. It returns 0 for a damaged
// index, which NATS detects and builds again. After two bytes an index has varints: the count and the
// size of the records, the first number, its time, and the last number.
func indexedLast(store string, index []byte) (value uint64) {
	const magic, version = 11, 4
	b, ok := checksummed(store, index)
	if !ok || len(b) < 2 || b[0] != magic || b[1] > version {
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
