package core_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// slots is how many durable runs a node owns at once.
const slots = 10_000

// raiseMany raises so many runs of an event, from several goroutines.
func raiseMany(t *testing.T, n *distgear.Node, e *distgear.Event[int, int], count, in int) []*distgear.Future[int] {
	t.Helper()
	const raisers = 100
	all := make([]*distgear.Future[int], count)
	var wg sync.WaitGroup
	for first := range raisers {
		wg.Go(func() {
			for i := first; i < count; i += raisers {
				var err error
				if all[i], err = e.Raise(t.Context(), n, in); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}

	if wg.Wait(); t.Failed() {
		t.FailNow()
	}
	return all
}

// countdown returns an event whose run with the input n has n levels of children of the same event.
func countdown() *distgear.Event[int, int] {
	e := &distgear.Event[int, int]{Name: "c", Durable: true}
	descend := asChild("", e).On
	e.On = func(ctx context.Context, r *distgear.Run, levels int) (int, error) {
		if levels == 0 {
			return 0, nil
		}
		below, err := descend(ctx, r, levels-1)
		return below + 1, err
	}
	return e
}

// Parents and children are of one event, so the parents that take all slots have to give them up.
func TestBacklog_ParentsDoNotFillTheNode(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	synctest.Test(t, func(t *testing.T) {
		n, event := aloneWith(t), countdown()
		backlog := raiseMany(t, n, event, slots+100, 1)
		if err := n.Handle(event); err != nil {
			t.Fatal(err)
		}
		for _, run := range backlog {
			wantResult(t, run, 1)
		}
	})
}

func TestBacklog_DeepNesting(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	t.Parallel()
	event := countdown()
	n := testcluster.New(t, geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{event} }}).Here()
	wantResult(t, mustRaise(t, n, event, 300), 300)

	// At some depth the ID of a child is too long. The run must fail then, and not hang.
	event = countdown()
	event.Name = "a-name-that-makes-the-id-of-each-level-long-so-that-the-limit-is-reached-after-few-levels-of-children"
	if _, err := resultOf(t, mustRaise(t, aloneWith(t, event), event, 1000)); !errors.Is(err, distgear.ErrInvalid) {
		t.Errorf("beyond the limit: %.300v", err)
	}
}

func TestBacklog_OneEventStarvesNoOther(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	for name, trouble := range map[string]func(ctx context.Context) error{
		"retries in an hour": func(context.Context) error { return distgear.RetryAfter(errors.New("503"), time.Hour) },
		"hangs":              func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		synctest.Test(t, func(t *testing.T) {
			var attempts atomic.Int64
			post := &distgear.Action[int, int]{Name: "post", Retries: 1, Timeout: time.Hour, Do: func(ctx context.Context, _ int) (int, error) {
				attempts.Add(1)
				return 0, trouble(ctx)
			}}
			deliver, signUp := oneStep("deliver", post, distgear.Any()), countdown()

			n, err := distgear.Join(t.Context(), distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{post, deliver, signUp}, Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			raiseMany(t, n, deliver, slots+10, 0)
			testkit.Elapse(5 * time.Second)
			if attempts.Load() < slots {
				t.Fatalf("%s: %d attempts", name, attempts.Load())
			}

			began := time.Now()
			if wantResult(t, mustRaise(t, n, signUp, 0), 0); time.Since(began) > time.Second {
				t.Errorf("%s: another event's run took %v", name, time.Since(began))
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_ = n.Leave(ctx) // the deliveries are unfinished
		})
	}
}

// A parent that is suspended still passes on a cancellation and a timeout, and undoes its child.
func TestBacklog_ASuspendedParentIsCancelled(t *testing.T) {
	for _, timeout := range []time.Duration{0, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			var bank outage
			reserve := counting("reserve", new(atomic.Int64))
			reserve.Undo = func(context.Context, distgear.Did[int, int]) error { return bank.call() }
			approve := &distgear.Event[int, int]{Name: "approve", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
				return in, testkit.ReceiveSignal(ctx, r, "never", nil)
			}}
			booking := &distgear.Event[int, int]{Name: "booking", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
				p := distgear.Plan{Rollback: true}
				reserve.Step(&p, distgear.Any(), in)
				return in, r.Do(ctx, &p)
			}}
			var calls atomic.Int64
			trip := &distgear.Event[int, int]{Name: "trip", Durable: true, Timeout: timeout, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
				calls.Add(1)
				p := distgear.Plan{Rollback: true}
				approve.Step(&p, distgear.Any(), in, booking.Step(&p, distgear.Any(), in))
				return in, r.Do(ctx, &p)
			}}

			n := aloneWith(t, reserve, approve, booking, trip)
			bank.down.Store(true)
			run := mustRaise(t, n, trip, 0)
			testkit.Elapse(59 * time.Minute)
			if timeout == 0 {
				if err := n.CancelRun(t.Context(), run.ID()); err != nil {
					t.Fatal(err)
				}
			}

			testkit.Elapse(3 * time.Hour)
			bank.down.Store(false)
			testkit.Elapse(11 * time.Minute)
			rec := recordOf(t, n, run.ID())
			if rec.State != record.Cancelled && rec.State != record.RolledBack || bank.served.Load() != 1 || calls.Load() > 5 {
				t.Errorf("timeout %v: the trip is %s after %d calls of its handler, with %d undos", timeout, rec.State, calls.Load(), bank.served.Load())
			}
		})
	}
}
