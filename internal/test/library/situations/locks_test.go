package situations

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// A section calls f while it holds the account.
type section func(ctx context.Context, n *distgear.Node, f func(context.Context, shared.Token) error) error

func underMutex(ctx context.Context, n *distgear.Node, f func(context.Context, shared.Token) error) error {
	return shared.NewMutex(n, "account").Do(ctx, f)
}

func underLease(ctx context.Context, n *distgear.Node, f func(context.Context, shared.Token) error) error {
	lease, err := shared.NewRWMutex(n, "account").Lock(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = lease.Unlock() }()
	return f(ctx, lease.Token())
}

// An account has a balance, which a deposit reads in one step and writes in another.
type account struct {
	balance atomic.Int64
	between func(ctx context.Context, r *distgear.Run) error // called between the steps; may be nil
	write   func(ctx context.Context) error                  // may fail the second step; may be nil
}

// handlers returns the event, which sleeps for five minutes after its section, and all handlers.
func (a *account) handlers(locked section) (*distgear.Event[int64, int64], []distgear.Handler) {
	read := &distgear.Action[int64, int64]{Name: "read", Do: func(context.Context, int64) (int64, error) { return a.balance.Load(), nil }}
	write := &distgear.Action[int64, int64]{Name: "write", Retries: 1, Do: func(ctx context.Context, v int64) (int64, error) {
		if a.write != nil {
			if err := a.write(ctx); err != nil {
				return 0, err
			}
		}
		a.balance.Store(v)
		return v, nil
	}}

	deposit := &distgear.Event[int64, int64]{Name: "deposit", Durable: true, On: func(ctx context.Context, r *distgear.Run, amount int64) (int64, error) {
		err := locked(ctx, r.Node(), func(ctx context.Context, _ shared.Token) error {
			v, err := read.Run(ctx, r, distgear.Any(), 0)
			if err == nil && a.between != nil {
				err = a.between(ctx, r)
			}
			if err == nil {
				_, err = write.Run(ctx, r, distgear.Any(), v+amount)
			}
			return err
		})
		if err != nil {
			return 0, err
		}
		return amount, r.Sleep(ctx, 5*time.Minute)
	}}
	return deposit, []distgear.Handler{read, write, deposit}
}

func TestAHandlerKeepsItsLockWhileItWaits(t *testing.T) {
	for name, locked := range map[string]section{
		"mutex": underMutex,
		"lease": underLease,
		"semaphore": func(ctx context.Context, n *distgear.Node, f func(context.Context, shared.Token) error) error {
			return shared.NewSemaphore(n, "account", 1).Do(ctx, 1, f)
		},
		"election": func(ctx context.Context, n *distgear.Node, f func(context.Context, shared.Token) error) error {
			return shared.NewElection(n, "account").Do(ctx, "", f)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var tried sync.Map
			a := &account{write: func(ctx context.Context) error {
				if _, again := tried.LoadOrStore(distgear.IdempotencyKey(ctx), true); !again {
					return distgear.RetryAfter(errors.New("busy"), time.Minute)
				}
				return nil
			}}
			deposit, handlers := a.handlers(locked)

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				var futures []*distgear.Future[int64]
				for i := range 4 {
					futures = append(futures, must.Raise(t, n, deposit, 10, distgear.ID(fmt.Sprint("d", i))))
				}

				testkit.Elapse(270 * time.Second)
				must.Equal(t, "the state of a run that sleeps after its section", must.FindRun(t, n, "d0").State, record.Waiting)
				must.Equal(t, "its owner", must.FindRun(t, n, "d0").Node, "")
				for _, f := range futures {
					wantResult(t, f, 10)
				}
				must.Equal(t, "the balance", a.balance.Load(), 40)
			}, handlers...)
		})
	}
}

func TestARunThatHasLostItsLockIsParked(t *testing.T) {
	for _, how := range []string{"leave", "cut", "panic"} {
		t.Run(how, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				var panicked atomic.Bool
				a := &account{between: func(ctx context.Context, r *distgear.Run) error {
					err := r.Sleep(ctx, 20*time.Second)
					if how == "panic" && !panicked.Swap(true) {
						panic("a bug")
					}
					return err
				}}
				deposit, handlers := a.handlers(underLease)
				hub := network.StartHub("hub", 3*time.Second)
				first := network.JoinHub(hub, "first", handlers...)
				must.Raise(t, hub, deposit, 10, distgear.ID("d"))
				testkit.Elapse(5 * time.Second)
				network.JoinHub(hub, "second", handlers...)

				switch how {
				case "leave":
					must.OK(t, first.Leave(t.Context()))
				case "cut":
					network.Cut("first")
				}
				testkit.Elapse(30 * time.Second)

				rec := must.FindRun(t, hub, "d")
				if rec.State != record.Parked || !strings.Contains(rec.Error, `"account"`) || !strings.Contains(rec.Error, "KeyConcurrency") {
					t.Fatalf("the run is %s: %s", rec.State, rec.Error)
				}
				must.Fail(t, hub.RetryRun(t.Context(), "d"), distgear.ErrInvalid, "out of date")
				must.Equal(t, "the balance", a.balance.Load(), 0)

				must.OK(t, hub.AdoptRun(t.Context(), "d"))
				testkit.Elapse(5 * time.Second)
				must.Equal(t, "the balance after the adoption", a.balance.Load(), 10)
			})
		})
	}
}

// Leave waits for the section, and the next owner finds that it has ended.
func TestADeployLetsALockedSectionEnd(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		a := &account{between: func(ctx context.Context, r *distgear.Run) error { return r.Sleep(ctx, 10*time.Second) }}
		deposit, handlers := a.handlers(underMutex)
		hub := network.StartHub("hub", 0)
		first := network.JoinHub(hub, "first", handlers...)
		must.Raise(t, hub, deposit, 10, distgear.ID("d"))
		testkit.Elapse(5 * time.Second)

		network.JoinHub(hub, "second", handlers...)
		must.OK(t, first.Leave(t.Context()))
		testkit.Elapse(6 * time.Minute)
		must.Equal(t, "the state", must.FindRun(t, hub, "d").State, record.OK)
		must.Equal(t, "the balance", a.balance.Load(), 10)
	})
}

func TestARetryDoesNotUseWhatWasReadUnderAReleasedLock(t *testing.T) {
	var up atomic.Bool
	a := &account{write: func(context.Context) error {
		if !up.Load() {
			return distgear.Clean(errors.New("down"))
		}
		return nil
	}}
	deposit, handlers := a.handlers(underMutex)

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, deposit, 10, distgear.ID("d"))
		testkit.Elapse(time.Minute)
		up.Store(true)
		must.Fail(t, n.RetryRun(t.Context(), "d"), distgear.ErrInvalid, "1/read", `"account"`)

		_, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairRetry, IDs: []record.RunID{"d"}, Force: true}, nil)
		must.OK(t, err)
		testkit.Elapse(6 * time.Minute)
		must.Equal(t, "the balance after a forced retry", a.balance.Load(), 10)
	}, handlers...)
}
