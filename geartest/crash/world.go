package crash

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

const (
	// runID is the ID of the run under test.
	runID = "run-1"
	// takeoverDelay is the time between an owner's death and the next lease.
	takeoverDelay = 2 * time.Second
	// idleTimeout is how long a run that does not sleep may make no progress, in the bubble's time.
	idleTimeout = 24 * time.Hour
	// stuckTimeout is how long a run may be stuck, likewise.
	stuckTimeout = time.Minute
	// leaveTimeout is how long a node may take to leave, in the bubble's time.
	leaveTimeout = time.Hour
)

// untypedCase is a Case without its type parameters.
type untypedCase struct {
	event  distgear.Handler
	input  []byte
	steps  []distgear.Handler
	signal func(name string) (any, bool)
	name   cluster.NodeName
	labels map[string]string
}

// world simulates everything around one run: the ledger that keeps its journal, its successive
// owners, and the processes that the owners and the steps run in.
//
// Other goroutines only call enqueue. The test's goroutine calls all other methods, and takes the
// next turn from the queue only when every other goroutine is blocked. So the points are passed in
// the same order each time.
type world struct {
	t      *testing.T
	spec   *untypedCase
	deaths []death
	died   []string

	points int
	passed []string
	ended  bool

	// The ledger.
	hub         runlog.Run
	epoch       uint64
	describer   journal.Describer
	lastRelease *journal.Release
	nextRound   *journal.NextRound // nil in the first round
	summaryJSON []byte             // the record of the ended run
	owner       *owner             // nil while the run has none
	sleepsUntil time.Time

	owners  []*owner
	process *process // the current one

	mu     sync.Mutex
	queue  []turn
	queued chan struct{} // size 1: wakes run
}

// turn is a queued action of the world.
type turn struct {
	rank string // the lowest is first
	run  func()
}

func newWorld(t *testing.T, s *untypedCase, deaths []death) *world {
	return &world{t: t, spec: s, deaths: deaths, queued: make(chan struct{}, 1)}
}

// enqueue adds a turn. It may be called on any goroutine.
func (w *world) enqueue(rank string, run func()) {
	w.mu.Lock()
	w.queue = append(w.queue, turn{rank, run})
	w.mu.Unlock()

	select {
	case w.queued <- struct{}{}:
	default:
	}
}

// dequeue removes and returns the oldest turn of the lowest rank, or nil if there is none.
func (w *world) dequeue() func() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 {
		return nil
	}

	at := 0
	for i := range w.queue {
		if w.queue[i].rank < w.queue[at].rank {
			at = i
		}
	}
	f := w.queue[at].run
	w.queue = slices.Delete(w.queue, at, at+1)
	return f
}

// run takes turns until the run has ended or the test has failed.
func (w *world) run() {
	w.process = w.startProcess()
	w.grantLease()

	idle := time.NewTimer(idleTimeout)
	defer idle.Stop()
	for !w.ended && !w.t.Failed() {
		synctest.Wait()
		if f := w.dequeue(); f != nil {
			f()
			idle.Reset(idleTimeout)
			continue
		}

		select {
		case <-w.queued:
		case <-idle.C:
			if d := time.Until(w.sleepsUntil); d > 0 {
				idle.Reset(d + idleTimeout)
				continue
			}
			w.errorf("the run does not end: %s", w.describeStall())
		}
	}
}

func (w *world) errorf(format string, args ...any) { w.t.Errorf("crash: "+format, args...) }

// logPointsIfFailed logs the points that the run passed, if the test has failed.
func (w *world) logPointsIfFailed() {
	if w.t.Failed() {
		w.t.Logf("crash: the points of this run:\n%s", strings.Join(w.passed, "\n"))
	}
}

// passPoint counts a point and carries out any death that is scheduled for it.
func (w *world) passPoint(name string) {
	w.points++
	line := fmt.Sprintf("%4d %s", w.points, name)
	for _, d := range w.deaths {
		if d.at == w.points {
			line += ": the " + string(d.victim) + " dies"
			w.died = append(w.died, fmt.Sprintf("the %s, %s", d.victim, name))
			w.kill(d.victim == theProcess)
		}
	}
	w.passed = append(w.passed, line)
}

// kill kills the owner and, if process is set, the current process. It schedules their replacements.
func (w *world) kill(process bool) {
	if o := w.owner; o != nil {
		w.owner = nil
		o.die()
		time.AfterFunc(takeoverDelay, func() { w.enqueue("", w.grantLease) })
	}

	if process {
		p := w.process
		p.die()
		w.enqueue("", func() {
			w.reap(p)
			w.process = w.startProcess()
		})
	}
}

// grantLease starts a new owner, unless the run has one or has ended.
func (w *world) grantLease() {
	if w.ended || w.owner != nil {
		return
	}
	if w.process.isDead() { // its replacement is queued
		w.enqueue("", w.grantLease)
		return
	}

	l, err := runlog.ParseLease(w.hub.AppendLease(nil))
	if err != nil {
		w.errorf("the journal: %v", err)
		return
	}

	w.epoch++
	o := &owner{world: w, process: w.process, ctx: &runner.Context{CommandKey: runID}, returned: make(chan struct{})}
	lease := &durable.Lease{ID: runID, Kind: w.spec.event.Kind(), Input: w.spec.input, Lease: journal.Lease{
		Journal: o, Epoch: w.epoch, Units: l.Units, Started: journal.StartTime(l.Units), Survey: &journal.Survey{},
	}}
	if w.nextRound != nil {
		lease.Input, lease.Round = w.nextRound.Input, w.hub.Round()
	}
	for _, s := range l.Signals {
		lease.Signals = append(lease.Signals, journal.Signal(s))
	}

	w.owner = o
	w.owners = append(w.owners, o)
	go func() {
		defer close(o.returned)
		err := durable.ClientOf(nodeapi.Of(o.process.node)).Serve(o.ctx, lease, func() *runner.Context { return &runner.Context{CommandKey: runID} })
		w.enqueue("", func() { w.handleReturn(o, err) })
	}()
}

// handleReturn fails the test if the current owner's handler has returned, or never started,
// without releasing the lease.
func (w *world) handleReturn(o *owner, err error) {
	if w.owner == o && !o.released {
		w.errorf("the handler of event %s returned, and has not ended the run: %v", w.spec.event.Kind(), err)
	}
}

// handleAppend stores and acknowledges an owner's entry, with a point before and after storing it.
func (w *world) handleAppend(o *owner, e journal.Entry, then func(error)) {
	if o.isDead() {
		return
	}

	describer := w.describer // a copy, because the entry may be lost
	what := w.describeEntry(&describer, &e)
	w.passPoint("before the ledger has: " + what)
	if o.isDead() {
		return
	}

	w.describer = describer
	if err := w.hub.Append(e.Unit, e.TakenSignals, 0); err != nil {
		w.errorf("the ledger refuses an entry: %v", err)
		return
	}
	if e.StuckStep != "" {
		time.AfterFunc(stuckTimeout, func() { w.enqueue("", w.failIfStuck) })
	}
	if e.Release != nil {
		w.handleRelease(o, e.Release)
	}

	w.passPoint("before the owner knows that the ledger has: " + what)
	if !o.isDead() {
		then(nil)
	}
}

// failIfStuck fails the test if the run is stuck. Such a run goes on trying, so it would never be idle.
func (w *world) failIfStuck() {
	if rec, err := w.process.node.FindRun(w.t.Context(), runID); err == nil && rec.State == record.Stuck {
		w.errorf("the run does not end: %s", w.describeStall())
	}
}

// describeEntry returns an entry as text, for the name of a point.
func (w *world) describeEntry(t *journal.Describer, e *journal.Entry) string {
	var lines []string
	if len(e.Unit) > 0 {
		var err error
		if _, lines, err = t.Describe(e.Unit); err != nil {
			w.errorf("the journal: %v", err)
		}
		w.rejectNestedEvents(e.Unit)
	}

	if g := e.Release; g != nil && g.Next != nil {
		lines = append(lines, "the run continues")
	} else if g != nil {
		lines = append(lines, [...]string{"", "the run ends", "the run waits", "the run is parked", "the handler panicked"}[g.Reason])
	}
	return strings.Join(lines, ", ")
}

// rejectNestedEvents fails the test if a unit has a plan with an event as a step.
func (w *world) rejectNestedEvents(unit []byte) {
	_, recs, _ := journal.Parse(unit)
	for i := range recs {
		if recs[i].Kind != journal.Planned {
			continue
		}
		for _, s := range recs[i].Shape.Steps {
			if s.Event {
				w.errorf("step %s of plan %s is an event: events as steps are not covered here; try each event by itself", s.Name, recs[i].Shape.Name)
			}
		}
	}
}

// handleRelease handles an owner's release of its lease.
func (w *world) handleRelease(o *owner, release *journal.Release) {
	w.owner, w.lastRelease = nil, release
	switch release.Reason {
	case journal.Finished:
		w.ended, w.summaryJSON = true, o.summary
	case journal.Suspended:
		if release.Next != nil {
			w.nextRound, w.describer = release.Next, journal.Describer{}
			w.hub.Continue(0)
		}
		w.handleSuspend(o, release)
	case journal.Panicked:
		if w.hub.Panicked() {
			w.errorf("the run is parked: its handler panics again and again: %s", strings.TrimPrefix(release.Text, journal.HandlerPanic))
		}
		w.enqueue("", w.grantLease)
	case journal.Parked:
		w.errorf("the run is parked: %s", release.Text)
	}
}

// handleSuspend arranges a new lease for when the run's wait ends.
func (w *world) handleSuspend(o *owner, release *journal.Release) {
	if w.hub.Suspend(release.Signals, release.KnowsCancel) || release.Until.IsZero() && len(release.Signals) == 0 {
		w.enqueue("", w.grantLease)
		return
	}

	until := release.Until
	if at, ok := o.ctx.Deadline(); ok && (until.IsZero() || at.Before(until)) {
		until = at
	}
	if !until.IsZero() {
		epoch := w.epoch
		w.sleepsUntil = until
		time.AfterFunc(time.Until(until), func() {
			w.enqueue("", func() {
				if w.epoch == epoch {
					w.hub.Wake()
					w.grantLease()
				}
			})
		})
	}

	w.enqueue("", func() { w.sendSignal(release.Signals) })
}

// sendSignal sends the first of the named signals for which the case has a value.
func (w *world) sendSignal(names []string) {
	for _, name := range names {
		if w.spec.signal == nil {
			break
		}
		v, ok := w.spec.signal(name)
		if !ok {
			continue
		}

		s, err := signalOf(name, v)
		if err != nil {
			w.errorf("signal %s: %v", name, err)
			return
		}
		if _, wake, err := w.hub.Signal(name, s.Value); err != nil {
			w.errorf("signal %s: %v", name, err)
		} else if wake {
			w.grantLease()
		}
		return
	}
}

func signalOf(name string, v any) (journal.Signal, error) {
	if a, ok := v.(record.Approval); ok {
		return runs.ApprovalSignal(strings.TrimPrefix(name, "approve "), a)
	}
	b, err := codec.AppendAny(nil, v)
	return journal.Signal{Name: name, Value: b}, err
}

// describeStall describes the state of a run that does not end.
func (w *world) describeStall() string {
	if w.owner == nil && w.lastRelease != nil && len(w.lastRelease.Signals) > 0 {
		return "it waits for a signal that is never sent (Case.Signal): " + strings.Join(w.lastRelease.Signals, ", ")
	}

	rec, err := w.process.node.FindRun(w.t.Context(), runID)
	if err != nil {
		return err.Error()
	}
	text := "it is " + string(rec.State)
	for _, p := range rec.Plans {
		for _, s := range p.Steps {
			if s.Error != "" {
				text += fmt.Sprintf("; step %s/%s is %s: %s", p.Name, s.Name, s.State, s.Error)
			}
		}
	}
	return text
}

// runError returns the error of the ended run, or nil if it is OK.
func (w *world) runError() error {
	if r := w.lastRelease.Report; r.Outcome != wire.OK {
		return nodeapi.Of(w.process.node).ReportError(r, string(w.process.node.Name()), w.spec.event.Kind())
	}
	return nil
}

func (w *world) summary() (rec record.Run) {
	if err := json.Unmarshal(w.summaryJSON, &rec); err != nil {
		w.errorf("the run's summary: %v", err)
	}
	return rec
}

// close ends the current process and waits for it.
func (w *world) close() {
	if p := w.process; p != nil {
		p.die()
		w.reap(p)
		w.process = nil
	}
}

// reap waits until the steps, the node and the owners of a dead process have ended.
func (w *world) reap(p *process) {
	close(p.gone)
	p.cancel()
	p.busy.Wait()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.t.Context()), leaveTimeout)
	defer cancel()
	if err := nodeapi.IgnoreDropped(p.node.Leave(ctx)); err != nil {
		w.errorf("a node does not end: %v", err)
	}

	for _, o := range w.owners {
		if o.process == p {
			o.die()
			<-o.returned
		}
	}
}
