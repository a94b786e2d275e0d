package talk_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func TestAFutureNeverGetsTheResultOfTheNextRun(t *testing.T) {
	e, end := counter(), distgear.Signal{Name: "end"}
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.NewWithTTL(time.Second, testcluster.Handling(e))
		caller, other := c.Name(0), c.Node(c.Name(1))
		loseSession := func(meanwhile func()) {
			time.Sleep(suspension)
			network.Cut(caller)
			time.Sleep(5 * time.Second)
			meanwhile()
			network.Heal(caller)
		}

		first := raise(t, c.Node(caller), e, 100, add(1, ""))
		loseSession(func() {
			must.Equal(t, "first result", must.Result(t, raise(t, other, e, 0, end)), 101)
			must.Equal(t, "second result", must.Result(t, raise(t, other, e, 200, end)), 200)
		})
		_, err := first.Wait(t.Context())
		must.Fail(t, err, distgear.ErrUnknown)

		// Neither a lost session nor a new round makes it another run.
		third := raise(t, c.Node(caller), e, 300, add(1, ""))
		loseSession(func() { must.OK(t, other.TellRun(t.Context(), "r", distgear.Signal{Name: "next"})) })
		must.OK(t, other.TellRun(t.Context(), "r", end))
		must.Equal(t, "third result", must.Result(t, third), 301)
	})
}

func TestARunThatASignalRaisesHasTheOptionsOfItsRaise(t *testing.T) {
	e := &event{Name: "cart", Durable: true, On: func(ctx context.Context, r *run, in int) (int, error) {
		if _, err := r.Receive(ctx, "add"); err != nil || in != 1 {
			return in, err
		}
		return 0, errors.Join(r.Label("stage", "paid"), r.Sleep(ctx, time.Second), errNegative)
	}}
	inEachBubble(t, with(e), func(t *testing.T, n *distgear.Node) {
		raiseFor := func(in int, customer string) *distgear.Future[int] {
			return raise(t, n, e, in, add(0, ""), distgear.Key(customer), distgear.Label(customer, "yes"))
		}

		raise(t, n, e, 1, add(0, ""), distgear.Key("bob"), distgear.Label("ann", "yes"))
		raiseFor(2, "bob") // while the first run is open, which would refuse another key
		time.Sleep(suspension)
		rec := find(t, n)
		must.Equal(t, "after a pending raise", fmt.Sprintf("%s %s %v", rec.Result, rec.Key, rec.Labels), "2 bob map[bob:yes]")
		if !slices.ContainsFunc(rec.Journal, func(e record.Entry) bool {
			return strings.Contains(e.Text, "earlier run with this ID has not succeeded")
		}) {
			t.Errorf("nothing tells of the first run's failure: %+v", rec.Journal)
		}

		must.Result(t, raiseFor(3, "eve"))
		rec = find(t, n)
		must.Equal(t, "after the end", fmt.Sprintf("%s %s %v", rec.Result, rec.Key, rec.Labels), "3 eve map[eve:yes]")
	})
}

func TestARollbackIsNotCleanAfterAnEarlierRound(t *testing.T) {
	refuse := &distgear.Action[int, int]{Name: "refuse", Do: func(context.Context, int) (int, error) {
		return 0, distgear.Permanent(distgear.Clean(errNegative))
	}}
	e := &event{Name: "pay", Durable: true, On: func(ctx context.Context, r *run, rounds int) (int, error) {
		if rounds > 0 {
			return 0, r.Continue(rounds - 1)
		}
		p := distgear.Plan{Rollback: true}
		refuse.Step(&p, distgear.Any(), 0)
		return 0, r.Do(ctx, &p)
	}}
	synctest.Test(t, func(t *testing.T) {
		n := geartest.Alone(t, testcluster.Handling(e, refuse)).Here()
		outcome := func(rounds int) distgear.Outcome {
			_, err := raise(t, n, e, rounds, add(0, "")).Wait(t.Context())
			return distgear.OutcomeOf(err)
		}
		must.Equal(t, "after a round", outcome(1), distgear.FailedDirty)
		must.Equal(t, "in the first round of the next run", outcome(0), distgear.FailedClean)
	})
}

// refusingSecondCall stands for a middleware that refuses a run once.
type refusingSecondCall struct {
	*event

	calls atomic.Int32
}

func (h *refusingSecondCall) Serve(ctx context.Context, c *distgear.Command) ([]byte, error) {
	if h.calls.Add(1) == 2 {
		return nil, distgear.Clean(errNegative)
	}
	return h.event.Serve(ctx, c)
}

func TestARefusedRoundParksItsRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := counter()
		n := geartest.Alone(t, testcluster.Handling(&refusingSecondCall{event: e})).Here()
		raise(t, n, e, 0, distgear.Signal{Name: "next"})
		time.Sleep(suspension)
		must.Equal(t, "state", find(t, n).State, record.Parked)
	})
}

func TestARetriedRunReplies(t *testing.T) {
	var mended atomic.Bool
	e := &event{Name: "faulty", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		m, err := r.Receive(ctx, "add")
		if err != nil || !mended.Load() {
			return 0, errors.Join(err, errNegative)
		}
		return 0, m.Reply(7)
	}}
	synctest.Test(t, func(t *testing.T) {
		n := geartest.Alone(t, testcluster.Handling(e)).Here()
		raise(t, n, e, 0)
		must.Fail(t, n.AskRun(t.Context(), "r", add(1, "a"), nil), distgear.ErrNoReply)

		mended.Store(true)
		must.OK(t, n.RetryRun(t.Context(), "r"))
		must.Equal(t, "reply", ask(t, n, add(1, "a")), 7)
	})
}

func TestAWaitKeepsItsTimeAfterOneThatIsComputed(t *testing.T) {
	e := &event{Name: "patient", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		closing := r.Now().Add(time.Minute)
		if _, _, err := r.ReceiveWithin(ctx, time.Until(closing), "add"); err != nil {
			return 0, err
		}
		_, _, err := r.ReceiveWithin(ctx, time.Hour, "add")
		return 0, err
	}}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		must.Result(t, raise(t, geartest.Alone(t, testcluster.Handling(e)).Here(), e, 0))
		must.Equal(t, "time", time.Since(began).Round(time.Minute), time.Hour+time.Minute)
	})
}

func TestALaterRoundCanBeReplayed(t *testing.T) {
	step := &distgear.Action[int, int]{Name: "step", Do: func(context.Context, int) (int, error) { return 0, nil }}
	e := &event{Name: "rounds", Durable: true, On: func(ctx context.Context, r *run, _ int) (int, error) {
		if r.Round() == 0 {
			return 0, r.Continue(0)
		}
		var p distgear.Plan
		step.Step(&p, distgear.Any(), 0)
		return 0, errors.Join(r.SetStatus("begun"), r.Do(ctx, &p), testkit.ReceiveSignal(ctx, r, "never", nil))
	}}
	changed := &event{Name: e.Name, Durable: true, On: func(_ context.Context, r *run, _ int) (int, error) { return 0, r.Continue(0) }}

	synctest.Test(t, func(t *testing.T) {
		n := geartest.Alone(t, testcluster.Handling(e, step)).Here()
		raise(t, n, e, 0)
		time.Sleep(suspension)
		j, err := replay.Record(t.Context(), n, "r")
		must.OK(t, err)

		must.OK(t, j.Check(t.Context(), e))
		_, differs := errors.AsType[*replay.Difference](j.Check(t.Context(), changed))
		must.Equal(t, "a handler that continues before the plan differs", differs, true)
	})
}
