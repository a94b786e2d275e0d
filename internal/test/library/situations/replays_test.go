package situations

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// This file is about what a durable handler starts besides its steps: Event.RaiseFrom.

// noting returns a durable event whose effect is its input. The hub forgets its runs after a minute.
func noting(w *world) *distgear.Event[string, string] {
	return &distgear.Event[string, string]{Name: "note", Durable: true, Retain: time.Minute, On: func(ctx context.Context, _ *distgear.Run, in string) (string, error) {
		w.apply(ctx, in)
		return in, nil
	}}
}

// raiser returns a durable event that calls body and then sleeps twice, so that body is called three times.
func raiser(body func(ctx context.Context, r *distgear.Run) error) *distgear.Event[string, string] {
	return &distgear.Event[string, string]{Name: "raiser", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if err := body(ctx, r); err != nil {
			return "", err
		}
		for range 2 {
			if err := r.Sleep(ctx, 24*time.Hour); err != nil {
				return "", err
			}
		}
		return in, nil
	}}
}

func TestRaiseFrom_RaisesOnce(t *testing.T) {
	var w world
	note := noting(&w)
	returned := make(chan distgear.RunID, 100) // more than all calls of the handler return
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		for i, opt := range []distgear.RaiseOption{distgear.Label("kind", "note"), distgear.Key("bob"), distgear.ID("chosen")} {
			id, err := note.RaiseFrom(ctx, r, "x", opt, distgear.Delay(time.Duration(i+1)*time.Hour))
			if err != nil {
				return err
			}
			returned <- id
		}
		return nil
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x", distgear.Key("ann"))
		time.Sleep(time.Minute)
		w.want(t)
		ids := []distgear.RunID{<-returned, <-returned, <-returned}
		first, err := n.FindRun(t.Context(), ids[0])
		must.OK(t, err)
		second, err := n.FindRun(t.Context(), ids[1])
		must.OK(t, err)
		if first.Labels["kind"] != "note" || first.Key != "ann" || second.Key != "bob" || ids[2] != "chosen" {
			t.Errorf("the runs are %+v, %+v and %s", first, second, ids[2])
		}

		wantResult(t, f, "x")
		time.Sleep(24 * time.Hour)
		w.want(t, "x", "x", "x")
		for len(returned) > 0 {
			ids = append(ids, <-returned)
		}
		if !slices.Equal(ids, slices.Repeat(ids[:3], 3)) {
			t.Errorf("the calls returned %v", ids)
		}
	}, note, e)
}

// The new run outlives a raiser that fails and rolls back, and the raiser's retry does not raise it again.
func TestRaiseFrom_IsDetached(t *testing.T) {
	var w world
	note := noting(&w)
	end := errGivenUp
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		_, err := note.RaiseFrom(ctx, r, "x", distgear.Delay(time.Hour))
		return errors.Join(err, end)
	})
	e.Rollback = true

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		time.Sleep(2 * time.Hour)
		w.want(t, "x")

		end = nil
		must.OK(t, n.RetryRun(t.Context(), f.ID()))
		time.Sleep(60 * time.Hour)
		wantState(t, n, f.ID(), record.OK)
		w.want(t, "x")
	}, note, e)
}

// In the replay, a goroutine that had not raised yet comes before one that had.
func TestRaiseFrom_MatchesByContent(t *testing.T) {
	var w world
	note := noting(&w)
	calls := 0
	e := raiser(func(ctx context.Context, r *distgear.Run) (err error) {
		if calls++; calls > 1 {
			go func() { _, _ = note.RaiseFrom(ctx, r, "late") }()
			_ = work(ctx, time.Second)
		}
		_, err = note.RaiseFrom(ctx, r, "early")
		return err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, e, "x"), "x")
		w.want(t, "early", "late")
	}, note, e)
}

// The calls differ only in the values of their signals, and the replay makes them in another order.
func TestRaiseFrom_MatchesSignalsByValue(t *testing.T) {
	var w world
	cart := &distgear.Event[string, string]{Name: "cart", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		var item []string
		err := testkit.ReceiveSignal(ctx, r, "add", &item)
		w.apply(context.Background(), strings.Join(item, ""))
		return in, err
	}}
	add := func(ctx context.Context, r *distgear.Run, item string) error {
		_, err := cart.RaiseFrom(ctx, r, "", distgear.ID("cart"), distgear.Signal{Name: "add", Value: []string{item}})
		return err
	}
	calls := 0
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		if calls++; calls > 1 {
			go func() { _ = add(ctx, r, "late") }()
			_ = work(ctx, time.Second)
		}
		return add(ctx, r, "early")
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, e, "x"), "x")
		w.want(t, "early", "late")
	}, cart, e)
}

// The journal of the retry would lack the raise, so the handler would make it again.
func TestRaiseFrom_AfterTheFailureIsNotRetriedUnasked(t *testing.T) {
	var w world
	note := noting(&w)
	failing := &distgear.Action[string, string]{Name: "failing", Do: func(context.Context, string) (string, error) {
		return "", distgear.RetryAfter(errGivenUp, time.Second)
	}}
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		_, failure := failing.Run(ctx, r, distgear.Any(), "x")
		_, err := note.RaiseFrom(ctx, r, "x")
		return errors.Join(failure, err)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		time.Sleep(time.Hour)
		if err := n.RetryRun(t.Context(), f.ID()); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("the retry returned %v", err)
		}
		time.Sleep(time.Hour)
		w.want(t, "x")
	}, note, failing, e)
}

func TestRaiseFrom_ParksForAnotherInput(t *testing.T) {
	var w world
	note := noting(&w)
	in := "old"
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		_, err := note.RaiseFrom(ctx, r, in)
		in = "new"
		return err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		time.Sleep(25 * time.Hour)
		wantState(t, n, f.ID(), record.Parked)

		must.OK(t, n.AdoptRun(t.Context(), f.ID()))
		time.Sleep(25 * time.Hour)
		wantState(t, n, f.ID(), record.OK)
		w.want(t, "old")
	}, note, e)
}

// A refusal is journaled: the ID is free by the time of the replays.
func TestRaiseFrom_Refusals(t *testing.T) {
	var w world
	note := noting(&w)
	plain := &distgear.Event[string, distgear.RunID]{Name: "plain", On: func(ctx context.Context, r *distgear.Run, in string) (distgear.RunID, error) {
		return note.RaiseFrom(ctx, r, in)
	}}
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		if _, err := note.RaiseFrom(ctx, r, "second", distgear.ID("taken")); !errors.Is(err, distgear.ErrConflict) {
			t.Errorf("with an ID that is taken: %v", err)
		}
		if _, err := plain.RaiseFrom(ctx, r, "x"); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("of an event that is not durable: %v", err)
		}
		return nil
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, note, "first", distgear.ID("taken")), "first")
		wantResult(t, must.Raise(t, n, e, "x"), "x")
		if _, err := must.Raise(t, n, plain, "x").Wait(t.Context()); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("from a run that is not durable: %v", err)
		}
		w.want(t, "first")
	}, note, plain, e)
}

// With a hub: a run is raised once across a suspension, a list says what it waits for, and a task snoozes.
func TestRaiseFromAndSnoozeInACluster(t *testing.T) {
	var w world
	note := noting(&w)
	e := &distgear.Event[string, string]{Name: "raiser", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		id, err := note.RaiseFrom(ctx, r, in)
		if err != nil {
			return "", err
		}
		return string(id), testkit.ReceiveSignal(ctx, r, "go on", nil)
	}}
	n := geartest.StartCluster(t, geartest.Nodes{Count: 1}).Here()
	must.OK(t, n.Handle(note, e))

	f := must.Raise(t, n, e, "x")
	for rec, err := range n.WatchRun(t.Context(), f.ID()) {
		if must.OK(t, err); len(rec.Waits) > 0 {
			break
		}
	}
	for rec, err := range n.SearchRuns(t.Context(), record.Query{}) {
		if must.OK(t, err); rec.ID == f.ID() && !slices.Equal(rec.Waits, []string{"go on"}) {
			t.Errorf("the list says that the run waits for %q", rec.Waits)
		}
	}
	must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "go on"}))
	id, err := f.Wait(t.Context())
	must.OK(t, err)
	raised, err := note.Find(t.Context(), n, distgear.RunID(id))
	must.OK(t, err)
	wantResult(t, raised, "x")
	w.want(t, "x")

	var attempts atomic.Int32
	poll := &distgear.Action[string, string]{Name: "poll", Do: func(_ context.Context, in string) (string, error) {
		if attempts.Add(1) < 3 {
			return "", distgear.Snooze(0)
		}
		return in, nil
	}}
	jobs := executor.Config{Durable: true}.New(n, "jobs")
	working, stop := context.WithCancel(t.Context())
	var worker sync.WaitGroup
	defer worker.Wait()
	defer stop()
	worker.Go(func() { _ = jobs.Work(working, 1, poll) })

	task, err := executor.Submit(t.Context(), jobs, poll, "x")
	must.OK(t, err)
	_, err = task.Wait(t.Context())
	must.OK(t, err)
}
