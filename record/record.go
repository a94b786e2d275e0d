// Package record describes runs of events: their plans, the outcome of each step, and the decisions
// that an operator can make. The methods SearchRuns, FindRun and WatchRun of
// [github.com/distgear/distgear.Node] return records, and the gateway and the command line show
// them.
//
//	r, err := n.FindRun(ctx, "deploy-7")
//	for _, p := range r.Plans {
//		for _, s := range p.Steps {
//			fmt.Println(p.Name, s.Name, s.State, s.Node)
//		}
//	}
//
// A record is a snapshot, and does not change when its run does. The HTTP interface returns its
// JSON encoding.
package record

import (
	"encoding/json"
	"time"

	"github.com/distgear/distgear/cluster"
)

// A RunID identifies a run. A generated ID is never used again.
type RunID string

// A Run is the record of one execution of an event. Its times are by the clock of the node that ran
// it.
//
// A list or a search may leave out Input, Result and Plans. FindRun and WatchRun set them.
type Run struct {
	ID      RunID            `json:"id"`
	Event   string           `json:"event"`
	Node    cluster.NodeName `json:"node"`
	State   RunState         `json:"state"`
	Version uint64           `json:"version"` // of the record: increases with each change
	Started time.Time        `json:"started"`
	Ended   time.Time        `json:"ended,omitzero"`
	Input   json.RawMessage  `json:"input,omitempty"`
	Result  json.RawMessage  `json:"result,omitempty"`
	Error   string           `json:"error,omitempty"`
	Stack   string           `json:"stack,omitempty"` // of the panic that ended the run, if any
	Plans   []Plan           `json:"plans,omitempty"`

	// Key is the key that limits go by; see distgear.Key.
	Key string `json:"key,omitempty"`

	// Status is the latest value that the handler has passed to Run.SetStatus. FindRun and WatchRun set it.
	Status json.RawMessage `json:"status,omitempty"`

	// Durable reports whether the run is durable. Only durable runs have the fields below.
	Durable bool `json:"durable,omitempty"`

	// Round is how often the run has restarted under its ID. Input, Plans and Journal are those of the present
	// round, and Started is the beginning of the first. FindRun and WatchRun set it.
	Round int `json:"round,omitempty"`

	// Labels are the run's labels by their names; see distgear.Label.
	Labels map[string]string `json:"labels,omitempty"`

	// Waits lists the signals that the run waits for. An approval appears as "approve NAME", and from the second
	// request under that name on as "approve NAME (request 2)".
	Waits []string `json:"waits,omitempty"`

	// Needs lists the actions for which the run waits because no node handles them, each with the labels
	// that its step asks for.
	Needs []string `json:"needs,omitempty"`

	// Limit is the limit for which the run waits while it is on no node: the field of distgear.Limits, and the
	// event or action, as in "KeyRate of charge". A list of runs says "Limits of charge" for an action.
	Limit string `json:"limit,omitempty"`

	// Paused is the pause that holds the run back while it is on no node, as in "event order" or "action charge with
	// key ann". See [Pause].
	Paused string `json:"paused,omitempty"`

	// Untaken lists the signals and approvals that were accepted for the run, and that its handler had not
	// received when the run ended.
	Untaken []Signal `json:"untaken,omitempty"`

	// Until is when the run resumes automatically, if it waits for a time.
	Until time.Time `json:"until,omitzero"`

	// Journal lists what has happened, in order. FindRun and WatchRun set it.
	Journal []Entry `json:"-"`
}

// A Signal is a signal that was sent to a durable run. An approval has the name "approve NAME".
type Signal struct {
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value,omitempty"` // left out once the signals before it have 512 KiB
}

// An Entry is one item in the journal of a durable run.
type Entry struct {
	At      time.Time        `json:"at"`
	What    Happening        `json:"what"`
	Plan    string           `json:"plan,omitempty"`
	Step    string           `json:"step,omitempty"`
	Undo    bool             `json:"undo,omitempty"`    // the entry concerns the step's undo
	Attempt int              `json:"attempt,omitempty"` // from 1, separately for the step and its undo
	Node    cluster.NodeName `json:"node,omitempty"`
	Epoch   uint64           `json:"epoch,omitempty"`   // of the owner
	Began   time.Time        `json:"began,omitzero"`    // when the attempt was sent, or the owner began
	Outcome string           `json:"outcome,omitempty"` // as in Attempt; at the run's end, its RunState
	Name    string           `json:"name,omitempty"`    // of a signal, a value or an operator's action
	How     Resolution       `json:"how,omitempty"`
	Until   time.Time        `json:"until,omitzero"` // of a Sleep
	Text    string           `json:"text,omitempty"` // an error, or a reason
	By      string           `json:"by,omitempty"`   // the operator, if known; see package audit
}

// A Happening is the kind of an [Entry].
type Happening string

// The kinds of entries. Node, Name and Text are fields of the [Entry].
const (
	Accepted   Happening = "accepted"         // the ledger stored the run
	Owned      Happening = "owned"            // Node became the run's owner
	OwnerGone  Happening = "owner gone"       // Node was lost, or gave the run up as Text says
	Planned    Happening = "planned"          // a plan began
	Sent       Happening = "sent"             // an attempt was sent to Node
	Reported   Happening = "reported"         // the outcome of an attempt arrived
	NotSent    Happening = "not sent"         // a step, or its undo, ended without another attempt
	Resolved   Happening = "resolved"         // an operator decided on a stuck undo
	PlanCancel Happening = "plan cancelled"   // a plan was cancelled
	Unwound    Happening = "unwound"          // a plan that had ended is to be undone
	Valued     Happening = "value"            // the handler obtained a value, such as Run.Now
	Signalled  Happening = "signal"           // the handler received a signal
	Replied    Happening = "replied"          // the handler replied to the signal Name
	Slept      Happening = "slept"            // the handler began to sleep
	RunCancel  Happening = "cancelled"        // the run was cancelled
	Adopted    Happening = "adopted"          // a plan continues with changed steps
	Finished   Happening = "finished"         // the run ended
	SetAside   Happening = "parked"           // the run was parked
	BeginStuck Happening = "stuck"            // an undo, or a step after the pivot, now needs an operator
	Omitted    Happening = "omitted"          // failed attempts of Step, whose entries were dropped; Text counts them
	Untaken    Happening = "signal not taken" // the run ended without receiving the signal Name; Text is its value
	Operated   Happening = "operator"         // an operator at Node did Name: "cancel", "signal", …
)

// A Plan is the record of one plan of a run.
type Plan struct {
	Name     string `json:"name"`
	Rollback bool   `json:"rollback"`
	Steps    []Step `json:"steps"`
}

// A Step is the record of one step of a plan.
type Step struct {
	Name        string           `json:"name"`
	Kind        string           `json:"kind"`
	Target      string           `json:"target"`
	After       []string         `json:"after,omitempty"`
	State       StepState        `json:"state"`
	Node        cluster.NodeName `json:"node,omitempty"`    // where it ran last
	Attempt     int              `json:"attempt,omitempty"` // counted from 1
	UndoAttempt int              `json:"undo_attempt,omitempty"`
	Late        int              `json:"late,omitempty"` // results that arrived for abandoned attempts
	Started     time.Time        `json:"started,omitzero"`
	Ended       time.Time        `json:"ended,omitzero"`
	Error       string           `json:"error,omitempty"`
	Stack       string           `json:"stack,omitempty"`    // of the last failure, if it was a panic
	Attempts    []Attempt        `json:"attempts,omitempty"` // in order, of very many the first and the last; durable runs only
	Progress    json.RawMessage  `json:"progress,omitempty"` // the last value passed to distgear.Progress, unless the step is OK

	// Retry is set while the step is stuck. It is "automatic" if the step or its undo is retried without an operator, after
	// growing pauses, and "manual" if it waits for an operator, as after a permanent error.
	Retry string `json:"retry,omitempty"`
}

// An Attempt is one try of a step, or of its undo, in a durable run. Its Outcome is "ok",
// "failed, clean", "failed, dirty", "never ran" or "unknown".
type Attempt struct {
	Number  int              `json:"number"`         // from 1, separately for the step and its undo
	Undo    bool             `json:"undo,omitempty"` // an attempt of the step's undo
	Node    cluster.NodeName `json:"node"`
	Sent    time.Time        `json:"sent"`
	Ended   time.Time        `json:"ended,omitzero"`    // when its outcome was journaled
	Outcome string           `json:"outcome,omitempty"` // empty until it is reported
	Error   string           `json:"error,omitempty"`
}

// An Approval is a decision that a durable run waits for in distgear.Run.Approve.
type Approval struct {
	// Request says which request under a name is decided, counted from 1 through all rounds of the run. Zero means the first.
	Request int `json:"request,omitempty"`

	Approved bool   `json:"approved"`
	By       string `json:"by,omitempty"`
	Reason   string `json:"reason,omitempty"`
}

// RunState is the state of a run.
type RunState string

// The states of a run. The last four are final.
const (
	Running     RunState = "running"
	Cancelling  RunState = "cancelling"
	RollingBack RunState = "rolling back"
	Stuck       RunState = "stuck"   // an undo, or a step after the pivot, keeps failing; see ResolveUndo
	Waiting     RunState = "waiting" // a durable run waits for a time, a signal, a child, a node or a limit
	Parked      RunState = "parked"  // an operator must decide how a durable run continues
	OK          RunState = "ok"
	Failed      RunState = "failed"
	RolledBack  RunState = "rolled back" // failed, and all that had to be undone was undone
	Cancelled   RunState = "cancelled"
)

// Final reports whether a run in state s has ended.
func (s RunState) Final() bool {
	return s == OK || s == Failed || s == RolledBack || s == Cancelled
}

// StepState is the state of a step: "waiting", "running", "retrying", "ok", "failed", "unknown",
// "never ran", "skipped", "undoing", "undone", "stuck", "undo skipped" or "marked undone".
type StepState string

// A Resolution is an operator's decision on an undo that keeps failing. See
// [github.com/distgear/distgear.Node.ResolveUndo].
type Resolution string

// The resolutions. A run counts as [RolledBack] only if its own undos succeeded, so it does not
// after Skip or MarkDone.
const (
	Retry    Resolution = "retry" // try the undo again
	Skip     Resolution = "skip"  // leave the step as it is
	MarkDone Resolution = "done"  // the step was undone by hand; the run ends as Failed
)
