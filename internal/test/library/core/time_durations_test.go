package core_test

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

// forDurations runs body in a bubble for the durations at the limits, and for seeded random ones of
// every magnitude. The name of a subtest is its duration.
func forDurations(t *testing.T, body func(t *testing.T, d time.Duration)) {
	t.Helper()
	const year = 365 * day

	all := []time.Duration{1, time.Second, 50 * day, 100 * year, 250 * year, 270 * year, math.MaxInt64 - 1, math.MaxInt64}
	random := rand.New(rand.NewPCG(1, 2))
	for range 12 {
		all = append(all, time.Duration(random.Int64()), time.Duration(random.Int64()>>random.IntN(50)|1))
	}

	for _, d := range all {
		t.Run(d.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { body(t, d) })
		})
	}
}

// wantEndAfter checks that a run ends after d or, if d is longer than a week, outlasts the week.
func wantEndAfter(t *testing.T, n *distgear.Node, f *distgear.Future[int], d time.Duration) {
	t.Helper()
	const week = 7 * day

	ctx, cancel := context.WithTimeout(t.Context(), week)
	defer cancel()
	began := time.Now()
	_, err := f.Wait(ctx)
	if late := time.Since(began) - min(d, week); late < 0 || late > time.Second || d < week && err != nil {
		t.Errorf("ended after %v: %v", time.Since(began), err)
	}
	_ = n.CancelRun(t.Context(), f.ID()) // Leave would wait for it; there may be no run yet
}

// TestTime_AnyDuration_Waits: no sleep or deadline is so long that it ends early.
func TestTime_AnyDuration_Waits(t *testing.T) {
	waits := map[string]func(context.Context, *distgear.Run, time.Duration) error{
		"Sleep": func(ctx context.Context, r *distgear.Run, d time.Duration) error { return r.Sleep(ctx, d) },
		"deadline": func(ctx context.Context, r *distgear.Run, d time.Duration) error {
			ctx, cancel := context.WithTimeout(ctx, d)
			defer cancel()
			if err := testkit.ReceiveSignal(ctx, r, "never", nil); !errors.Is(err, context.DeadlineExceeded) {
				return err
			}
			return nil
		},
	}

	for name, wait := range waits {
		t.Run(name, func(t *testing.T) {
			forDurations(t, func(t *testing.T, d time.Duration) {
				e := &timed{Name: "wait", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
					// A shorter sleep wakes the run, which then reads the wait from its journal.
					woken := make(chan error)
					go func() { woken <- r.Sleep(ctx, min(d/2, time.Hour)) }()
					return 0, errors.Join(wait(ctx, r, d), <-woken)
				}}
				n := bubbled(t, e)
				f, err := e.Raise(t.Context(), n, 0)
				if err != nil {
					t.Fatal(err)
				}
				wantEndAfter(t, n, f, d)
			})
		})
	}
}

// TestTime_AnyDuration_Delay: a delay is kept as given, or refused if it is above 100 years.
func TestTime_AnyDuration_Delay(t *testing.T) {
	forDurations(t, func(t *testing.T, d time.Duration) {
		for _, durable := range []bool{true, false} {
			e := &timed{Name: "late", Durable: durable, On: func(context.Context, *distgear.Run, int) (int, error) { return 0, nil }}
			n := bubbled(t, e)
			f, err := e.Raise(t.Context(), n, 0, distgear.Delay(d))
			if d > 100*366*day && errors.Is(err, distgear.ErrInvalid) {
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			wantEndAfter(t, n, f, d)
		}
	})
}

// TestTime_AnyDuration_TTL: a new entry has the time to live that it was stored with.
func TestTime_AnyDuration_TTL(t *testing.T) {
	forDurations(t, func(t *testing.T, d time.Duration) {
		m := shared.NewMap[string, int](bubbled(t), "m")
		if err := m.Store(t.Context(), "k", 1, shared.TTL(d)); err != nil {
			t.Fatal(err)
		}
		if left, ok, err := m.TTL(t.Context(), "k"); err != nil || !ok || left <= 0 || (left-d).Abs() > time.Millisecond {
			t.Errorf("TTL = %v, %v, %v", left, ok, err)
		}
	})
}
