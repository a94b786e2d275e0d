package runs

import (
	"bytes"
	"fmt"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// Plan is a graph of steps to drive.
type Plan struct {
	Name        string
	Unnamed     bool // its name is its number in the run
	Rollback    bool
	Implied     bool // the library has set Rollback, for the plan's only step
	Steps       []*Step
	InputBuffer []byte // computed inputs are appended to it; a step's handler may retain them
}

// Step is one command of a plan, with its dependencies and its result. The command depends only on
// the step, the number of the attempt and, for an undo, the step's outcome.
type Step struct {
	Name        string // set by the user, or else by NameSteps
	Kind        string
	Formerly    []string // earlier names of Kind, under which a journal may have the step
	LimitKey    string   // empty: that of the run
	Target      membership.Target
	After       []int                          // indices of the steps that must be OK first
	AppendInput func(b []byte) ([]byte, error) // appends the input; nil when Input holds it
	Input       []byte
	Timeout     time.Duration // zero: no limit
	Queue       time.Duration // how long an attempt may wait before it starts
	MaxWait     time.Duration // how long a step of a durable run waits for a worker; zero: no limit
	Backoff     backoff.Policy
	Retries     int32
	Event       bool // the step is a nested run
	Undo        bool // the step has an undo
	Pivot       bool
	Idempotent  bool
	Unnamed     bool          // it is named after its kind
	Compare     InputComparer // nil: inputs are the same if their bytes are

	// The result. The user may read it once Do has returned, or a later step is OK.
	Err    error
	Result []byte
	Node   cluster.NodeName
	Ended  bool

	Replayed bool // the journal had its end

	Durable      bool // the event is durable: its run outlives the node that raised it
	InputChanged bool // Input differs from the journaled plan's, and was not sent yet

	Key       string // of its attempts: run/plan/step/do
	DoneUnder string // the key under which another run did the step, if one did
	Started   int64  // start of the first attempt, in ns since 1970; set by the drive
	Finished  int64  // end of the last attempt or of the undo, likewise
}

// InputComparer compares the inputs of a step or a run.
type InputComparer interface {
	// Same reports whether two encoded inputs have the same value.
	Same(a, b []byte) bool
}

// Size estimates how many bytes the plan retains.
func (p *Plan) Size() (n int) {
	for _, s := range p.Steps {
		n += 512 + len(s.Input) + len(s.Result)
	}
	return n
}

// The limits of a plan in a durable run. Its shape is one record, which each owner has in its memory.
const (
	maxDurableSteps    = 250_000
	maxShapeBytes      = 64 << 20 // without the inputs above wire.MaxPayload
	maxLargeInputBytes = 1 << 30  // of those inputs
)

// checkDurableSize returns an error if a journal could not take the plan.
func (p *Plan) checkDurableSize() error {
	const bytesPerStep = 64 // numbers, flags, and a usual name of a node

	size, large := 0, 0
	for _, s := range p.Steps {
		size += bytesPerStep + len(s.Name) + len(s.Kind) + len(s.Target.Name) + 3*len(s.After)
		if len(s.Input) > wire.MaxPayload {
			large += len(s.Input)
		} else {
			size += len(s.Input)
		}
		for _, label := range s.Target.Labels {
			size += 1 + len(label)
		}
	}

	if large > maxLargeInputBytes {
		return fmt.Errorf("%w: the large inputs of the plan have %d bytes, and those of a durable run's may have %d: divide it among children",
			fault.ErrInvalid, large, maxLargeInputBytes)
	}
	if len(p.Steps) <= maxDurableSteps && size <= maxShapeBytes {
		return nil
	}
	return fmt.Errorf("%w: the plan has %d steps and %d bytes, and that of a durable run may have %d and %d: divide it among children, or pass large inputs by reference",
		fault.ErrInvalid, len(p.Steps), size, maxDurableSteps, maxShapeBytes)
}

// Spec returns the plan as a plan.Machine needs it. The steps are appended to space.
func (p *Plan) Spec(space []plan.Step) plan.Spec {
	for _, s := range p.Steps {
		space = append(space, plan.Step{After: s.After, Undo: s.Undo, Pivot: s.Pivot})
	}
	return plan.Spec{Rollback: p.Rollback, Steps: space}
}

// Command sets c to the command for an attempt of the step.
func (s *Step) Command(c *wire.Command, attempt int) {
	*c = wire.Command{Kind: s.Kind, Key: s.Key, Attempt: uint32(attempt), Run: durations.RunLimit(s.Timeout), Input: s.Input}
	if s.Event {
		c.Flags |= wire.Nested | wire.Event
	}
}

// UndoInput returns the input of the step's undo (S7): the step's outcome, the node that ran it
// last, and its result or error message.
func (s *Step) UndoInput(o wire.Outcome, node cluster.NodeName, out []byte, message string) wire.UndoInput {
	u := wire.UndoInput{In: s.Input, Outcome: o, Node: string(node)}
	if s.DoneUnder != "" {
		u.Key = wire.UndoKey(s.DoneUnder)
	}
	if o == wire.OK {
		u.Out = out
	} else {
		u.Message = message
	}
	return u
}

// UndoCommand sets c to the command for an attempt to undo the step.
func (s *Step) UndoCommand(c *wire.Command, attempt int, u *wire.UndoInput) {
	s.Command(c, attempt)
	c.Key = wire.UndoKey(s.Key)
	c.Flags |= wire.Undo
	c.Input = wire.AppendUndo(nil, u)
}

// ReportTimeout returns how long to wait for a report before the outcome is unknown. Zero means no
// limit.
func (s *Step) ReportTimeout() time.Duration {
	if s.Timeout == 0 {
		return 0
	}
	return durations.Sum(s.Queue, s.Timeout, wire.LostMargin)
}

// Failure says how a plan failed, or was cancelled.
type Failure struct {
	Plan       string
	Step       string // the first step that failed; empty if the plan was cancelled before any did
	Err        error
	RolledBack bool // all that had to be undone was undone
	Rollback   bool // the plan has Rollback
}

// DefaultQueue is the Queue of a step whose action sets none, or is not known.
const DefaultQueue = 10 * time.Second

// PlanFromJournal rebuilds a plan from its journal alone; it is the inverse of Shape. The plan can
// only be driven as far as the journal goes. If the journal has no retry policies, each step is
// allowed as many attempts as it had.
func PlanFromJournal(x *journal.PlanHistory) *Plan {
	p := &Plan{Name: x.Shape.Name, Rollback: x.Shape.Rollback, Steps: make([]*Step, len(x.Shape.Steps))}
	tries := make([]int32, len(p.Steps))
	for i := range x.Records {
		if t := &x.Records[i]; t.Kind == journal.Sent && !t.Undo {
			tries[t.Step]++
		}
	}

	for i := range x.Shape.Steps {
		was := &x.Shape.Steps[i]
		s := &Step{
			Name:       was.Name,
			Kind:       was.Kind,
			Event:      was.Event,
			Undo:       was.Undo,
			Pivot:      was.Pivot,
			Retries:    max(tries[i]-1, 0),
			Idempotent: tries[i] > 1,
			Queue:      DefaultQueue,
		}
		s.Restore(was, true)
		for _, a := range was.After {
			s.After = append(s.After, int(a))
		}
		p.Steps[i] = s
	}
	return p
}

// Restore resets to the journal's version what a newer program may have changed in the step: its
// kind, its target, its policies and, if the step was sent, its input.
func (s *Step) Restore(x *journal.Step, sent bool) {
	s.Kind, s.Target = x.Kind, membership.Target{Name: cluster.NodeName(x.Node), Labels: x.Labels}
	switch in := s.Input; {
	case !sent:
		s.InputChanged = s.AppendInput == nil && (x.Computed || !bytes.Equal(in, x.Input))
	case !x.Computed:
		s.Input, s.AppendInput = x.Input, nil
	default:
		if s.AppendInput == nil {
			s.AppendInput = func(b []byte) ([]byte, error) { return append(b, in...), nil }
		}
		s.Input = nil
	}
	if x.Policy {
		s.Retries, s.Idempotent, s.Durable = int32(min(x.Retries, 1<<30)), x.Idempotent, x.Durable
		s.Backoff = x.Backoff
	}
}

// Reorder puts the steps into the journal's order: step i becomes step journalStep[i] of x.
func (p *Plan) Reorder(x *journal.Plan, journalStep []int) {
	steps := make([]*Step, len(p.Steps))
	for i, was := range journalStep {
		s := p.Steps[i]
		steps[was] = s
		s.Name, s.After = x.Steps[was].Name, make([]int, len(x.Steps[was].After))
		for k, a := range x.Steps[was].After {
			s.After[k] = int(a)
		}
	}
	p.Steps = steps
}

// SetKeys derives the steps' keys from the names of the run, the plan and the steps.
func (p *Plan) SetKeys(run string) {
	for _, s := range p.Steps {
		s.Key = run + "/" + p.Name + "/" + s.Name + wire.DoSuffix
	}
}

// Shape returns the plan as the journal records it. here is the node that handles the run.
func (p *Plan) Shape(here cluster.NodeName) *journal.Plan {
	x := &journal.Plan{Name: p.Name, Rollback: p.Rollback, Steps: make([]journal.Step, len(p.Steps))}
	for i, s := range p.Steps {
		x.Steps[i] = journal.Step{
			Name: s.Name, Kind: s.Kind, Node: string(s.Target.Name), Labels: s.Target.Labels, Event: s.Event, Undo: s.Undo, Pivot: s.Pivot, Computed: s.AppendInput != nil,
			Policy: true, Retries: uint32(max(s.Retries, 0)), Idempotent: s.Idempotent, Durable: s.Durable, Backoff: s.Backoff,
			Elsewhere: s.Target.Name != here && s.Target.Name != "", Unnamed: s.Unnamed,
		}
		for _, a := range s.After {
			x.Steps[i].After = append(x.Steps[i].After, uint32(a))
		}
		if s.AppendInput == nil {
			x.Steps[i].Input = s.Input
		}
	}
	return x
}
