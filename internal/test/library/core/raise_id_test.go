package core_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// hooks is a cluster in a bubble whose nodes handle an event that is not durable. The result of a run is its
// number among all runs, so two futures have the same result only if they have the same run.
type hooks struct {
	*geartest.Cluster
	t       *testing.T
	network *testcluster.Network
	event   *distgear.Event[string, int64]
	runs    atomic.Int64
	release chan struct{} // ends the runs whose input is "wait"
}

const hooksTTL = 3 * time.Second

func withHooks(t *testing.T, count int, body func(t *testing.T, h *hooks)) {
	t.Helper()
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		h := &hooks{t: t, network: network, release: make(chan struct{})}
		h.event = &distgear.Event[string, int64]{Name: "hook", On: func(_ context.Context, _ *distgear.Run, in string) (int64, error) {
			number := h.runs.Add(1)
			if in == "wait" {
				<-h.release
			}
			return number, nil
		}}
		handlers := func(*distgear.Node) []distgear.Handler { return []distgear.Handler{h.event} }
		h.Cluster = network.NewWithTTL(hooksTTL, geartest.Nodes{Count: count, Handlers: handlers})
		body(t, h)
	})
}

func (h *hooks) node(i int) *distgear.Node { return h.Node(h.Name(i)) }

func (h *hooks) join(name cluster.NodeName, handlers ...distgear.Handler) *distgear.Node {
	return h.network.Join(distgear.Config{Name: name, Hub: h.Here().HubURL(), Handlers: handlers})
}

func (h *hooks) raise(n *distgear.Node, id, in string, opts ...distgear.RaiseOption) *distgear.Future[int64] {
	h.t.Helper()
	f, err := h.event.Raise(h.t.Context(), n, in, append(opts, distgear.ID(id))...)
	if err != nil {
		h.t.Fatalf("raising %s on %s: %v", id, n.Name(), err)
	}
	return f
}

// wantOneRun checks that all futures have the same run.
func (h *hooks) wantOneRun(futures ...*distgear.Future[int64]) {
	h.t.Helper()
	want, _ := futures[0].Wait(h.t.Context())
	for i, f := range futures {
		if got, err := f.Wait(h.t.Context()); got != want || err != nil {
			h.t.Fatalf("raise %d of %s has run %d, the first has run %d: %v", i, f.ID(), got, want, err)
		}
	}
}

func TestRaiseID_OneRunOnAnyNodeAndAfterJoins(t *testing.T) {
	withHooks(t, 1, func(t *testing.T, h *hooks) {
		var first []*distgear.Future[int64]
		for i := range 20 {
			first = append(first, h.raise(h.Here(), fmt.Sprint(i*7919, "-paid"), ""))
			h.wantOneRun(first[i])
		}

		raisers := []*distgear.Node{h.Here(), h.node(0), h.join("b", h.event), h.join("c", h.event), h.join("d", h.event)}
		for _, n := range raisers {
			for _, f := range first {
				id := string(f.ID())
				h.wantOneRun(f, h.raise(n, id, ""), h.raise(n, id, "", distgear.Delay(time.Millisecond)))

				// The node forgets a delayed raise just after it has sent it.
				// Until then Raise itself reports the conflict, not the future.
				synctest.Wait()
				if _, err := h.raise(n, id, "other").Wait(t.Context()); !errors.Is(err, distgear.ErrConflict) {
					t.Fatalf("another input on %s: %v", n.Name(), err)
				}
			}
		}
	})
}

func TestRaiseID_OneRunAtTheSameMoment(t *testing.T) {
	withHooks(t, 16, func(t *testing.T, h *hooks) {
		const ids = 10
		for id := range ids {
			futures := []*distgear.Future[int64]{h.raise(h.Here(), fmt.Sprint(id), "")}
			for i := range 20 {
				futures = append(futures, h.raise(h.node(id+i), fmt.Sprint(id), ""))
			}
			h.wantOneRun(futures...)
		}
		if got := h.runs.Load(); got != ids {
			t.Errorf("%d runs for %d IDs", got, ids)
		}
	})
}

// A slow node raises before it has heard of a node that has joined, or two nodes begin to handle the event at once.
func TestRaiseID_OneRunWhileViewsDiffer(t *testing.T) {
	withHooks(t, 1, func(t *testing.T, h *hooks) {
		h.network.Delay(h.Name(0), 200*time.Millisecond)
		joined := h.join("joined", h.event)
		h.wantOneRun(h.raise(joined, "a", ""), h.raise(h.node(0), "a", ""))

		late := &distgear.Event[string, int64]{Name: "late", On: h.event.On}
		h.event = late
		futures := make([]*distgear.Future[int64], 2)
		var handling sync.WaitGroup
		for i, n := range []*distgear.Node{h.node(0), joined} {
			handling.Go(func() { _ = n.Handle(late) })

			// The node has the handler once its claim is granted. The hub does not know that yet.
			for synctest.Wait(); ; testkit.Elapse(time.Millisecond) {
				var err error
				if futures[i], err = late.Raise(t.Context(), n, "", distgear.ID("b")); !errors.Is(err, distgear.ErrNoNode) {
					must.OK(t, err)
					break
				}
			}
		}
		h.wantOneRun(futures...)
		handling.Wait()
	})
}

func TestRaiseID_OneRunWhileItsNodeLeaves(t *testing.T) {
	withHooks(t, 1, func(t *testing.T, h *hooks) {
		old := h.node(0)
		ended, running := h.raise(old, "ended", ""), h.raise(old, "running", "wait")
		synctest.Wait()
		left := make(chan error, 1)
		go func() { left <- old.Leave(t.Context()) }()
		synctest.Wait()

		successor := h.join("successor", h.event)
		testkit.Elapse(time.Second)
		h.wantOneRun(ended, h.raise(successor, "ended", ""), h.raise(h.Here(), "ended", ""))
		again, fromOutside := h.raise(successor, "running", "wait"), h.raise(h.Here(), "running", "wait")
		h.wantOneRun(h.raise(successor, "new", ""))
		synctest.Wait()

		close(h.release)
		h.wantOneRun(running, again, fromOutside)
		if err := <-left; err != nil {
			t.Error(err)
		}
	})
}

func TestRaiseID_WaitsForASilentNode(t *testing.T) {
	withHooks(t, 2, func(t *testing.T, h *hooks) {
		first := h.raise(h.node(0), "a", "")
		h.wantOneRun(first)

		h.network.Cut(h.Name(0))
		h.Await(h.Name(0), cluster.Suspect)
		again := h.raise(h.node(1), "a", "")
		synctest.Wait()
		h.network.Heal(h.Name(0))
		h.wantOneRun(first, again)

		// A node that is lost holds nothing up, and begins no run itself.
		h.network.Cut(h.Name(0))
		cutOff := h.raise(h.node(0), "b", "")
		h.wantOneRun(h.raise(h.node(1), "b", ""))
		lapsed := h.raise(h.node(0), "b", "")
		for _, f := range []*distgear.Future[int64]{cutOff, lapsed} {
			if _, err := f.Wait(t.Context()); !errors.Is(err, distgear.ErrNoNode) || distgear.OutcomeOf(err) != distgear.NeverRan {
				t.Errorf("on the node that is cut off: %v", err)
			}
		}
		if got := h.runs.Load(); got != 2 {
			t.Errorf("%d runs for 2 IDs", got)
		}
	})
}

func TestRaiseID_TheOnlyHandlerNeedsNoHub(t *testing.T) {
	withHooks(t, 1, func(t *testing.T, h *hooks) {
		h.network.Cut(h.Name(0))
		h.Await(h.Name(0), cluster.Lost)
		h.wantOneRun(h.raise(h.node(0), "a", ""), h.raise(h.node(0), "a", ""))
	})
}

func TestRaiseID_IsFoundWhileOthersAreAsked(t *testing.T) {
	withHooks(t, 2, func(t *testing.T, h *hooks) {
		h.network.Delay(h.Name(1), 100*time.Millisecond)
		f := h.raise(h.node(0), "a", "")
		synctest.Wait()
		if rec, err := h.node(0).FindRun(t.Context(), f.ID()); err != nil || rec.ID != record.RunID("a") {
			t.Errorf("%+v, %v", rec, err)
		}
	})
}
