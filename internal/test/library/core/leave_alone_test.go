package core_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestTime_LeaveAlone: a process that is alone and leaves finishes the runs that it has begun, also while they sleep, and the steps that they come to then.
func TestTime_LeaveAlone(t *testing.T) {
	tries := 0
	step := &distgear.Action[int, int]{Name: "step", Do: func(_ context.Context, in int) (int, error) { return in + 1, nil }}
	late := &distgear.Action[int, int]{Name: "late", Retries: 1, Do: func(_ context.Context, in int) (int, error) {
		if tries++; tries == 1 {
			return 0, distgear.Clean(distgear.RetryAfter(errors.New("closed"), time.Hour))
		}
		return in, nil
	}}
	inner := &timed{Name: "inner", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) { return in, r.Sleep(ctx, time.Hour) }}

	handlers := map[string]func(ctx context.Context, r *distgear.Run, p *distgear.Plan) error{
		"sleeps": func(ctx context.Context, r *distgear.Run, _ *distgear.Plan) error { return r.Sleep(ctx, time.Hour) },
		"a step is tried again": func(_ context.Context, _ *distgear.Run, p *distgear.Plan) error {
			late.Step(p, distgear.Any(), 0)
			return nil
		},
		"its handler panics once": func(context.Context, *distgear.Run, *distgear.Plan) error {
			if tries++; tries == 1 {
				panic("as it was told")
			}
			return nil
		},
		"an event is a step": func(_ context.Context, _ *distgear.Run, p *distgear.Plan) error {
			inner.Step(p, distgear.Any(), 0)
			return nil
		},
	}
	for name, first := range handlers {
		for _, durable := range []bool{true, false} {
			if !durable && strings.Contains(name, "panics") {
				continue // the run has ended then
			}
			tries = 0
			synctest.Test(t, func(t *testing.T) {
				order := &timed{Name: "order", Durable: durable, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
					p := distgear.Plan{Name: "before"}
					if err := first(ctx, r, &p); err != nil {
						return 0, err
					}
					if err := r.Do(ctx, &p); err != nil {
						return 0, err
					}
					after := distgear.Plan{Name: "after"}
					s := step.Step(&after, distgear.Any(), in)
					if err := r.Do(ctx, &after); err != nil {
						return 0, err
					}
					return s.Result()
				}}
				n := bubbled(t, step, late, inner, order)
				f, err := order.Raise(t.Context(), n, 41)
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if err := n.Leave(t.Context()); err != nil {
					t.Errorf("%s, durable %v: %v", name, durable, err)
				}
				if out, err := f.Wait(t.Context()); err != nil || out != 42 {
					t.Errorf("%s, durable %v: %d, %v", name, durable, out, err)
				}
			})
		}
	}
}

// TestTime_LeaveAloneGivesUp: Leave does not wait for what may never come, and its error counts the runs that slept when its context ended.
func TestTime_LeaveAloneGivesUp(t *testing.T) {
	waits := &timed{Name: "waits", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		switch in {
		case 0:
			return in, testkit.ReceiveSignal(ctx, r, "never", nil)
		case 1:
			_, err := r.Approve(ctx, "never")
			return in, err
		}
		return in, r.Sleep(ctx, day)
	}}
	raise := func(t *testing.T, n *distgear.Node, in int, opts ...distgear.RaiseOption) *distgear.Future[int] {
		t.Helper()
		f, err := waits.Raise(t.Context(), n, in, opts...)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}

	synctest.Test(t, func(t *testing.T) {
		n := bubbled(t, waits)
		raise(t, n, 0)
		raise(t, n, 1)
		raise(t, n, 2, distgear.Delay(time.Hour))
		time.Sleep(time.Minute)
		began := time.Now()
		if err := n.Leave(t.Context()); !errors.Is(err, distgear.ErrDropped) || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		n := bubbled(t, waits)
		raise(t, n, 2)
		raise(t, n, 2)
		f := raise(t, n, 2)
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		time.AfterFunc(time.Minute, func() {
			if err := n.TerminateRun(t.Context(), f.ID(), "it is of no use"); err != nil {
				t.Error(err)
			}
		})
		if err := n.Leave(ctx); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "2 sleeping durable runs") {
			t.Errorf("left: %v", err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		n := bubbled(t, waits)
		f := raise(t, n, 2)
		time.Sleep(time.Minute)
		time.AfterFunc(time.Minute, func() {
			if err := n.TerminateRun(t.Context(), f.ID(), "it is of no use"); err != nil {
				t.Error(err)
			}
		})
		began := time.Now()
		if err := n.Leave(t.Context()); err != nil || time.Since(began) != time.Minute {
			t.Errorf("its only run was terminated: after %v, %v", time.Since(began), err)
		}
	})
}
