package journal

import (
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
)

// Journal stores the records of one durable run for the node that owns it. It is backed by the hub,
// or by a fake.
type Journal interface {
	// Append appends e atomically, after all earlier entries. It calls then once, in the order of
	// the appends and never from within Append: with nil when e is durable, or with an error if e
	// was refused, as all later entries then are. If the node has died, then may never be called.
	Append(e Entry, then func(err error))
}

// Entry is the content of one Append.
type Entry struct {
	Unit         []byte   // one input and its consequences; empty: nothing is recorded
	TakenSignals []uint64 // numbers of the signals that the entry consumes
	Release      *Release // if set, this is the owner's last entry
	StuckStep    string   // a step that needs an operator from now on; empty: none
	Talk         *Talk    // nil for most entries
}

// Reason is why an owner releases a run.
type Reason uint8

// The reasons.
const (
	Finished  Reason = 1 + iota // the run has ended with Report
	Suspended                   // until Until or one of Signals; with neither, another node may continue at once
	Parked                      // an operator has to decide; Text has the question
	Panicked                    // the handler panicked with Text
)

// Release describes how an owner returns a run to the ledger.
type Release struct {
	Reason       Reason
	Until        time.Time // zero: no wake-up time
	Signals      []string
	Text         string
	OtherVersion bool   // Parked: another version of the handler could continue
	State        string // a record.RunState
	Report       Report

	// Of Suspended.
	Children     []uint64   // the numbers of the runs whose end wakes the run, ascending
	KnowsCancel  bool       // the owner has acted on the run's cancellation, which thus is no reason to wake it
	PastDeadline bool       // the same for the run's timeout
	Next         *NextRound // if set, the round ends and the run waits for nothing

	// Summary returns a finished run as a record.Run in JSON, for use if the journal is not kept.
	// It may be called only within Append.
	Summary func() []byte
}

// WakeAt moves Until forward to a time, unless that is zero or later.
func (r *Release) WakeAt(at time.Time) {
	if !at.IsZero() && (r.Until.IsZero() || at.Before(r.Until)) {
		r.Until = at
	}
}

// Lease is the state with which an owner starts or continues a durable run.
type Lease struct {
	Journal   Journal
	Epoch     uint64    // never zero; higher than that of all earlier owners
	Units     [][]byte  // the journal so far
	Signals   []Signal  // not taken yet
	Started   time.Time // when the run was accepted; zero: now
	Cancelled bool
	Adopt     bool // an operator allows changed plans to continue in their new shape
	Unwind    bool // the run has ended and is to be undone: the handler is called for its plans

	// CanWaitInPlans says that the ledger wakes a run for a child or a worker, and keeps deposited outcomes.
	// The simulated ledgers of package geartest do neither.
	CanWaitInPlans bool

	// EpochBase is added to Epoch in the run's commands: see runlog.Run.SetEpochBase.
	EpochBase uint64

	// RaisedVersion is the version of the event that has raised the run. It is 0 if that is not known,
	// and once the run has a journal.
	RaisedVersion int

	RunNumber    uint64 // of the run in the ledger
	Round        uint64 // how many rounds the run has had before this one
	FirstRound   uint64 // with which the run has begun; not 0 if a signal has raised it under the ID of an ended one
	StatusNumber uint64 // see Talk

	// EarlierRequests are the requests for approvals of earlier rounds. The owner adds those of this round in Requests.
	EarlierRequests, Requests runlog.Requests

	// KeySum is the checksum for the idempotency keys of new steps; 0: they have none.
	KeySum uint64

	// Labels are those of the run, as package runlog encodes them.
	Labels string

	// Flush, if not nil, calls then when the signals that the ledger has accepted so far are delivered. It records
	// nothing, and is otherwise like Journal.Append.
	Flush func(then func(err error))

	// OnBegun, if not nil, is called once the run can be cancelled and can take signals.
	OnBegun func()

	// Survey is not nil if the owner calls the handler again, with this lease, for as long as Survey.Again is set.
	Survey *Survey

	// History is the parsed form of Units, set once the run has begun. During its calls, Journal may
	// read from it which plans the handler has reached.
	History *History
}

// Signal is a signal to a run.
type Signal struct {
	Number uint64 // unique within the run
	Name   string
	Value  []byte

	At          int64 // when the ledger accepted it, in ms since 1970; 0: not known
	AfterCancel bool  // the run had been cancelled by then
}

// ArrivedAfter reports whether the ledger is known to have accepted the signal after a time.
func (s *Signal) ArrivedAfter(t time.Time) bool { return s.At != 0 && time.UnixMilli(s.At).After(t) }

// HasContinued reports whether the run has had an earlier round, whose work the journal does not show.
func (l *Lease) HasContinued() bool { return l.Round > l.FirstRound }
