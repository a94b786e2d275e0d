package proto

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"github.com/distgear/distgear/internal/base/binenc"
)

// AuxReason is Aux of an Invalid output whose Key says why the operation was refused. Nothing was done.
const AuxReason = math.MaxUint64

// A Culprit is what the ledger was working on when it panicked: an operation on an object, a task of an executor, or
// an object as a whole. The zero value says that the culprit is not known.
type Culprit struct {
	Object    string
	Operation uint64 // see Op.Fingerprint
	Task      uint64 // its number
}

// A Panic is the writer's report of a panic. The state that has panicked is discarded, so the log has only the report.
type Panic struct {
	Culprit

	Description string // of the culprit, for people
	Hub         string
	At          int64 // ms since 1970
	Value       string
	Stack       string
}

// Fingerprint returns a number other than 0 that is equal for operations with the same verb and arguments.
func (o *Op) Fingerprint() uint64 {
	sum := sha256.Sum256(AppendOp(nil, &Op{Verb: o.Verb, A: o.A, B: o.B, Key: o.Key, Val: o.Val}))
	return binary.LittleEndian.Uint64(sum[:]) | 1
}

// Append appends the report to b.
func (p *Panic) Append(b []byte) []byte {
	for _, text := range []string{p.Object, p.Description, p.Hub, p.Value, p.Stack} {
		b = binenc.AppendBytes(b, text)
	}
	for _, n := range []uint64{p.Operation, p.Task, uint64(p.At)} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// Read is the inverse of Append.
func (p *Panic) Read(r *binenc.Reader) {
	p.Object, p.Description, p.Hub, p.Value, p.Stack = r.Text(), r.Text(), r.Text(), r.Text(), r.Text()
	p.Operation, p.Task, p.At = r.Uvarint(), r.Uvarint(), r.Int()
}

// AppendPanic appends an EntryCluster with the report of a panic.
func AppendPanic(b []byte, p *Panic) []byte { return appendClusterField(b, TagPanic, p.Append(nil)) }

// AppendPark appends an EntryCluster that parks the task of a quarantine.
func AppendPark(b []byte, quarantine uint64) []byte {
	return appendClusterField(b, TagPark, binary.AppendUvarint(nil, quarantine))
}

// AppendLift appends an EntryCluster that lifts a quarantine.
func AppendLift(b []byte, quarantine uint64) []byte {
	return appendClusterField(b, TagLift, binary.AppendUvarint(nil, quarantine))
}

// QueryQuarantines asks for Page.Quarantines, the oldest first.
const QueryQuarantines = "quarantines"

// The values of QuarantineState.Effect.
const (
	EffectNone    = "none"    // the culprit has panicked only once, or is not known
	EffectRefused = "refused" // operations with the same arguments fail
	EffectParked  = "parked"  // the task or run is parked
	EffectFrozen  = "frozen"  // all operations on the object fail, and its timers wait
)

// QuarantineState describes a quarantine, and the latest panic that has led to it.
type QuarantineState struct {
	ID      uint64 `json:"id"`
	Effect  string `json:"effect"`
	Object  string `json:"object,omitempty"`
	Culprit string `json:"culprit"` // for people
	Panics  int    `json:"panics"`
	Hub     string `json:"hub"`
	At      int64  `json:"at"` // ms since 1970
	Value   string `json:"value"`
	Stack   string `json:"stack,omitempty"`
}
