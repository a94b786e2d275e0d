package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
)

// kind is the type of a record.
type kind byte

const (
	kindGenesis kind = 1 + iota // the first record of all; its time is the wall clock
	kindOpening                 // an epoch begins; the body is the writer's name
	kindRound                   // entries
	kindPiece                   // of a snapshot
)

// A record is a header of 40 bytes and a body, integers little-endian:
//
//	0  'D' 'L'  feature level (see level.go)  kind
//	4  CRC-32C of all that follows
//	8  epoch
//	16 index: counts the records of its epoch from 0, the opening
//	24 nonce of the epoch, drawn by its writer
//	32 ledger time in ms
//
// The body of a round is a byte of flags and the entries, each after its length
// as a uvarint; that of a piece is described at pieceHead.
const (
	headLen = 40
	version = 1
)

// flagTick marks a round in which the state got a tick before the entries.
const flagTick = 1

// maxEntry is the size of the largest entry, in bytes: with its round's header
// it fits into the 1 MiB that a NATS server takes by default.
const maxEntry = 768 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// record is a parsed record. Its body aliases the parsed bytes.
type record struct {
	kind  kind
	epoch uint64
	index uint64
	nonce uint64
	now   int64
	body  []byte
}

// errRecord is wrapped by every error about a malformed record.
var errRecord = errors.New("not a record of a ledger")

// seal writes the header into the first headLen bytes of b, whose body is
// complete.
func seal(b []byte, k kind, epoch, index, nonce uint64, now int64) {
	b[0], b[1], b[2], b[3] = 'D', 'L', version, byte(k)
	binary.LittleEndian.PutUint64(b[8:], epoch)
	binary.LittleEndian.PutUint64(b[16:], index)
	binary.LittleEndian.PutUint64(b[24:], nonce)
	binary.LittleEndian.PutUint64(b[32:], uint64(now))
	binary.LittleEndian.PutUint32(b[4:], crc32.Checksum(b[8:], castagnoli))
}

// hasMagic reports whether b begins like a record of any level.
func hasMagic(b []byte) bool { return len(b) > 2 && b[0] == 'D' && b[1] == 'L' }

// parseRecord parses a record. It also validates the entries of a round, so that iterating over
// them cannot fail.
func parseRecord(b []byte) (r record, err error) {
	switch {
	case len(b) < headLen || !hasMagic(b):
		return r, errRecord
	case b[2] != version && b[2] < firstStatedLevel:
		return r, fmt.Errorf("%w that this version can read: its format is %d", errRecord, b[2])
	case binary.LittleEndian.Uint32(b[4:]) != crc32.Checksum(b[8:], castagnoli):
		return r, fmt.Errorf("%w: its checksum is wrong", errRecord)
	}

	r = record{
		kind:  kind(b[3]),
		epoch: binary.LittleEndian.Uint64(b[8:]),
		index: binary.LittleEndian.Uint64(b[16:]),
		nonce: binary.LittleEndian.Uint64(b[24:]),
		now:   int64(binary.LittleEndian.Uint64(b[32:])),
		body:  b[headLen:],
	}

	ok := false
	switch r.kind {
	case kindGenesis:
		ok = len(r.body) == 0 && r.epoch == 0
	case kindOpening:
		ok = r.epoch > 0 && r.index == 0
	case kindRound:
		ok = r.index > 0 && len(r.body) > 0 && validEntries(r.body[1:])
	case kindPiece:
		ok = r.index > 0 && validPiece(r.body)
	}
	if !ok {
		return r, fmt.Errorf("%w: kind %d is malformed", errRecord, r.kind)
	}
	return r, nil
}

func validEntries(b []byte) bool {
	for len(b) > 0 {
		n, w := binary.Uvarint(b)
		if w <= 0 || n > uint64(len(b)-w) {
			return false
		}
		b = b[w+int(n):]
	}
	return true
}

// appendEntry adds an entry to the body of a round.
func appendEntry(b, entry []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(entry)))
	return append(b, entry...)
}

// hasTick reports whether a round begins with a tick.
func (r *record) hasTick() bool { return r.body[0]&flagTick != 0 }

// entries yields the entries of a round.
func (r *record) entries(yield func([]byte) bool) { eachEntry(r.body[1:], yield) }

func eachEntry(b []byte, yield func([]byte) bool) {
	for len(b) > 0 {
		n, w := binary.Uvarint(b)
		end := w + int(n)
		if !yield(b[w:end:end]) {
			return
		}
		b = b[end:]
	}
}

// pieceHead is the first 32 bytes of each piece of a snapshot:
//
//   - at: the sequence number of the record after which the snapshot was taken
//   - index: the index of the record after that one
//   - base: the wall clock at the beginning of the log
//   - part: the number of this piece
//   - parts: the number of pieces. It is unknownParts in all but the last piece, because the writer
//     does not know it earlier. Logs of older hubs have the number in every piece.
//
// The record's epoch is the piece's own; its time is that of the round before the snapshot.
type pieceHead struct {
	at, index   uint64
	base        int64
	part, parts uint32
}

const (
	pieceHeadLen = 32
	maxPiece     = 256 << 10 // bytes of the state in a piece, about
	unknownParts = math.MaxUint32
)

func (h *pieceHead) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, h.at)
	b = binary.LittleEndian.AppendUint64(b, h.index)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.base))
	b = binary.LittleEndian.AppendUint32(b, h.part)
	return binary.LittleEndian.AppendUint32(b, h.parts)
}

func validPiece(b []byte) bool {
	if len(b) < pieceHeadLen {
		return false
	}
	h := parsePiece(b)
	return h.part < h.parts && h.at > 0 && h.index > 0
}

func parsePiece(b []byte) pieceHead {
	le := binary.LittleEndian
	return pieceHead{le.Uint64(b), le.Uint64(b[8:]), int64(le.Uint64(b[16:])), le.Uint32(b[24:]), le.Uint32(b[28:])}
}

// chain decides which records of the log count. A record that its writer has given up may be stored
// late, at a position where it fits by accident. Every reader skips it, because it is not the next
// record of the current epoch.
type chain struct {
	epoch uint64
	nonce uint64
	next  uint64 // index of the next record of the epoch
	now   int64  // time of the last record
}

// accept reports whether the record counts, and if so advances the chain.
func (c *chain) accept(r *record) bool {
	switch r.kind {
	case kindGenesis:
		if c.now != 0 {
			return false
		}
		c.now = r.now
		return true
	case kindOpening:
		if r.epoch <= c.epoch {
			return false
		}
		*c = chain{r.epoch, r.nonce, 1, max(c.now, r.now)}
		return true
	case kindRound, kindPiece:
		if r.epoch != c.epoch || r.nonce != c.nonce || r.index != c.next {
			return false
		}
		c.next++
		if r.kind == kindRound {
			c.now = max(c.now, r.now)
		}
		return true
	}
	return false
}

// begin starts the chain at the first record of a purged log, which always counts.
func (c *chain) begin(r *record) { *c = chain{r.epoch, r.nonce, r.index + 1, r.now} }

// pieceTracker follows the pieces of a snapshot as they are read.
type pieceTracker struct {
	head  pieceHead // of the last piece
	bytes uint64    // Ledger.bytes at the first piece
	size  uint64    // of the snapshot, as far as it was read
}

// add records the next piece. It reports whether the piece is the first of a snapshot, whether it
// is in order, and whether it completes the snapshot. A piece that is out of order belongs to a
// snapshot whose writer is gone, and is dropped.
func (c *pieceTracker) add(r *record, bytes uint64) (first, ok, complete bool) {
	h, before := parsePiece(r.body), c.head
	switch {
	case h.part == 0:
		*c = pieceTracker{bytes: bytes}
	case h.at != before.at || h.part != before.part+1 || h.parts != before.parts && (before.parts != unknownParts || h.parts != h.part+1):
		*c = pieceTracker{}
		return false, false, false
	}

	c.head = h
	c.size += uint64(len(r.body) - pieceHeadLen)
	return h.part == 0, true, h.part+1 == h.parts
}
