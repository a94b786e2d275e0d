package core_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// What is recorded of a durable run is found again by what the handler asks for, in whatever order
// it does so when it is called again.

var (
	bill = &distgear.Action[string, string]{Name: "bill", Do: func(_ context.Context, who string) (string, error) { return "bill of " + who, nil }}
	post = &distgear.Action[string, string]{Name: "post", Do: func(_ context.Context, what string) (string, error) { return "posted " + what, nil }}
)

// customers are in another order each time, as those of a map.
func customers(random *rand.Rand, n int) []string {
	all := make([]string, n)
	for i, k := range random.Perm(n) {
		all[i] = fmt.Sprint("customer ", k)
	}
	return all
}

// finished raises an event and returns its result.
func finished[In, Out any](t *testing.T, e *distgear.Event[In, Out], in In, more ...distgear.Handler) Out {
	t.Helper()
	f, err := e.Raise(t.Context(), bubbled(t, append(more, e)...), in)
	if err != nil {
		t.Fatal(err)
	}
	out, err := f.Wait(t.Context())
	if err != nil {
		t.Error(err)
	}
	return out
}

// TestRecall_Steps: each customer has their own bill, though the plan is made in another order after a sleep.
func TestRecall_Steps(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	synctest.Test(t, func(t *testing.T) {
		e := &distgear.Event[int, map[string]string]{Name: "bills", Durable: true, On: func(ctx context.Context, r *distgear.Run, n int) (map[string]string, error) {
			p, steps := distgear.Plan{Name: "bills"}, map[string]*distgear.Step[string]{}
			for _, who := range customers(random, n) {
				b := bill.Step(&p, distgear.Any(), who)
				steps[who] = post.StepFunc(&p, distgear.Any(), func() (string, error) {
					text, err := b.Result()
					return text + " to " + who, err
				}, b)
			}
			if err := r.Do(ctx, &p); err != nil {
				return nil, err
			}
			if err := r.Sleep(ctx, time.Hour); err != nil {
				return nil, err
			}
			out := map[string]string{}
			for who, s := range steps {
				out[who], _ = s.Result()
			}
			return out, nil
		}}
		out := finished(t, e, 50, bill, post)
		for who, got := range out {
			if want := "posted bill of " + who + " to " + who; got != want {
				t.Errorf("%s has %q", who, got)
			}
		}
		if len(out) != 50 {
			t.Errorf("%d customers", len(out))
		}
	})
}

// TestRecall_Goroutines: goroutines that sleep for different times and make plans without names, begun in another
// order each time, each get their own.
func TestRecall_Goroutines(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		e := &distgear.Event[int, map[string]string]{Name: "bills", Durable: true, On: func(ctx context.Context, r *distgear.Run, n int) (map[string]string, error) {
			var mu sync.Mutex
			var wg sync.WaitGroup
			var errs []error
			out := map[string]string{}
			for _, who := range customers(random, n) {
				wg.Go(func() {
					text, err := billLater(ctx, r, who)
					mu.Lock()
					defer mu.Unlock()
					out[who] = text
					errs = append(errs, err)
				})
			}
			wg.Wait()
			return out, errors.Join(errs...)
		}}
		for who, got := range finished(t, e, 5, bill, post) {
			var k int
			_, _ = fmt.Sscanf(who, "customer %d", &k)
			if want := fmt.Sprint("bill of ", who, " after ", k+1, "h0m0s"); got != want {
				t.Errorf("%s has %q, want %q", who, got, want)
			}
		}
		if d := time.Since(began); d > 6*time.Hour {
			t.Errorf("it took %v", d)
		}
	})
}

// billLater makes a bill and posts it when as many hours have passed as the customer's number says.
func billLater(ctx context.Context, r *distgear.Run, who string) (string, error) {
	p := distgear.Plan{}
	b := bill.Step(&p, distgear.Any(), who)
	if err := r.Do(ctx, &p); err != nil {
		return "", err
	}
	text, err := b.Result()
	if err != nil {
		return "", err
	}
	var k int
	_, _ = fmt.Sscanf(who, "customer %d", &k)
	wait := time.Duration(k+1) * time.Hour
	if err := r.Sleep(ctx, wait); err != nil {
		return "", err
	}
	q := distgear.Plan{}
	post.Step(&q, distgear.Any(), text)
	return fmt.Sprint(text, " after ", wait), r.Do(ctx, &q)
}

// TestDeadline: a durable wait ends at the deadline that the handler gave it, once, however often the handler is called.
func TestDeadline(t *testing.T) {
	late := errors.New("nobody was there")
	for name, c := range map[string]struct {
		wait func(ctx context.Context, r *distgear.Run) error
	}{
		"a signal": {func(ctx context.Context, r *distgear.Run) error { return testkit.ReceiveSignal(ctx, r, "answer", nil) }},
		"a decision": {func(ctx context.Context, r *distgear.Run) error {
			_, err := r.Approve(ctx, "it")
			return err
		}},
		"a longer sleep": {func(ctx context.Context, r *distgear.Run) error { return r.Sleep(ctx, 10*day) }},
		"sleeps, and a signal": {func(ctx context.Context, r *distgear.Run) error {
			for range 3 { // each has the handler called again
				if err := r.Sleep(ctx, 5*time.Hour); err != nil {
					return fmt.Errorf("too early: %v", err) //nolint:errorlint // not as a deadline
				}
			}
			return testkit.ReceiveSignal(ctx, r, "answer", nil)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				e := &distgear.Event[int, []time.Duration]{Name: "ask", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) ([]time.Duration, error) {
					within, cancel := context.WithTimeoutCause(ctx, day, late)
					defer cancel()
					err := c.wait(within, r)
					if !errors.Is(err, context.DeadlineExceeded) {
						return nil, fmt.Errorf("it ended with %w", err)
					}
					ended := r.Now()
					return []time.Duration{ended.Sub(began)}, r.Sleep(ctx, 3*day) // and is told so again
				}}
				out := finished(t, e, 1)
				if len(out) != 1 || out[0].Round(time.Minute) != day {
					t.Errorf("it ended after %v", out)
				}
				if d := time.Since(began); d.Round(time.Minute) != 4*day {
					t.Errorf("the run took %v", d)
				}
			})
		})
	}
}

// TestRecall_Parked: a run whose question was answered, and is another now, is parked with the difference, and can be
// cancelled all the same.
func TestRecall_Parked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var price atomic.Int64
		price.Store(1)
		pay := &distgear.Action[int, int]{Name: "pay", Do: func(_ context.Context, in int) (int, error) { return in, nil }}
		e := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
			p := distgear.Plan{Name: "order"}
			s := pay.Step(&p, distgear.Any(), int(price.Load()))
			if err := r.Do(ctx, &p); err != nil {
				return 0, err
			}
			if err := r.Sleep(ctx, time.Hour); err != nil {
				return 0, err
			}
			return s.Result()
		}}
		n := bubbled(t, pay, e)
		f, err := e.Raise(t.Context(), n, 1, distgear.ID("o-1"))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		price.Store(2)
		time.Sleep(time.Hour)
		rec, err := n.FindRun(t.Context(), f.ID())
		const want = `plan "order" has another shape than the journal of run o-1 says: run the version that made it, or adopt the new shape, or fork (if this is that version, its handler asks for something else at each call: take times and random numbers from Run.Now and Run.Rand):
  step pay (ok): had the input 1, now 2
before you adopt the run: its step order/pay is done with another input than the handler gives it now: its result or its key would be taken for that of the new call`
		if err != nil || rec.State != record.Parked || rec.Error != want {
			t.Errorf("%s %s, %v", rec.State, rec.Error, err)
		}
		if err := n.CancelRun(t.Context(), f.ID()); err != nil {
			t.Error(err)
		}
		if _, err := f.Wait(t.Context()); !errors.Is(err, distgear.ErrCancelled) {
			t.Errorf("cancelled: %v", err)
		}
	})
}
