package shared_test

import (
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// inRollout calls body in a bubble, with a function that starts a node.
func inRollout(t *testing.T, body func(t *testing.T, start func(name distgear.NodeName) *distgear.Node)) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.Join(distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
		body(t, func(name distgear.NodeName) *distgear.Node {
			return network.Join(distgear.Config{Name: name, Hub: hub.HubURL()})
		})
	})
}

func TestQueue_ChangesItsCapacityInADeploy(t *testing.T) {
	inRollout(t, func(t *testing.T, start func(distgear.NodeName) *distgear.Node) {
		ctx, old, next := t.Context(), start("old"), start("next")
		state := func() shared.QueueInfo { return collect(t, shared.Queues(ctx, old, "jobs"))[0] }
		small := shared.NewQueue[int](old, "jobs", 2)
		_, err := small.PutAll(ctx, 1, 2)
		must(t, err)

		put := later(func() error { return small.Put(ctx, 3) })
		committed := later(func() error {
			return shared.Atomically(ctx, old, func(tx *shared.Tx) error { small.In(tx).Put(4); return nil })
		})
		roundTrips(t, old)

		// The first operation of the next release lets both proceed.
		_, err = shared.NewQueue[int](next, "jobs", 5).Len(ctx)
		must(t, err)
		must(t, testkit.Receive(t, "the put", put))
		must(t, testkit.Receive(t, "the transaction", committed))

		// An old node that restarts is not refused, and shrinks nothing.
		must(t, shared.NewQueue[int](start("restarted"), "jobs", 2).Put(ctx, 5))
		if s := state(); s.Capacity != 5 || s.Length != 5 {
			t.Fatalf("during the rollout: %+v", s)
		}

		// A rollback keeps the items, and transactions can take them.
		must(t, next.Leave(ctx))
		testkit.Eventually(t, "the old capacity", func() bool { return state().Capacity == 2 })
		for want := 1; want <= 5; want++ {
			if state().Length >= 2 {
				if ok, err := small.Offer(ctx, 0); ok || err != nil {
					t.Fatalf("an offer before item %d: %t, %v", want, ok, err)
				}
			}

			var got int
			must(t, shared.Atomically(ctx, old, func(tx *shared.Tx) (err error) { got, err = small.In(tx).Take(); return err }))
			if got != want {
				t.Fatalf("took %d, want %d", got, want)
			}
		}
	})
}

func TestQueue_KeepsItsBacklogForAnotherCapacity(t *testing.T) {
	inRollout(t, func(t *testing.T, start func(distgear.NodeName) *distgear.Node) {
		ctx, want := t.Context(), 0
		for _, release := range []struct {
			name           distgear.NodeName
			capacity, fits int
		}{{"first", 2, 2}, {"larger", 4, 2}, {"smaller", 3, 0}} {
			n := start(release.name)
			q := shared.NewQueue[int](n, "jobs", release.capacity)
			for range 3 {
				_, err := q.Offer(ctx, 0)
				must(t, err)
			}

			want += release.fits
			if s := collect(t, shared.Queues(ctx, n, "jobs"))[0]; s.Capacity != release.capacity || s.Length != want {
				t.Fatalf("release %s: %+v, want %d items", release.name, s, want)
			}
			must(t, n.Leave(ctx))
		}
	})
}

func TestQueue_ATransactionWaitsOnlyWithinItsOwnCapacity(t *testing.T) {
	inRollout(t, func(t *testing.T, start func(distgear.NodeName) *distgear.Node) {
		ctx, old := t.Context(), start("old")
		must(t, shared.NewQueue[int](start("next"), "jobs", 3).Put(ctx, 1))
		putTwo := func(tx *shared.Tx) error {
			q := shared.NewQueue[int](old, "jobs", 1).In(tx)
			q.Put(2)
			q.Put(3)
			return nil
		}

		must(t, shared.Atomically(ctx, old, putTwo))
		is(t, "a full queue", shared.Atomically(ctx, old, putTwo), shared.ErrInvalid)
	})
}

func TestSemaphore_ChangesItsSizeInADeploy(t *testing.T) {
	inRollout(t, func(t *testing.T, start func(distgear.NodeName) *distgear.Node) {
		ctx, old, next := t.Context(), start("old"), start("next")
		small := shared.NewSemaphore(old, "licences", 1)
		first, err := small.Acquire(ctx, 1)
		must(t, err)

		var second shared.Permits
		acquired := later(func() (err error) { second, err = small.Acquire(ctx, 1); return err })
		roundTrips(t, old)

		_, err = shared.NewSemaphore(next, "licences", 3).Acquire(ctx, 1)
		must(t, err)
		must(t, testkit.Receive(t, "the permit", acquired))
		if second.Token() <= first.Token() {
			t.Errorf("token %d after %d", second.Token(), first.Token())
		}

		// After a rollback both permits stay held, and the next is granted when both are back.
		must(t, next.Leave(ctx))
		roundTrips(t, old)
		for _, held := range []shared.Permits{first, second} {
			if _, ok, err := small.TryAcquire(ctx, 1); ok || err != nil {
				t.Fatalf("a permit beyond the size: %t, %v", ok, err)
			}
			must(t, held.Release())
		}
		_, err = small.Acquire(ctx, 1)
		must(t, err)
	})
}

func TestSizes_WhatCannotChange(t *testing.T) {
	placements(t, func(t *testing.T, nodes []*distgear.Node) {
		ctx := t.Context()
		must(t, shared.NewQueue[int](nodes[0], "bounded", 2).Put(ctx, 1))
		must(t, shared.NewQueue[int](nodes[0], "unbounded", 0).Put(ctx, 1))

		for _, c := range []struct {
			err  error
			want string
		}{
			{shared.NewQueue[int](nodes[0], "bounded", 3).Put(ctx, 1), "this node uses it with both"},
			{shared.NewQueue[int](nodes[1], "bounded", 0).Put(ctx, 1), "cannot gain or lose its bound"},
			{shared.NewQueue[int](nodes[1], "unbounded", 2).Put(ctx, 1), "cannot gain or lose its bound"},
		} {
			if is(t, c.want, c.err, shared.ErrMismatch); c.err != nil && !strings.Contains(c.err.Error(), c.want) {
				t.Errorf("%v, want %s", c.err, c.want)
			}
		}
	})
}
