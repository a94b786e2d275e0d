package runs

import (
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/plan"
	"github.com/distgear/distgear/record"
)

// This file counts and traces runs. What a durable run replays from its journal is neither counted
// nor traced: the owner that did it has done that.

// planTrace holds the open spans of a plan. Run.mu guards it. A span begins when this node first
// works on its subject, so a plan that is only replayed has none.
type planTrace struct {
	parent   string // the trace context in which Do was called
	plan     observe.Span
	steps    map[stepPhase]observe.Span
	attempts map[*attempt]observe.Span
}

// stepPhase identifies a step, or its undo.
type stepPhase struct {
	step int
	undo bool
}

// beginTrace prepares the drive for tracing, if the run's node traces.
func (d *drive) beginTrace(ctx context.Context) {
	if t := d.run.host.Tracer; t != nil {
		d.trace = &planTrace{parent: t.Current(ctx), steps: map[stepPhase]observe.Span{}, attempts: map[*attempt]observe.Span{}}
	}
}

func (d *drive) startSpan(info observe.SpanInfo) observe.Span {
	info.Run, info.Plan, info.Node = string(d.run.id), d.plan.Name, string(d.run.host.Here.Node)
	return d.run.host.Tracer.Start(info)
}

// traceStep returns the span of a step or of its undo, and begins it if necessary. It returns nil
// if the node does not trace.
func (d *drive) traceStep(i int, undo bool) observe.Span {
	if d.trace == nil {
		return nil
	}
	return d.ensureStepSpan(stepPhase{i, undo})
}

func (d *drive) ensureStepSpan(phase stepPhase) observe.Span {
	t, s := d.trace, d.plan.Steps[phase.step]
	if t.steps[phase] != nil {
		return t.steps[phase]
	}

	info := observe.SpanInfo{Operation: observe.Step, Name: s.Kind, Parent: d.ensurePlanSpan().Trace(), Position: observe.Position{Step: s.Name, Undo: phase.undo}}
	if phase.undo {
		info.Operation = observe.Undo
	}
	t.steps[phase] = d.startSpan(info)
	return t.steps[phase]
}

func (d *drive) ensurePlanSpan() observe.Span {
	if d.trace.plan == nil {
		d.trace.plan = d.startSpan(observe.SpanInfo{Operation: observe.Plan, Name: d.run.event, Parent: d.trace.parent})
	}
	return d.trace.plan
}

// sendAttempt sends d.cmd as an attempt that must start before begin.
func (d *drive) sendAttempt(a *attempt, begin time.Time) (SentCommand, error) {
	d.cmd.Ticket = d.ticketOf(int(a.step))
	if d.trace != nil {
		d.startAttemptSpan(a)
	}

	if d.isChild(d.plan.Steps[a.step]) || d.durable != nil && d.durable.attempts[a.index].recalled {
		return d.startChild(a), nil
	}

	sent, err := d.host.SendCommand(a.at, &d.cmd, begin, d.plan.Steps[a.step].ReportTimeout(), a)
	if err != nil && d.trace != nil {
		endSpan(d.trace.attempts, a, observe.NeverRan, err.Error())
	}
	return sent, err
}

func (d *drive) startAttemptSpan(a *attempt) {
	s := d.plan.Steps[a.step]
	span := d.startSpan(observe.SpanInfo{
		Operation: observe.Attempt, Name: s.Kind, Parent: d.traceStep(int(a.step), a.undo).Trace(),
		Position: observe.Position{Step: s.Name, Undo: a.undo}, Peer: string(a.at.Node), Attempt: int(d.cmd.Attempt),
	})
	d.trace.attempts[a], d.cmd.Trace = span, span.Trace()
}

// endSpan ends and removes a span, if it is open.
func endSpan[K comparable](open map[K]observe.Span, key K, o observe.Outcome, message string) {
	if span := open[key]; span != nil {
		delete(open, key)
		span.End(o, message)
	}
}

// observeReport records the report of an attempt.
func (d *drive) observeReport(a *attempt, r *wire.Report) {
	if d.trace != nil {
		endSpan(d.trace.attempts, a, observe.Outcome(r.Outcome), r.Message())
	}
}

// observeStep records the outcome of a step.
func (d *drive) observeStep(i int, o plan.Outcome) {
	if d.replaying() {
		return
	}

	if m := d.run.host.Meters; m.Enabled() {
		m.Steps.Of(d.plan.Steps[i].Kind).Count(observe.Outcome(o))
	}
	if d.traceStep(i, false) != nil {
		endSpan(d.trace.steps, stepPhase{i, false}, observe.Outcome(o), d.steps[i].message)
	}
}

// observeUndo records that the undo of a step is OK or stuck.
func (d *drive) observeUndo(i int, o observe.Outcome) {
	if d.replaying() {
		return
	}

	if m := d.run.host.Meters; m.Enabled() {
		m.Undos.Of(d.plan.Steps[i].Kind).Count(o)
	}
	if d.trace != nil {
		endSpan(d.trace.steps, stepPhase{i, true}, o, d.steps[i].undoError)
	}
}

// observePlan records the result of Do, and ends the spans that are still open.
func (d *drive) observePlan(f *Failure) {
	o := d.planOutcome(f)
	if m := d.run.host.Meters; m.Enabled() && o != observe.Suspended && !d.settledByReplay {
		m.Plans.Of(d.run.event).Count(o)
	}

	t := d.trace
	if t == nil || d.settledByReplay {
		return
	}

	message, unfinished := "", observe.Unknown
	if o == observe.Suspended {
		unfinished = o
	} else if f != nil {
		message = f.Err.Error()
	}
	for a := range t.attempts {
		endSpan(t.attempts, a, unfinished, message)
	}
	for phase := range t.steps {
		endSpan(t.steps, phase, unfinished, message)
	}
	d.ensurePlanSpan().End(o, message)
}

func (d *drive) planOutcome(f *Failure) observe.Outcome {
	switch {
	case f == nil:
		return observe.OK
	case d.durable != nil && d.run.durable.stopErr != nil:
		return observe.Suspended
	case d.machine.Cancelled() && errors.Is(f.Err, fault.ErrCancelled):
		return observe.Cancelled
	case f.RolledBack:
		return observe.RolledBack
	}
	return observe.Failed
}

// countEnd counts a run that has ended. It is called with mu held.
func (r *Run) countEnd() {
	if !r.host.Meters.Enabled() {
		return
	}

	var o observe.Outcome
	switch r.state() {
	case record.OK:
		o = observe.OK
	case record.RolledBack:
		o = observe.RolledBack
	case record.Cancelled:
		o = observe.Cancelled
	default:
		o = observe.Failed
	}
	r.host.Meters.Runs.Of(r.event).Record(o, time.Unix(0, r.started))
}

// CountStates returns how many of the runs that the node drives or remembers are in each
// record.RunState.
func (g *Registry) CountStates() map[string]int {
	counts := map[string]int{}
	for _, r := range g.localRuns() {
		r.mu.Lock()
		counts[string(r.state())]++
		r.mu.Unlock()
	}
	return counts
}
