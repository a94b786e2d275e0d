// This file has a plan as it is driven: its steps, what is sent for them, and what
// became of them.
//
//	p := &graph.Plan{Name: "1", Rollback: true, Steps: steps}
//	p.Steps[0].Command(&cmd, attempt)
//
// # Guarantees
//
// What is sent for a step depends on nothing but the step, the number of the attempt
// and, to undo it, what is known of it.
//
// # Failures
//
// None.

package runs

import (
	"bytes"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/membership"
	"github.com/distgear/distgear/internal/runs/journal"
	"github.com/distgear/distgear/internal/runs/plan"
	"github.com/distgear/distgear/internal/span"
	"github.com/distgear/distgear/internal/transport/wire"
)

// Plan is a graph of steps to drive.
type Plan struct {
	Name        string
	Unnamed     bool // its name is its number in the run
	Rollback    bool
	Steps       []*Step
	InputBuffer []byte // those that are computed are appended; who serves a step may keep them
}

// Step is a command's place in a plan.
type Step struct {
	Name        string // empty until it is named, unless the user named it
	Kind        string
	Target      membership.Target
	After       []int
	AppendInput func(b []byte) ([]byte, error) // appends the input; nil when Input holds it
	Input       []byte
	Timeout     time.Duration // zero: no limit
	Queue       time.Duration
	Retries     int32
	Event       bool
	Undo        bool
	Pivot       bool
	Idempotent  bool
	Unnamed     bool          // it is named after its kind
	Compare     InputComparer // nil: inputs are the same if their bytes are

	// What became of it; the user's to read once Do has returned, or a step
	// after it is OK.
	Err    error
	Result []byte
	Node   cluster.NodeName
	Ended  bool

	Durable      bool // the event is: its run outlives the node that it was raised at
	InputChanged bool // Input is another than the plan in the journal has, and was not sent yet

	Key       string // of its attempts: run/plan/step/do
	DoneUnder string // the key under which another run did it; empty: none did
	Started   int64  // the first attempt, in ns since 1970; for who drives it
	Finished  int64  // the last, or its undo
}

// Like compares inputs of a step.
type InputComparer interface {
	// Same reports whether two encoded inputs have the same value.
	Same(a, b []byte) bool
}

// Size is about how many bytes it holds on to.
func (p *Plan) Size() (n int) {
	for _, s := range p.Steps {
		n += 512 + len(s.Input) + len(s.Result)
	}
	return n
}

// Spec is the plan as the pure machine sees it, in a space if that is enough.
func (p *Plan) Spec(space []plan.Step) plan.Spec {
	for _, s := range p.Steps {
		space = append(space, plan.Step{After: s.After, Undo: s.Undo, Pivot: s.Pivot})
	}
	return plan.Spec{Rollback: p.Rollback, Steps: space}
}

// Command makes what a step sends.
func (s *Step) Command(c *wire.Command, attempt int) {
	*c = wire.Command{Kind: s.Kind, Key: s.Key, Attempt: uint32(attempt), Run: span.Run(s.Timeout), Input: s.Input}
	if s.Event {
		c.Flags |= wire.Nested | wire.Event
	}
}

// UndoInput is what an undo is told (S7): the outcome of the step, where it ran last, its
// result if it is OK, else why it is not.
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

// UndoCommand makes what undoing a step sends.
func (s *Step) UndoCommand(c *wire.Command, attempt int, u *wire.UndoInput) {
	s.Command(c, attempt)
	c.Key = wire.UndoKey(s.Key)
	c.Flags |= wire.Undo
	c.Input = wire.AppendUndo(nil, u)
}

// Lost is how long a report may take.
func (s *Step) ReportTimeout() time.Duration {
	if s.Timeout == 0 {
		return 0
	}
	return span.Sum(s.Queue, s.Timeout, wire.LostMargin)
}

// Failure says how a plan failed, or was cancelled.
type Failure struct {
	Plan       string
	Step       string // the first that failed; empty when it was cancelled before
	Err        error  // why
	RolledBack bool   // all that had to be undone was undone
	Rollback   bool   // the plan has Rollback
}

// Of is the inverse of Shape, for who has nothing but the journal: only what it
// tells can be driven. Where it has no policies, steps may be tried as often as they were.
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
		s := &Step{Name: was.Name, Kind: was.Kind, Event: was.Event, Undo: was.Undo, Pivot: was.Pivot, Retries: max(tries[i]-1, 0), Idempotent: tries[i] > 1}
		s.Restore(was, true)
		for _, a := range was.After {
			s.After = append(s.After, int(a))
		}
		p.Steps[i] = s
	}
	return p
}

// Was makes of the step what the journal says that it was, as far as its program may have changed it since: its target, policies and, if it was sent, its input.
func (s *Step) Restore(x *journal.Step, sent bool) {
	s.Target = membership.Target{Name: cluster.NodeName(x.Node), Labels: x.Labels}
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
	}
}

// Arrange brings the steps into the order that they have in the journal: of says which each is.
func (p *Plan) Reorder(x *journal.Plan, of []int) {
	steps := make([]*Step, len(p.Steps))
	for i, was := range of {
		s := p.Steps[i]
		steps[was] = s
		s.Name, s.After = x.Steps[was].Name, make([]int, len(x.Steps[was].After))
		for k, a := range x.Steps[was].After {
			s.After[k] = int(a)
		}
	}
	p.Steps = steps
}

// Rekey gives the steps the keys that follow from their names and the plan's.
func (p *Plan) SetKeys(run string) {
	for _, s := range p.Steps {
		s.Key = run + "/" + p.Name + "/" + s.Name + wire.DoSuffix
	}
}

// Shape is the plan as data, for the journal of a run that is handled here.
func (p *Plan) Shape(here cluster.NodeName) *journal.Plan {
	x := &journal.Plan{Name: p.Name, Rollback: p.Rollback, Steps: make([]journal.Step, len(p.Steps))}
	for i, s := range p.Steps {
		x.Steps[i] = journal.Step{
			Name: s.Name, Kind: s.Kind, Node: string(s.Target.Name), Labels: s.Target.Labels, Event: s.Event, Undo: s.Undo, Pivot: s.Pivot, Computed: s.AppendInput != nil,
			Policy: true, Retries: uint32(max(s.Retries, 0)), Idempotent: s.Idempotent, Durable: s.Durable,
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
