package store

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The backend holds an entry of home as
//
//	headSpace name                 → length of tail, length of value, [tail value]
//	partSpace hex(name) "/" offset → at most partSize bytes of tail or value
//
// The tail is what a key has beyond protocol.OrderedPrefix, and the name is the key with a hash in
// place of its tail. An entry has parts only if tail and value exceed partSize.
const (
	headSpace, partSpace = 'h', 'p'

	partSize   = 128 << 10
	maxChanges = 1024 // of one request to the backend; each may change a page
)

// records translates the requests of home into those of a Backend. Its methods return nil, or a
// refusal: the whole answer for home.
type records struct {
	backend Backend

	mu sync.Mutex // held during a write

	// hadParts has a bit for each hash of a name, which is set if such an entry has ever had parts.
	// It spares most writes the search for old parts.
	hadParts [1 << 16]byte
}

func (rs *records) serve(c *call) (refusal []byte) {
	r := protocol.Reader{Rest: c.request}
	switch r.Byte() {
	case protocol.StoreGet:
		return rs.get(c, r)
	case protocol.StoreScan:
		return rs.scan(c, r)
	case protocol.StoreWrite:
		rs.mu.Lock()
		defer rs.mu.Unlock()

		// On a full disk the deletions alone may make room for the next attempt.
		if refusal = rs.write(c, r, true); refusal != nil && refusal[0] == protocol.StoreFull {
			rs.write(c, r, false)
		}
		return refusal
	}
	return pages.Malformed()
}

func (rs *records) ask(request []byte) (result protocol.Reader, refusal []byte) {
	switch answer := rs.backend(request); {
	case len(answer) == 0 || len(answer) == 1 && request[0] == protocol.StoreGet:
		return result, pages.Malformed()
	case answer[0] != protocol.StoreDone:
		return result, answer
	default:
		return protocol.Reader{Rest: answer[1:]}, nil
	}
}

func splitKey(key []byte) (name, tail []byte) {
	if len(key) <= protocol.OrderedPrefix {
		return key, nil
	}
	tail = key[protocol.OrderedPrefix:]
	sum := sha256.Sum256(tail)
	return slices.Concat(key[:protocol.OrderedPrefix], sum[:]), tail
}

func appendHeadKey(w *protocol.Writer, name []byte) {
	w.Uint(uint64(1 + len(name)))
	w.Byte(headSpace)
	*w = append(*w, name...)
}

func partsUnder(prefix []byte) []byte { return hex.AppendEncode([]byte{partSpace}, prefix) }

func partsOf(name []byte) []byte { return append(partsUnder(name), '/') }

func partKey(name []byte, offset int) []byte {
	return binary.BigEndian.AppendUint32(partsOf(name), uint32(offset))
}

// An entry is a parsed head.
type entry struct {
	name, inline []byte
	tail, value  int // lengths
}

func parseEntry(name, head []byte) entry {
	r := protocol.Reader{Rest: head}
	tail, value := r.Uint(), r.Uint()
	return entry{name: name, inline: r.Rest, tail: int(tail), value: int(value)}
}

// appendContent appends the tail or the value of an entry to the answer.
func (rs *records) appendContent(c *call, e entry, offset, length int) (refusal []byte) {
	if len(e.inline) == e.tail+e.value {
		c.answer = append(c.answer, e.inline[offset:][:length]...)
		return nil
	}

	c.grow(length)
	for done := 0; done < length; done += partSize {
		request := protocol.Writer{protocol.StoreGet}
		request.Bytes(partKey(e.name, offset+done))
		result, refusal := rs.ask(request)
		if refusal != nil {
			return refusal
		}
		found, part := result.Bool(), result.Bytes()
		if !found || len(part) != min(partSize, length-done) {
			return pages.Failure("a large entry of the store was changed while it was read")
		}
		c.answer = append(c.answer, part...)
		c.collect(len(part))
	}
	return nil
}

func (rs *records) appendValue(c *call, e entry) (refusal []byte) {
	c.answer.Uint(uint64(e.value))
	return rs.appendContent(c, e, e.tail, e.value)
}

func (rs *records) get(c *call, keys protocol.Reader) (refusal []byte) {
	for len(keys.Rest) > 0 {
		request := append(make(protocol.Writer, 0, 64), protocol.StoreGet)
		ahead := keys
		for n := 0; n < maxChanges && len(ahead.Rest) > 0; n++ {
			name, _ := splitKey(ahead.Bytes())
			appendHeadKey(&request, name)
		}
		if ahead.Failed {
			return pages.Malformed()
		}
		result, refusal := rs.ask(request)
		c.grow(len(result.Rest))

		for len(result.Rest) > 0 && refusal == nil {
			name, _ := splitKey(keys.Bytes())
			found := result.Bool()
			c.answer.Bool(found)
			if found {
				refusal = rs.appendValue(c, parseEntry(name, result.Bytes()))
			}
		}
		if refusal != nil {
			return refusal
		}
	}
	return nil
}

func (rs *records) scan(c *call, r protocol.Reader) (refusal []byte) {
	request := protocol.Writer{protocol.StoreScan}
	from, _ := splitKey(r.Bytes())
	appendHeadKey(&request, from)
	request.Bool(r.Bool())
	if to, _ := splitKey(r.Bytes()); len(to) > 0 {
		appendHeadKey(&request, to)
	} else {
		request.Bytes([]byte{headSpace + 1})
	}
	request.Uint(r.Uint())
	maxBytes := min(r.Uint(), pages.BatchSize)
	request.Uint(maxBytes)
	if r.Failed {
		return pages.Malformed()
	}

	result, refusal := rs.ask(request)
	c.grow(len(result.Rest))
	for n, size := 0, 0; len(result.Rest) > 0 && refusal == nil; n++ {
		e := parseEntry(result.Bytes()[1:], result.Bytes())
		ordered := e.name[:min(len(e.name), protocol.OrderedPrefix)]
		if size += len(ordered) + e.tail + e.value; n > 0 && size > int(maxBytes) {
			break
		}

		c.answer.Uint(uint64(len(ordered) + e.tail))
		c.answer = append(c.answer, ordered...)
		if refusal = rs.appendContent(c, e, 0, e.tail); refusal == nil {
			refusal = rs.appendValue(c, e)
		}
	}
	return refusal
}

func (rs *records) write(c *call, r protocol.Reader, withPuts bool) (refusal []byte) {
	b := batch{records: rs, call: c, request: make([]byte, 1, 64+min(2*len(r.Rest), pages.BatchSize+partSize))}
	b.request[0] = protocol.StoreWrite

	for len(r.Rest) > 0 && b.refusal == nil {
		change, ok := pages.ReadChange(&r)
		name, tail := splitKey(change.Key)
		switch {
		case !ok:
			return pages.Malformed()
		case change.Kind == protocol.StoreDrop:
			appendHeadKey(b.add(protocol.StoreDrop), name)
			b.add(protocol.StoreDrop).Bytes(partsUnder(name))
		case change.Kind == protocol.StoreDelete:
			b.delete(name)
		case withPuts:
			b.put(name, tail, change.Value)
		}
	}
	b.flush()
	return b.refusal
}

// A batch collects changes for the backend. After a refusal it drops them.
type batch struct {
	*records
	call    *call
	request protocol.Writer
	changes int
	refusal []byte
}

// add begins a change, and returns the writer for its arguments.
func (b *batch) add(kind byte) *protocol.Writer {
	if b.changes == maxChanges || len(b.request) >= pages.BatchSize {
		b.flush()
	}
	b.changes++
	b.request.Byte(kind)
	return &b.request
}

func (b *batch) flush() {
	if b.refusal == nil && b.changes > 0 {
		_, b.refusal = b.ask(b.request)
		b.call.collect(len(b.request))
	}
	b.request, b.changes = b.request[:1], 0
}

func (b *batch) partsBit(name []byte) (cell *byte, bit byte) {
	hash := crc32.ChecksumIEEE(name)
	return &b.hadParts[uint16(hash)], 1 << (hash >> 29)
}

func (b *batch) delete(name []byte) {
	appendHeadKey(b.add(protocol.StoreDelete), name)
	if cell, bit := b.partsBit(name); *cell&bit != 0 {
		b.add(protocol.StoreDrop).Bytes(partsOf(name))
	}
}

// put writes the head last, so that a refusal leaves no head without its parts.
func (b *batch) put(name, tail, value []byte) {
	cell, bit := b.partsBit(name)
	if *cell&bit != 0 {
		b.delete(name)
	}

	lengths := binary.AppendUvarint(binary.AppendUvarint(make([]byte, 0, 16), uint64(len(tail))), uint64(len(value)))
	if len(tail)+len(value) > partSize {
		*cell |= bit
		b.putParts(name, 0, tail)
		b.putParts(name, len(tail), value)
		tail, value = nil, nil
	}

	w := b.add(protocol.StorePut)
	appendHeadKey(w, name)
	w.Uint(uint64(len(lengths) + len(tail) + len(value)))
	*w = append(append(append(*w, lengths...), tail...), value...)
}

func (b *batch) putParts(name []byte, offset int, content []byte) {
	for part := range slices.Chunk(content, partSize) {
		w := b.add(protocol.StorePut)
		w.Bytes(partKey(name, offset))
		w.Bytes(part)
		offset += len(part)
	}
}
