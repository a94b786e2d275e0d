package blackboard

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// negate returns the source that the next release adds. Only its rating keeps it from negating the input 4.
func negate() Source {
	return Source{
		Name: "negate", On: inputs.On(Posted),
		Obsolete: func(tx *Tx, e Event) (bool, error) {
			h, _, err := inputs.Get(tx, e.ID)
			return h.Value == 4, err
		},
		Act: func(_ context.Context, tx *Tx, e Event) error {
			h, _, err := inputs.Get(tx, e.ID)
			outputs.Post(tx, number{Value: -h.Value})
			return err
		},
	}
}

// inRollout calls test in a bubble, with the handles of one board on three nodes.
func inRollout(t *testing.T, test func(t *testing.T, old, second, next *Board)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.New(geartest.Nodes{Count: 2})
		test(t, New(c.Here(), "test"), New(c.Node("node-1"), "test"), New(c.Node("node-2"), "test"))
	})
}

func awaitStatus(t *testing.T, b *Board, what string, holds func(Status) bool) {
	t.Helper()
	testkit.Eventually(t, what, func() bool { return holds(snapshot(t, b).Status) })
}

func awaitWorkers(t *testing.T, b *Board, count int) {
	t.Helper()
	awaitStatus(t, b, "the number of workers", func(s Status) bool { return s.Workers == count })
}

func wantOutputsInAnyOrder(t *testing.T, b *Board, want ...int) {
	t.Helper()
	if got := slices.Sorted(slices.Values(outputValues(t, b))); !slices.Equal(got, want) {
		t.Errorf("outputs %v, want %v", got, want)
	}
}

func TestServe_AReleaseAddsASource(t *testing.T) {
	inRollout(t, func(t *testing.T, old, second, next *Board) {
		serve(t, old, configOf(echo()))
		stopSecond := serve(t, second, configOf(echo()))
		post(t, old, inputs, number{Value: 1})
		wait(t, old)

		stopNext := serve(t, next, configOf(echo(), negate()))
		awaitWorkers(t, old, 3)
		post(t, old, inputs, number{Value: 2})
		if s := wait(t, old); s.Controller != next.node.Name() {
			t.Errorf("the controller is %s", s.Controller)
		}

		// An old node restarts, and then the only new one. Its source misses nothing.
		stopSecond()
		awaitWorkers(t, old, 2)
		serve(t, second, configOf(echo()))
		awaitWorkers(t, old, 3)

		stopNext()
		post(t, old, inputs, number{Value: 3}, number{Value: 4})
		awaitStatus(t, old, "offers wait for the new source", func(s Status) bool { return strings.Contains(s.Reason, `"negate"`) })
		run(t, next, configOf(echo(), negate()))

		wantOutputsInAnyOrder(t, old, -3, -2, 1, 2, 3, 4)
		for _, r := range records(t, old, Done) {
			if r.Source == "negate" && r.Node != next.node.Name() {
				t.Errorf("node %s has run the new source", r.Node)
			}
		}
	})
}

func TestServe_ARollbackDropsTheOffers(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		b := New(network.Join(distgear.Config{Name: "alone"}), "test")
		stopNext := serve(t, b, configOf(echo(), negate()))
		awaitWorkers(t, b, 1)
		serve(t, b, configOf(echo()))
		awaitWorkers(t, b, 2)

		stopNext()
		post(t, b, inputs, number{Value: 1})
		if s := wait(t, b); s.Offers != 0 || len(records(t, b, Dropped)) != 1 {
			t.Errorf("after the patience: %+v", s)
		}

		post(t, b, inputs, number{Value: 2})
		wait(t, b)
		wantOutputsInAnyOrder(t, b, 1, 2)
		if dropped := records(t, b, Dropped); len(dropped) != 1 {
			t.Errorf("the source still gets offers: %+v", dropped)
		}
	})
}

func TestServe_RefusesSourcesThatDoNotFit(t *testing.T) {
	inRollout(t, func(t *testing.T, old, second, next *Board) {
		refused := func(cfg Config, want string) {
			t.Helper()
			if err := next.Serve(t.Context(), cfg); !errors.Is(err, shared.ErrMismatch) || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %s", err, want)
			}
		}
		serve(t, old, configOf(echo()))
		awaitWorkers(t, old, 1)

		retriggered := echo()
		retriggered.On = inputs.On(Posted)
		refused(configOf(negate()), "but not both")
		refused(configOf(retriggered, negate()), "keeps the triggers")

		// A worker of an earlier version states no sources.
		earlier := worker{ID: "EARLIER", Slots: 1}
		check(t, second.presence(earlier.ID).Do(t.Context(), func(ctx context.Context, _ shared.Token) error {
			_, err := second.inbox.Write(ctx, message{Joined: &earlier})
			awaitWorkers(t, old, 2)
			refused(configOf(echo(), negate()), "version of DistGear")
			return err
		}))
	})
}

// A controller of an earlier version never resigns, and may store its own worker after the new node has come.
func TestServe_FindsAnEarlierControllerLate(t *testing.T) {
	inRollout(t, func(t *testing.T, old, _, next *Board) {
		cfg, earlier := configOf(echo()), worker{ID: "EARLIER", Slots: 1}
		check(t, old.declareSources(t.Context(), &cfg))
		_, err := old.presence(earlier.ID).Lock(t.Context())
		check(t, err)

		check(t, old.election.Do(t.Context(), cfg.fingerprint(), func(ctx context.Context, _ shared.Token) error {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()

			stored := make(chan error)
			time.AfterFunc(10*time.Second, func() { stored <- old.workers.Store(ctx, earlier.ID, earlier) })
			if err := next.Serve(ctx, configOf(echo(), negate())); !errors.Is(err, shared.ErrMismatch) {
				t.Errorf("Serve: %v", err)
			}
			return <-stored
		}))
	})
}

func TestServe_TakesNoProbeForAWorker(t *testing.T) {
	inRollout(t, func(t *testing.T, old, second, next *Board) {
		cfg, larger, dead := configOf(echo()), configOf(echo(), negate()), worker{ID: "EARLIER"}
		check(t, old.declareSources(t.Context(), &cfg))
		check(t, old.workers.Store(t.Context(), dead.ID, dead))

		probe, err := second.presence(dead.ID).Lock(t.Context())
		check(t, err)
		ended := make(chan error)
		time.AfterFunc(100*time.Millisecond, func() { ended <- probe.Unlock() })

		_, err = next.checkController(t.Context(), &larger, cfg.fingerprint())
		check(t, errors.Join(err, <-ended))
	})
}

// joinAndGo has a worker join and end before a controller has seen it.
func joinAndGo(t *testing.T, b *Board, cfg Config) {
	t.Helper()
	check(t, b.declareSources(t.Context(), &cfg))
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := b.work(ctx, &cfg); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
}

func TestServe_ANewSourceRestartsDuringABacklog(t *testing.T) {
	inRollout(t, func(t *testing.T, old, _, next *Board) {
		// The controller is behind until its stop condition returns.
		cfg, caughtUp := configOf(echo()), make(chan struct{})
		cfg.Until = func(*Tx) (bool, error) { <-caughtUp; return false, nil }
		serve(t, old, cfg)
		testkit.Eventually(t, "the old worker has joined", func() bool {
			synctest.Wait()
			count, err := old.inbox.Count(t.Context())
			return count > 0 && err == nil
		})

		joinAndGo(t, next, configOf(echo(), negate()))
		post(t, old, inputs, number{Value: 1})
		close(caughtUp)
		awaitStatus(t, old, "the old source has acted", func(s Status) bool { return s.Steps == 1 })

		run(t, next, configOf(echo(), negate()))
		wantOutputsInAnyOrder(t, old, -1, 1)
	})
}

func TestRun_AwaitsNoSourceOfAnEndedRun(t *testing.T) {
	inRollout(t, func(t *testing.T, old, _, next *Board) {
		joinAndGo(t, next, configOf(echo(), negate()))
		post(t, old, inputs, number{Value: 1})

		began := time.Now()
		run(t, old, configOf(echo()))
		if took := time.Since(began); took > time.Minute {
			t.Errorf("Run took %v", took)
		}
	})
}

// withRemovedSource calls test with a board that is served with a budget of time, and with a source whose only
// node has rated the offer for one input, and has gone.
func withRemovedSource(t *testing.T, rating float64, test func(t *testing.T, b *Board)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		b := New(network.Join(distgear.Config{Name: "alone"}), "test")
		removed := Source{Name: "removed", On: inputs.On(Posted), Rate: func(*Tx, Event) (float64, error) { return rating, nil }}
		stop := serve(t, b, configOf(echo(), removed))
		post(t, b, inputs, number{Value: 1})
		awaitStatus(t, b, "the input is echoed", func(s Status) bool { return s.Steps == 1 })

		cfg := configOf(echo())
		cfg.MaxTime = time.Minute
		serve(t, b, cfg)
		awaitWorkers(t, b, 2)
		stop()
		awaitWorkers(t, b, 1)
		test(t, b)
	})
}

func TestServe_AnAbsentSourceSpendsNoTime(t *testing.T) {
	withRemovedSource(t, 1, func(t *testing.T, b *Board) {
		if s := wait(t, b); s.Reason != "" || s.Offers != 0 || s.Elapsed > 30*time.Second {
			t.Errorf("%+v", s)
		}
	})
}

func TestServe_AnAbsentSourceKeepsItsRatings(t *testing.T) {
	withRemovedSource(t, 0, func(t *testing.T, b *Board) {
		if s := wait(t, b); s.Reason != "" || s.Offers != 1 || len(records(t, b, Rated)) != 0 {
			t.Errorf("%+v", s)
		}
	})
}
