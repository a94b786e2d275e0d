// Package replay checks, before a new version of a program is rolled out, that it can resume the
// durable runs that an earlier version began. It calls a handler with a recorded journal and needs
// no cluster.
//
//	j, err := replay.Record(ctx, node, "order-7")       // of a run in production
//	err = j.Write("testdata/order-7.json")
//
//	j, err := replay.Read("testdata/order-7.json")      // in a test, from then on
//	err = j.Check(t.Context(), orders.Handler)          // nil, or a *Difference
//
// The journal of an ended run covers all that the earlier version did: a handler that passes with
// it could have resumed the run at any point. The ledger keeps such a journal as long as
// [distgear.Event.Retain] says, a day by default.
//
// # Guarantees
//
// [Journal.Check] runs no steps. The handler receives the journal's completed plans, times, random
// numbers and signals, and is stopped when it goes beyond the journal. The handler's code outside
// its plans does run. Check waits a few seconds for what is not in the journal; in a
// [testing/synctest] bubble that takes no real time.
//
// # Failures
//
// Anything that would park the run in production, or end it immediately, is reported as a
// [*Difference]: a plan with another shape, a call that the handler adds or leaves out, a panic, or a
// stored value that no longer fits its type. An unreadable file, a journal of a newer version and a
// handler of another event cause other errors. Check waits for a handler that ignores its context.
package replay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// A Journal is a recorded copy of a durable run's journal.
type Journal struct {
	Event string       `json:"event"`
	Run   record.RunID `json:"run"`
	Input []byte       `json:"input"` // encoded
	Tells []string     `json:"tells"` // Units as readable text; Check ignores it
	Units [][]byte     `json:"units"`
	Round uint64       `json:"round,omitempty"` // see distgear.Run.Round
	Key   string       `json:"key,omitempty"`   // see distgear.Run.Key
	Mark  string       `json:"mark,omitempty"`  // follows Run in the handler's distgear.IdempotencyKey
}

// A Difference explains why a handler cannot resume a run: the run would be parked, or end immediately.
type Difference struct {
	Run  record.RunID
	Text string // may have several lines
}

// Error returns the run's ID and the explanation.
func (d *Difference) Error() string { return fmt.Sprintf("run %s cannot resume: %s", d.Run, d.Text) }

// Record fetches the journal of a durable run from the ledger. It returns [distgear.ErrNoRun] if
// the ledger does not know the run, and [distgear.ErrInvalid] if the run has ended and its journal
// was not kept, or the node lacks the run's encryption key.
func Record(ctx context.Context, n *distgear.Node, id record.RunID) (*Journal, error) {
	recording, err := durable.ClientOf(nodeapi.Of(n)).Record(ctx, id)
	return (*Journal)(recording), err
}

// Write writes the journal to the named file as JSON, for [Read].
func (j *Journal) Write(file string) error {
	b, err := json.MarshalIndent(j, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(b, '\n'), 0o600)
}

// Read reads a journal from a file that [Journal.Write] wrote, or that was downloaded from the console.
func Read(file string) (*Journal, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	j := &Journal{}
	if err := json.Unmarshal(b, j); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if j.Event == "" || j.Run == "" {
		return nil, fmt.Errorf("%s has no event or no run: it is not a recorded journal", file)
	}
	return j, nil
}

// Check calls the handler of the journal's event from the top, and returns nil if the handler can
// continue where the journal ends. hs must include that handler, but need not include the actions
// of its plans. Check returns when the handler has returned; the end of ctx cancels the handler.
func (j *Journal) Check(ctx context.Context, hs ...distgear.Handler) error {
	if !slices.ContainsFunc(hs, func(h distgear.Handler) bool { return slices.Contains(nodeapi.KindsOf(h), j.Event) }) {
		return fmt.Errorf("%w: run %s is of the event %q, and no handler is", distgear.ErrInvalid, j.Run, j.Event)
	}
	units, past, ran, err := j.replayUnits()
	if err != nil {
		return fmt.Errorf("%w: the journal of run %s: %w", distgear.ErrInvalid, j.Run, err)
	}

	n, err := distgear.Join(nodeapi.ForTest(ctx), distgear.Config{Hub: "", Logger: slog.New(slog.DiscardHandler), Handlers: withStubSteps(hs, past)})
	if err != nil {
		return err
	}
	if n.HubURL() != "" {
		return errors.Join(fmt.Errorf("%w: a journal is replayed alone: unset DISTGEAR_HUB and DISTGEAR_SERVE", distgear.ErrInvalid), nodeapi.IgnoreDropped(n.Leave(context.WithoutCancel(ctx))))
	}

	f := &frontier{node: n, id: j.Run, wake: make(chan struct{}, 1), verdict: make(chan error, 1)}
	f.lease = &durable.Lease{
		ID:    string(j.Run),
		Kind:  j.Event,
		Key:   j.Key,
		Input: j.Input,
		Lease: journal.Lease{Journal: f, Epoch: 1, Round: j.Round, Units: units, Started: time.Now().Add(-ran), Survey: &journal.Survey{}},
	}

	// Each pass of the handler has a context that ends with ctx.
	stop := func() bool { return false }
	defer func() { stop() }()
	newContext := func() *runner.Context {
		run := &runner.Context{CommandKey: string(j.Run) + j.Mark}
		stop()
		stop = context.AfterFunc(ctx, func() { run.Cancel(context.Canceled) })
		return run
	}

	var owner sync.WaitGroup
	owner.Go(func() { f.answerAppends(ctx) })
	owner.Go(func() {
		err := durable.ClientOf(nodeapi.Of(n)).Serve(newContext(), f.lease, newContext)
		f.enqueue(appendRequest{returned: &Difference{j.Run, fmt.Sprintf("its handler has returned and not ended the run: %v", err)}}) // the verdict if there was none
	})
	owner.Wait()

	if err = <-f.verdict; ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return errors.Join(err, nodeapi.IgnoreDropped(n.Leave(context.WithoutCancel(ctx))))
}

// replayUnits returns the units to replay, their parsed history, and how long the run had lasted.
// Sleeps that were over when the journal was recorded are rewritten to be over by any clock: in a
// bubble it is the year 2000.
func (j *Journal) replayUnits() (units [][]byte, past *journal.History, ran time.Duration, err error) {
	if past, err = journal.Read(j.Units); err != nil || len(j.Units) == 0 {
		return nil, past, 0, err
	}

	last, _, _ := journal.Parse(j.Units[len(j.Units)-1]) // Read has parsed all of them
	for _, b := range j.Units {
		at, recs, _ := journal.Parse(b)
		var u journal.Unit
		for i := range recs {
			if r := &recs[i]; r.Kind == journal.Slept && r.Until <= last {
				r.Until = 0
			}
			u.Add(&recs[i])
		}
		units = append(units, u.Bytes(at))
	}
	return units, past, time.Unix(0, last).Sub(journal.StartTime(j.Units)), nil
}

// withStubSteps adds a stub for each step of the journal that has no handler, because a plan with
// such a step is refused. The stubs are never called.
func withStubSteps(hs []distgear.Handler, past *journal.History) []distgear.Handler {
	hs = slices.Clone(hs)
	for _, x := range past.Plans {
		for i := range x.Shape.Steps {
			kind := stubStep(x.Shape.Steps[i].Kind)
			if !slices.ContainsFunc(hs, func(h distgear.Handler) bool { return slices.Contains(nodeapi.KindsOf(h), string(kind)) }) {
				hs = append(hs, kind)
			}
		}
	}
	return hs
}

// stubStep stands in for the handler of the kind that it names.
type stubStep string

func (s stubStep) Kind() string { return string(s) }

func (s stubStep) Serve(context.Context, *distgear.Command) ([]byte, error) {
	return nil, distgear.Clean(fmt.Errorf("%w: %s: nothing is done in a replay", distgear.ErrInvalid, s))
}

// frontier is the journal that a replay appends to. Every entry goes beyond the recording, and the
// first significant one decides the verdict.
//
// Append is called with the run locked, so it only queues the entry. The goroutine in answerAppends
// judges and answers it.
type frontier struct {
	node    *distgear.Node
	id      record.RunID
	lease   *durable.Lease
	verdict chan error    // size 1: there is one verdict
	wake    chan struct{} // size 1: wakes answerAppends

	mu    sync.Mutex
	queue []appendRequest
}

// appendRequest is an entry that waits for its answer.
type appendRequest struct {
	journal.Entry
	then      func(error)
	unreached []string // plans of the journal that the handler had not reached
	returned  error    // instead of an entry: the handler has returned
}

// Append implements journal.Journal.
func (f *frontier) Append(e journal.Entry, then func(error)) {
	a := appendRequest{Entry: e, then: then}
	for _, x := range f.lease.History.Plans {
		if x.IsAwaited() && !f.lease.History.IsExact() { // an exact replay does nothing new before it has checked the handler
			a.unreached = append(a.unreached, x.Shape.Name)
		}
	}
	f.enqueue(a)
}

func (f *frontier) enqueue(a appendRequest) {
	f.mu.Lock()
	f.queue = append(f.queue, a)
	f.mu.Unlock()
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// errReplayEnded refuses the entries from the verdict on, which stops the handler.
var errReplayEnded = errors.New("the replay has ended")

// answerAppends answers entries until the handler has returned. It refuses them once there is a
// verdict or ctx has ended.
func (f *frontier) answerAppends(ctx context.Context) {
	decided := false
	for range f.wake {
		f.mu.Lock()
		queue := f.queue
		f.queue = nil
		f.mu.Unlock()

		for _, a := range queue {
			if !decided {
				var err error
				if decided, err = f.judge(ctx, &a); decided {
					f.verdict <- err
				}
			}
			switch {
			case a.returned != nil:
				return
			case decided || ctx.Err() != nil:
				a.then(errReplayEnded)
			default:
				a.then(nil)
			}
		}
	}
}

// judge reports whether an entry decides the check, and returns the verdict. Values decide nothing:
// a handler may take them at any time.
func (f *frontier) judge(ctx context.Context, a *appendRequest) (decided bool, err error) {
	if a.returned != nil {
		return true, a.returned
	}

	if g := a.Release; g != nil {
		switch g.Reason {
		case journal.Parked:
			if strings.HasPrefix(g.Text, journal.EffectsStand) { // it has reached all plans, and has failed
				return true, nil
			}
			return true, &Difference{f.id, g.Text}
		case journal.Panicked:
			return true, &Difference{f.id, g.Text}
		case journal.Finished:
			if distgear.Outcome(g.Report.Outcome) == distgear.NeverRan {
				return true, &Difference{f.id, "its handler does not begin: " + g.Report.Error.Message}
			}
			return true, nil // it reached all plans, or it would have been parked
		}
		return true, f.unreachedError("it waits", a.unreached)
	}

	if len(a.Unit) == 0 { // it has only a status
		return false, nil
	}
	_, recs, err := journal.Parse(a.Unit)
	if err != nil {
		return true, err
	}
	for i := range recs {
		switch r := &recs[i]; r.Kind {
		case journal.Value, journal.Slept, journal.Stopped:
		case journal.Planned:
			return true, f.unreachedError(fmt.Sprintf("it makes a plan %q", r.Shape.Name), f.awaitPlans(ctx, a.unreached))
		default: // of a plan that the journal has
			return true, f.unreachedError(fmt.Sprintf("it continues with plan %q", f.lease.History.Plans[r.Plan].Shape.Name), f.awaitPlans(ctx, a.unreached))
		}
	}
	return false, nil
}

// unreachedError returns the Difference for a handler that goes beyond the journal without having
// reached the given plans, or nil if there are none.
func (f *frontier) unreachedError(what string, unreached []string) error {
	if len(unreached) == 0 {
		return nil
	}
	return &Difference{f.id, fmt.Sprintf("%s before it has come to what the journal has: plan %s", what, strings.Join(unreached, ", "))}
}

// reachTimeout is how long a handler that goes beyond the journal may take to reach the plans that
// its other goroutines make.
const reachTimeout = time.Second

// awaitPlans waits up to reachTimeout for the handler to reach the given plans, and returns those
// that it has not reached.
func (f *frontier) awaitPlans(ctx context.Context, unreached []string) []string {
	for end := time.Now().Add(reachTimeout); len(unreached) > 0 && time.Now().Before(end) && ctx.Err() == nil; {
		again := time.NewTimer(10 * time.Millisecond)
		select {
		case <-again.C:
		case <-ctx.Done():
			again.Stop()
		}

		rec, err := f.node.FindRun(ctx, f.id)
		if err != nil {
			return unreached
		}
		for i := range rec.Plans {
			unreached = slices.DeleteFunc(unreached, func(name string) bool { return name == rec.Plans[i].Name })
		}
	}
	return unreached
}
