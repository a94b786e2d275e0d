package archive

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/distgear/distgear/internal/base/binenc"
)

// description is what an archive knows of a block without reading it.
type description struct {
	records     int
	until       int64  // the latest of its records, in ms; at least 1
	marks       uint64 // of all its records
	dispensable bool   // all its records are
	dependent   bool   // one of its records is

	// These are stored only if one is set.
	earliest, latest int64 // At of its records; 0: one of them has none
	terms            int   // its entries in the index of terms
}

func describe(records []Record) description {
	d := description{records: len(records), until: 1, dispensable: records[0].Dispensable, earliest: records[0].At}
	for i := range records {
		r := &records[i]
		d.until, d.marks, d.dependent = max(d.until, r.Until), d.marks|r.Marks, d.dependent || r.Dependent
		d.earliest, d.latest = min(d.earliest, r.At), max(d.latest, r.At)
	}
	if d.earliest == 0 {
		d.latest = 0
	}
	return d
}

func (d description) encode() string {
	b := binary.AppendUvarint(nil, uint64(d.records))
	b = binary.AppendUvarint(b, uint64(d.until))
	b = binary.AppendUvarint(b, d.marks)
	b = binenc.AppendBool(binenc.AppendBool(b, d.dispensable), d.dependent)
	if d.earliest != 0 || d.terms != 0 {
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(d.earliest)), uint64(d.latest-d.earliest))
		b = binary.AppendUvarint(b, uint64(d.terms))
	}
	return string(b)
}

func parseDescription(value string) description {
	r := binenc.NewReader([]byte(value))
	d := description{records: int(r.Uint32()), until: r.Int(), marks: r.Uvarint(), dispensable: r.Bool(), dependent: r.Bool()}
	if len(r.Rest()) > 0 {
		d.earliest = r.Int()
		d.latest, d.terms = d.earliest+r.Int(), int(r.Uint32())
	}
	if !r.End() {
		panic(damaged("the description of a block is malformed"))
	}
	return d
}

// Codec compresses blocks. Its buffers take about a megabyte from their first use on, so the archives of
// one ledger share a Codec. The zero value is ready. It is not safe for concurrent use.
type Codec struct {
	encoder    *zstd.Encoder
	decoder    *zstd.Decoder
	plain, out []byte
}

// pack returns a block: the ID and the data of each record, compressed as one Zstandard frame.
func (c *Codec) pack(records []Record) string {
	if c.encoder == nil {
		// These options are valid, and with a concurrency of 1 the encoder starts no goroutine.
		c.encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(2*blockBytes))
	}

	plain := c.plain[:0]
	for i := range records {
		plain = binenc.AppendBytes(binenc.AppendBytes(plain, records[i].ID), records[i].Data)
	}
	out := c.encoder.EncodeAll(plain, c.out[:0])

	if cap(plain) <= 4*blockBytes { // a rare large record is left to the garbage collector
		c.plain, c.out = plain, out
	}
	return string(out)
}

// unpack is the inverse of pack.
func (c *Codec) unpack(block string) (records []Record) {
	if c.decoder == nil {
		c.decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // see pack
	}

	plain, err := c.decoder.DecodeAll([]byte(block), nil)
	if err != nil {
		panic(damaged(err.Error()))
	}

	r := binenc.NewReader(plain)
	for len(r.Rest()) > 0 {
		records = append(records, Record{ID: r.Text(), Data: r.Bytes()})
	}
	if r.Bad() || len(records) == 0 {
		panic(damaged("a block is malformed or missing"))
	}
	return records
}

func damaged(why string) error {
	return fmt.Errorf("the hub cannot read its ended runs and tasks: %s: check the disk, and restore a backup if the hub does not start again", why)
}
