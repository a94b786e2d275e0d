package search_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

type handler = func(ctx context.Context, r *run) error

// A shop is a world with the actions of an order, whose handler a test replaces.
type shop struct {
	world
	charge, chargeCard, mail *distgear.Action[int, int]
	handler                  atomic.Pointer[handler]
}

func newShop() *shop {
	s := &shop{}
	s.charge, s.chargeCard, s.mail = s.action("charge", false), s.action("charge-card", false), s.action("mail", false)
	return s
}

// park has the run "o" wait after the handler before, and resumes it with the handler after, which must park it.
func (s *shop) park(t *testing.T, start func(...distgear.Handler) *distgear.Node, before, after handler) *distgear.Node {
	t.Helper()
	order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		if err := (*s.handler.Load())(ctx, r); err != nil {
			return 0, err
		}
		return 0, testkit.ReceiveSignal(ctx, r, "delivered", nil)
	}}
	s.handler.Store(&before)
	n := start(order, s.charge, s.chargeCard, s.mail)
	raise(t, n, order, "o", 0)
	settle()
	s.calls()

	s.handler.Store(&after)
	must.OK(t, n.TellRun(t.Context(), "o", distgear.Signal{Name: "delivered"}))
	for range 4 { // each node has its turn
		settle()
	}
	must.Equal(t, "the state after the deploy", must.FindRun(t, n, "o").State, record.Parked)
	return n
}

func calling(a *distgear.Action[int, int], in int) handler {
	return func(ctx context.Context, r *run) error {
		_, err := a.Run(ctx, r, distgear.Any(), in)
		return err
	}
}

func planning(actions ...*distgear.Action[int, int]) handler {
	return func(ctx context.Context, r *run) error { return chain(ctx, r, "p", false, actions...) }
}

var retryOfParked = record.Repair{Action: record.RepairRetry, Query: record.Query{States: states{record.Parked}}, Reason: "after the deploy"}

func TestRetryOfAParkedRunNeedsForceToRepeatAStep(t *testing.T) {
	for name, handlers := range map[string]func(s *shop) (before, after handler, step string){
		"renamed call": func(s *shop) (handler, handler, string) {
			return calling(s.charge, 1), calling(s.chargeCard, 1), "1/charge"
		},
		"renamed step": func(s *shop) (handler, handler, string) {
			return planning(s.charge, s.mail), planning(s.mail, s.chargeCard), "p/charge"
		},
		"other input": func(s *shop) (handler, handler, string) {
			return calling(s.charge, 1), calling(s.charge, 2), "1/charge"
		},
		"moved step": func(s *shop) (handler, handler, string) {
			return func(ctx context.Context, r *run) error {
				if err := planning(s.mail)(ctx, r); err != nil {
					return err
				}
				return chain(ctx, r, "q", false, s.charge)
			}, planning(s.mail, s.charge), "q/charge"
		},
	} {
		t.Run(name, func(t *testing.T) {
			alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
				s := newShop()
				before, after, step := handlers(s)
				n := s.park(t, start, before, after)

				for _, dryRun := range []bool{true, false} {
					r := retryOfParked
					r.DryRun = dryRun
					if sum, why := repair(t, n, r); sum.Skipped != 1 || !strings.Contains(why, "step "+step+" is done") {
						t.Errorf("dry run %t: %+v: %s", dryRun, sum, why)
					}
				}

				forced := retryOfParked
				forced.DryRun, forced.Force = true, true
				if sum, why := repair(t, n, forced); sum.Done != 1 || !strings.Contains(why, "step "+step+" is done") {
					t.Errorf("forced dry run: %+v: %s", sum, why)
				}
				must.Equal(t, "calls", s.calls(), "")
			})
		})
	}
}

// The run is parked for a panic, so only its next owner sees that the release which mends it has renamed the action.
func TestRetryOfAParkedRunIsCheckedByItsNextOwner(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		s := newShop()
		n := s.park(t, start, calling(s.charge, 1), func(context.Context, *run) error { panic("a bug") })
		renamed := calling(s.chargeCard, 1)
		s.handler.Store(&renamed)

		_, _ = n.RepairRuns(t.Context(), retryOfParked, nil) // it fails if it sees the run parked again in time
		for range 4 {
			settle()
		}
		rec := must.FindRun(t, n, "o")
		if rec.State != record.Parked || !strings.Contains(rec.Error, "step 1/charge is done") {
			t.Errorf("the run is %s: %s", rec.State, rec.Error)
		}
		must.Equal(t, "calls", s.calls(), "")

		forced := retryOfParked
		forced.Force = true
		repair(t, n, forced)
		must.Equal(t, "calls by force", s.calls(), "o/2/charge-card/do")
	})
}

func TestRetryOfAParkedRunAdoptsANewLastStep(t *testing.T) {
	everywhere(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		s := newShop()
		n := s.park(t, start, planning(s.charge), planning(s.charge, s.mail))

		sum, _ := repair(t, n, retryOfParked)
		must.Equal(t, "the retry", sum, record.RepairSummary{Matched: 1, Done: 1})
		must.Equal(t, "calls", s.calls(), "o/p/mail/do")
		must.Equal(t, "the state", must.FindRun(t, n, "o").State, record.OK)
	})
}

func TestADryRunWarnsThatARunWouldBeParkedAgain(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		s := newShop()
		n := s.park(t, start, calling(s.charge, 1), func(context.Context, *run) error { return errors.New("closed") })

		r := retryOfParked
		r.DryRun = true
		if _, why := repair(t, n, r); !strings.Contains(why, "parked again") {
			t.Errorf("the dry run says %q", why)
		}

		_ = n.AdoptRun(t.Context(), "o") // it fails if it sees the run parked again in time
		settle()
		must.Equal(t, "the state after an adoption", must.FindRun(t, n, "o").State, record.Parked)
	})
}

// A parent would not take the result of its child's fork.
func TestAParkedChildIsNotAdvisedToFork(t *testing.T) {
	alone(t, func(t *testing.T, start func(...distgear.Handler) *distgear.Node) {
		var amount atomic.Int64
		charge := newShop().charge
		pay := &event{Name: "pay", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			if err := calling(charge, int(amount.Load()))(ctx, r); err != nil {
				return 0, err
			}
			return 0, r.Sleep(ctx, time.Hour)
		}}
		order := &event{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			var p distgear.Plan
			pay.Step(&p, distgear.Any(), 0)
			return 0, r.Do(ctx, &p)
		}}
		n := start(order, pay, charge)
		raise(t, n, order, "o", 0)
		testkit.Elapse(time.Minute)
		amount.Store(1)
		testkit.Elapse(2 * time.Hour)

		if rec := must.FindRun(t, n, "o/1/pay/do"); rec.State != record.Parked || strings.Contains(rec.Error, "fork") {
			t.Errorf("the child is %s: %s", rec.State, rec.Error)
		}
	})
}
