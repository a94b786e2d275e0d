package blackboard

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/testkit"
	"github.com/distgear/distgear/internal/testkit/testcluster"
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
