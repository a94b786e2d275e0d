package talk_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/crash"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

type (
	run   = distgear.Run
	event = distgear.Event[int, int]
)

// inEachBubble runs body in fake time, on a node that is alone and in a cluster.
func inEachBubble(t *testing.T, makeNodes func() geartest.Nodes, body func(t *testing.T, n *distgear.Node)) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) { body(t, start(makeNodes())) })
}

func with(handlers ...distgear.Handler) func() geartest.Nodes {
	return func() geartest.Nodes { return testcluster.Handling(handlers...) }
}

func raise(t *testing.T, n *distgear.Node, e *event, in int, opts ...distgear.RaiseOption) *distgear.Future[int] {
	t.Helper()
	return must.Raise(t, n, e, in, append(opts, distgear.ID("r"))...)
}

func find(t *testing.T, n *distgear.Node) record.Run {
	t.Helper()
	return must.FindRun(t, n, "r")
}

func ask(t *testing.T, n *distgear.Node, s distgear.Signal) (reply int) {
	t.Helper()
	must.OK(t, n.AskRun(t.Context(), "r", s, &reply))
	return reply
}

// suspension is long enough for a run that only waits to leave its node.
const suspension = 3 * time.Second

var errNegative = errors.New("negative")

// counter adds up the values of "add". It continues on "next", and ends on "end".
func counter() *event {
	return &event{Name: "counter", Durable: true, On: func(ctx context.Context, r *run, sum int) (int, error) {
		for {
			if err := r.SetStatus(sum); err != nil {
				return 0, err
			}
			m, err := r.Receive(ctx, "add", "next", "end")
			if err != nil {
				return 0, err
			}

			var v int
			switch err = m.Decode(&v); {
			case err != nil:
			case m.Name == "next":
				return 0, r.Continue(sum)
			case m.Name == "end":
				return sum, nil
			case v < 0:
				err = m.Fail(errNegative)
			default:
				sum += v
				err = m.Reply(sum)
			}
			if err != nil {
				return 0, err
			}
		}
	}}
}

func add(v int, id string) distgear.Signal { return distgear.Signal{Name: "add", Value: v, ID: id} }

func TestASignalWithAnIDCountsOnceAndKeepsItsReply(t *testing.T) {
	e := counter()
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		ctx, f := t.Context(), raise(t, n, e, 0)
		must.OK(t, n.TellRun(ctx, "r", add(1, "a")))
		must.OK(t, n.TellRun(ctx, "r", add(1, "a")))
		must.Equal(t, "reply", ask(t, n, add(10, "b")), 11)

		time.Sleep(suspension)
		rec := find(t, n)
		must.Equal(t, "without an owner", fmt.Sprint(rec.State, " ", string(rec.Status)), "waiting 11")
		must.Equal(t, "reply after a replay", ask(t, n, add(100, "")), 111)
		must.Equal(t, "reply to what was only told", ask(t, n, add(1, "a")), 1)
		must.Fail(t, n.AskRun(ctx, "r", add(-1, ""), nil), errNegative)
		must.Fail(t, n.TellRun(ctx, "r", distgear.Signal{Name: "end", ID: "a"}), distgear.ErrConflict)

		must.Fail(t, n.AskRun(ctx, "r", distgear.Signal{Name: "next"}, nil), distgear.ErrNoReply)
		must.Equal(t, "reply in the next round", ask(t, n, add(10, "b")), 11)
		must.Fail(t, n.AskRun(ctx, "r", distgear.Signal{Name: "end"}, nil), distgear.ErrNoReply)
		must.Equal(t, "result", must.Result(t, f), 111)

		must.OK(t, n.TellRun(ctx, "r", add(1, "a")))
		must.Equal(t, "reply after the end", ask(t, n, add(10, "b")), 11)
		must.Fail(t, n.TellRun(ctx, "r", add(1, "new")), distgear.ErrInvalid)
		rec = find(t, n)
		must.Equal(t, "after the end", fmt.Sprint(rec.Round, " ", string(rec.Status)), "1 111")
	})
}

func TestAnIDIsKeptForRetainAndWhileItsSignalIsPending(t *testing.T) {
	e := counter()
	e.Retain = time.Hour
	synctest.Test(t, func(t *testing.T) {
		n := geartest.Alone(t, testcluster.Handling(e)).Here()
		f, unread := raise(t, n, e, 0), distgear.Signal{Name: "unread", ID: "u"}
		must.Equal(t, "reply", ask(t, n, add(1, "a")), 1)
		must.OK(t, n.TellRun(t.Context(), "r", unread))

		time.Sleep(59 * time.Minute)
		must.Equal(t, "reply within Retain", ask(t, n, add(1, "a")), 1)
		time.Sleep(2 * time.Minute)
		must.Equal(t, "reply after Retain", ask(t, n, add(1, "a")), 2)

		must.OK(t, n.TellRun(t.Context(), "r", unread))
		must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "end"}))
		must.Result(t, f)
		must.Equal(t, "untaken signals", len(find(t, n).Untaken), 1)
	})
}

func TestAnIDIsKeptForARetainThatIsDeclaredLater(t *testing.T) {
	const day = 24 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		e := counter()
		e.Retain = 3 * day
		n := geartest.Alone(t, testcluster.Handling()).Here()
		f := raise(t, n, e, 0)
		must.OK(t, n.TellRun(t.Context(), "r", add(1, "a")))

		must.OK(t, n.Handle(e))
		time.Sleep(time.Hour)
		must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "end"}))
		must.Result(t, f)

		time.Sleep(2 * day)
		must.Equal(t, "reply within Retain", ask(t, n, add(1, "a")), 1)
		time.Sleep(day - time.Hour/2)
		must.Fail(t, n.TellRun(t.Context(), "r", add(1, "a")), distgear.ErrInvalid)
	})
}

func TestACallerIsNeverLeftWaiting(t *testing.T) {
	e := &event{Name: "deaf", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		return 0, testkit.ReceiveSignal(ctx, r, "never", nil)
	}}
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		raise(t, n, e, 0)

		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		must.Fail(t, n.AskRun(short, "r", add(1, "a"), nil), distgear.ErrUnknown)

		time.AfterFunc(time.Second, func() { _ = n.TerminateRun(t.Context(), "r", "test") })
		must.Fail(t, n.AskRun(t.Context(), "r", add(1, "a"), nil), distgear.ErrNoReply)
	})
}

func TestAReplyOutlastsLostSessions(t *testing.T) {
	e := &event{Name: "slow", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		m, err := r.Receive(ctx, "add")
		if err == nil {
			err = r.Sleep(ctx, 10*time.Second)
		}
		if err != nil {
			return 0, err
		}
		return 0, m.Reply(7)
	}}
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.NewWithTTL(time.Second, testcluster.Handling(e))
		caller := c.Name(0)
		raise(t, c.Here(), e, 0)

		time.AfterFunc(100*time.Millisecond, func() { network.Cut(caller) })
		time.AfterFunc(5*time.Second, func() { network.Heal(caller) })
		must.Equal(t, "reply", ask(t, c.Node(caller), add(1, "")), 7)
	})
}

func TestAStatusIsSeenDuringAStepAndNeverGoesBack(t *testing.T) {
	var e *event
	inEachBubble(t, func() geartest.Nodes {
		work := &distgear.Action[int, int]{Name: "work", Do: func(context.Context, int) (int, error) {
			time.Sleep(2 * time.Second)
			return 0, nil
		}}
		e = &event{Name: "busy", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
			var p distgear.Plan
			work.Step(&p, distgear.Any(), 0)
			for i := range 1000 {
				_ = r.SetStatus(i)
			}
			if err := r.Do(ctx, &p); err != nil {
				return 0, err
			}

			time.Sleep(time.Second) // a replay stays here with the earlier status
			_ = r.SetStatus("worked")
			time.Sleep(500 * time.Millisecond)
			return 0, testkit.ReceiveSignal(ctx, r, "end", nil)
		}}
		return testcluster.Handling(e, work)
	}, func(t *testing.T, n *distgear.Node) {
		f := raise(t, n, e, 0)
		time.Sleep(time.Second)
		rec := find(t, n)
		must.Equal(t, "status in a step", string(rec.Status), "999")
		if len(rec.Journal) > 4 {
			t.Fatalf("the journal has grown to %v", rec.Journal)
		}

		time.Sleep(2300 * time.Millisecond)
		must.Equal(t, "status without an entry", string(find(t, n).Status), `"worked"`)

		time.Sleep(suspension)
		must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "end"}))
		time.Sleep(500 * time.Millisecond)
		must.Equal(t, "status in a replay", string(find(t, n).Status), `"worked"`)
		must.Result(t, f)
	})
}

func TestMessagesComeInOrderAlsoInAReplay(t *testing.T) {
	e := &distgear.Event[int, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *run, _ int) (seen string, err error) {
		if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
			return "", err
		}
		for _, d := range []time.Duration{0, 0, 0, 0, 5 * time.Second, 5 * time.Second, 5 * time.Second} {
			m, ok, err := r.ReceiveWithin(ctx, d, "a", "b")
			switch {
			case err != nil:
				return "", err
			case ok:
				seen += m.Name
			default:
				seen += "-"
			}
		}
		return seen, nil
	}}
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		f, err := e.Raise(t.Context(), n, 0, distgear.ID("r"))
		must.OK(t, err)
		for _, name := range []string{"b", "a", "b", "go"} {
			must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: name}))
		}
		time.Sleep(8 * time.Second)
		must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "a"}))

		seen, err := f.Wait(t.Context())
		must.OK(t, err)
		must.Equal(t, "messages", seen, "bab--a-")
	})
}

func TestEachTimeoutOfALoopLastsInFakeTime(t *testing.T) {
	e := &event{Name: "loop", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		for range 3 {
			limited, cancel := context.WithTimeout(ctx, time.Minute)
			_, err := r.Receive(limited, "never")
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				return 0, err
			}
		}
		return 0, nil
	}}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		must.Result(t, raise(t, geartest.Alone(t, testcluster.Handling(e)).Here(), e, 0))
		must.Equal(t, "time", time.Since(began).Round(time.Minute), 3*time.Minute)
	})
}

func TestRaiseOrSignal(t *testing.T) {
	e := counter()
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		first := raise(t, n, e, 100, add(1, "a"))
		raise(t, n, e, 999, add(2, "b"))
		raise(t, n, e, 999, add(2, "b"))
		last := raise(t, n, e, 999, distgear.Signal{Name: "end"})
		must.Equal(t, "results", [2]int{must.Result(t, first), must.Result(t, last)}, [2]int{103, 103})

		must.Equal(t, "result of a repeat", must.Result(t, raise(t, n, e, 999, add(2, "b"))), 103)
		next := raise(t, n, e, 200, add(5, "c"))
		must.Equal(t, "reply of the next run", ask(t, n, add(5, "c")), 205)
		must.OK(t, n.TellRun(t.Context(), "r", distgear.Signal{Name: "end"}))
		must.Equal(t, "result of the next run", must.Result(t, next), 205)

		other := &event{Name: "other", Durable: true}
		_, err := other.Raise(t.Context(), n, 0, distgear.ID("r"), add(1, ""))
		must.Fail(t, err, distgear.ErrConflict)
	})
}

func TestASignalThatComesTooLateRaisesTheNextRunOnce(t *testing.T) {
	e := &event{Name: "one", Durable: true, On: func(ctx context.Context, r *run, in int) (int, error) {
		m, ok, err := r.ReceiveWithin(ctx, 0, "add")
		if ok {
			err = m.Reply(in)
		}
		return in, errors.Join(err, r.Sleep(ctx, 500*time.Millisecond))
	}}
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		first := raise(t, n, e, 1, add(0, "a"))
		raise(t, n, e, 2, add(0, "b"))
		raise(t, n, e, 3, distgear.Signal{Name: "unread"})
		raise(t, n, e, 4, distgear.Signal{Name: "unread"})
		must.Equal(t, "first result", must.Result(t, first), 1)
		must.Equal(t, "input of the run that takes the signal", ask(t, n, add(0, "b")), 2)

		time.Sleep(suspension)
		rec := find(t, n)
		must.Equal(t, "last run", fmt.Sprintf("%s %d %s %d", rec.State, rec.Round, rec.Result, len(rec.Untaken)), "ok 3 4 1")
	})
}

func TestNoSignalIsLostWhileRunsEnd(t *testing.T) {
	e := &event{Name: "brief", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		m, err := r.Receive(ctx, "add")
		if err != nil {
			return 0, err
		}
		return 0, m.Reply(r.Round())
	}}
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		var wg sync.WaitGroup
		var rounds atomic.Int64
		for i := range 40 {
			wg.Go(func() {
				var round int
				s := add(0, fmt.Sprint(i))
				_, err := e.Raise(t.Context(), n, 0, distgear.ID("r"), s)
				if err := errors.Join(err, n.AskRun(t.Context(), "r", s, &round)); err != nil {
					t.Error(err)
				}
				rounds.Or(1 << round)
			})
		}
		wg.Wait()
		must.Equal(t, "rounds that have replied", rounds.Load(), 1<<40-1)
	})
}

func TestRoundsHaveTheirOwnStepsAndChildren(t *testing.T) {
	keyOf := &distgear.Action[int, string]{Name: "key", Do: func(ctx context.Context, _ int) (string, error) { return distgear.IdempotencyKey(ctx), nil }}
	child := &distgear.Event[int, string]{Name: "child", Durable: true, On: func(_ context.Context, r *run, in int) (string, error) {
		if in > 0 {
			return "", r.Continue(in - 1)
		}
		return string(r.ID()), nil
	}}
	e := &distgear.Event[[]string, []string]{Name: "rounds", Durable: true, Timeout: 8 * time.Second}
	e.On = func(ctx context.Context, r *run, seen []string) ([]string, error) {
		var p distgear.Plan
		key, id := keyOf.Step(&p, distgear.Any(), 0), child.Step(&p, distgear.Any(), 2)
		if err := errors.Join(r.Do(ctx, &p), r.Sleep(ctx, 5*time.Second)); err != nil {
			return nil, err
		}

		stepKey, _ := key.Result()
		childID, _ := id.Result()
		if seen = append(seen, stepKey, childID); r.Round() < 2 {
			return nil, r.Continue(seen)
		}
		return seen, nil
	}

	inEachBubble(t, with(e, child, keyOf), func(t *testing.T, n *distgear.Node) {
		large := strings.Repeat("x", 200<<10)
		f, err := e.Raise(t.Context(), n, []string{large}, distgear.ID("r"))
		must.OK(t, err)
		seen, err := f.Wait(t.Context())
		must.OK(t, err)

		must.Equal(t, "the large input is intact", seen[0] == large, true)
		must.Equal(t, "keys", testkit.Unmarked(strings.Join(seen[1:], " ")), "r/1/key/do r/1/child/do r/@1/1/key/do r/@1/1/child/do r/@2/1/key/do r/@2/1/child/do")
	})
}

func TestChildrenOfEarlierRoundsAreForgotten(t *testing.T) {
	child := &event{Name: "child", Durable: true, Retain: time.Minute, On: func(context.Context, *run, int) (int, error) { return 0, nil }}
	e := &event{Name: "parent", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		var p distgear.Plan
		child.Step(&p, distgear.Any(), 0)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		if r.Round() == 0 {
			return 0, r.Continue(0)
		}
		return 0, testkit.ReceiveSignal(ctx, r, "never", nil)
	}}
	synctest.Test(t, func(t *testing.T) {
		n := geartest.Alone(t, testcluster.Handling(e, child)).Here()
		raise(t, n, e, 0)
		time.Sleep(time.Hour)

		_, err := n.FindRun(t.Context(), "r/1/child/do")
		must.Fail(t, err, distgear.ErrNoRun)
		_, err = n.FindRun(t.Context(), "r/@1/1/child/do")
		must.OK(t, err)
	})
}

func TestACancelEndsARunThatAlwaysContinues(t *testing.T) {
	var e *event
	inEachBubble(t, func() geartest.Nodes {
		e = &event{Name: "stubborn", Durable: true, On: func(_ context.Context, r *run, in int) (int, error) {
			time.Sleep(10 * time.Millisecond)
			return 0, r.Continue(in + 1)
		}}
		return testcluster.Handling(e)
	}, func(t *testing.T, n *distgear.Node) {
		f := raise(t, n, e, 0)
		time.Sleep(200 * time.Millisecond)
		must.OK(t, n.CancelRun(t.Context(), "r"))
		_, err := f.Wait(t.Context())
		must.Fail(t, err, distgear.ErrCancelled)
		must.Equal(t, "state", find(t, n).State, record.Cancelled)
	})
}

func TestBadValuesAreRefused(t *testing.T) {
	e := &event{Name: "bad", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		_, noName := r.Receive(ctx)
		for _, err := range []error{noName, r.SetStatus(strings.Repeat("x", 17<<10)), r.Continue(make(chan int))} {
			if !errors.Is(err, distgear.ErrInvalid) {
				return 0, fmt.Errorf("accepted: %w", err)
			}
		}
		return 0, r.Continue("no number")
	}}
	synctest.Test(t, func(t *testing.T) {
		ctx, n := t.Context(), geartest.Alone(t, testcluster.Handling(e)).Here()
		_, err := raise(t, n, e, 0).Wait(ctx)
		must.Fail(t, err, distgear.ErrInvalid)

		err = n.AskRun(ctx, "r", distgear.Signal{ID: "a b", Value: make([]byte, 300<<10)}, 3)
		must.Fail(t, err, distgear.ErrInvalid)
		for _, field := range []string{"Signal.Name", "Signal.ID", "Signal.Value", "reply must"} {
			must.Equal(t, field+" is named", strings.Contains(err.Error(), field), true)
		}

		_, err = e.Raise(ctx, n, 0, add(1, ""))
		must.Fail(t, err, distgear.ErrInvalid)
		_, err = n.ForkRun(ctx, "r", "step", nil, add(1, ""))
		must.Fail(t, err, distgear.ErrInvalid)
	})
}

// A node that signals an everlasting run a million times must not keep a million futures.
func TestRaisesThatSignalOneRunShareAFuture(t *testing.T) {
	e := counter()
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		first := raise(t, n, e, 0, add(1, ""))
		must.Equal(t, "future", raise(t, n, e, 0, add(1, "")), first)
	})
}

func TestATransactionRaisesOrSignals(t *testing.T) {
	e := counter()
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		send := func(signals ...distgear.Signal) error {
			return shared.Atomically(t.Context(), n, func(tx *shared.Tx) error {
				for i, s := range signals {
					if _, err := e.RaiseIn(t.Context(), tx, 100+i, distgear.ID("r"), s); err != nil {
						return err
					}
				}
				return nil
			})
		}

		must.OK(t, send(add(1, "a"), add(2, "b")))
		must.OK(t, send(add(2, "b"), add(4, "c"), add(4, "c")))
		must.Fail(t, send(add(8, "d"), distgear.Signal{Name: "end", ID: "a"}), distgear.ErrConflict)
		must.Equal(t, "sum", ask(t, n, add(0, "")), 107)
	})
}

func TestACrashTestFollowsRounds(t *testing.T) {
	e := &event{Name: "countdown", Durable: true, On: func(_ context.Context, r *run, left int) (int, error) {
		if left > 0 {
			return 0, r.Continue(left - 1)
		}
		return r.Round(), nil
	}}
	crash.Everywhere(t, func(t *testing.T) crash.Case[int, int] {
		return crash.Case[int, int]{Event: e, Input: 2, Check: func(end crash.End[int]) { must.Equal(t, "last round", end.Out, 2) }}
	})
}
