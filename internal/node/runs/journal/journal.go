// Package journal defines the records of a durable run and their encoding. A journal has the inputs
// of the run, in order, and the commands that it was about to send. See
// docs/adr/0007-durable-events.md.
//
//	var u journal.Unit
//	u.Add(&journal.Record{Kind: journal.Reported, Plan: 0, Step: 2, Number: 3, Report: rep})
//	bytes := u.Bytes(now) // one input and its consequences
//	at, recs, err := journal.Parse(bytes)
//
// Records are appended in units:
//
//	unit   = version(1 byte) time(varint, ns since 1970) record*
//	record = kind(1 byte) length(uvarint) body
//
// A plan is recorded as data, its shape: the names, kinds, targets and dependencies of its steps,
// and their known inputs. When a handler builds the plan again, [PlanHistory.Match] pairs its steps
// with the recorded ones, whatever their order, and [PlanHistory.Diff] describes the differences.
//
// # Guarantees
//
// Journals of all earlier versions can be read: testdata has samples of each. Parsing never panics,
// and the byte slices that it returns point into its input.
//
// # Failures
//
// A journal of a newer version yields ErrNewer; other invalid input yields ErrMalformed.
//
// # Files
//
//	journal.go   records and shapes
//	encoding.go  units as bytes
//	stored.go    references to large units that are stored elsewhere
//	bundle.go    several units as one
//	compact.go   dropping the records of repeated failures
//	progress.go  the progress of steps
//	extended.go  units that earlier releases must not replay
//	lease.go     the interface between a run's owner and the ledger
//	decision.go  operators' decisions, carried as signals
//	history.go   a journal indexed for replay; adopting a new shape
//	adoption.go  plans that an adoption has passed over
//	calls.go     the handler's calls in their order, and the marks of an exact journal
//	waits.go     recorded signals and values
//	sleeps.go    recorded sleeps
//	survey.go    telling a loop over a map from a changed handler
//	raises.go    replay of the raises that a handler does not wait for
//	messages.go  signals that have replies, statuses and rounds
//	match.go     pairing current steps with recorded ones
//	former.go    steps that were recorded under a former name
//	diff.go      differences between plans, as text
//	describe.go  records as text
//	fork.go      the journal of a forked run
//	retry.go     the journal of a failed run that goes on
//	labels.go    replay of the labels that a handler sets
package journal

import (
	"errors"
	"hash/fnv"
	"strconv"

	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Version is the first byte of each unit.
const Version = 1

// The errors of Parse.
var (
	ErrNewer     = errors.New("journal: written by a newer version")
	ErrMalformed = errors.New("journal: malformed")
)

// Kind is the type of a record.
type Kind uint8

// The kinds, each with the fields of Record that it uses. All kinds that concern a plan also use Plan.
const (
	Planned   Kind = 1 + iota // a plan began: Shape; plans are numbered in order, from 0
	Sent                      // an attempt is about to be sent: Step Undo Number Node Life, Input if it was computed
	Reported                  // the outcome of an attempt: Step Undo Number Report
	Ended                     // a step or its undo ended without a command: Step Undo Report
	Decided                   // an operator resolved a step: Step How Text
	Cancelled                 // a plan was cancelled: Timeout
	Unwound                   // a plan that had ended is to be undone (S16): WholeRun
	Value                     // what r.Now, r.Rand or r.Members returned, or a signal that was taken: Name Input
	Slept                     // r.Sleep was called: Until
	Stopped                   // the run was cancelled
	Closed                    // the run ended: Report
	Adopted                   // a new shape voids the plan's earlier records: Shape, Number of the next attempt
	Stored                    // the unit is large and stored elsewhere: Input is the reference
	Forked                    // another run did a step: Step, Name is the key of its command
	Repeated                  // stands for failed attempts whose records were dropped: Step Undo Tally
	numKinds
)

// String returns the kind's name.
func (k Kind) String() string {
	names := [...]string{"planned", "sent", "reported", "ended", "decided", "cancelled", "unwound", "value", "slept", "stopped", "closed", "adopted", "stored", "forked", "repeated"}
	if k == 0 || int(k) > len(names) {
		return "invalid"
	}
	return names[k-1]
}

// Record is one fact in a journal. Its Kind determines which fields are used.
type Record struct {
	Kind     Kind
	Plan     uint32
	Step     uint32
	Undo     bool
	Number   uint32 // of an attempt within its plan
	Node     string
	Life     uint64
	Input    []byte
	HasInput bool // of Sent: Input is recorded
	Report   Report
	How      uint8
	Timeout  bool
	WholeRun bool // of Unwound: the run rolls back, because its handler has failed
	Name     string
	Text     string
	Until    int64 // ns since 1970
	Shape    *Plan
	Tally    Tally
}

// Report is the outcome of an attempt.
type Report = wire.Report

// Error is the error of a failed attempt.
type Error = wire.Error

// Plan is a plan as data.
type Plan struct {
	Name     string
	Rollback bool
	Steps    []Step
}

// Step is a step as data.
type Step struct {
	Name     string
	Kind     string
	Node     string   // its target; empty means any that has Labels
	Labels   []string // "key=value"
	After    []uint32
	Event    bool
	Undo     bool
	Pivot    bool
	Computed bool   // Input is computed when the steps before it are OK
	Input    []byte // unless it is computed

	Policy     bool   // the next three fields are recorded; false in older journals
	Retries    uint32 // maximum number of retries
	Idempotent bool
	Durable    bool // the step's event is durable

	Backoff backoff.Policy // recorded unless it is zero

	Elsewhere bool // Node is not the node that handled the run; false in older journals
	Unnamed   bool // the handler gave it no name; not recorded
}

// Hash returns a hash of Rollback and of the steps' names, kinds, order, dependencies, undos and
// pivots. Targets, inputs and policies are excluded: for those, the journal's values apply.
func (p *Plan) Hash() uint64 {
	h := fnv.New64a()
	var space [256]byte
	b := append(strconv.AppendBool(space[:0], p.Rollback), 0)

	for i := range p.Steps {
		s := &p.Steps[i]
		b = append(append(b, s.Name...), 0)
		b = append(append(b, s.Kind...), 0, '[')
		for k, a := range s.After { // the format of fmt.Sprint, on which stored hashes depend
			if k > 0 {
				b = append(b, ' ')
			}
			b = strconv.AppendUint(b, uint64(a), 10)
		}
		b = append(b, ']')

		for _, is := range [...]bool{s.Event, s.Undo, s.Pivot} {
			b = strconv.AppendBool(append(b, ' '), is)
		}
		b = append(b, 0)
		_, _ = h.Write(b) // never fails
		b = b[:0]
	}

	_, _ = h.Write(b)
	return h.Sum64()
}
