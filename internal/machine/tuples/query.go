package tuples

import (
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

// A Mode says what a query does with its matches.
type Mode uint8

// The modes.
const (
	Read    Mode = iota
	Count        // counts all matches, and returns none
	Take         // removes them
	Claim        // hides them until they are confirmed or given back
	Reserve      // reads matches that are not reserved, and reserves them for a transaction
	Receive      // is Take, but the space keeps the matches as claimed until Received
	modeEnd
)

// A Query asks for the first matches of a pattern.
type Query struct {
	Pattern
	Mode     Mode
	Min, Max int // with fewer than Min matches nothing is done

	Lease int64  // of a Claim, in ms; 0: as long as the session
	Tx    uint64 // of a Reserve: the session's number for the transaction
	Steal bool   // of a Reserve: without other matches, reserved ones will do

	After  Position // the matches begin after this one
	Except []uint64 // IDs that do not match, in ascending order
}

// selectsAll reports whether every entry is a match.
func (q *Query) selectsAll() bool { return len(q.Terms)+len(q.Only)+len(q.Except) == 0 }

// accepts reports whether the terms hold for an entry that is not excepted.
func (q *Query) accepts(e *entry) bool {
	_, excepted := slices.BinarySearch(q.Except, e.id)
	return !excepted && q.Matches(e.data)
}

// start returns the lowest key and ID that a match can have.
func (q *Query) start() item {
	switch order := q.orderTerm(); {
	case order == nil:
		return item{id: q.After.ID + 1}
	case q.After.Key < order.From:
		return item{key: order.From}
	}
	return item{key: q.After.Key, id: q.After.ID + 1}
}

// A Position is the place of a match in the order of its pattern. The zero value is before all.
type Position struct {
	Key string // see Pattern.OrderKey
	ID  uint64
}

// AppendBinary appends the query to b.
func (q *Query) AppendBinary(b []byte) []byte { return q.appendWith(b, 0) }

func (q *Query) appendWith(b []byte, lenient byte) []byte {
	b = binenc.AppendBool(append(b, byte(q.Mode)), q.Steal)
	for _, n := range [...]uint64{uint64(q.Min), uint64(q.Max), uint64(q.Lease), q.Tx, q.After.ID, uint64(len(q.Except))} {
		b = binary.AppendUvarint(b, n)
	}
	for _, id := range q.Except {
		b = binary.AppendUvarint(b, id)
	}
	return q.appendBinary(binenc.AppendBytes(b, q.After.Key), lenient)
}

// Parse replaces q by a query that AppendBinary encoded, and reports whether that is valid.
func (q *Query) Parse(b []byte) bool { return q.parseWith(b, 0) }

func (q *Query) parseWith(b []byte, lenient byte) bool {
	r := binenc.NewReader(b)
	*q = Query{Mode: Mode(r.Uint(uint64(modeEnd - 1))), Steal: r.Bool()}
	q.Min, q.Max, q.Lease = int(r.Uint(MaxEntries)), int(r.Uint(MaxEntries)), int64(r.Uint(MaxLease))
	q.Tx, q.After.ID = r.Uvarint(), r.Uvarint()
	for range r.Count(1) {
		q.Except = append(q.Except, r.Uvarint())
	}
	q.After.Key = r.Text()
	q.read(&r, lenient)
	return r.End() && q.Min <= q.Max && q.Max > 0 && slices.IsSorted(q.Except)
}

// A Record is an entry on its way to or from a space.
type Record struct {
	Version         // in a Write: zero, or that of an entry which is put back
	TTL      int64  // ms that are left; 0: it never expires
	Attempts uint64 // how often it was claimed
	Data     []byte // JSON
}

// maxRecordHead is the most bytes that a record has beside its data.
const maxRecordHead = 32

// AppendRecord appends a record to a list of them.
func AppendRecord(b []byte, r *Record) []byte {
	return binenc.AppendBytes(appendRecordHead(b, r.Version, r.TTL, r.Attempts), r.Data)
}

func appendRecordHead(b []byte, v Version, ttl int64, attempts uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(AppendVersion(b, v), uint64(ttl)), attempts)
}

// Next parses the first record of a list into r, and returns the others. r.Data points into the
// list. Next reports false if the list is empty or malformed.
func (r *Record) Next(list []byte) (rest []byte, ok bool) {
	in := binenc.NewReader(list)
	r.ID, r.Revision, r.TTL, r.Attempts, r.Data = in.Uvarint(), in.Uvarint(), int64(in.Uint(MaxLease)), in.Uvarint(), in.Bytes()
	return in.Rest(), !in.Bad()
}

// CountRecords returns the length of a list of records, and reports whether a space accepts them.
func CountRecords(list []byte) (n int, ok bool) {
	for r := (Record{}); len(list) > 0; n++ {
		if list, ok = r.Next(list); !ok || len(r.Data) > MaxEntrySize {
			return 0, false
		}
	}
	return n, n > 0
}
