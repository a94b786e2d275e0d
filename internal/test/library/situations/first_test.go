package situations

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

type branch = func(context.Context) error

func stepBranch(r *distgear.Run, length string) branch {
	return func(ctx context.Context) error {
		_, err := slow.Run(ctx, r, distgear.Any(), length)
		return err
	}
}

func sleepBranch(r *distgear.Run, d time.Duration) branch {
	return func(ctx context.Context) error { return r.Sleep(ctx, d) }
}

func signalBranch(r *distgear.Run, name string) branch {
	return func(ctx context.Context) error { return testkit.ReceiveSignal(ctx, r, name, nil) }
}

func TestFirst_TheSameBranchWinsInEachReplay(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (winners string, err error) {
		for _, branches := range [][]branch{
			{stepBranch(r, "9s"), stepBranch(r, "2s"), sleepBranch(r, time.Minute)},
			{stepBranch(r, "20s"), signalBranch(r, "never"), sleepBranch(r, 10*time.Second)},
			{signalBranch(r, "paid"), sleepBranch(r, 100*time.Hour)},
			{signalBranch(r, "never"), sleepBranch(r, time.Hour)},
		} {
			won, err := r.First(ctx, branches...)
			if err != nil {
				return "", err
			}
			winners += strconv.Itoa(won)
		}
		return winners, r.Sleep(ctx, time.Hour)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Hour)
		must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "paid"}))
		time.Sleep(3 * time.Hour)
		wantState(t, n, f.ID(), record.OK)
		wantResult(t, f, "1201")
	}, e, slow)
}

func TestFirst_ALoserTakesNoSignal(t *testing.T) {
	const each = 20
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		if err := r.Sleep(ctx, time.Minute); err != nil {
			return "", err
		}

		var taken [2]int
		for range 2 * each {
			won, err := r.First(ctx, signalBranch(r, "a"), signalBranch(r, "b"))
			if err != nil {
				return "", err
			}
			taken[won]++
		}
		return fmt.Sprint(taken), r.Sleep(ctx, time.Minute)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		for i := range 2 * each {
			must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "ab"[i%2:][:1]}))
		}
		time.Sleep(time.Hour)
		wantState(t, n, f.ID(), record.OK)
		wantResult(t, f, fmt.Sprint([2]int{each, each}))
	}, e)
}

// The timers of all goroutines have the same length, so a replay may give them each other's records.
func TestFirst_InSeveralGoroutines(t *testing.T) {
	lengths := []string{"1s", "20s", "2s", "21s", "3s", "22s"}
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		var wg sync.WaitGroup
		winners := make([]string, len(lengths))
		for i, length := range lengths {
			wg.Go(func() {
				won, err := r.First(ctx, stepBranch(r, length), sleepBranch(r, 10*time.Second))
				winners[i] = fmt.Sprint(won, err)
			})
		}
		wg.Wait()
		return fmt.Sprint(winners), r.Sleep(ctx, time.Hour)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		for range 10 {
			f := must.Raise(t, n, e, "")
			time.Sleep(2 * time.Hour)
			wantState(t, n, f.ID(), record.OK)
			wantResult(t, f, "[0 <nil> 1 <nil> 0 <nil> 1 <nil> 0 <nil> 1 <nil>]")
		}
	}, e, slow)
}

func TestFirst_RefusesABranchThatIsNotRecorded(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		_, err := r.First(ctx, sleepBranch(r, time.Hour), func(context.Context) error { return r.Sleep(ctx, time.Millisecond) })
		return "", err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		_, err := must.Raise(t, n, e, "").Wait(t.Context())
		must.Fail(t, err, distgear.ErrInvalid, "branch 1", "its own context")
	}, e)
}

func TestFirst_InARunThatIsNotDurable(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		won, err := r.First(ctx, sleepBranch(r, time.Hour), stepBranch(r, "1s"))
		return strconv.Itoa(won), err
	})
	e.Durable = false

	inBubble(t, func(t *testing.T, n *distgear.Node) { wantResult(t, must.Raise(t, n, e, ""), "1") }, e, slow)
}

func TestFirst_AnOfferBeforeTheEnd(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		var offer *distgear.Message
		closes := r.Now().Add(time.Hour)
		won, err := r.First(ctx,
			func(ctx context.Context) (err error) { offer, err = r.Receive(ctx, "offer"); return err },
			func(ctx context.Context) error { return r.SleepUntil(ctx, closes) },
		)
		price := "none"
		if err == nil && won == 0 {
			err = offer.Decode(&price)
		}
		return fmt.Sprint(won, " ", price), err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		sold, unsold := must.Raise(t, n, e, ""), must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		must.OK(t, n.TellRun(t.Context(), sold.ID(), distgear.Signal{Name: "offer", Value: "ten"}))
		wantResult(t, sold, "0 ten")
		wantResult(t, unsold, "1 none")
	}, e)
}

func TestFirst_ALoserStaysOneInARetry(t *testing.T) {
	var w world
	var fixed atomic.Bool
	reserve, ship := w.action("reserve"), w.action("ship")
	do := reserve.Do
	reserve.Do = func(ctx context.Context, in string) (string, error) {
		if err := work(ctx, time.Second); err != nil {
			return "", distgear.Clean(err)
		}
		return do(ctx, in)
	}
	ship.Do = func(context.Context, string) (string, error) {
		if !fixed.Load() {
			return "", distgear.Clean(errGivenUp)
		}
		return "", nil
	}

	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		ignoresErrors := func(ctx context.Context) error {
			_ = stepBranch(r, "1m")(ctx)
			return nil
		}
		won, err := r.First(ctx, signalBranch(r, "never"), sleepBranch(r, time.Hour), ignoresErrors, func(ctx context.Context) error {
			_, err := reserve.Run(ctx, r, distgear.Any(), "a")
			return err
		})
		if err == nil {
			_, err = ship.Run(ctx, r, distgear.Any(), "a")
		}
		if err == nil {
			err = r.Sleep(ctx, time.Minute)
		}
		return strconv.Itoa(won), err
	})
	e.Rollback = true

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		wantState(t, n, f.ID(), record.RolledBack)

		fixed.Store(true)
		must.OK(t, n.RetryRun(t.Context(), f.ID()))
		time.Sleep(2 * time.Minute)
		wantState(t, n, f.ID(), record.OK)
		w.want(t, "reserve a", "undo reserve a", "reserve a")

		retried, err := e.Find(t.Context(), n, f.ID())
		must.OK(t, err)
		wantResult(t, retried, "3")
	}, e, reserve, ship, slow)
}

// Both sleeps are over at once. The branch whose sleep has no recorded end must not get the other's.
func TestFirst_EqualSleepsStayWithTheirBranches(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		then := func(length string) branch {
			return func(ctx context.Context) error {
				if err := r.Sleep(ctx, time.Hour); err != nil {
					return err
				}
				return stepBranch(r, length)(ctx)
			}
		}
		won, err := r.First(ctx, then("9s"), then("2s"))
		if err != nil {
			return "", err
		}
		return strconv.Itoa(won), r.Sleep(ctx, time.Minute)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "", distgear.ID("r"))
		wantResult(t, f, "1")
		j, err := replay.Record(t.Context(), n, f.ID())
		must.OK(t, err)
		must.Equal(t, "sleeps of the second branch", bytes.Count(bytes.Join(j.Units, nil), []byte("sleep of 1h0m0s in branch 1")), 1)
	}, e, slow)
}

func TestFirst_TimersExpireWhileNoNodeHasTheRun(t *testing.T) {
	within := func(r *distgear.Run, d time.Duration) branch {
		return func(ctx context.Context) error {
			_, _, err := r.ReceiveWithin(ctx, d, "never")
			return err
		}
	}
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		limited, cancel := context.WithDeadline(ctx, r.Now().Add(270*time.Second)) // it passes too, but after the timers
		defer cancel()
		won, err := r.First(limited, sleepBranch(r, 3*time.Minute), within(r, 2*time.Minute), signalBranch(r, "paid"), sleepBranch(r, time.Minute), sleepBranch(r, 4*time.Minute))
		if err == nil {
			err = r.Sleep(ctx, time.Minute)
		}
		return strconv.Itoa(won), err
	})

	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.New(geartest.Nodes{Count: 3})
		front := c.Here()
		must.OK(t, c.Node(c.Name(1)).Handle(e))
		var runs []*distgear.Future[string]
		for range 20 {
			runs = append(runs, must.Raise(t, front, e, ""))
		}
		time.Sleep(10 * time.Second)
		must.OK(t, c.Node(c.Name(1)).Leave(t.Context()))

		paid, unpaid := runs[:10], runs[10:]
		for _, f := range paid {
			must.OK(t, front.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "paid"}))
		}
		time.Sleep(5 * time.Minute)
		must.OK(t, c.Node(c.Name(2)).Handle(e))
		time.Sleep(2 * time.Minute)

		for i := range paid {
			wantResult(t, paid[i], "2")
			wantResult(t, unpaid[i], "3")
		}
	})
}

func TestFirst_AWinnerThatHasCancelledItsOwnTimerWinsInARetry(t *testing.T) {
	var fixed atomic.Bool
	ship := &distgear.Action[string, string]{Name: "ship", Do: func(context.Context, string) (string, error) {
		if !fixed.Load() {
			return "", distgear.Clean(errGivenUp)
		}
		return "", nil
	}}

	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		won, err := r.First(ctx, signalBranch(r, "abort"), sleepBranch(r, time.Hour), func(ctx context.Context) error {
			var timer sync.WaitGroup
			timed, stop := context.WithCancel(ctx)
			timer.Go(func() { _ = r.Sleep(timed, time.Minute) })
			err := stepBranch(r, "100ms")(ctx)
			stop()
			if timer.Wait(); err == nil {
				_, err = ship.Run(ctx, r, distgear.Any(), "")
			}
			return err
		})
		return strconv.Itoa(won), err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		fixed.Store(true)
		must.OK(t, n.RetryRun(t.Context(), f.ID()))
		time.Sleep(time.Minute)
		wantState(t, n, f.ID(), record.OK)

		retried, err := e.Find(t.Context(), n, f.ID())
		must.OK(t, err)
		wantResult(t, retried, "2")
	}, e, ship, slow)
}
