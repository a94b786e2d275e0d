package ids_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// endless returns an event whose runs end only if they are cancelled.
func endless(name string, durable bool) *distgear.Event[int, string] {
	return &distgear.Event[int, string]{Name: name, Durable: durable, On: func(ctx context.Context, _ *distgear.Run, _ int) (string, error) {
		<-ctx.Done()
		return "", ctx.Err()
	}}
}

func hasEnded(f *distgear.Future[string]) bool {
	synctest.Wait()
	select {
	case <-f.Done():
		return true
	default:
		return false
	}
}

// wantAmbiguous raises two events with one ID, and checks that no request reaches the wrong run.
func wantAmbiguous(t *testing.T, n *distgear.Node, first, second *distgear.Event[int, string]) {
	t.Helper()
	ctx, id := t.Context(), distgear.ID("hook")
	runs := map[*distgear.Event[int, string]]*distgear.Future[string]{}
	for _, e := range []*distgear.Event[int, string]{first, second} {
		runs[e] = must.Raise(t, n, e, 1, id)
		synctest.Wait()
	}

	repair := func(r record.Repair) error {
		r.Reason = "a test"
		_, err := n.RepairRuns(ctx, r, nil)
		return err
	}

	_, err := n.FindRun(ctx, "hook")
	must.Fail(t, err, distgear.ErrConflict, "--event "+first.Name)
	for _, err := range n.WatchRun(ctx, "hook") {
		must.Fail(t, err, distgear.ErrConflict)
	}
	must.Fail(t, n.CancelRun(ctx, "hook"), distgear.ErrConflict)
	must.Fail(t, n.RetryRun(ctx, "hook"), distgear.ErrConflict)
	must.Fail(t, n.ResolveUndo(ctx, "hook", "step", record.Retry, ""), distgear.ErrConflict)
	must.Fail(t, repair(record.Repair{Action: record.RepairCancel, IDs: []record.RunID{"hook"}}), distgear.ErrConflict)
	must.Fail(t, repair(record.Repair{Action: record.RepairCancel, All: true}), distgear.ErrConflict)

	repeat := must.Raise(t, n, first, 1, id)
	must.Equal(t, "a run has ended", hasEnded(runs[first]) || hasEnded(runs[second]) || hasEnded(repeat), false)

	// A repair by event reaches the run of that event.
	ofFirst := record.Query{Events: []string{first.Name}}
	must.OK(t, repair(record.Repair{Action: record.RepairCancel, Query: ofFirst}))
	must.Equal(t, "the first run and its repeat have ended", hasEnded(runs[first]) && hasEnded(repeat), true)
	must.Equal(t, "the second run has ended", hasEnded(runs[second]), false)

	must.OK(t, repair(record.Repair{Action: record.RepairCancel, Query: record.Query{Events: []string{second.Name}}}))
	must.Equal(t, "the second run has ended", hasEnded(runs[second]), true)
	must.Fail(t, repair(record.Repair{Action: record.RepairDelete, Query: ofFirst}), distgear.ErrConflict)
}

func TestRunID_OfTwoRunsReachesNeither(t *testing.T) {
	t.Run("alone", func(t *testing.T) {
		testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
			plain, stored := endless("plain", false), endless("stored", true)
			wantAmbiguous(t, start.Handling(plain, stored), plain, stored)
		})
	})

	for name, c := range map[string]struct{ durable, together bool }{"one node": {true, true}, "two nodes": {true, false}, "neither is durable": {}} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				first, second := endless("first", false), endless("second", c.durable)
				hub := network.StartHub("hub", time.Hour)
				if c.together {
					network.JoinHub(hub, "both", first, second)
				} else {
					network.JoinHub(hub, "a", first)
					network.JoinHub(hub, "b", second)
				}
				wantAmbiguous(t, hub, first, second)
			})
		})
	}
}

func TestRunID_ARepeatGetsItsRunWhileTheEventBecomesDurable(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		release := func(name string, durable bool) *distgear.Event[int, string] {
			return &distgear.Event[int, string]{Name: "order", Durable: durable, On: func(context.Context, *distgear.Run, int) (string, error) {
				return name, nil
			}}
		}
		before, after := release("before", false), release("after", true)
		hub := network.StartHub("hub", time.Hour)
		old := network.JoinHub(hub, "old", before)
		must.Result(t, must.Raise(t, hub, before, 1, distgear.ID("before")))
		next := network.JoinHub(hub, "next", after)
		must.Result(t, must.Raise(t, hub, before, 1, distgear.ID("after")))

		for n, e := range map[*distgear.Node]*distgear.Event[int, string]{hub: before, old: before, next: after} {
			for _, id := range []string{"before", "after"} {
				must.Equal(t, "the release that ran "+id, must.Result(t, must.Raise(t, n, e, 1, distgear.ID(id))), id)

				f, err := e.Raise(t.Context(), n, 2, distgear.ID(id))
				if err == nil && n == old { // only the future of an event that is not durable has the refusal
					_, err = f.Wait(t.Context())
				}
				must.Fail(t, err, distgear.ErrConflict)
			}
		}
	})
}

func TestRunID_ADurableRaiseOutlastsTheRunThatItRepeats(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		before := &distgear.Event[int, string]{Name: "order", On: func(context.Context, *distgear.Run, int) (string, error) {
			<-t.Context().Done()
			return "", nil
		}}
		after, id := keyEvent[int]("order", true), distgear.ID("7")
		hub := network.StartHub("hub", 0)
		network.JoinHub(hub, "old", before)
		must.Raise(t, hub, before, 1, id)
		next := network.JoinHub(hub, "next", after)

		// Nil would promise that the run is stored.
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := after.Raise(ctx, next, 1, id)
		must.Fail(t, err, distgear.ErrUnknown, "old")

		time.AfterFunc(time.Second, func() { network.Cut("old") })
		must.Result(t, must.Raise(t, next, after, 1, id))
	})
}

func TestIdempotencyKey_StaysWhenTheEventBecomesDurable(t *testing.T) {
	for name, keys := range map[string]string{"plain": "", "encrypted": seal.NewKey()} {
		t.Run(name, func(t *testing.T) {
			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				// Each run has a new cluster, which has forgotten the ID.
				keysOf := func(durable bool) string {
					e := nesting("order", durable)
					nodes := testcluster.Handling(keyOf[int](), e)
					nodes.Configure = func(c *distgear.Config) { c.EncryptionKeys = keys }
					return fmt.Sprint(must.Result(t, must.Raise(t, start(nodes), e, "desk", distgear.ID("7"), distgear.Key("ann"))))
				}
				must.Equal(t, "the keys of the durable run", keysOf(true), keysOf(false))
			})
		})
	}
}
