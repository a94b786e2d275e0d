package distgear

import (
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/backoff"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// A Plan is a graph of steps that [Run.Do] executes as a unit. [Action.Step] and [Event.Step] add
// steps:
//
//	p := distgear.Plan{Rollback: true}
//	created := Create.Step(&p, distgear.On("store"), "data")
//	Mount.Step(&p, distgear.Any(), "data", created)
//	err := r.Do(ctx, &p)
//
// The zero value is an empty plan. A Plan can be executed only once, and is not safe for concurrent
// use.
type Plan struct {
	// Name appears in records and in the keys of the steps. Empty means the plan's number in its
	// run.
	Name string

	// Rollback makes the plan undo itself at the first failure: no further step starts, running
	// steps are awaited, and then every step that was done, or may have been, is undone, dependents
	// first. Without Rollback, a failure only skips the steps that depend on the failed one.
	Rollback bool

	// Via is a node of this process that has joined another cluster, in which the steps then run.
	// Nil means the cluster of the run.
	Via *Node

	inner  runs.Plan
	edges  []int     // backs the After slices of all steps
	inputs []byte    // backs the encoded inputs of steps; see maxSharedInputs
	faults []error   // found while adding steps; returned by validate
	run    *runs.Run // nil until the plan is executed

	// inline is the initial storage of the slices. Most plans need no other allocation for them.
	inline struct {
		steps  [8]*runs.Step
		edges  [8]int
		inputs [96]byte
	}
}

// A Dep is a step that another step depends on. Every [*Step] is a Dep.
type Dep interface{ dep() (*Plan, int) }

// A Step is a command in a plan. Its result can be read after [Run.Do] has returned, and in the
// input functions of steps that depend on it; see [Action.StepFunc].
type Step[Out any] struct {
	inner runs.Step
	plan  *Plan
	index int
}

func (s *Step[Out]) dep() (*Plan, int) {
	if s == nil {
		return nil, 0
	}
	return s.plan, s.index
}

// Named sets the name of the step, which must be unique in its plan, and returns s. By default a
// step is named after its kind.
func (s *Step[Out]) Named(name string) *Step[Out] {
	if name == "" {
		s.plan.faults = append(s.plan.faults, fmt.Errorf("step %d (%s) has an empty name", s.index+1, s.inner.Kind))
	}
	s.inner.Name = name
	return s
}

// Pivot marks the step as the plan's point of no return, and returns s. Once this step is OK, later
// failures are retried and nothing is rolled back. A rollback of the run stops at this plan, even if
// the run is a child that its parent undoes. The parent then undoes its other steps, and ends as failed.
func (s *Step[Out]) Pivot() *Step[Out] {
	s.inner.Pivot = true
	return s
}

// Node returns the node on which the step last ran, or "" if it never ran.
func (s *Step[Out]) Node() cluster.NodeName { return s.inner.Node }

// Result returns the step's result, or an error that says why there is none. If the result no longer fits its
// type, a durable run is parked, and the error wraps [ErrSuspended].
func (s *Step[Out]) Result() (Out, error) {
	var none Out
	switch {
	case !s.inner.Ended:
		return none, fmt.Errorf("%w: step %s has not run", ErrInvalid, s.inner.Name)
	case s.inner.Err != nil:
		return none, s.inner.Err
	}

	out, change := codec.Of[Out]{}.Read(s.inner.Result)
	if change == nil {
		return out, nil
	}

	err := s.plan.run.AcceptValue(&runs.StoredValue{
		What: "the result of step " + s.inner.Name, Data: s.inner.Result, Type: reflect.TypeFor[Out](), Change: change, Replayed: s.inner.Replayed,
	})
	if err != nil {
		return none, invalidValue("result of step "+s.inner.Name, err)
	}
	return out, nil
}

// Step adds the action to p as a step that runs once all steps in after are OK. Mistakes, such as
// an input that cannot be encoded or a dependency in another plan, are reported together by
// [Run.Do].
func (a *Action[In, Out]) Step(p *Plan, on Target, in In, after ...Dep) *Step[Out] {
	s := a.newStep(p, on, after)
	s.inner.Compare = codec.Comparer[In]{}
	setInput(p, &s.inner, in)
	return s
}

// StepFunc is like [Action.Step], but calls in to compute the input once the steps in after are OK.
// Input functions are called one at a time, while the handler is in [Run.Do]. If in returns an
// error, the step fails and never ran.
//
// In a durable event, in should have no side effects. The results that it reads are journaled only
// together with the input that it returns; if this node dies before that, another node calls in
// again.
func (a *Action[In, Out]) StepFunc(p *Plan, on Target, in func() (In, error), after ...Dep) *Step[Out] {
	s := a.newStep(p, on, after)
	s.inner.Compare, s.inner.AppendInput = codec.Comparer[In]{}, inputEncoder(a.Name, in)
	return s
}

// newStep adds a step to p. The caller sets its input.
func (a *Action[In, Out]) newStep(p *Plan, on Target, after []Dep) *Step[Out] {
	s := &Step[Out]{plan: p, index: len(p.inner.Steps)}
	if err := a.checkLimits(); err != nil {
		p.faults = append(p.faults, fmt.Errorf("step %d (%s): %w", s.index+1, a.Name, err))
	}

	s.inner.Kind, s.inner.Formerly, s.inner.Undo = a.Name, a.Formerly, a.Undo != nil
	s.inner.Idempotent, s.inner.Retries = a.Idempotent, int32(min(a.Retries, math.MaxInt32))
	s.inner.Timeout, s.inner.Queue = a.attemptTimeout(), orDefault(a.QueueTimeout, defaultQueue)
	s.inner.MaxWait, s.inner.Backoff = a.QueueTimeout, backoff.Policy(a.Backoff)
	p.addStep(&s.inner, on, after)
	return s
}

// Step adds the event to p as a step that runs once all steps in after are OK. The target handles
// the event, and may in turn run plans in a cluster of its own; see [Plan.Via]. Undoing the step
// rolls the event's run back, even if that run has finished.
//
// The run of a durable event is a child, which the hub keeps as long as its parent. Any other run is
// only in the memory of its node. If that node has stopped, the undo of the step is stuck.
func (e *Event[In, Out]) Step(p *Plan, on Target, in In, after ...Dep) *Step[Out] {
	s := e.newStep(p, on, after)
	s.inner.Compare = codec.Comparer[In]{}
	setInput(p, &s.inner, in)
	return s
}

// StepFunc is like [Event.Step], but calls in to compute the input; see [Action.StepFunc].
func (e *Event[In, Out]) StepFunc(p *Plan, on Target, in func() (In, error), after ...Dep) *Step[Out] {
	s := e.newStep(p, on, after)
	s.inner.Compare, s.inner.AppendInput = codec.Comparer[In]{}, inputEncoder(e.Name, in)
	return s
}

// newStep adds a step to p. The caller sets its input.
func (e *Event[In, Out]) newStep(p *Plan, on Target, after []Dep) *Step[Out] {
	s := &Step[Out]{plan: p, index: len(p.inner.Steps)}
	s.inner.Kind, s.inner.Formerly, s.inner.Event, s.inner.Undo = e.Name, e.Formerly, true, true
	s.inner.Timeout, s.inner.Queue = e.Timeout, defaultQueue
	s.inner.Durable = e.Durable
	p.addStep(&s.inner, on, after)
	return s
}

// addStep appends s to the plan, with its target and its dependencies.
func (p *Plan) addStep(s *runs.Step, on Target, after []Dep) {
	s.Target = on.to
	if p.inner.Steps == nil {
		p.inner.Steps, p.edges, p.inputs = p.inline.steps[:0], p.inline.edges[:0], p.inline.inputs[:0]
	}

	begin := len(p.edges)
	for _, d := range after {
		var of *Plan
		var i int
		if d != nil {
			of, i = d.dep()
		}
		if of != p {
			p.faults = append(p.faults, fmt.Errorf("step %d (%s) comes after a step of another plan, or nil", len(p.inner.Steps)+1, s.Kind))
			continue
		}
		p.edges = append(p.edges, i)
	}

	s.After = p.edges[begin:len(p.edges):len(p.edges)]
	p.inner.Steps = append(p.inner.Steps, s)
}

// maxSharedInputs is the size, in bytes, beyond which a plan starts a new buffer for inputs.
const maxSharedInputs = 4 << 10

// setInput encodes in into the plan's buffer as the input of s.
func setInput[In any](p *Plan, s *runs.Step, in In) {
	if len(p.inputs) > maxSharedInputs {
		p.inputs = nil
	}

	begin := len(p.inputs)
	b, err := codec.Append(p.inputs, in)
	if err != nil {
		p.faults = append(p.faults, fmt.Errorf("input of step %d (%s): %w", len(p.inner.Steps), s.Kind, err))
		return
	}
	p.inputs, s.Input = b, codec.MarkUntyped(b[begin:len(b):len(b)], in, MaxPayload)
}

// inputEncoder returns a function that calls in and appends the encoded result to a buffer.
func inputEncoder[In any](kind string, in func() (In, error)) func([]byte) ([]byte, error) {
	return func(b []byte) ([]byte, error) {
		v, err := in()
		if err != nil {
			return nil, fmt.Errorf("its input: %w", err)
		}

		begin := len(b)
		if b, err = codec.Append(b, v); err == nil && len(b)-begin > broker.MaxObject {
			err = fault.InputAbove(broker.MaxObject, kind, len(b)-begin)
		}
		if marked := codec.MarkUntyped(b[begin:], v, MaxPayload); len(marked) > len(b)-begin {
			b = append(b[:begin], marked...)
		}
		return b, err
	}
}

// validate names the steps and returns all problems of the plan in one error (S1).
func (p *Plan) validate(n *Node, run *runs.Run) error {
	if p.run != nil {
		return fmt.Errorf("%w: plan %s has run already: make a new one", ErrInvalid, p.Name)
	}
	p.run = run

	faults := append(p.faults, runs.NameSteps(run.KeyPrefix(), p.Name, p.inner.Steps)...)
	var absent absentKinds
	for _, s := range p.inner.Steps {
		if err := s.Target.Check(); err != nil {
			faults = append(faults, fmt.Errorf("step %s: %w", s.Name, err))
		}
		if len(s.Input) > broker.MaxObject {
			faults = append(faults, fmt.Errorf("step %s: %w", s.Name, fault.InputAbove(broker.MaxObject, s.Kind, len(s.Input))))
		}
		if (s.Target.Name == "" || s.Target.Name == n.name) && !n.placement.Known(s.Kind) && !absent.mayReturn(n, run, s) {
			faults = append(faults, fmt.Errorf("step %s: %w: no node handles %q", s.Name, ErrNoNode, s.Kind))
		}
		if s.Event {
			s.Durable = absent.isDurable(n, run, s)
			s.Idempotent = s.Durable // every attempt finds the same run
		}
	}

	if len(faults) > 0 {
		return fmt.Errorf("%w: plan %s: %w", ErrInvalid, p.Name, errors.Join(faults...))
	}
	return nil
}

// absentKinds has what the ledger knows of the kinds in a plan that no member handles now. The zero value is empty.
type absentKinds map[string]durable.Knowledge

func (a *absentKinds) ask(kind string, ask func() durable.Knowledge) durable.Knowledge {
	known, asked := (*a)[kind]
	if !asked {
		if *a == nil {
			*a = absentKinds{}
		}
		known = ask()
		(*a)[kind] = known
	}
	return known
}

// mayReturn reports whether a step of a kind that no member handles is valid all the same. A durable run replays
// its journal without workers, and waits for any node with an action that the cluster has had.
func (a *absentKinds) mayReturn(n *Node, run *runs.Run, s *runs.Step) bool {
	return run.Durable() && durable.NeverHandled != a.ask(string(s.Target.Name)+"/"+s.Kind, func() durable.Knowledge {
		switch {
		case run.HasJournaled(s.Kind):
			return durable.OnceHandled
		case s.Target.Name == "":
			return n.durableRuns.Knows(s.Kind)
		}
		return durable.NeverHandled
	})
}

// isDurable reports whether the event of a step is durable. Its handlers decide that, as for [Event.Raise].
func (a *absentKinds) isDurable(n *Node, run *runs.Run, s *runs.Step) bool {
	if n.isDurable(s.Kind) {
		return true
	}
	if session := n.session.Load(); n.offers.Load().byKind[s.Kind] != nil || session != nil && len(session.View().Handling(s.Kind)) > 0 {
		return false
	}

	kind := durableKindPrefix + s.Kind
	return s.Durable || run.Durable() && durable.OnceHandled == a.ask(kind, func() durable.Knowledge { return n.durableRuns.Knows(kind) })
}
