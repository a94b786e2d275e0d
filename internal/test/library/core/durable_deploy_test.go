package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// fleet is a hub in a bubble, whose programs come and go.
type fleet struct {
	t       *testing.T
	network *testcluster.Network
	hub     *distgear.Node // handles nothing
}

func inFleet(t *testing.T, body func(t *testing.T, f *fleet)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		body(t, &fleet{t, network, network.New(geartest.Nodes{Count: 1}).Here()})
	})
}

// start starts a program, and returns when all others know it.
func (f *fleet) start(handlers ...distgear.Handler) *distgear.Node {
	n := f.network.Join(distgear.Config{Hub: f.hub.HubURL(), Handlers: handlers, Logger: slog.New(slog.DiscardHandler)})
	testkit.Elapse(100 * time.Millisecond)
	return n
}

// stop stops a program as a deploy does, which gives it a second.
func (f *fleet) stop(n *distgear.Node) {
	ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
	defer cancel()
	_ = n.Leave(ctx) // an error only says that it has cancelled something
}

// oneStep returns a durable event whose plan is one step of an action.
func oneStep(name string, action *distgear.Action[int, int], on distgear.Target) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: name, Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		var p distgear.Plan
		step := action.Step(&p, on, in)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return step.Result()
	}}
}

// asChild returns a durable event whose plan is one child.
func asChild(name string, child *distgear.Event[int, int]) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: name, Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		p := distgear.Plan{Rollback: true}
		step := child.Step(&p, distgear.Any(), in)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return step.Result()
	}}
}

// counting returns an action that counts its calls, and returns its input.
func counting(name string, calls *atomic.Int64) *distgear.Action[int, int] {
	return &distgear.Action[int, int]{Name: name, Do: func(_ context.Context, in int) (int, error) {
		calls.Add(1)
		return in, nil
	}}
}

func mustRaise(t *testing.T, n *distgear.Node, e *distgear.Event[int, int], in int, opts ...distgear.RaiseOption) *distgear.Future[int] {
	t.Helper()
	run, err := e.Raise(t.Context(), n, in, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// resultOf waits for a run's end.
func resultOf(t *testing.T, run *distgear.Future[int]) (int, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Patience)
	defer cancel()

	out, err := run.Wait(ctx)
	if ctx.Err() != nil {
		t.Fatalf("run %s does not end", run.ID())
	}
	return out, err
}

func wantResult(t *testing.T, run *distgear.Future[int], want int) {
	t.Helper()
	if out, err := resultOf(t, run); out != want || err != nil {
		t.Fatalf("run %s: %d, %v; want %d", run.ID(), out, err, want)
	}
}

func recordOf(t *testing.T, n *distgear.Node, id record.RunID) record.Run {
	t.Helper()
	rec, err := n.FindRun(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	return rec
}

// The owner starts after the last worker has left, so only the hub knows the action.
func TestDeploy_AStepWaitsForItsWorker(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var mails atomic.Int64
		mail := counting("mail", &mails)
		remind := oneStep("remind", mail, distgear.Any())
		f.stop(f.start(mail))
		f.start(remind)

		run := mustRaise(t, f.hub, remind, 7)
		testkit.Elapse(2 * time.Minute)
		if rec := recordOf(t, f.hub, run.ID()); rec.State != record.Waiting || rec.Node != "" || fmt.Sprint(rec.Needs) != "[mail]" {
			t.Errorf("without a worker the run is %s on %q, and needs %v", rec.State, rec.Node, rec.Needs)
		}

		f.start(mail)
		wantResult(t, run, 7)
		if step := recordOf(t, f.hub, run.ID()).Plans[0].Steps[0]; step.Attempt != 1 || mails.Load() != 1 {
			t.Errorf("%d attempts, %d mails", step.Attempt, mails.Load())
		}
	})
}

func TestDeploy_WhichStepsDoNotWait(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var calls atomic.Int64
		mail, bounded := counting("mail", &calls), counting("bounded", &calls)
		bounded.QueueTimeout = 40 * time.Second
		worker := f.start(mail, bounded)
		f.stop(worker)

		computed := &distgear.Event[int, int]{Name: "computed", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			var p distgear.Plan
			bounded.StepFunc(&p, distgear.Any(), func() (int, error) { return in, nil })
			return in, r.Do(ctx, &p)
		}}

		for _, c := range []struct {
			event       *distgear.Event[int, int]
			least, most time.Duration
			want        error
		}{
			{oneStep("queue", bounded, distgear.Any()), 40 * time.Second, 42 * time.Second, distgear.ErrQueueTimeout},
			{computed, 40 * time.Second, 42 * time.Second, distgear.ErrQueueTimeout},
			{oneStep("named", mail, distgear.On(worker.Name())), 5 * time.Second, 7 * time.Second, distgear.ErrNoNode},
			{oneStep("mistyped", counting("meil", &calls), distgear.Any()), 0, time.Second, distgear.ErrNoNode},
		} {
			f.start(c.event)
			began := time.Now()
			_, err := resultOf(t, mustRaise(t, f.hub, c.event, 0))
			if took := time.Since(began); !errors.Is(err, c.want) || took < c.least || took > c.most {
				t.Errorf("%s: after %v: %v", c.event.Name, took, err)
			}
		}
	})
}

// One step waits for its worker when another fails, at any moment between two of its tries.
func TestDeploy_ARollbackWaitsForNoWorker(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		mail := counting("mail", new(atomic.Int64))
		charge := &distgear.Action[int, int]{Name: "charge", Do: func(_ context.Context, tenths int) (int, error) {
			testkit.Elapse(10*time.Second + time.Duration(tenths)*100*time.Millisecond)
			return 0, distgear.Permanent(errors.New("declined"))
		}}
		order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			p := distgear.Plan{Rollback: true}
			mail.Step(&p, distgear.Any(), in)
			charge.Step(&p, distgear.Any(), in)
			return in, r.Do(ctx, &p)
		}}
		f.stop(f.start(mail))
		f.start(order, charge)

		for tenths := 0; tenths < 20; tenths += 4 {
			run := mustRaise(t, f.hub, order, tenths)
			testkit.Elapse(20 * time.Second)
			if rec := recordOf(t, f.hub, run.ID()); !rec.State.Final() {
				t.Errorf("%d: the order is %s, and needs %v", tenths, rec.State, rec.Needs)
			}
		}
	})
}

func TestDeploy_ReplayNeedsNoWorker(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var mails atomic.Int64
		mail := counting("mail", &mails)
		send := oneStep("", mail, distgear.Any()).On
		remind := &distgear.Event[int, int]{Name: "remind", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			out, err := send(ctx, r, in)
			if err != nil {
				return 0, err
			}
			return out, r.Sleep(ctx, 20*time.Second)
		}}

		worker, owner := f.start(mail), f.start(remind)
		run := mustRaise(t, f.hub, remind, 7)
		testkit.Elapse(5 * time.Second)
		f.stop(worker)
		f.stop(owner)
		f.start(remind)
		wantResult(t, run, 7)
	})
}

func TestDeploy_AnOrderlyStopIsNoLoss(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		const deploys = 10
		var attempts atomic.Int64
		export := &distgear.Action[int, int]{Name: "export", Idempotent: true, Timeout: time.Hour, Do: func(ctx context.Context, in int) (int, error) {
			switch n := attempts.Add(1); {
			case n > deploys:
				return in, nil
			case n%2 == 0: // it is slow to notice
				<-ctx.Done()
				testkit.Elapse(5 * time.Second)
			}
			<-ctx.Done()
			return 0, ctx.Err()
		}}
		report := oneStep("report", export, distgear.Any())

		f.start(report)
		worker := f.start(export)
		run := mustRaise(t, f.hub, report, 7)
		for n := range int64(deploys) {
			testkit.Eventually(t, "the step runs", func() bool { return attempts.Load() > n })
			f.stop(worker)
			worker = f.start(export)
		}
		wantResult(t, run, 7)
	})
}

// The only program stops while a step runs that must not be repeated. Its outcome has to reach an owner that
// starts when the program is gone.
func TestDeploy_AnOutcomeOutlivesItsNode(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var charges atomic.Int64
		charge := &distgear.Action[int, int]{Name: "charge", Do: func(_ context.Context, in int) (int, error) {
			charges.Add(1)
			testkit.Elapse(500 * time.Millisecond)
			return in, nil
		}}
		order := oneStep("order", charge, distgear.Any())

		old := f.start(charge, order)
		run := mustRaise(t, f.hub, order, 7)
		testkit.Eventually(t, "the step runs", func() bool { return charges.Load() > 0 })
		f.stop(old)
		f.start(charge, order)

		if wantResult(t, run, 7); charges.Load() != 1 {
			t.Errorf("%d charges", charges.Load())
		}
	})
}

// The owner has journaled an attempt, and both programs stop before it is sent. The step has not run, and the
// next owner must not take its outcome for unknown.
func TestDeploy_AnUnsentAttemptNeverRan(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var charges atomic.Int64
		charge := counting("charge", &charges)
		called := make(chan struct{}, 2) // by both owners
		order := oneStep("order", charge, distgear.Any())
		on := order.On
		order.On = func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			called <- struct{}{}
			return on(ctx, r, in)
		}

		worker := f.start(charge)
		owner := f.network.Join(distgear.Config{Name: "owner", Hub: f.hub.HubURL(), Handlers: []distgear.Handler{order}})
		f.network.Delay("owner", 100*time.Millisecond)
		run := mustRaise(t, f.hub, order, 7)
		testkit.Receive(t, "the handler is called", called)
		testkit.Elapse(10 * time.Millisecond)

		stopped := make(chan struct{})
		go func() { f.stop(owner); close(stopped) }()
		f.stop(worker)
		testkit.Receive(t, "the owner has left", stopped)
		if step := recordOf(t, f.hub, run.ID()).Plans[0].Steps[0]; len(step.Attempts) != 1 || charges.Load() != 0 {
			t.Fatalf("the situation is another: %+v, %d charges", step, charges.Load())
		}

		f.start(charge, order)
		if wantResult(t, run, 7); charges.Load() != 1 {
			t.Errorf("%d charges", charges.Load())
		}
	})
}

func TestDeploy_LeaveDoesNotWaitForAChild(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		asked := make(chan record.RunID, 10) // by each owner
		review := &distgear.Event[int, int]{Name: "review", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			asked <- r.ID()
			_, err := r.Approve(ctx, "manager")
			return in, err
		}}
		order := asChild("order", review)

		old := f.start(review, order)
		run := mustRaise(t, f.hub, order, 7)
		child, began := testkit.Receive(t, "the child waits", asked), time.Now()
		if err := old.Leave(t.Context()); err != nil || time.Since(began) > 500*time.Millisecond {
			t.Errorf("Leave after %v: %v", time.Since(began), err)
		}

		f.start(review, order)
		testkit.Elapse(5 * time.Second)
		if rec := recordOf(t, f.hub, run.ID()); rec.State != record.Waiting || rec.Node != "" {
			t.Errorf("the parent is %s on %q", rec.State, rec.Node)
		}
		if err := f.hub.ApproveRun(t.Context(), child, "manager", record.Approval{Approved: true}); err != nil {
			t.Fatal(err)
		}
		wantResult(t, run, 7)
	})
}
