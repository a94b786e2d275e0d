package disk

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"iter"
	"slices"
	"time"
)

// The tree holds a value as one of the records
//
//	inline  value
//	outside length offset… sum   varints, a slot in the file of values for each maxSlot bytes, and the value's CRC-32C
//
// Each is followed by the CRC-32C of the stored key and the record.
const (
	inline, outside = 0, 1

	maxInline  = 128      // bytes
	windowSize = 64 << 10 // bytes that a scan reads at once, where slots follow each other
)

// slotsOf yields the offset and the length of each piece of a record's value.
func slotsOf(record []byte) iter.Seq2[int64, int] {
	return func(yield func(int64, int) bool) {
		if len(record) == 0 || record[0] != outside {
			return
		}

		length, n := binary.Uvarint(record[1:])
		for rest := record[1+n:]; length > 0; length -= min(length, maxSlot) {
			offset, n := binary.Uvarint(rest)
			if rest = rest[n:]; !yield(int64(offset), int(min(length, maxSlot))) {
				return
			}
		}
	}
}

// A piece is a part of a value that has a slot, and is not written yet.
type piece struct {
	offset int64
	data   []byte
	size   int // of the slot
}

// storeValue returns the record of a value under a stored key.
func (tx *Tx) storeValue(stored, value []byte) ([]byte, error) {
	if len(value) <= maxInline {
		record := append(append(make([]byte, 0, 1+len(value)+crc32.Size), inline), value...)
		return binary.LittleEndian.AppendUint32(record, entrySum(stored, record)), nil
	}

	record := binary.AppendUvarint(append(make([]byte, 0, 24), outside), uint64(len(value)))
	for data := range slices.Chunk(value, maxSlot) {
		size := slotSize(max(len(data), maxInline))
		offset, err := tx.db.values.allocate(size)
		if err != nil {
			return nil, err
		}
		tx.allocated, tx.unwritten = append(tx.allocated, offset), append(tx.unwritten, piece{offset, data, size})
		record = binary.AppendUvarint(record, uint64(offset))
	}
	record = binary.LittleEndian.AppendUint32(record, crc32.Checksum(value, castagnoli))
	return binary.LittleEndian.AppendUint32(record, entrySum(stored, record)), nil
}

// writeValues writes the new pieces, with one call for slots that follow each other.
func (tx *Tx) writeValues() error {
	pieces, run := tx.unwritten, tx.db.writeBuffer[:0]
	slices.SortFunc(pieces, func(a, b piece) int { return cmp.Compare(a.offset, b.offset) })

	for i, p := range pieces {
		run = append(append(run, p.data...), make([]byte, p.size-len(p.data))...)
		end := p.offset + int64(p.size)
		if i+1 < len(pieces) && pieces[i+1].offset == end && end%slabSize != 0 {
			continue
		}
		if _, err := tx.db.values.file.WriteAt(run, end-int64(len(run))); err != nil {
			return classify(err)
		}
		tx.db.writeback.add(p.offset)
		run = run[:0]
	}

	tx.unwritten, tx.db.writeBuffer = nil, run
	return nil
}

// A valueReader reads the values of one lookup or scan. Each is valid until the next.
type valueReader struct {
	tx     *Tx
	window []byte // a part of the file
	offset int64  // of window
}

// read returns the value of a record that is verified. It sets tx.err if it fails.
func (r *valueReader) read(record []byte) (value []byte) {
	record = record[:len(record)-crc32.Size]
	if record[0] == inline {
		return record[1:]
	}
	if len(r.tx.unwritten) > 0 {
		r.tx.err = cmp.Or(r.tx.err, r.tx.writeValues())
	}

	total, _ := binary.Uvarint(record[1:])
	for offset, length := range slotsOf(record) {
		if total <= maxSlot {
			value = r.readSlot(offset, length)
			break
		}
		value = append(slices.Grow(value, int(total)-len(value)), r.readSlot(offset, length)...)
	}
	if crc32.Checksum(value, castagnoli) != binary.LittleEndian.Uint32(record[len(record)-crc32.Size:]) {
		r.tx.err = cmp.Or(r.tx.err, ErrDamaged)
	}
	return value
}

func (r *valueReader) readSlot(offset int64, length int) []byte {
	at, have := offset-r.offset, int64(len(r.window))
	if at >= 0 && at+int64(length) <= have {
		return r.window[at:][:length]
	}

	size := length
	if have > 0 && at >= 0 && at <= have+int64(length) {
		size = max(length, min(4*len(r.window), windowSize))
	}
	r.window = slices.Grow(r.window[:0], size)

	began := time.Now()
	n, err := r.tx.readAt(r.tx.db.values.file, r.window[:size], offset)
	if n < length {
		r.tx.err = err
	}
	r.tx.valueWaited = size == length && time.Since(began) > slowRead
	r.window, r.offset = r.window[:n], offset
	return r.window[:length]
}

// readValuesAhead asks for the values of a leaf from the ith on. The next leaves probably need
// their neighbours, since callers write in the order of keys.
func (tx *Tx) readValuesAhead(p *page, i int) {
	const block = 32 << 10

	var offsets []int64
	for ; i < p.count(); i++ {
		_, record := p.leaf(i)
		for offset := range slotsOf(record) {
			offsets = append(offsets, offset&^(block-1))
			break
		}
	}
	readAllAhead(tx.db.values.file, offsets, block)
}
