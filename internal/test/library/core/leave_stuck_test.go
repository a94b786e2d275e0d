package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// A function that ignores its context delays Leave for a stated time, although the context of Leave never ends. Work
// that is merely slow is awaited.
func TestLeave_StuckFunctions(t *testing.T) {
	const timeout, stuckAfter, beside, brief = 10 * time.Second, 5 * time.Second, 30 * time.Second, time.Second
	for name, want := range map[string]time.Duration{
		"an action":            timeout + stuckAfter + brief,
		"a sent action":        timeout + stuckAfter + brief,
		"a handler":            timeout + stuckAfter + brief,
		"a cancelled handler":  stuckAfter + brief,
		"a step":               timeout + stuckAfter + beside + brief,
		"beside a slow action": time.Hour + brief,
		"a slow rollback":      time.Hour,
	} {
		synctest.Test(t, func(t *testing.T) {
			hang := func() (int, error) { <-t.Context().Done(); return 0, nil }
			stuck := &distgear.Action[int, int]{Name: "stuck", Timeout: timeout, Do: func(context.Context, int) (int, error) { return hang() }}
			slow := &distgear.Action[int, int]{Name: "slow", Timeout: 2 * time.Hour,
				Do: func(_ context.Context, hours int) (int, error) {
					testkit.Elapse(time.Duration(hours) * time.Hour)
					return 0, nil
				},
				Undo: func(context.Context, distgear.Did[int, int]) error { testkit.Elapse(time.Hour); return nil },
			}
			fails := &distgear.Action[int, int]{Name: "fails", Do: func(context.Context, int) (int, error) { return 0, errors.New("no") }}

			handler := &timed{Name: "handler", On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
				p := distgear.Plan{Rollback: true}
				switch name {
				case "a step":
					stuck.Step(&p, distgear.Any(), 0)
				case "a slow rollback":
					fails.Step(&p, distgear.Any(), 0, slow.Step(&p, distgear.Any(), 0))
				default:
					return hang()
				}
				return 0, r.Do(ctx, &p)
			}}
			if name == "a handler" || name == "a slow rollback" {
				handler.Timeout = timeout
			}

			n := bubbled(t, stuck, slow, fails, handler)
			var err error
			switch name {
			case "an action":
				go func() { _, _ = stuck.Call(t.Context(), n, distgear.Any(), 0) }() // it returns when the test ends
			case "a sent action":
				err = stuck.Send(t.Context(), n, distgear.Any(), 0)
			case "beside a slow action":
				err = errors.Join(stuck.Send(t.Context(), n, distgear.Any(), 0), slow.Send(t.Context(), n, distgear.Any(), 1))
			default:
				_, err = handler.Raise(t.Context(), n, 0, distgear.ID("run"))
			}
			if synctest.Wait(); name == "a cancelled handler" {
				err = errors.Join(err, n.CancelRun(t.Context(), "run"))
			}
			if err != nil {
				t.Fatal(err)
			}

			began := time.Now()
			err = n.Leave(context.Background())
			gaveUp := strings.Contains(fmt.Sprint(err), "after its context had ended")
			if took := time.Since(began); took < want || took > want+time.Second || gaveUp == (name == "a slow rollback") {
				t.Errorf("%s: after %v, want %v: %v", name, took, want, err)
			}
		})
	}
}

// A command that Leave cancels still has its lock and the session while it stops.
func TestLeave_AwaitsCancelledCommands(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.Join(distgear.Config{Name: "hub", Serve: "127.0.0.1:4222"})
		old := network.Join(distgear.Config{Name: "old", Hub: hub.HubURL()})
		var finished atomic.Int64
		write := &distgear.Action[int, int]{Name: "write", Timeout: time.Hour, Do: func(ctx context.Context, _ int) (int, error) {
			lease, err := shared.NewRWMutex(old, "rw").RLock(ctx)
			if err != nil {
				return 0, err
			}
			<-ctx.Done()
			testkit.Elapse(time.Second / 2)

			_, err = shared.NewCounter(old, "c").Add(t.Context(), 1)
			if err = errors.Join(err, lease.Unlock()); err == nil {
				finished.Add(1)
			}
			return 0, err
		}}
		if err := old.Handle(write); err != nil {
			t.Fatal(err)
		}
		testkit.Elapse(time.Second) // the hub's node learns of the action
		for _, from := range []*distgear.Node{hub, old} {
			go func() { _, _ = write.Call(t.Context(), from, distgear.On("old"), 0) }() // finished has the result
			if err := write.Send(t.Context(), from, distgear.On("old"), 0); err != nil {
				t.Fatal(err)
			}
		}
		testkit.Elapse(time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := old.Leave(ctx); !errors.Is(err, context.DeadlineExceeded) || finished.Load() != 4 {
			t.Errorf("%d of 4 commands have finished: %v", finished.Load(), err)
		}
	})
}

// An undo is still accepted after the node has drained.
func TestLeave_ReportsALateUndoThatIsStuck(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		book := &distgear.Action[int, int]{Name: "book", Timeout: time.Second,
			Do:   func(context.Context, int) (int, error) { return 0, nil },
			Undo: func(context.Context, distgear.Did[int, int]) error { <-t.Context().Done(); return nil },
		}
		fail := make(chan struct{})
		pay := &distgear.Action[int, int]{Name: "pay", Do: func(context.Context, int) (int, error) { <-fail; return 0, errors.New("no") }}
		order := &timed{Name: "order", On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
			p := distgear.Plan{Rollback: true}
			pay.Step(&p, distgear.Any(), 0, book.Step(&p, distgear.Any(), 0))
			return 0, r.Do(ctx, &p)
		}}
		hub := network.Join(distgear.Config{Name: "hub", Serve: "127.0.0.1:4222", Handlers: []distgear.Handler{order, pay}})
		old := network.Join(distgear.Config{Name: "old", Hub: hub.HubURL(), Handlers: []distgear.Handler{book}})
		testkit.Elapse(time.Second)
		if _, err := order.Raise(t.Context(), hub, 0); err != nil {
			t.Fatal(err)
		}
		testkit.Elapse(time.Second)

		// The node has drained after one round trip, and its membership ends half a round trip later.
		network.Delay("old", 100*time.Millisecond)
		time.AfterFunc(200*time.Millisecond, func() { close(fail) })
		if err := old.Leave(context.Background()); !strings.Contains(fmt.Sprint(err), "after its context had ended") {
			t.Error("Leave has returned", err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_ = hub.Leave(ctx) // its run still waits for the undo
	})
}
