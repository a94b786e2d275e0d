package situations

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/crash"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

// This file has the advice of docs/library/coming-from.md under suspensions, deaths and retries.

// startTimer runs an action after d, unless stop is called first. stop waits for the timer's goroutine.
func startTimer(ctx context.Context, r *distgear.Run, d time.Duration, a *distgear.Action[string, string], in string) (stop func()) {
	waiting, cancel := context.WithCancel(ctx)
	var timer sync.WaitGroup
	timer.Go(func() {
		if r.Sleep(waiting, d) == nil {
			_, _ = a.Run(ctx, r, distgear.Any(), in) // the run does not depend on it
		}
	})
	return func() {
		cancel()
		timer.Wait()
	}
}

// While the handler is between two calls, the timer is its only wait. A run that was suspended then would not wake for
// its next message.
func TestTimerBesideReceive_MissesNoMessage(t *testing.T) {
	var w world
	remind := w.action("remind")
	e := &distgear.Event[string, string]{Name: "chat", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		defer startTimer(ctx, r, 24*time.Hour, remind, in)()
		for {
			m, err := r.Receive(ctx, "say", "bye")
			if err != nil || m.Name == "bye" {
				return in, err
			}
			_ = work(ctx, 400*time.Millisecond)
		}
	}}

	// One message ends a wait that has nearly lasted a second, and several are pending or replayed for longer than that.
	for _, messages := range []int{1, 5} {
		inBubble(t, func(t *testing.T, n *distgear.Node) {
			f := must.Raise(t, n, e, "x")
			time.Sleep(900 * time.Millisecond)
			for range messages {
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "say"}))
			}
			time.Sleep(time.Hour)
			must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "bye"}))
			wantResult(t, f, "x")
			w.want(t)
		}, remind, e)
	}
}

func TestTimerBesideASleep_DoesNotProlongIt(t *testing.T) {
	var w world
	remind := w.action("remind")
	e := &distgear.Event[string, string]{Name: "nap", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		defer startTimer(ctx, r, 24*time.Hour, remind, in)()
		if err := r.Sleep(ctx, 900*time.Millisecond); err != nil {
			return "", err
		}
		_ = work(ctx, 400*time.Millisecond)
		return in, nil
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, e, "x"), "x")
		w.want(t)
	}, remind, e)
}

// Each step of a loop has a timer of the same length, and waits for its next attempt on no node.
func TestTimerBesideAStep_InALoop(t *testing.T) {
	crash.Everywhere(t, func(t *testing.T) crash.Case[string, string] {
		var w world
		apologise := w.action("apologise")
		stewed := sync.OnceValue(func() time.Time { return time.Now().Add(time.Hour) })
		cook := &distgear.Action[string, string]{Name: "cook", Idempotent: true, Do: func(_ context.Context, dish string) (string, error) {
			if dish == "stew" && time.Until(stewed()) > 0 {
				return "", distgear.Snooze(time.Hour)
			}
			return dish, nil
		}}
		e := &distgear.Event[string, string]{Name: "menu", Durable: true, KeepEffects: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			for _, dish := range []string{"salad", "stew", "fruit"} {
				stop := startTimer(ctx, r, 20*time.Minute, apologise, dish)
				_, err := cook.Run(ctx, r, distgear.Any(), dish)
				if stop(); err != nil {
					return "", err
				}
			}
			return in, r.Sleep(ctx, 20*time.Minute)
		}}

		return crash.Case[string, string]{Event: e, Input: "x", Steps: []distgear.Handler{cook, apologise}, Check: func(end crash.End[string]) {
			must.OK(t, end.Err)
			w.want(t, "apologise stew")
		}}
	})
}

// The handler has stopped its timer in time. A retry comes when the timer's first time is long past.
func TestTimerBesideAStep_BeginsAnewInARetry(t *testing.T) {
	for _, c := range []struct {
		name      string
		stepFails bool
		takes     time.Duration // in the retry
		effects   []string
	}{
		{"the handler has failed", false, 0, nil},
		{"the step has failed", true, time.Minute, nil},
		{"the step has failed, and is slow now", true, time.Hour, []string{"apologise x"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w world
			apologise := w.action("apologise")
			failure, takes := errGivenUp, time.Minute
			cook := &distgear.Action[string, string]{Name: "cook", Timeout: 2 * time.Hour, Do: func(ctx context.Context, in string) (string, error) {
				if err := work(ctx, takes); err != nil || !c.stepFails {
					return in, err
				}
				return in, failure
			}}
			e := &distgear.Event[string, string]{Name: "meal", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
				defer startTimer(ctx, r, 20*time.Minute, apologise, in)()
				_, err := cook.Run(ctx, r, distgear.Any(), in)
				return in, errors.Join(err, failure)
			}}

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "x")
				wantGivenUp(t, f)

				time.Sleep(24 * time.Hour)
				failure, takes = nil, c.takes
				wantResult(t, retry(t, n, e, f.ID()), "x")
				w.want(t, c.effects...)
			}, cook, apologise, e)
		})
	}
}

// wantGivenUp waits until a run has failed with errGivenUp.
func wantGivenUp(t *testing.T, f *distgear.Future[string]) {
	t.Helper()
	if _, err := f.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), errGivenUp.Error()) {
		t.Fatalf("run %s returned %v, want %v", f.ID(), err, errGivenUp)
	}
}

// retry retries a run, and returns the future of its new result.
func retry(t *testing.T, n *distgear.Node, e *distgear.Event[string, string], id distgear.RunID) *distgear.Future[string] {
	t.Helper()
	must.OK(t, n.RetryRun(t.Context(), id))
	f, err := e.Find(t.Context(), n, id)
	must.OK(t, err)
	return f
}

// The plan has begun a day before its retry, which is far more than the step may wait for its limits.
func TestRetry_QueueBeginsAnew(t *testing.T) {
	failure := errGivenUp
	call := &distgear.Action[string, string]{
		Name: "call", QueueTimeout: time.Minute, Limits: distgear.Limits{Concurrency: 1},
		Do: func(_ context.Context, in string) (string, error) { return in, failure },
	}
	e := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		return call.Run(ctx, r, distgear.Any(), in)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		wantGivenUp(t, f)

		time.Sleep(24 * time.Hour)
		failure = nil
		wantResult(t, retry(t, n, e, f.ID()), "x")
	}, call, e)
}

// Each run of a weekly schedule goes on from the result of the last one that has succeeded.
func TestLastResultOfASchedule(t *testing.T) {
	const week = 7 * 24 * time.Hour
	var w world
	var node *distgear.Node
	last := &distgear.Action[string, string]{Name: "last", Idempotent: true, Do: func(ctx context.Context, name string) (string, error) {
		q := record.Query{Labels: map[string]string{"schedule": name}, States: []record.RunState{record.OK}}
		for rec, err := range node.SearchRuns(ctx, q) {
			if err != nil {
				return "", err
			}
			f, err := (&distgear.Event[string, string]{Name: rec.Event}).Find(ctx, node, rec.ID)
			if err != nil {
				return "", err
			}
			return f.Wait(ctx)
		}
		return "", nil
	}}
	runs := 0
	report := &distgear.Event[string, string]{Name: "report", Durable: true, Retain: 4 * week, On: func(ctx context.Context, r *distgear.Run, name string) (string, error) {
		before, err := last.Run(ctx, r, distgear.Any(), name)
		if runs++; runs == 3 {
			return "", errGivenUp
		}
		w.apply(context.Background(), before)
		return before + "+", err
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		node = n
		must.OK(t, schedule.EveryWith(t.Context(), n, "weekly", "@every 168h", report, "weekly", schedule.Config{}))
		time.Sleep(5*week + time.Hour)
		w.want(t, "", "+", "++", "+++")
	}, last, report)
}
