package distgear

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
)

// Errors that the methods of this package wrap. Test for them with [errors.Is], which also finds
// them in an error from another node.
var (
	// ErrNoNode means that no live node matches the target and handles the kind. The command never
	// ran.
	ErrNoNode = fault.ErrNoNode

	// ErrLeft means that this node or the target has left, or is leaving. The command never ran,
	// unless the error also wraps [ErrUnknown].
	ErrLeft = fault.ErrLeft

	// ErrOverloaded means that too many commands are in flight to the target, that the hub's disk
	// is full, that a hub is near its memory limit, or that the hub has no space to keep another durable
	// run or task after its end. The command never ran; try again later.
	ErrOverloaded = fault.ErrOverloaded

	// ErrInvalid means that a plan, input or option is not valid. The command never ran.
	ErrInvalid = fault.ErrInvalid

	// ErrQueueTimeout means that the command did not start within [Action.QueueTimeout]. It never ran.
	ErrQueueTimeout = fault.ErrQueueTimeout

	// ErrUnknown means that no outcome was confirmed. The command may have run, or may still be
	// running.
	ErrUnknown = fault.ErrUnknown

	// ErrTimeout means that the command exceeded its timeout, and failed after its context ended.
	ErrTimeout = fault.ErrTimeout

	// ErrCancelled means that the run or command was cancelled.
	ErrCancelled = fault.ErrCancelled

	// ErrConflict means that the [ID] belongs to a run with another input, [Key] or event. The command
	// never ran.
	ErrConflict = fault.ErrConflict

	// ErrNoRun means that neither a node nor the hub remembers a run with the given ID.
	ErrNoRun = fault.ErrNoRun

	// ErrRefused means that the hub, or a handler of [NodeJoin], refused to let the node join.
	ErrRefused = fault.ErrRefused

	// ErrSuspended means that a durable run resumes later, or on another node. It is not a failure. The
	// methods of [Run] return it, and the handler must then return immediately, without cleaning up.
	ErrSuspended = fault.ErrSuspended
)

// An Outcome is what is known about how a command ended. The zero value is Unknown.
type Outcome uint8

// The outcomes of a command.
const (
	Unknown     Outcome = iota // no outcome was confirmed; it may have run
	OK                         // it ran and returned a result
	FailedClean                // it ran and failed without changing anything; see Clean
	FailedDirty                // it ran, failed, and may have had effects
	NeverRan                   // it did not start, and will not
)

var outcomeNames = [...]string{"unknown", "ok", "failed clean", "failed", "never ran"}

// String returns the outcome in words, such as "never ran".
func (o Outcome) String() string {
	if int(o) < len(outcomeNames) {
		return outcomeNames[o]
	}
	return fmt.Sprintf("outcome %d", uint8(o))
}

// OutcomeOf returns the outcome of the command that returned err. It returns [OK] for nil, and
// [Unknown] for an error that implies no outcome. A call, raise or submission whose context had
// already ended is [NeverRan]; its error wraps the context's cause.
func OutcomeOf(err error) Outcome {
	if err == nil {
		return OK
	}
	if r, ok := errors.AsType[*RemoteError](err); ok {
		return r.Outcome
	}
	if fault.IsClean(err) {
		return FailedClean
	}
	if errors.Is(err, ErrUnknown) { // the other sentinels then only say why
		return Unknown
	}

	for _, e := range []error{ErrNoNode, ErrLeft, ErrOverloaded, ErrInvalid, ErrQueueTimeout, ErrRefused, ErrNoRun, ErrConflict, fault.ErrNotSent} {
		if errors.Is(err, e) {
			return NeverRan
		}
	}
	return Unknown
}

// A RemoteError is the failure of a command as a node reported it. That node may be the caller's
// own.
//
// [errors.Is] finds the sentinels that the handler's error wrapped. A sentinel is any error that
// wraps no other; it is matched by its type and text. [errors.As] finds a [RegisteredError].
type RemoteError struct {
	Node    cluster.NodeName // the node that reported the failure
	Kind    string           // the action or event
	Message string           // the text of the handler's error
	Outcome Outcome          // FailedClean, FailedDirty or NeverRan
	Stack   string           // the stack trace if the handler panicked; otherwise empty

	trace *fault.Trace
}

// Error returns the kind, the node and the message. The node is omitted if no node reported the
// failure, as when a durable run ended before any node began it.
func (e *RemoteError) Error() string {
	if e.Node == "" {
		return fmt.Sprintf("%s: %s%s", e.Kind, e.Message, e.trace.Note())
	}
	return fmt.Sprintf("%s on %s: %s%s", e.Kind, e.Node, e.Message, e.trace.Note())
}

// Unwrap returns an error that stands for the sentinels of the handler's error, for [errors.Is].
func (e *RemoteError) Unwrap() error {
	if e.trace == nil {
		return nil
	}
	return e.trace
}

// A RegisteredError is an error whose value is sent with a failure, so that [errors.As] finds it on any node: in the
// error of a call, step, run or task, and also when a durable handler is called again. A type registers itself by
// its method:
//
//	type Declined struct{ Code string }
//
//	func (e *Declined) Error() string          { return "declined: " + e.Code }
//	func (e *Declined) RegisteredName() string { return "shop.declined" }
//
// The value is encoded like a result, in at most 8 KiB, so a field of type error must be unexported or have the tag
// `json:"-"`. One failure carries up to four such values. If a value no longer fits its type, errors.As returns false,
// and a durable run is parked.
type RegisteredError interface {
	error

	// RegisteredName returns the name under which values of the type are sent and stored. It must be the same for all
	// values, the zero value included, and in all versions of the program.
	RegisteredName() string
}

// A PlanError is returned by [Run.Do] for a plan that failed or was cancelled. It wraps [ErrSuspended] if the plan
// is only suspended, and resumes later.
type PlanError struct {
	Plan       string // the name of the plan
	Step       string // the first step that failed; empty if the plan was cancelled first
	Err        error  // the cause
	RolledBack bool   // every step of this plan that had to be undone was undone
	Rollback   bool   // the plan has Rollback set
}

// Error returns the plan, the step, the cause and the result of the rollback.
func (e *PlanError) Error() string {
	what := ""
	switch {
	case e.RolledBack:
		what = runs.RolledBackNote
	case e.Rollback:
		what = " (not all of it was undone)"
	}

	if e.Step == "" {
		return fmt.Sprintf("plan %s: %v%s", e.Plan, e.Err, what)
	}
	return fmt.Sprintf("plan %s: step %s: %v%s", e.Plan, e.Step, e.Err, what)
}

// Unwrap returns e.Err.
func (e *PlanError) Unwrap() error { return e.Err }

// Clean marks err as a failure that changed nothing. The action may then be retried even if it is
// not idempotent, and is never undone. Clean(nil) returns nil.
func Clean(err error) error {
	if err == nil {
		return nil
	}
	return fault.Clean(err)
}

// Permanent marks err as a failure that is not to be retried. Permanent(nil) returns nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return fault.Marked(err, fault.Mark{Permanent: true})
}

// RetryAfter marks err as [Clean] does, and asks that the next attempt start no earlier than after
// d. RetryAfter(nil, d) returns nil.
func RetryAfter(err error, d time.Duration) error {
	if err == nil {
		return nil
	}
	return fault.Marked(err, fault.Mark{Clean: true, After: d})
}

// Snooze returns the error with which an action asks to be run again after d, as a step, a call or a task. It says
// that the attempt has changed nothing, and the attempt does not count for [Action.Retries]. A [Backoff.Total] and
// the timeouts of the run or the caller still end the attempts. From an undo or an event it is a plain [RetryAfter].
func Snooze(d time.Duration) error { return fault.Snooze(d) }

// reportError converts a report into the error that the caller sees, or nil if the outcome is OK.
func reportError(r wire.Report, node cluster.NodeName, kind string) error {
	if r.Outcome == wire.OK {
		return nil
	}

	if r.Outcome == wire.Unknown {
		why := "no report came in time"
		if r.Over {
			why = "its session ended"
		}
		if r.Error != nil && r.Error.Message == fault.RunReplaced {
			why = fault.RunReplaced
		}
		if node != "" {
			kind += " on " + string(node)
		}
		return fmt.Errorf("%w: %s: %s%s", ErrUnknown, kind, why, fault.TraceOf(r.Error).Note())
	}

	e := &RemoteError{Node: node, Kind: kind, Outcome: Outcome(r.Outcome), trace: fault.TraceOf(r.Error)}
	if r.Error != nil {
		e.Message, e.Stack = r.Error.Message, r.Error.Stack
	}
	return e
}

// stoppedWaitingError returns the error for a caller whose context ended before the report arrived.
func stoppedWaitingError(ctx context.Context, kind string, node cluster.NodeName) error {
	if node != "" {
		kind += " on " + string(node)
	}
	return fmt.Errorf("%w: stopped waiting for %s: %w", ErrUnknown, kind, context.Cause(ctx))
}
