// Package fault carries errors between nodes without losing their identity.
//
//	r := fault.Report(err)      // on the node where the error happened
//	t := fault.TraceOf(r.Error) // at the caller: errors.Is(t, fault.ErrNoNode)
//
// A report holds the error's text, its marks, and the identity of each leaf of its tree: the type
// and text of an error that wraps no other. So errors.Is finds the leaves at the caller, across any
// number of nodes.
//
// # Files
//
//	fault.go       sentinels, marks, traces, and the report of an error
//	timing.go      the errors of blocked schedules and of debounced raises
//	result.go      the reports of handlers that have returned
//	unreturned.go  panics and runtime.Goexit in user code
//	reported.go    a reported error as a Go error
//	retryafter.go  retry delays and snoozes on the wire
//	payload.go     errors about inputs and results
//	misfit.go      commands that a node refuses because its types differ
//	registered.go  the values of errors, for errors.As
//	unretried.go   why a failure was not retried
//	withheld.go    the texts of errors that an observer does not get
package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// The sentinels. The root package exports and documents them.
var (
	ErrNoNode       = errors.New("distgear: no node for this target and kind")
	ErrLeft         = errors.New("distgear: node has left")
	ErrOverloaded   = errors.New("distgear: too many commands in flight")
	ErrInvalid      = errors.New("distgear: invalid")
	ErrQueueTimeout = errors.New("distgear: not started in time")
	ErrUnknown      = errors.New("distgear: outcome unknown")
	ErrTimeout      = errors.New("distgear: ran into its timeout")
	ErrCancelled    = errors.New("distgear: cancelled")
	ErrConflict     = errors.New("distgear: this ID is another run's")
	ErrNoRun        = errors.New("distgear: no such run")
	ErrRefused      = errors.New("distgear: the cluster refused this node")
	ErrSealed       = errors.New("distgear: sealed")
	ErrSuspended    = errors.New("distgear: the run goes on later, or elsewhere")
)

// ErrNotSent is wrapped by the errors of NotSent.
var ErrNotSent = errors.New("distgear: nothing was sent")

// NotSent returns the error of a call whose context has ended before the call, or nil if it has not. Nothing is wrong
// with such a call, so the error is not ErrInvalid.
func NotSent(ctx context.Context, what string) error {
	if ctx.Err() == nil {
		return nil
	}
	return fmt.Errorf("%w: %s: %w", ErrNotSent, what, context.Cause(ctx))
}

// Conflict returns the ErrConflict for a raise with the ID of a run that has another input, key or
// event.
func Conflict(id string) error {
	err := fmt.Errorf("%w: run %s has another input or Key, or is of another event: raise with another ID, or with the input and the Key that it has", ErrConflict, id)
	return Marked(err, Mark{NeverRan: true, Permanent: true})
}

// RunReplaced is the message of an unknown outcome, for a run whose result the hub no longer has.
const RunReplaced = "the run has ended, and a later run has its ID"

// Flags of an error on the wire.
const (
	Permanent uint8 = wire.Permanent
	Refused   uint8 = wire.Refused
	Cancelled uint8 = wire.Cancelled
	Moved     uint8 = wire.Moved
	Left      uint8 = wire.Left
	Deposited uint8 = wire.Deposited
	Expired   uint8 = wire.Expired
)

// WithFlags returns the report of a failure with further flags. It does not change the error of r.
func WithFlags(r wire.Report, flags uint8) wire.Report {
	e := wire.Error{Message: "its session ended"} // only an unknown outcome has no error
	if r.Error != nil {
		e = *r.Error
	}
	e.Flags |= flags
	r.Error = &e
	return r
}

// MaxLosses is the number of nodes that may be lost while running an idempotent step or call before
// its outcome is unknown: the command may be what kills them. A task is parked after as many
// losses. New progress begins the count anew.
const MaxLosses = 3

// A Mark wraps an error with the facts that decide on retry and undo.
type Mark struct {
	error

	Clean     bool          // the command changed nothing
	NeverRan  bool          // the command did not start
	Permanent bool          // retrying is useless
	After     time.Duration // the minimum delay before a retry

	misfit bool // see Misfit
	ran    bool // see Ran
	dirty  bool // see Dirty
}

// Marked returns err, which must not be nil, wrapped in m.
func Marked(err error, m Mark) error {
	m.error = err
	return &m
}

// Clean marks err as a failure that changed nothing.
func Clean(err error) error { return Marked(err, Mark{Clean: true}) }

// Ran marks err as that of a handler that has run, even if it wraps the error of a command that has not.
func Ran(err error) error { return Marked(err, Mark{ran: true}) }

// Dirty marks err as a failure that has left effects, whatever the errors that it wraps say.
func Dirty(err error) error { return Marked(err, Mark{dirty: true}) }

// CleanPermanent marks err as a failure that changed nothing and is not to be retried.
func CleanPermanent(err error) error { return Marked(err, Mark{Clean: true, Permanent: true}) }

// Unwrap returns the marked error.
func (m *Mark) Unwrap() error { return m.error }

// A Trace stands for the tree of a reported error at the caller.
type Trace struct {
	Chain []string // the identities of the tree's leaves
	Flags uint8
	After time.Duration
	Stack string // of a panic; empty otherwise

	// OnMisfit is called by As for a registered error whose value does not fit its type. It may be nil.
	OnMisfit func(misfit error)
	// OnIs is called by Is with the identity of its target, and its result. It may be nil.
	OnIs func(t *Trace, identity string, matched bool)
}

// TraceOf returns the trace of a reported error. If w is nil, the trace is empty.
func TraceOf(w *wire.Error) *Trace {
	if w == nil {
		return &Trace{}
	}
	return &Trace{Chain: w.Chain, Flags: w.Flags, After: RetryAfter(w), Stack: w.Stack}
}

// Error lists the identities of the leaves.
func (t *Trace) Error() string { return strings.Join(t.Chain, "; ") }

// Is reports whether the original error wrapped target.
func (t *Trace) Is(target error) bool {
	if len(t.Chain) == 0 {
		return false
	}

	id := identity(target)
	matched := slices.Contains(t.Chain, id)
	if t.OnIs != nil {
		t.OnIs(t, id, matched)
	}
	return matched
}

// Has reports whether a flag is set. A nil trace has no flags.
func (t *Trace) Has(flag uint8) bool { return t != nil && t.Flags&flag != 0 }

// RetryAfter returns the delay before the next attempt that the handler asked for; zero for a nil
// trace.
func (t *Trace) RetryAfter() time.Duration {
	if t == nil {
		return 0
	}
	return t.After
}

// maxText is the maximum length of each text in a reported error, in bytes.
const maxText = 8 << 10

// Clip truncates s to the length that a report may carry.
func Clip(s string) string {
	if len(s) > maxText {
		return s[:maxText] + "…"
	}
	return s
}

// Report converts a handler's error into a report. The outcome is dirty unless a Mark says
// otherwise.
func Report(err error) wire.Report {
	w := &wire.Error{Message: Clip(err.Error())}
	r := wire.Report{Outcome: wire.Dirty, Over: true, Error: w}

	ran, dirty := false, false
	leavesLeft, valuesLeft := 16, 4 // callers do not test for the leaves of a larger tree
	walk(err, func(e error) bool {
		switch e := e.(type) { //nolint:errorlint // walk takes the tree apart
		case *Mark:
			switch {
			case e.dirty || dirty:
				dirty = true
			case e.ran:
				ran = true
			case e.NeverRan && ran: // it is about a command that the handler has sent
				return true
			case e.NeverRan:
				r.Outcome = wire.NeverRan
			case e.Clean:
				r.Outcome = wire.Clean
			}
			if e.Permanent {
				w.Flags |= Permanent
			}
			if e.After > 0 {
				setRetryAfter(w, e.After)
			}
			if e.misfit {
				w.Flags, w.Chain = w.Flags|Refused, append(w.Chain, misfitEntry)
			}
		case Registered:
			if valuesLeft--; valuesLeft >= 0 {
				addValue(w, e)
			}
		case *Unreturned:
			w.Stack = Clip(e.Stack)
		case *Trace: // of a command that the handler sent: pass its sentinels on
			w.Chain = append(w.Chain, passedOn(e.Chain)...)
			return false
		}
		return true
	}, func(leaf error) {
		if leavesLeft--; leavesLeft >= 0 {
			w.Chain = append(w.Chain, Clip(identity(leaf)))
		}
	})
	return r
}

// passedOn returns the part of a chain that a handler passes on. What the chain says about the attempts of a command
// that the handler sent does not hold for the handler's own.
func passedOn(chain []string) []string {
	return slices.DeleteFunc(slices.Clone(chain), func(id string) bool {
		return id == snoozeIdentity || id == misfitEntry || id == unretriedEntry
	})
}

// NeverRan returns the report of a command that was not started.
func NeverRan(err error, flags uint8) wire.Report {
	r := Report(err)
	r.Outcome = wire.NeverRan
	r.Error.Flags |= flags
	return r
}

// identity returns the string by which other nodes recognize a leaf. It includes the name of the
// type, so renaming the type of a leaf changes the wire format.
func identity(err error) string { return fmt.Sprintf("%T:%v", err, err) }

// walk traverses the tree of err. It calls visit for each error, and descends if visit returns
// true. It calls leaf for each error that wraps no other.
func walk(err error, visit func(error) bool, leaf func(error)) {
	if err == nil || !visit(err) {
		return
	}

	switch x := err.(type) { //nolint:errorlint // it takes the tree apart
	case interface{ Unwrap() error }:
		walk(x.Unwrap(), visit, leaf)
	case interface{ Unwrap() []error }:
		for _, c := range x.Unwrap() {
			walk(c, visit, leaf)
		}
	default:
		leaf(err)
	}
}

// IsClean reports whether any error in the tree of err is marked as clean, and no earlier one as dirty.
func IsClean(err error) (clean bool) {
	dirty := false
	walk(err, func(e error) bool {
		m, ok := e.(*Mark) //nolint:errorlint // walk takes the tree apart
		dirty = dirty || ok && m.dirty
		clean = clean || ok && m.Clean && !dirty
		return !clean
	}, func(error) {})
	return clean
}
