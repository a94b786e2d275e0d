package search_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

var errDown = errors.New("the service is down")

// A world has actions that log their keys, and fail when a test says so.
type world struct {
	mu       sync.Mutex
	log      []string
	failures map[string]error // by the name of an action, or "undo NAME"
}

func (w *world) fail(failures map[string]error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failures = failures
}

// calls returns the keys since its last call.
func (w *world) calls() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	log := w.log
	w.log = nil
	return strings.Join(log, " ")
}

func (w *world) call(ctx context.Context, name string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = append(w.log, testkit.Unmarked(distgear.IdempotencyKey(ctx)))
	return w.failures[name]
}

func (w *world) action(name string, undo bool) *distgear.Action[int, int] {
	a := &distgear.Action[int, int]{Name: name, Do: func(ctx context.Context, in int) (int, error) { return in, w.call(ctx, name) }}
	if undo {
		a.Undo = func(ctx context.Context, _ distgear.Did[int, int]) error { return w.call(ctx, "undo "+name) }
	}
	return a
}

// chain runs actions one after the other, as a plan.
func chain(ctx context.Context, r *run, name string, rollback bool, actions ...*distgear.Action[int, int]) error {
	p := distgear.Plan{Name: name, Rollback: rollback}
	var after []distgear.Dep
	for _, a := range actions {
		after = []distgear.Dep{a.Step(&p, distgear.Any(), 0, after...)}
	}
	return r.Do(ctx, &p)
}

func repair(t *testing.T, n *distgear.Node, r record.Repair) (sum record.RepairSummary, whys string) {
	t.Helper()
	sum, err := n.RepairRuns(audit.By(t.Context(), "olga"), r, func(run record.Repaired, _ record.RepairSummary) { whys += run.Why })
	must.OK(t, err)
	settle()
	return sum, whys
}

func TestRetryKeepsWhatIsDoneAndRenewsTheKeysOfWhatWasUndone(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		ctx, w := t.Context(), &world{}
		book, charge, mail, ship := w.action("book", true), w.action("charge", true), w.action("mail", false), w.action("ship", false)
		mail.Idempotent = true
		order := &event{Name: "order", Durable: true, KeepEffects: true, Timeout: 10 * time.Second, On: func(ctx context.Context, r *run, in int) (int, error) {
			if err := chain(ctx, r, "a", true, book); err != nil {
				return 0, err
			}
			if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
				return 0, err
			}
			return in, chain(ctx, r, "b", true, charge, mail, ship)
		}}
		n := start(order, book, charge, mail, ship)
		retry := func() {
			t.Helper()
			must.OK(t, n.RetryRun(ctx, "o"))
			settle()
		}

		w.fail(map[string]error{"ship": distgear.Clean(errDown)})
		raise(t, n, order, "o", 7)
		must.OK(t, n.TellRun(ctx, "o", distgear.Signal{Name: "go"}))
		testkit.Elapse(20 * time.Second) // the run's timeout must begin anew
		must.Equal(t, "the first try", w.calls(), "o/a/book/do o/b/charge/do o/b/mail/do o/b/ship/do o/b/charge/undo")

		// The mail was not undone, so it keeps its key. So does a step that fails with effects.
		w.fail(map[string]error{"ship": errDown})
		retry()
		must.Equal(t, "the second try", w.calls(), "o/b/charge~1/do o/b/mail/do o/b/ship~1/do o/b/charge~1/undo")
		w.fail(map[string]error{"ship": distgear.Clean(errDown)})
		retry()
		must.Equal(t, "the third try", w.calls(), "o/b/charge~2/do o/b/mail/do o/b/ship~1/do o/b/charge~2/undo")
		w.fail(nil)
		retry()
		must.Equal(t, "the fourth try", w.calls(), "o/b/charge~3/do o/b/mail/do o/b/ship~1/do")

		out, err := raise(t, n, order, "o", 7).Wait(ctx)
		must.OK(t, err)
		must.Equal(t, "the result of a repeated raise", out, 7)
		must.Equal(t, "failed runs", search(t, n, record.Query{States: states{record.Failed, record.RolledBack}}), "")
		must.Equal(t, "runs that are ok", search(t, n, record.Query{States: states{record.OK}}), "o")
		wantInvalid(t, n.RetryRun(ctx, "o"), "it is ok")
	})
}

func TestRetryGoesOnInsideAFailedChild(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{failures: map[string]error{"ship": errDown}}
		pack, ship := w.action("pack", false), w.action("ship", false)
		parcel := &event{Name: "parcel", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			return 0, chain(ctx, r, "c", false, pack, ship)
		}}
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			p := distgear.Plan{Name: "p"}
			parcel.Step(&p, distgear.Any(), 0)
			return 0, r.Do(ctx, &p)
		}}
		n := start(order, parcel, pack, ship)

		raise(t, n, order, "o", 0)
		settle()
		w.calls()
		wantInvalid(t, n.RetryRun(t.Context(), "o/p/parcel/do"), "its parent o has ended")

		w.fail(nil)
		sum, _ := repair(t, n, record.Repair{Action: record.RepairRetry, Query: record.Query{States: states{record.Failed}}, Reason: "mended"})
		must.Equal(t, "summary", sum, record.RepairSummary{Matched: 2, Done: 1, Skipped: 1})
		must.Equal(t, "calls", w.calls(), "o/p/parcel/do/c/ship/do")
		must.Equal(t, "state", must.FindRun(t, n, "o").State, record.OK)
	})
}

func TestRetryNeedsForceWhereItMayDoHarm(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		ctx, w := t.Context(), &world{failures: map[string]error{"ship": errDown}}
		ship, mail := w.action("ship", false), w.action("mail", false)
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, apologize int) (int, error) {
			err := chain(ctx, r, "", false, ship)
			if err != nil && apologize == 0 {
				return 0, err
			}
			return 0, errors.Join(err, chain(ctx, r, "", false, mail))
		}}
		n := start(order, ship, mail)

		raise(t, n, order, "went-on", 1)
		raise(t, n, order, "forked", 0)
		raise(t, n, order, "cancelled", 0, distgear.Delay(time.Hour))
		raise(t, n, order, "terminated", 0, distgear.Delay(time.Hour))
		settle()
		w.fail(nil)
		_, err := n.ForkRun(ctx, "forked", "ship", nil)
		must.OK(t, errors.Join(err, n.CancelRun(ctx, "cancelled"), n.TerminateRun(ctx, "terminated", "why")))
		settle()

		for id, why := range map[record.RunID]string{"went-on": "ran plan 2 after", "forked": "a fork", "cancelled": "was cancelled", "terminated": "was terminated"} {
			wantInvalid(t, n.RetryRun(ctx, id), why)
			w.calls()
			repair(t, n, record.Repair{Action: record.RepairRetry, IDs: []record.RunID{id}, Force: true})
			must.Equal(t, string(id), must.FindRun(t, n, id).State, record.OK)
			if calls := w.calls(); id == "went-on" {
				must.Equal(t, "the second mail is another than the apology", calls, "went-on/1/ship/do went-on/2/mail~1/do")
			}
		}
	})
}

func TestARepairCanBeRepeatedAndDoesNothingTwice(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		const many = 400 // more than a repair works on at once
		var calls atomic.Int64
		order := &event{Name: "order", Durable: true, On: func(context.Context, *run, int) (int, error) {
			calls.Add(1)
			return 0, errDown // also after a retry, so the runs match again
		}}
		n := start(order)
		for i := range many {
			raise(t, n, order, fmt.Sprint("o", i), 0)
		}
		settle()

		r := record.Repair{Action: record.RepairRetry, Query: record.Query{States: states{record.Failed}}, Reason: "mended", DryRun: true}
		sum, _ := repair(t, n, r)
		must.Equal(t, "the dry run", sum, record.RepairSummary{Matched: many, Done: many})
		must.Equal(t, "calls after the dry run", calls.Load(), many)

		r.DryRun = false
		ctx, interrupt := context.WithCancel(audit.By(t.Context(), "olga"))
		defer interrupt()
		first, err := n.RepairRuns(ctx, r, func(record.Repaired, record.RepairSummary) { interrupt() })
		if !errors.Is(err, context.Canceled) || first.Done == 0 || first.Done == many {
			t.Fatalf("the interrupted repair: %+v, %v", first, err)
		}
		settle()

		sum, whys := repair(t, n, r)
		if sum.Matched != many || sum.Skipped < first.Done || !strings.Contains(whys, "the same reason") {
			t.Errorf("after %+v: %+v", first, sum)
		}
		must.Equal(t, "calls", calls.Load(), 2*many)
		if journal := must.FindRun(t, n, "o0").Journal; !slices.ContainsFunc(journal, func(e record.Entry) bool { return e.Name == "retry" && e.By == "olga" && e.Text == "mended" }) {
			t.Errorf("the journal lacks the operator: %+v", journal)
		}

		r.Reason = "mended again"
		repair(t, n, r)
		must.Equal(t, "calls after another reason", calls.Load(), 3*many)
	})
}

func TestRepairsOfOpenRuns(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{failures: map[string]error{"ship": distgear.Clean(errDown), "undo charge": distgear.Permanent(errDown)}}
		charge, ship := w.action("charge", true), w.action("ship", false)
		var mended atomic.Bool
		child := &event{Name: "child", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			return 0, testkit.ReceiveSignal(ctx, r, "never", nil)
		}}
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, how int) (int, error) {
			switch {
			case how == 0:
				return 0, chain(ctx, r, "p", true, charge, ship)
			case how == 1 && !mended.Load():
				panic("a bug")
			case how == 1:
				return 0, nil
			}
			p := distgear.Plan{Name: "p"}
			child.Step(&p, distgear.Any(), 0)
			return 0, r.Do(ctx, &p)
		}}
		n := start(order, child, charge, ship)

		for id, how := range map[string]int{"stuck": 0, "by-hand": 0, "parked": 1, "cancel": 2, "terminate": 2} {
			raise(t, n, order, id, how, distgear.Label("case", id))
		}
		testkit.Elapse(10 * time.Second)
		only := func(name string) record.Query { return record.Query{Labels: labels{"case": name}} }

		repair(t, n, record.Repair{Action: record.RepairResolve, How: record.MarkDone, Query: only("by-hand"), Reason: "refunded"})
		mended.Store(true)
		w.fail(nil)
		sum, _ := repair(t, n, record.Repair{Action: record.RepairRetry, Query: record.Query{States: states{record.Stuck, record.Parked}}, Reason: "mended"})
		must.Equal(t, "the retry", sum, record.RepairSummary{Matched: 2, Done: 2})

		for _, action := range []record.RepairAction{record.RepairCancel, record.RepairTerminate} {
			sum, _ = repair(t, n, record.Repair{Action: action, Query: only(string(action)), Reason: "not wanted"})
			must.Equal(t, string(action)+", which leaves the child to its parent", sum, record.RepairSummary{Matched: 2, Done: 1, Skipped: 1})
		}

		for id, want := range map[record.RunID]record.RunState{
			"stuck": record.RolledBack, "by-hand": record.Failed, "parked": record.OK,
			"cancel": record.Cancelled, "cancel/p/child/do": record.Cancelled, "terminate": record.Failed, "terminate/p/child/do": record.Failed,
		} {
			must.Equal(t, string(id), must.FindRun(t, n, id).State, want)
		}
	})
}
