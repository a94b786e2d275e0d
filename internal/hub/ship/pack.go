package ship

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// A packed file is a sequence of blocks. Each is a blockHeader and a frame of Zstandard, whose dictionary
// is the part of the base in which the block's bytes are likely to have been. Workers and uploaders of
// different releases meet, so the format must stay; how the sender chooses blocks and dictionaries need not.
//
// Sending only the blocks that differ would save little: a changed line moves code and data, and so
// changes addresses all over an executable. The whole base as one dictionary would overflow the
// encoder's tables, which then find next to nothing.
type blockHeader struct {
	DictionaryStart, DictionarySize uint32 // bytes, in the base; the size is zero without a base
	FrameSize                       uint32
}

const (
	blockSize = 256 << 10 // bytes of a file
	margin    = 32 << 10  // bytes by which a block may have moved, besides the change of the file's size

	// maxGrowth is the greatest difference in size, in bytes, between a file and a base that is worth trying.
	maxGrowth = 1 << 20

	// maxWindow limits the bytes of a block and of its dictionary, and with them the receiver's memory.
	maxWindow = 8 << 20
)

// pack compresses content for a machine that has base, which may be empty.
func pack(content, base []byte) (packed []byte) {
	// The receiver checks the hash of the whole file. The options are constants, and valid.
	encoder, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false), zstd.WithWindowSize(maxWindow))
	growth := max(min(len(content)-len(base), maxGrowth), -maxGrowth)

	var frame []byte
	offset := 0
	for block := range slices.Chunk(content, blockSize) {
		// What lies before a change has stayed in place, and what lies behind it has moved by up to growth.
		end := max(min(offset+len(block)+max(-growth, 0)+margin, len(base)), 0)
		start := min(max(offset-max(growth, 0)-margin, 0), end)
		dictionary := zstd.WithEncoderDictDelete()
		if start < end {
			dictionary = zstd.WithEncoderDictRaw(0, base[start:end])
		}
		_ = encoder.ResetWithOptions(nil, dictionary)

		frame = encoder.EncodeAll(block, frame[:0])
		packed, _ = binary.Append(packed, binary.LittleEndian, blockHeader{uint32(start), uint32(end - start), uint32(len(frame))})
		packed = append(packed, frame...)
		offset += len(block)
	}
	return packed
}

// An unpacker reads the content of a packed file.
type unpacker struct {
	packed  []byte // the blocks that are left
	base    io.ReaderAt
	decoder *zstd.Decoder

	dictionary, block []byte // buffers
	unread            bytes.Reader
}

// unpack reverses pack.
func unpack(packed []byte, base io.ReaderAt) io.Reader {
	// A decoder that only does DecodeAll starts no goroutine, and need not be closed.
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxWindow))
	return &unpacker{packed: packed, base: base, decoder: decoder}
}

// Read implements io.Reader.
func (u *unpacker) Read(b []byte) (int, error) {
	for u.unread.Len() == 0 && len(u.packed) > 0 {
		if err := u.decodeBlock(); err != nil {
			return 0, err
		}
	}
	return u.unread.Read(b)
}

func (u *unpacker) decodeBlock() error {
	var header blockHeader
	n, err := binary.Decode(u.packed, binary.LittleEndian, &header)
	if err != nil || header.DictionarySize > maxWindow || int64(header.FrameSize) > int64(len(u.packed)-n) {
		return errDamaged
	}
	frame := u.packed[n:][:header.FrameSize]
	u.packed = u.packed[n+len(frame):]

	dictionary := zstd.WithDecoderDictDelete()
	if size := int(header.DictionarySize); size > 0 {
		u.dictionary = slices.Grow(u.dictionary[:0], size)[:size]
		if n, _ := u.base.ReadAt(u.dictionary, int64(header.DictionaryStart)); n < size {
			return errDamaged
		}
		dictionary = zstd.WithDecoderDictRaw(0, u.dictionary)
	}
	if err := u.decoder.ResetWithOptions(nil, dictionary); err != nil {
		return err
	}

	u.block, err = u.decoder.DecodeAll(frame, u.block[:0])
	u.unread.Reset(u.block)
	return err
}
