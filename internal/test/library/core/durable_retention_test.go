package core_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// endedInMemory is more than the hub keeps of ended runs in its memory.
const endedInMemory = 11_000

// After many other runs and a restart of everything, an ID is still the same run, a failed run can be forked,
// and a parent can undo its child.
func TestRetention_OutlastsOtherRunsAndARestart(t *testing.T) {
	t.Parallel()
	var payments, refunds atomic.Int64
	var inStock atomic.Bool
	pay := counting("pay", &payments)
	pay.Undo = func(context.Context, distgear.Did[int, int]) error { refunds.Add(1); return nil }
	ship := &distgear.Action[int, int]{Name: "ship", Do: func(_ context.Context, in int) (int, error) {
		if !inStock.Load() {
			return 0, errors.New("out of stock")
		}
		return in, nil
	}}
	payment := &distgear.Event[int, int]{Name: "payment", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		p := distgear.Plan{Rollback: true}
		pay.Step(&p, distgear.Any(), in)
		return in, r.Do(ctx, &p)
	}}
	review := &distgear.Event[int, int]{Name: "review", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		return in, testkit.ReceiveSignal(ctx, r, "never", nil)
	}}
	trip := &distgear.Event[int, int]{Name: "trip", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		p := distgear.Plan{Rollback: true}
		review.Step(&p, distgear.Any(), in, payment.Step(&p, distgear.Any(), in))
		return in, r.Do(ctx, &p)
	}}
	shipping, other := oneStep("shipping", ship, distgear.Any()), countdown()

	cfg := distgear.Config{Serve: "127.0.0.1:0", Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler), Handlers: []distgear.Handler{pay, ship, payment, review, trip, shipping, other}}
	n := testcluster.Join(t, cfg)
	wantResult(t, mustRaise(t, n, payment, 7, distgear.ID("order-1")), 7)
	_, _ = resultOf(t, mustRaise(t, n, shipping, 8, distgear.ID("parcel-1")))
	mustRaise(t, n, trip, 9, distgear.ID("trip-1"))
	testkit.Eventually(t, "the trip is paid", func() bool { return payments.Load() == 2 })

	for _, run := range raiseMany(t, n, other, endedInMemory, 0) {
		wantResult(t, run, 0)
	}
	if err := n.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	n = testcluster.Join(t, cfg)

	wantResult(t, mustRaise(t, n, payment, 7, distgear.ID("order-1")), 7)
	if _, err := payment.Raise(t.Context(), n, 8, distgear.ID("order-1")); !errors.Is(err, distgear.ErrConflict) {
		t.Errorf("the ID with another input: %v", err)
	}

	inStock.Store(true)
	forked, err := n.ForkRun(t.Context(), "parcel-1", "ship", nil)
	if err != nil {
		t.Fatal(err)
	}
	awaitRun(t, n, forked, record.OK, "")

	if err := n.CancelRun(t.Context(), "trip-1"); err != nil {
		t.Fatal(err)
	}
	awaitRun(t, n, "trip-1", record.Cancelled, "")
	if payments.Load() != 2 || refunds.Load() != 1 {
		t.Errorf("%d payments and %d refunds", payments.Load(), refunds.Load())
	}

	listed := map[record.RunID]int{}
	for rec, err := range n.SearchRuns(t.Context(), record.Query{}) {
		if listed[rec.ID]++; err != nil || listed[rec.ID] > 1 {
			t.Fatalf("run %s is listed %d times: %v", rec.ID, listed[rec.ID], err)
		}
	}
	if want := endedInMemory + 6; len(listed) != want || listed["order-1"] != 1 {
		t.Errorf("%d runs are listed, want %d", len(listed), want)
	}
}

// When its time is over, an ID is a new run, also at a worker that still remembers the old one.
func TestRetention_AnEventSaysHowLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var payments atomic.Int64
		pay := &distgear.Action[int, int]{Name: "pay", Do: func(_ context.Context, amount int) (int, error) {
			if amount < 0 {
				return 0, errors.New("no such amount")
			}
			return int(payments.Add(1)), nil
		}}
		usual, brief := oneStep("usual", pay, distgear.Any()), oneStep("brief", pay, distgear.Any())
		brief.Retain, brief.RetainFailed = time.Minute, time.Hour
		n := aloneWith(t, pay, usual, brief)

		const day = 24 * time.Hour
		for i, c := range []struct {
			event  *distgear.Event[int, int]
			amount int
			kept   time.Duration
		}{{usual, 1, day}, {brief, 1, time.Minute}, {brief, -1, time.Hour}} {
			id := distgear.ID(fmt.Sprint("order-", i))
			run := mustRaise(t, n, c.event, c.amount, id)
			_, _ = resultOf(t, run)

			testkit.Elapse(c.kept - time.Second)
			if _, err := c.event.Find(t.Context(), n, run.ID()); err != nil {
				t.Errorf("%s, %d: just before %v: %v", c.event.Name, c.amount, c.kept, err)
			}
			testkit.Elapse(2 * time.Second)
			next := int(payments.Load()) + 1
			wantResult(t, mustRaise(t, n, c.event, 2, id), next)
		}

		failed := mustRaise(t, n, usual, -1)
		_, _ = resultOf(t, failed)
		testkit.Elapse(400 * day)
		if _, err := usual.Find(t.Context(), n, failed.ID()); err != nil {
			t.Errorf("a failed run without RetainFailed: %v", err)
		}
	})
}

func TestRetention_ATaskOutlastsOtherTasks(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	t.Parallel()
	for _, durable := range []bool{false, true} {
		var invoices atomic.Int64
		invoice, ping := counting("invoice", &invoices), counting("ping", new(atomic.Int64))
		n := aloneWith(t, invoice, ping)
		e := executor.Config{Durable: durable, Retain: time.Hour}.New(n, "billing")

		submit := func(action *distgear.Action[int, int], id string) *executor.Future[int] {
			f, err := executor.Submit(t.Context(), e, action, 1, executor.ID(id))
			if err != nil {
				t.Fatal(err)
			}
			return f
		}
		await := func(f *executor.Future[int]) {
			if out, err := f.Wait(t.Context()); out != 1 || err != nil {
				t.Fatal(out, err)
			}
		}

		await(submit(invoice, "march"))
		var others []*executor.Future[int]
		for i := range 101_000 {
			others = append(others, submit(ping, fmt.Sprint(i)))
		}
		for _, f := range others {
			await(f)
		}

		if await(submit(invoice, "march")); invoices.Load() != 1 {
			t.Errorf("durable %v: %d invoices", durable, invoices.Load())
		}
	}
}

// A fork fails, and waits until the child of the original is undone. A second fork would undo that child too.
func TestRetention_ForksUndoTheChildOfTheOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var bank outage
		reserve := counting("reserve", new(atomic.Int64))
		reserve.Undo = func(context.Context, distgear.Did[int, int]) error { return bank.call() }
		booking := &distgear.Event[int, int]{Name: "booking", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			p := distgear.Plan{Rollback: true}
			reserve.Step(&p, distgear.Any(), in)
			return in, r.Do(ctx, &p)
		}}

		var charges atomic.Int64
		charge := &distgear.Action[int, int]{Name: "charge", Do: func(_ context.Context, in int) (int, error) {
			if charges.Add(1) > 1 {
				testkit.Elapse(time.Second)
				return 0, distgear.Permanent(errors.New("declined"))
			}
			return in, nil
		}}
		trip := &distgear.Event[int, int]{Name: "trip", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			p := distgear.Plan{Rollback: true}
			charge.Step(&p, distgear.Any(), in, booking.Step(&p, distgear.Any(), in))
			return in, r.Do(ctx, &p)
		}}

		n := aloneWith(t, reserve, booking, charge, trip)
		original := mustRaise(t, n, trip, 7)
		wantResult(t, original, 7)

		bank.down.Store(true)
		id, err := n.ForkRun(t.Context(), original.ID(), "charge", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := n.ForkRun(t.Context(), original.ID(), "charge", nil); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("the second fork: %v", err)
		}

		testkit.Elapse(time.Hour)
		bank.down.Store(false)
		testkit.Elapse(11 * time.Minute)
		if rec := recordOf(t, n, id); rec.State != record.RolledBack || bank.served.Load() != 1 {
			t.Errorf("the fork is %s, with %d undos: %s", rec.State, bank.served.Load(), rec.Error)
		}
	})
}

// lockedBuffer collects a node's log.
type lockedBuffer struct {
	mu  sync.Mutex
	log bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.String()
}

func TestSignal_NotTakenIsReported(t *testing.T) {
	for _, terminate := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			cart := &distgear.Event[int, int]{Name: "cart", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
				return in, r.Sleep(ctx, time.Minute)
			}}
			var log lockedBuffer
			n := testcluster.Join(t, distgear.Config{Handlers: []distgear.Handler{cart}, Logger: slog.New(slog.NewTextHandler(&log, nil))})

			run := mustRaise(t, n, cart, 0)
			testkit.Elapse(5 * time.Second)
			if err := n.TellRun(t.Context(), run.ID(), distgear.Signal{Name: "add", Value: "milk"}); err != nil {
				t.Fatal(err)
			}
			if terminate {
				if err := n.TerminateRun(t.Context(), run.ID(), "abandoned"); err != nil {
					t.Fatal(err)
				}
			}
			_, _ = resultOf(t, run)
			synctest.Wait()

			rec := recordOf(t, n, run.ID())
			if len(rec.Untaken) != 1 || rec.Untaken[0].Name != "add" || string(rec.Untaken[0].Value) != `"milk"` || rec.Journal[len(rec.Journal)-2].What != record.Untaken {
				t.Errorf("terminated %v: the record has %+v and %+v", terminate, rec.Untaken, rec.Journal)
			}
			if text := log.String(); strings.Count(text, "signals not taken") != 1 || !strings.Contains(text, "names=add") {
				t.Errorf("terminated %v: the log has %q", terminate, text)
			}
		})
	}
}

// Signals that a lease could not carry are refused, and so do not keep the run from going on.
func TestSignal_TooManyBytesAreRefused(t *testing.T) {
	t.Parallel()
	sum := &distgear.Event[int, int]{Name: "sum", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (taken int, err error) {
		var count int
		for err = testkit.ReceiveSignal(ctx, r, "count", &count); err == nil && taken < count; taken++ {
			err = testkit.ReceiveSignal(ctx, r, "part", nil)
		}
		return taken, err
	}}
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	n := c.Here()
	run, accepted := mustRaise(t, n, sum, 0), 0

	for ; accepted < 100; accepted++ {
		if err := n.TellRun(t.Context(), run.ID(), distgear.Signal{Name: "part", Value: strings.Repeat("x", 200<<10)}); errors.Is(err, distgear.ErrOverloaded) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := n.TellRun(t.Context(), run.ID(), distgear.Signal{Name: "count", Value: accepted}); err != nil || accepted != 15 {
		t.Fatalf("after %d large signals: %v", accepted, err)
	}

	joinWith(t, c, sum)
	wantResult(t, run, accepted)
}

func TestTerminate_EndsTheChildren(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		var mails, exports atomic.Int64
		send := oneStep("", counting("mail", &mails), distgear.Any()).On
		drip := &distgear.Event[int, int]{Name: "drip", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (_ int, err error) {
			for err == nil {
				if _, err = send(ctx, r, in); err == nil {
					err = r.Sleep(ctx, 2*time.Second)
				}
			}
			return 0, err
		}}
		export := &distgear.Event[int, int]{Name: "export", On: func(ctx context.Context, _ *distgear.Run, _ int) (int, error) {
			exports.Add(1)
			defer exports.Add(-1)
			<-ctx.Done()
			return 0, ctx.Err()
		}}
		region := asChild("region", drip)
		campaign := &distgear.Event[int, int]{Name: "campaign", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
			var p distgear.Plan
			region.Step(&p, distgear.Any(), 1)
			drip.Step(&p, distgear.Any(), 2)
			export.Step(&p, distgear.Any(), 3)
			return 0, r.Do(ctx, &p)
		}}

		f.start(counting("mail", &mails), drip, region, export)
		f.start(campaign)
		run, bystander := mustRaise(t, f.hub, campaign, 0, distgear.ID("spring")), mustRaise(t, f.hub, asChild("region", drip), 0, distgear.ID("spring-2"))
		testkit.Elapse(5 * time.Second)
		if err := f.hub.TerminateRun(t.Context(), run.ID(), "wrong text"); err != nil {
			t.Fatal(err)
		}

		testkit.Elapse(time.Second)
		for _, id := range []record.RunID{"spring/1/drip/do", "spring/1/region/do", "spring/1/region/do/1/drip/do"} {
			if rec := recordOf(t, f.hub, id); rec.State != record.Failed || !strings.Contains(rec.Error, "wrong text") {
				t.Errorf("%s is %s: %s", id, rec.State, rec.Error)
			}
		}
		if rec := recordOf(t, f.hub, "spring-2/1/drip/do"); rec.State.Final() || exports.Load() != 0 {
			t.Errorf("the child of another run is %s; %d children that are not durable go on", rec.State, exports.Load())
		}

		if err := f.hub.TerminateRun(t.Context(), bystander.ID(), "enough"); err != nil {
			t.Fatal(err)
		}
		testkit.Elapse(time.Second)
		before := mails.Load()
		if testkit.Elapse(time.Minute); mails.Load() != before {
			t.Errorf("%d mails were sent since", mails.Load()-before)
		}
	})
}
