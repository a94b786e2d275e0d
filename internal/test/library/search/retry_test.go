package search_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// alone runs body in fake time, on a node that is alone. It is for tests that do not depend on the hub.
func alone(t *testing.T, body func(t *testing.T, start func(...distgear.Handler) *distgear.Node)) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) { body(t, start.Handling) })
}

// oneChain returns a durable event whose runs have one plan, with Rollback.
func oneChain(name string, actions ...*distgear.Action[int, int]) *event {
	return &event{Name: name, Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		return 0, chain(ctx, r, "p", true, actions...)
	}}
}

func TestRetryDoesNotRepeatAPaymentThatStands(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{failures: map[string]error{"ship": distgear.Clean(errDown)}}
		book, pay, ship := w.action("book", true), w.action("pay", false), w.action("ship", false)
		order := oneChain("order", book, pay, ship)
		n := start(order, book, pay, ship)

		raise(t, n, order, "o", 0)
		settle()
		w.calls()
		w.fail(nil)
		wantInvalid(t, n.RetryRun(t.Context(), "o"), "p/pay", "not Idempotent")

		repair(t, n, record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"o"}, Force: true})
		must.Equal(t, "calls by force", w.calls(), "o/p/book~1/do o/p/pay/do o/p/ship~1/do")
	})
}

// The undo of a child succeeds also if the child has nothing to undo its payment with.
func TestRetryReplacesOnlyAChildOfWhichNothingStands(t *testing.T) {
	for _, c := range []struct {
		name               string
		undo, durable, far bool // far: a grandchild pays
		continues          bool // the child pays in each of two rounds
		refusal            string
	}{
		{name: "an earlier round", undo: true, durable: true, continues: true, refusal: "does not record everything that the child has done"},
		{name: "undone", undo: true, durable: true},
		{name: "undone in a grandchild", undo: true, durable: true, far: true},
		{name: "no undo", durable: true, refusal: "p/pay of its child o/p/child/do was not undone"},
		{name: "no undo in a grandchild", durable: true, far: true, refusal: "o/p/child/do/p/payment/do was not undone"},
		{name: "not durable", refusal: "not durable"},
	} {
		t.Run(c.name, func(t *testing.T) {
			alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
				w := &world{failures: map[string]error{"ship": distgear.Clean(errDown)}}
				pay, ship := w.action("pay", c.undo), w.action("ship", false)
				payment, child := oneChain("payment", pay), oneChain("child", pay)
				if child.Durable = c.durable; c.far {
					child.On = func(ctx context.Context, r *run, _ int) (int, error) {
						p := distgear.Plan{Name: "p", Rollback: true}
						payment.Step(&p, distgear.Any(), 0)
						return 0, r.Do(ctx, &p)
					}
				}
				if eachRound := child.On; c.continues {
					child.On = func(ctx context.Context, r *run, in int) (int, error) {
						if _, err := eachRound(ctx, r, in); err != nil || r.Round() > 0 {
							return 0, err
						}
						return 0, r.Continue(in)
					}
				}
				order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
					p := distgear.Plan{Name: "p", Rollback: true}
					ship.Step(&p, distgear.Any(), 0, child.Step(&p, distgear.Any(), 0))
					return 0, r.Do(ctx, &p)
				}}
				n := start(order, child, payment, pay, ship)

				raise(t, n, order, "o", 0)
				settle()
				w.fail(nil)
				err := n.RetryRun(t.Context(), "o")
				if c.refusal != "" {
					wantInvalid(t, err, c.refusal)
					return
				}

				must.OK(t, err)
				settle()
				must.Equal(t, "the run", must.FindRun(t, n, "o").State, record.OK)
				must.Equal(t, "the new child", must.FindRun(t, n, "o/p/child~1/do").State, record.OK)
			})
		})
	}
}

func TestRetryThatFailsInAnEarlierPlanCanBeRetriedAgain(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{failures: map[string]error{"ship": distgear.Clean(errDown)}}
		charge, mail, ship := w.action("charge", true), w.action("mail", false), w.action("ship", false)
		order := &event{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			for _, a := range []*distgear.Action[int, int]{charge, mail, ship} {
				if err := chain(ctx, r, "", true, a); err != nil {
					return 0, err
				}
			}
			return 0, nil
		}}
		n := start(order, charge, mail, ship)
		raise(t, n, order, "o", 0)
		settle()

		w.fail(map[string]error{"charge": distgear.Clean(errDown)})
		must.OK(t, n.RetryRun(t.Context(), "o"))
		settle()
		must.Equal(t, "the second try has ended", must.FindRun(t, n, "o").State.Final(), true)

		w.calls()
		w.fail(nil)
		must.OK(t, n.RetryRun(t.Context(), "o"))
		settle()
		must.Equal(t, "the third try", w.calls(), "o/1/charge~2/do o/3/ship~1/do")
		must.Equal(t, "state", must.FindRun(t, n, "o").State, record.OK)
	})
}

func TestRetryRepeatsAllPlansThatTheRunHasRolledBack(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{failures: map[string]error{"ship": distgear.Clean(errDown)}}
		charge, mail, ship := w.action("charge", true), w.action("mail", false), w.action("ship", false)
		order := &event{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			for _, a := range []*distgear.Action[int, int]{charge, mail, ship} {
				if err := chain(ctx, r, "", true, a); err != nil {
					return 0, err
				}
			}
			return 0, nil
		}}
		n := start(order, charge, mail, ship)

		raise(t, n, order, "o", 0)
		settle()
		must.Equal(t, "the first try", w.calls(), "o/1/charge/do o/2/mail/do o/3/ship/do o/1/charge/undo")
		w.fail(nil)
		must.OK(t, n.RetryRun(t.Context(), "o"))
		settle()
		must.Equal(t, "the second try", w.calls(), "o/1/charge~1/do o/3/ship~1/do")
		must.Equal(t, "state", must.FindRun(t, n, "o").State, record.OK)
	})
}

// A failed run is kept for weeks, so a deploy may change its handler before an operator retries it.
func TestRetryParksARunWhosePlansHaveChanged(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{failures: map[string]error{"ship": errDown}}
		charge, pay, ship := w.action("charge", false), w.action("pay", false), w.action("ship", false)
		var renamed atomic.Bool
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			if renamed.Load() {
				return 0, chain(ctx, r, "p", false, pay, ship)
			}
			return 0, chain(ctx, r, "p", false, charge, ship)
		}}
		n := start(order, charge, pay, ship)

		raise(t, n, order, "o", 0)
		settle()
		w.calls()
		renamed.Store(true)
		r := record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"o"}, Reason: "mended"}
		repair(t, n, r)
		repair(t, n, r)
		must.Equal(t, "state", must.FindRun(t, n, "o").State, record.Parked)
		must.Equal(t, "calls", w.calls(), "")
	})
}

// The first call lets each run go on, to a state in which the same repair would mean something else.
func TestARepeatedRepairDoesNotDecideWhatCameAfterIt(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		never := distgear.Permanent(errDown)
		w := &world{failures: map[string]error{"ship": distgear.Clean(errDown), "undo book": never, "undo charge": never}}
		charge, book, ship := w.action("charge", true), w.action("book", true), w.action("ship", false)
		order := oneChain("order", charge, book, ship)
		n := start(order, charge, book, ship)
		raise(t, n, order, "o", 0)
		settle()

		twice := func(r record.Repair, want record.RunState) {
			t.Helper()
			r.All, r.Reason = true, "the outage"
			sum, _ := repair(t, n, r)
			must.Equal(t, "the first call", sum, record.RepairSummary{Matched: 1, Done: 1})
			sum, _ = repair(t, n, r)
			must.Equal(t, "the second call", sum, record.RepairSummary{Matched: 1, Skipped: 1})
			must.Equal(t, "state", must.FindRun(t, n, "o").State, want)
		}
		twice(record.Repair{Action: record.RepairResolve, How: record.MarkDone}, record.Stuck) // the undo of the charge still fails
		w.fail(nil)
		twice(record.Repair{Action: record.RepairRetry}, record.Failed)
	})
}

func TestRetrySetsTheLabelsAgain(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{failures: map[string]error{"ship": errDown}}
		ship := w.action("ship", false)
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			err := errors.Join(r.Label("health", "good"), chain(ctx, r, "p", false, ship))
			if err != nil {
				err = errors.Join(err, r.Label("health", "bad"))
			}
			return 0, err
		}}
		n := start(order, ship)

		raise(t, n, order, "o", 0)
		settle()
		w.fail(nil)
		must.OK(t, n.RetryRun(t.Context(), "o"))
		settle()
		must.Equal(t, "healthy runs", search(t, n, record.Query{Labels: labels{"health": "good"}, States: states{record.OK}}), "o")
	})
}

func TestRetryOfALaterRound(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{}
		charge, ship := w.action("charge", true), w.action("ship", false)
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, month int) (int, error) {
			if err := errors.Join(chain(ctx, r, "p", true, charge, ship), r.Label("month", fmt.Sprint(month))); err != nil || month == 3 {
				return month, err
			}
			if err := r.Sleep(ctx, 5*time.Second); err != nil {
				return 0, err
			}
			return 0, r.Continue(month + 1)
		}}
		n := start(order, charge, ship)

		raise(t, n, order, "o", 1)
		settle()
		w.calls()
		w.fail(map[string]error{"ship": distgear.Clean(errDown)})
		settle()
		must.Equal(t, "the second round", w.calls(), "o/@1/p/charge/do o/@1/p/ship/do o/@1/p/charge/undo")

		w.fail(nil)
		must.OK(t, n.RetryRun(t.Context(), "o"))
		testkit.Elapse(10 * time.Second)
		must.Equal(t, "its retry, and the third", w.calls(), "o/@1/p/charge~1/do o/@1/p/ship~1/do o/@2/p/charge/do o/@2/p/ship/do")
		must.Equal(t, "runs that are ok", search(t, n, record.Query{Labels: labels{"month": "3"}, States: states{record.OK}}), "o")
	})
}

// Each run has a child of its own event, which must not wait for the place that its parent has.
func TestRetriedRunsKeepToTheLimits(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		var mended atomic.Bool
		var running atomic.Int64
		ship := &distgear.Action[int, int]{Name: "ship", Do: func(context.Context, int) (int, error) {
			defer running.Add(-1)
			if running.Add(1) > 1 {
				t.Error("two runs ship at once")
			}
			if testkit.Elapse(100 * time.Millisecond); !mended.Load() {
				return 0, errDown
			}
			return 0, nil
		}}
		order := &event{Name: "order", Durable: true, Limits: distgear.Limits{Concurrency: 1}}
		order.On = func(ctx context.Context, r *run, depth int) (int, error) {
			if depth == 0 {
				return 0, chain(ctx, r, "p", false, ship)
			}
			p := distgear.Plan{Name: "p"}
			order.Step(&p, distgear.Any(), depth-1).Key("inner")
			return 0, r.Do(ctx, &p)
		}
		n := start(order, ship)

		ids := []record.RunID{"a", "b", "c", "d"}
		for _, id := range ids {
			raise(t, n, order, string(id), 1, distgear.Key("tenant-"+string(id)))
		}
		settle()
		mended.Store(true)
		repair(t, n, record.Repair{Action: record.RepairRetry, IDs: ids})
		for _, id := range ids {
			must.Equal(t, string(id), must.FindRun(t, n, id).State, record.OK)
		}
	})
}

func TestADryRunNamesTheStepsThatWouldRepeat(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		w := &world{}
		charge, mail, text := w.action("charge", true), w.action("mail", false), w.action("text", false)
		ship := &distgear.Action[int, int]{Name: "ship", Do: func(context.Context, int) (int, error) { return 0, errors.New("no van") }}
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			return 0, chain(ctx, r, "p", true, charge, mail, text, ship)
		}}
		n := start(order, charge, mail, text, ship)
		raise(t, n, order, "o", 0)
		settle()
		w.calls()

		for _, force := range []bool{false, true} {
			sum, why := repair(t, n, record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"o"}, DryRun: true, Force: force})
			if (sum.Done == 1) != force || !strings.Contains(why, "p/mail is done") || !strings.Contains(why, "p/text is done") || strings.Contains(why, "force") == force {
				t.Errorf("force %t: %+v: %s", force, sum, why)
			}
		}
		must.Equal(t, "calls", w.calls(), "")
	})
}

func TestTheTimelineOfARetryShowsNoAdoption(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		ship := &distgear.Action[int, int]{Name: "ship", Do: func(context.Context, int) (int, error) { return 0, errors.New("no van") }}
		order := oneChain("order", ship)
		n := start(order, ship)
		raise(t, n, order, "o", 0)
		settle()

		sum, _ := repair(t, n, record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"o"}})
		must.Equal(t, "retried runs", sum.Done, 1)
		for _, e := range must.FindRun(t, n, "o").Journal {
			if e.What == record.Adopted {
				t.Errorf("the timeline has %+v", e)
			}
		}
	})
}
