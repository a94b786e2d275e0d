package core_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// joinWith has a node with handlers join the cluster, until the test ends.
func joinWith(t *testing.T, c *geartest.Cluster, hs ...distgear.Handler) *distgear.Node {
	t.Helper()
	n, err := distgear.Join(t.Context(), distgear.Config{Hub: c.Here().HubURL(), Handlers: hs, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Leave(context.WithoutCancel(t.Context())) })
	return n
}

// awaitRun waits until the record of a run is in a state, and its error contains a text.
func awaitRun(t *testing.T, n *distgear.Node, id record.RunID, state record.RunState, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	var last record.Run
	for rec, err := range n.WatchRun(ctx, id) {
		if last = rec; err == nil && rec.State == state && strings.Contains(rec.Error, text) && (state != record.Waiting || len(rec.Waits) > 0) {
			return
		}
	}
	t.Fatalf("run %s is %s with %q, want %s with %q", id, last.State, last.Error, state, text)
}

// A run that a changed program cannot continue is parked with the cause, and goes on or is undone later.
func TestDurable_ParkedWithTheCause(t *testing.T) {
	t.Parallel()
	type before struct{ Amount int }
	type after struct{ Amount string }
	charge := &distgear.Action[int, int]{Name: "charge", Do: func(context.Context, int) (int, error) { return 1, nil }}
	pay := func(ctx context.Context, r *distgear.Run, in before) (int, error) {
		if in.Amount > 0 {
			p := distgear.Plan{Name: "pay"}
			charge.Step(&p, distgear.Any(), in.Amount)
			if err := r.Do(ctx, &p); err != nil {
				return 0, err
			}
		}
		return in.Amount, testkit.ReceiveSignal(ctx, r, "go", nil)
	}
	order := &distgear.Event[before, int]{Name: "order", Durable: true, On: pay}
	refund := &distgear.Event[before, int]{Name: "refund", Durable: true, On: pay}

	c := testcluster.New(t, geartest.Nodes{Count: 1})
	ctx, here, old := t.Context(), c.Here(), joinWith(t, c, order, refund, charge)
	runs := []struct {
		id     record.RunID
		event  *distgear.Event[before, int]
		amount int
		cause  string
	}{
		{"cancelled", order, 5, "Amount"},
		{"with-a-plan", order, 5, "Amount"},
		{"without-a-plan", order, 0, "Amount"},
		{"handler-fails", refund, 5, "the database is away"},
	}
	for _, r := range runs {
		if _, err := r.event.Raise(ctx, here, before{r.amount}, distgear.ID(string(r.id))); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range runs {
		awaitRun(t, here, r.id, record.Waiting, "")
	}
	if err := old.Leave(ctx); err != nil {
		t.Fatal(err)
	}

	changed := joinWith(t, c, charge,
		&distgear.Event[after, int]{Name: "order", Durable: true, Version: 1, On: func(context.Context, *distgear.Run, after) (int, error) { return 0, nil }},
		&distgear.Event[before, int]{Name: "refund", Durable: true, On: func(context.Context, *distgear.Run, before) (int, error) {
			return 0, errors.New("the database is away")
		}})
	for _, r := range runs {
		if err := here.TellRun(ctx, r.id, distgear.Signal{Name: "go"}); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range runs {
		awaitRun(t, here, r.id, record.Parked, r.cause)
	}

	if err := here.CancelRun(ctx, "cancelled"); err != nil {
		t.Fatal(err)
	}
	awaitRun(t, here, "cancelled", record.Cancelled, "")
	if err := changed.Leave(ctx); err != nil {
		t.Fatal(err)
	}

	joinWith(t, c, order, refund, charge)
	for _, r := range runs[1:] {
		awaitRun(t, here, r.id, record.OK, "")
	}
}

// No handler that is older than the raiser's event begins a run.
func TestDurable_NotBegunByAnOlderHandler(t *testing.T) {
	t.Parallel()
	type before struct{ Amount int }
	type after struct{ Amount, Discount int }
	older := &distgear.Event[before, int]{Name: "order", Durable: true, On: func(_ context.Context, _ *distgear.Run, in before) (int, error) {
		return in.Amount, nil
	}}
	newer := &distgear.Event[after, int]{Name: "order", Durable: true, Version: 1, On: func(_ context.Context, r *distgear.Run, in after) (int, error) {
		if r.Version() != 1 {
			t.Errorf("run %s has version %d", r.ID(), r.Version())
		}
		return in.Amount - in.Discount, nil
	}}

	c := testcluster.New(t, geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{older} }})
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	here := c.Here()
	raise := func(discount int) *distgear.Future[int] {
		t.Helper()
		f, err := newer.Raise(ctx, here, after{Amount: 10, Discount: discount})
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	expect := func(f *distgear.Future[int], want int) {
		t.Helper()
		if got, err := f.Wait(ctx); err != nil || got != want {
			t.Fatalf("run %s: got %d, %v, want %d", f.ID(), got, err, want)
		}
	}

	// With only the older handler the run waits, unless an operator decides otherwise.
	waiting, adopted := raise(3), raise(0)
	awaitRun(t, here, waiting.ID(), record.Parked, "was raised by version 1")
	awaitRun(t, here, adopted.ID(), record.Parked, "was raised by version 1")
	if err := here.AdoptRun(ctx, adopted.ID()); err != nil {
		t.Fatal(err)
	}
	expect(adopted, 10)

	joinWith(t, c, newer)
	expect(waiting, 7)

	var runs []*distgear.Future[int]
	for range 40 {
		runs = append(runs, raise(3))
	}
	for _, f := range runs {
		expect(f, 7)
	}
}
