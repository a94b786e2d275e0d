// Package backupfeed is the protocol by which a backup reads the log and the large values from the ledger's writer.
//
// A backup does not use the JetStream API for that: with it, a client can have stored bytes delivered to any subject.
// Each request also reports how far the backup has come. All hubs receive the requests, so all know the backup's age.
//
// A Client has one request under way, and repeats it until an answer arrives. The writer sends an answer in windows of
// several messages, and the client asks for each further window. Requests only read, so a failed one may be sent again.
package backupfeed

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"slices"
	"strconv"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/broker"
)

// Claim is the name with which a backup connects to a hub that has a rights file. No node has such a name.
const Claim = "distgear.backup/"

// Subject returns the subject of requests. prefix is the cluster's.
func Subject(prefix string) string { return prefix + ".backup" }

// AnswerSubject returns the subject of the answers to one client.
func AnswerSubject(prefix string, client uint64) string {
	return Subject(prefix) + "." + strconv.FormatUint(client, 16)
}

// ErrTaken means that another client writes to the same destination.
var ErrTaken = errors.New("another backup writes to this destination")

// Progress is what a continuous backup reports of itself.
type Progress struct {
	Destination string `json:"destination"` // the random ID of the backup; empty: this is no continuous backup
	Name        string `json:"name"`        // of the destination, for people
	Needs       uint64 `json:"needs"`       // the first record that the hub should keep
	Through     int64  `json:"through"`     // the last moment that can be restored, in ns by the hub's clock; 0: none
	Stopped     bool   `json:"stopped,omitempty"`
}

// Position says where the log was when the writer began to answer.
type Position struct {
	Began int64  `json:"began"` // when the log began, in ms; a restored log has the same
	Last  uint64 `json:"last"`  // no later record was acknowledged
	Time  int64  `json:"time"`  // ns since 1970

	Clock ClockChange `json:"clock,omitzero"` // the latest change of the writer's clock
}

// A Record is a record of the log.
type Record struct {
	Seq  uint64
	Time int64 // when it was stored, in ns since 1970
	Data []byte
}

// Values is a page of the names of large values.
type Values struct {
	Names []string            `json:"names,omitempty"`
	Next  broker.ObjectCursor `json:"next,omitzero"`
	Done  bool                `json:"done,omitempty"` // no value follows
}

// The operations of requests.
const (
	opReport   = "report" // has no answer
	opBounds   = "bounds"
	opRecords  = "records"
	opValues   = "values"
	opValue    = "value"
	opSnapshot = "snapshot"
	opMore     = "more" // the next window of the previous answer
)

type request struct {
	From     uint64   `json:"from"`
	Number   uint64   `json:"number"` // grows with each request of a client
	Op       string   `json:"op"`
	Progress Progress `json:"progress"`

	Seq      uint64              `json:"seq,omitempty"`       // opRecords: the first one; opSnapshot: the position to exceed
	OnlyMark bool                `json:"only_mark,omitempty"` // opRecords: the first one is cut to its mark
	After    broker.ObjectCursor `json:"after,omitzero"`      // opValues
	Name     string              `json:"name,omitempty"`      // opValue
}

// maxRequest is the size of the largest request: the longest name of a value fits, even if JSON escapes all of it.
const maxRequest = 512 << 10

func parseRequest(data []byte) (q request, ok bool) {
	return q, len(data) <= maxRequest && json.Unmarshal(data, &q) == nil
}

// IsFrom reports whether data is a request of the given client.
func IsFrom(data []byte, client uint64) bool {
	q, ok := parseRequest(data)
	return ok && q.From == client
}

// An answer is sent as its JSON with a length before it, followed by the body.
type answer struct {
	Position
	Values

	First uint64 `json:"first,omitempty"` // opBounds
	Error string `json:"error,omitempty"`
	Kind  int    `json:"kind,omitempty"` // of the error: an index of knownErrors

	body    []byte
	records []Record // at the writer, instead of body
}

// knownErrors returns the errors that keep their identity in an answer. The first stands for all others.
func knownErrors() []error {
	return []error{broker.ErrUnavailable, broker.ErrTruncated, broker.ErrDamaged, broker.ErrNoObject, ErrTaken}
}

const (
	windowBytes = 4 << 20
	partBytes   = 128 << 10 // also fits the messages of an external NATS
)

// A part is one message of a window. One without data says that the writer is still working on the request.
type part struct {
	server uint64 // two hubs may answer during a failover
	number uint64 // of the request
	offset uint64 // of data in the answer
	total  uint64 // size of the answer
	data   []byte
}

func (p *part) encode() []byte {
	b := make([]byte, 0, 4*binary.MaxVarintLen64+len(p.data))
	for _, n := range []uint64{p.server, p.number, p.offset, p.total} {
		b = binary.AppendUvarint(b, n)
	}
	return append(b, p.data...)
}

func parsePart(b []byte) (p part, ok bool) {
	r := binenc.NewReader(b)
	p = part{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uint(2 * broker.MaxObject), r.Rest()}
	return p, !r.Bad()
}

// AppendRecords appends the encoding of records.
func AppendRecords(b []byte, records []Record) []byte {
	// Growing step by step would copy each byte about five times.
	size := 0
	for _, r := range records {
		size += 3*binary.MaxVarintLen64 + len(r.Data)
	}
	b = slices.Grow(b, size)

	for _, r := range records {
		b = binary.AppendUvarint(b, r.Seq)
		b = binary.AppendUvarint(b, uint64(r.Time))
		b = binenc.AppendBytes(b, r.Data)
	}
	return b
}

// ParseRecords decodes records that are numbered consecutively. Their data aliases b.
func ParseRecords(b []byte) (records []Record, ok bool) {
	for r := binenc.NewReader(b); !r.End(); {
		record := Record{r.Uvarint(), r.Int(), r.Bytes()}
		if r.Bad() || len(records) > 0 && record.Seq != records[len(records)-1].Seq+1 {
			return nil, false
		}
		records = append(records, record)
	}
	return records, true
}
