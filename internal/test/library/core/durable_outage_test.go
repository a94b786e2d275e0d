package core_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

// aloneWith starts a process that is alone. In a bubble its weeks take no time.
func aloneWith(t *testing.T, handlers ...distgear.Handler) *distgear.Node {
	return geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return handlers }}).Here()
}

// outage is a service that can be down.
type outage struct {
	down           atomic.Bool
	failed, served atomic.Int64
}

func (o *outage) call() error {
	if o.down.Load() {
		o.failed.Add(1)
		return distgear.Clean(errors.New("503: " + strings.Repeat("a long page of HTML ", 200)))
	}
	o.served.Add(1)
	return nil
}

// refundedOrder returns an order that pays, fails and so refunds at a service, with all its handlers.
func refundedOrder(bank *outage) (*distgear.Event[int, int], []distgear.Handler) {
	pay := counting("pay", new(atomic.Int64))
	pay.Undo = func(context.Context, distgear.Did[int, int]) error { return bank.call() }
	ship := &distgear.Action[int, int]{Name: "ship", Do: func(context.Context, int) (int, error) { return 0, distgear.Clean(errors.New("out of stock")) }}
	order := &distgear.Event[int, int]{Name: "order", Durable: true, Timeout: time.Minute, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		p := distgear.Plan{Rollback: true}
		ship.Step(&p, distgear.Any(), in, pay.Step(&p, distgear.Any(), in))
		return in, r.Do(ctx, &p)
	}}
	return order, []distgear.Handler{pay, ship, order}
}

// The run is also cancelled and past its timeout, neither of which may keep waking it.
func TestOutage_AStuckUndoGoesOnTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var bank outage
		bank.down.Store(true)
		order, handlers := refundedOrder(&bank)
		var calls atomic.Int64
		on := order.On
		order.On = func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			calls.Add(1)
			return on(ctx, r, in)
		}

		n := aloneWith(t, handlers...)
		run := mustRaise(t, n, order, 0)
		testkit.Elapse(time.Second)
		if err := n.CancelRun(t.Context(), run.ID()); err != nil {
			t.Fatal(err)
		}

		testkit.Elapse(24 * time.Hour)
		rec := recordOf(t, n, run.ID())
		if failed := bank.failed.Load(); rec.State != record.Stuck || failed < 140 || failed > 180 || calls.Load() > failed+5 {
			t.Errorf("after a day the run is %s; %d refunds have failed, in %d calls of the handler", rec.State, failed, calls.Load())
		}
		for listed, err := range n.SearchRuns(t.Context(), record.Query{}) {
			if listed.State != record.Stuck || err != nil {
				t.Errorf("the list has it as %s, %v", listed.State, err)
			}
		}

		bank.down.Store(false)
		testkit.Elapse(10 * time.Minute)
		if rec := recordOf(t, n, run.ID()); !rec.State.Final() || rec.Plans[0].Steps[0].State != "undone" || bank.served.Load() != 1 {
			t.Errorf("after the outage the run is %s, with %d refunds: %+v", rec.State, bank.served.Load(), rec.Plans[0].Steps[0].State)
		}
	})
}

func TestOutage_AnOperatorEndsTheTrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var bank outage
		bank.down.Store(true)
		order, handlers := refundedOrder(&bank)
		n := aloneWith(t, handlers...)
		run := mustRaise(t, n, order, 0)

		testkit.Elapse(time.Hour)
		before := bank.failed.Load()
		if err := n.ResolveUndo(t.Context(), run.ID(), "pay", record.MarkDone, "refunded by hand"); err != nil {
			t.Fatal(err)
		}
		_, _ = resultOf(t, run)
		testkit.Elapse(time.Hour)
		if rec := recordOf(t, n, run.ID()); rec.State != record.Failed || bank.failed.Load() != before {
			t.Errorf("the run is %s; %d refunds were tried since", rec.State, bank.failed.Load()-before)
		}
	})
}

func TestOutage_AStepAfterThePivotGoesOnTrying(t *testing.T) {
	for _, durable := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var post outage
			post.down.Store(true)
			pay := counting("pay", new(atomic.Int64))
			ship := &distgear.Action[int, int]{Name: "ship", Do: func(_ context.Context, in int) (int, error) { return in, post.call() }}
			order := &distgear.Event[int, int]{Name: "order", Durable: durable, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
				p := distgear.Plan{Rollback: true}
				ship.Step(&p, distgear.Any(), in, pay.Step(&p, distgear.Any(), in).Pivot())
				return in, r.Do(ctx, &p)
			}}

			n := aloneWith(t, pay, ship, order)
			run := mustRaise(t, n, order, 7)
			testkit.Elapse(5 * time.Hour)
			if rec := recordOf(t, n, run.ID()); rec.State != record.Stuck {
				t.Errorf("durable %v: the run is %s", durable, rec.State)
			}

			post.down.Store(false)
			testkit.Elapse(10 * time.Minute)
			if wantResult(t, run, 7); post.served.Load() != 1 {
				t.Errorf("durable %v: shipped %d times", durable, post.served.Load())
			}
		})
	}
}

// The errors alone are 8 MB. Each attempt counts all the same, whichever owner has made it.
func TestOutage_ManyRetriesDoNotFillTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const retries = 2000
		var partner outage
		partner.down.Store(true)
		post := &distgear.Action[int, int]{Name: "post", Retries: retries, Do: func(context.Context, int) (int, error) { return 0, partner.call() }}
		deliver := oneStep("deliver", post, distgear.Any())

		n := aloneWith(t, post, deliver)
		run := mustRaise(t, n, deliver, 0)
		testkit.Elapse(retries * 5 * time.Second)

		rec := recordOf(t, n, run.ID())
		step := rec.Plans[0].Steps[0]
		if rec.State != record.Failed || partner.failed.Load() != retries+1 || step.Attempt != retries+1 || len(step.Attempts) > 20 {
			t.Errorf("the run is %s after %d calls; its record counts %d, and keeps %d", rec.State, partner.failed.Load(), step.Attempt, len(step.Attempts))
		}
		if !slices.ContainsFunc(rec.Journal, func(e record.Entry) bool { return e.What == record.Omitted }) {
			t.Error("the timeline does not say that attempts are left out")
		}
	})
}

func TestOutage_SchedulesCatchUpAsTheySay(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var runs [3]atomic.Int64
		tidy := &distgear.Event[int, int]{Name: "tidy", Durable: true, On: func(_ context.Context, _ *distgear.Run, which int) (int, error) {
			runs[which].Add(1)
			return 0, nil
		}}

		for i, missed := range []schedule.Missed{schedule.CatchUp, schedule.LeaveOut, schedule.CatchUpAll} {
			if err := schedule.EveryWith(t.Context(), f.hub, "tidy-"+string(rune('a'+i)), "@every 30s", tidy, i, schedule.Config{Missed: missed}); err != nil {
				t.Fatal(err)
			}
		}
		testkit.Elapse(4*time.Minute + 10*time.Second)
		f.start(tidy)
		testkit.Elapse(5 * time.Second)

		if got := [3]int64{runs[0].Load(), runs[1].Load(), runs[2].Load()}; got != [3]int64{1, 0, 8} {
			t.Errorf("runs for eight missed times with CatchUp, Skip and CatchUpAll: %v", got)
		}
	})
}
