package core_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// All durable runs are listed, once each and the newest first, however many pages of the ledger that takes.
func TestRuns_Pages(t *testing.T) {
	t.Parallel()
	const many = 1200 // a page has about 500
	event := &distgear.Event[int, int]{Name: "later", Durable: true, On: func(_ context.Context, _ *distgear.Run, in int) (int, error) { return in, nil }}
	hs := geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{event} }}
	body := func(t *testing.T, n *distgear.Node) {
		raise := func(id string, opts ...distgear.RaiseOption) {
			f, err := event.Raise(t.Context(), n, 7, append(opts, distgear.ID(id))...)
			if err == nil && len(opts) == 0 {
				_, err = f.Wait(t.Context())
			}
			if err != nil {
				t.Error(err)
			}
		}
		raise("first")
		var wg sync.WaitGroup
		for part := range 40 {
			wg.Go(func() {
				for i := part; i < many; i += 40 {
					raise(fmt.Sprint("run-", i), distgear.Delay(time.Hour))
				}
			})
		}
		wg.Wait()
		raise("last")
		seen := map[record.RunID]bool{}
		var before record.Run
		for r, err := range n.SearchRuns(t.Context(), record.Query{}) {
			switch {
			case err != nil:
				t.Fatal(err)
			case seen[r.ID]:
				t.Errorf("%s twice", r.ID)
			case before.ID != "" && r.Started.After(before.Started.Add(time.Second)):
				t.Errorf("%s began at %v, after %s at %v", r.ID, r.Started, before.ID, before.Started)
			case r.State != record.Waiting && r.ID != "first" && r.ID != "last":
				t.Errorf("%s is %s", r.ID, r.State)
			case !r.Durable:
				t.Errorf("%s is not durable", r.ID)
			}
			seen[r.ID], before = true, r
		}
		if len(seen) != many+2 || !seen["first"] || !seen["last"] {
			t.Errorf("%d runs", len(seen))
		}
	}
	t.Run("alone", func(t *testing.T) { body(t, geartest.Alone(t, hs).Here()) })
	t.Run("nodes", func(t *testing.T) { body(t, testcluster.New(t, hs).Here()) })
}

// A run that had ended OK, and was undone since by the rollback of the run that raised it, is listed as what it is now.
func TestRuns_ListedWhenUndoneByTheirParent(t *testing.T) {
	t.Parallel()
	o := newOrder(payAndShip)
	bad := &distgear.Action[int, int]{Name: "bad", Do: func(context.Context, int) (int, error) { return 0, errors.New("as it was told") }}
	outer := &distgear.Event[int, int]{Name: "outer", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		p := distgear.Plan{Name: "outer", Rollback: true}
		bad.Step(&p, distgear.Any(), 0, o.event.Step(&p, distgear.Any(), in))
		return 0, r.Do(ctx, &p)
	}}
	body := func(t *testing.T, n *distgear.Node) {
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
		defer cancel()
		f, err := outer.Raise(ctx, n, 4)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Wait(ctx); err == nil {
			t.Fatal("it did not fail")
		}

		listed := 0
		for rec, err := range n.SearchRuns(ctx, record.Query{}) {
			if err != nil {
				t.Fatal(err)
			}
			listed++
			if rec.State != record.RolledBack || rec.Error != "" && rec.Event == o.event.Name {
				t.Errorf("%s is listed as %s, %q", rec.ID, rec.State, rec.Error)
			}
			whole, err := n.FindRun(ctx, rec.ID)
			if err != nil || whole.State != rec.State {
				t.Errorf("%s is listed as %s, and is %s, %v", rec.ID, rec.State, whole.State, err)
			}
			for _, e := range whole.Journal {
				if e.What == record.OwnerGone && e.Text != "" {
					t.Errorf("the owner of %s, which has ended, is gone: %s", rec.ID, e.Text)
				}
			}
		}
		if listed != 2 {
			t.Errorf("%d runs are listed", listed)
		}
	}
	for _, durable := range []bool{true, false} {
		event := *o.event
		event.Durable = durable
		o.event = &event
		hs := geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{o.pay, o.ship, &event, bad, outer} }}
		t.Run(fmt.Sprint("durable ", durable, ", alone"), func(t *testing.T) { body(t, geartest.Alone(t, hs).Here()) })
		t.Run(fmt.Sprint("durable ", durable, ", nodes"), func(t *testing.T) { body(t, testcluster.New(t, hs).Here()) })
	}
}

// A run that only the ledger has is found, listed and cancelled also when the ledger is slow.
func TestRuns_SlowLedger(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		event := &distgear.Event[int, int]{Name: "later", Durable: true, On: func(_ context.Context, _ *distgear.Run, in int) (int, error) { return in, nil }}
		c := network.New(geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler {
			return []distgear.Handler{event}
		}})
		n := c.Node(c.Name(0))
		f, err := event.Raise(t.Context(), n, 7, distgear.Delay(time.Hour))
		if err != nil {
			t.Fatal(err)
		}

		network.Delay(c.Name(0), 550*time.Millisecond) // each way: an answer takes over a second
		defer network.Delay(c.Name(0), 0)

		var wg sync.WaitGroup
		wg.Go(func() {
			if _, err := n.FindRun(t.Context(), f.ID()); err != nil {
				t.Errorf("FindRun: %v", err)
			}
		})
		wg.Go(func() {
			for r, err := range n.SearchRuns(t.Context(), record.Query{}) {
				if err == nil && r.ID == f.ID() {
					return
				}
			}
			t.Error("the run is not listed")
		})
		if err := n.CancelRun(t.Context(), f.ID()); err != nil {
			t.Errorf("CancelRun: %v", err)
		}
		wg.Wait()
	})
}
