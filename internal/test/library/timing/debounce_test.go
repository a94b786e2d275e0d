package timing_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

var burst = distgear.Debounce{Key: "k", Quiet: 5 * time.Second}

func (w *world) raise(t *testing.T, in string, opts ...distgear.RaiseOption) *distgear.Future[string] {
	t.Helper()
	return must.Raise(t, w.n, w.event, in, opts...)
}

func TestRaisesJoinOneRunUntilItBegins(t *testing.T) {
	everywhere(t, 3*time.Second, func(t *testing.T, w *world) {
		a := w.raise(t, "a", burst, distgear.Label("by", "ann"))
		w.at(1)
		other := w.raise(t, "other", distgear.Debounce{Key: "other", Quiet: 5 * time.Second})
		w.at(4)
		b := w.raise(t, "b", burst, distgear.Label("by", "bob"))
		must.Equal(t, "the ID of the second raise's run", b.ID(), a.ID())
		must.Equal(t, "the node keeps one future for the run", b, a)

		w.at(10) // the run has begun, and not ended
		c := w.raise(t, "c", burst)
		must.Equal(t, "results", must.Result(t, a)+must.Result(t, b)+must.Result(t, c)+must.Result(t, other), "bbcother")
		w.want(t, "other@6 b@9 c@15")

		rec, err := w.n.FindRun(t.Context(), a.ID())
		must.OK(t, err)
		must.Equal(t, "the label", rec.Labels["by"], "bob")
	})
}

func TestAKeyThatIsNeverQuietRunsAfterLongest(t *testing.T) {
	alone(t, 0, func(t *testing.T, w *world) {
		for second := 1; second < 24; second += 3 {
			w.at(float64(second))
			w.raise(t, fmt.Sprint(second), distgear.Debounce{Key: "k", Quiet: 5 * time.Second, Longest: 10 * time.Second})
		}
		w.at(40)
		w.want(t, "10@11 22@23")
	})
}

func TestARepeatedRaiseCountsOnce(t *testing.T) {
	everywhere(t, 0, func(t *testing.T, w *world) {
		ctx := t.Context()
		repeat := func(ids ...string) {
			for _, id := range ids {
				must.Equal(t, "the run of "+id, w.raise(t, id, burst, distgear.ID(id)).ID(), "a")
			}
		}
		repeat("a", "b", "c")
		w.at(3)
		repeat("b", "a")
		w.at(8)
		repeat("a", "b", "c")
		w.at(20)
		w.want(t, "c@5")

		must.Equal(t, "the result of a late repetition", must.Result(t, w.raise(t, "b", burst, distgear.ID("b"))), "c")
		_, err := w.event.Raise(ctx, w.n, "x", burst, distgear.ID("b"))
		must.Fail(t, err, distgear.ErrConflict)
		_, err = w.event.Raise(ctx, w.n, "x", distgear.ID("b"))
		must.Fail(t, err, distgear.ErrConflict)

		for rec, err := range w.n.WatchRun(ctx, "b") {
			must.OK(t, err)
			must.Equal(t, "the run that is watched", rec.ID, "a")
		}
		must.Fail(t, w.n.TerminateRun(ctx, "b", "why not"), distgear.ErrNoRun, "joined run a")
	})
}

func TestARaiseAfterACancellationMakesTheNextRun(t *testing.T) {
	alone(t, 0, func(t *testing.T, w *world) {
		a, b := w.raise(t, "a", burst), w.raise(t, "b", burst)
		must.OK(t, w.n.CancelRun(t.Context(), a.ID()))
		_, err := b.Wait(t.Context())
		must.Fail(t, err, distgear.ErrCancelled)
		must.Equal(t, "the next run", must.Result(t, w.raise(t, "c", burst)), "c")
	})
}

func TestARunWithoutAHandlerCanStillBeJoined(t *testing.T) {
	clustered(t, 0, func(t *testing.T, w *world) {
		late := &event{Name: "late", Durable: true, On: w.event.On}
		a, err := late.Raise(t.Context(), w.n, "a", burst)
		must.OK(t, err)
		w.at(10)
		_, err = late.Raise(t.Context(), w.n, "b", burst)
		must.OK(t, err)

		must.OK(t, w.n.Handle(late))
		must.Equal(t, "the result", must.Result(t, a), "b")
		w.want(t, "b@15")
	})
}

// The second raise is on its way when its node is cut off, and the session ends.
func TestADebouncedRaiseOutlivesItsSession(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		w, long := newWorld(0), distgear.Debounce{Key: "k", Quiet: time.Minute}
		hub := network.StartHub("hub", 0, w.handlers...)
		w.start(network.JoinHub(hub, "raiser"))
		first := w.raise(t, "a", long)

		network.Cut("raiser")
		time.AfterFunc(15*time.Second, func() { network.Heal("raiser") })
		second := w.raise(t, "b", long)
		must.Equal(t, "the run of the second raise", second.ID(), first.ID())
		must.Equal(t, "results", must.Result(t, first)+must.Result(t, second), "bb")
	})
}

func TestMain(m *testing.M) { geartest.Main(m, geartest.Roles{"hubs": geartest.HubsRole}) }

func TestDebouncedRaisesJoinWhileTheWriterIsKilled(t *testing.T) {
	w, long := newWorld(0), distgear.Debounce{Key: "k", Quiet: time.Hour}
	hubs := testcluster.Hubs(t, geartest.Hubs{Role: "hubs"})
	w.n = testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: w.handlers})
	first := w.raise(t, "a", long)
	w.raise(t, "b", long, distgear.ID("b"))

	hubs.Kill(hubs.Writer())
	w.raise(t, "c", long)
	must.Equal(t, "the run of a repeated raise", w.raise(t, "b", long, distgear.ID("b")).ID(), first.ID())
	w.raise(t, "d", distgear.Debounce{Key: "k", Quiet: time.Millisecond})
	must.Equal(t, "the result", must.Result(t, first), "d")
}

func TestDebouncedInputsMayBeLarge(t *testing.T) {
	everywhere(t, 0, func(t *testing.T, w *world) {
		first := w.raise(t, strings.Repeat("a", 100<<10), burst)
		w.raise(t, strings.Repeat("b", 100<<10), burst)
		must.Equal(t, "the last input is the result", must.Result(t, first) == strings.Repeat("b", 100<<10), true)
	})
}

func TestDebounceInATransaction(t *testing.T) {
	everywhere(t, 0, func(t *testing.T, w *world) {
		ctx, first := t.Context(), w.raise(t, "a", burst)
		var id record.RunID
		must.OK(t, shared.Atomically(ctx, w.n, func(tx *shared.Tx) (err error) {
			if _, err = w.event.RaiseIn(ctx, tx, "b", burst); err == nil {
				id, err = w.event.RaiseIn(ctx, tx, "c", burst)
			}
			return err
		}))

		must.Fail(t, shared.Atomically(ctx, w.n, func(tx *shared.Tx) (err error) {
			if _, err = w.event.RaiseIn(ctx, tx, "d", burst); err == nil {
				_, err = w.event.RaiseIn(ctx, tx, "e", burst, distgear.ID(string(id)))
			}
			return err
		}), distgear.ErrConflict)

		f, err := w.event.Find(ctx, w.n, id)
		must.OK(t, err)
		must.Equal(t, "the run", f.ID(), first.ID())
		must.Equal(t, "the result", must.Result(t, f), "c")
	})
}

func TestBadDebouncesAreRefused(t *testing.T) {
	alone(t, 0, func(t *testing.T, w *world) {
		raise := func(e *event, opts ...distgear.RaiseOption) error {
			_, err := e.Raise(t.Context(), w.n, "", opts...)
			return err
		}
		must.Fail(t, raise(w.event, distgear.Debounce{Longest: -1}), distgear.ErrInvalid, "Debounce.Key", "Debounce.Quiet", "Debounce.Longest")
		must.Fail(t, raise(w.event, distgear.Debounce{Key: strings.Repeat("k", 513), Quiet: 2, Longest: 1}), distgear.ErrInvalid, "513", "shorter")
		must.Fail(t, raise(w.event, burst, distgear.Delay(time.Second)), distgear.ErrInvalid, "Delay")
		must.Fail(t, raise(w.event, burst, distgear.ID("a"), distgear.Signal{Name: "s"}), distgear.ErrInvalid, "Signal")
		must.Fail(t, raise(&event{Name: "plain"}, burst), distgear.ErrInvalid, "Durable")

		_, err := w.n.ForkRun(t.Context(), "a", "", nil, burst)
		must.Fail(t, err, distgear.ErrInvalid, "Debounce")
	})
}
