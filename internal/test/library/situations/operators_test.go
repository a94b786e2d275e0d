package situations

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/lifecycle"
	"github.com/distgear/distgear/record"
)

// This file is about what an operator sees of a run, and what follows from an operator's decision.

func TestQueue_BeginsAnewInAFork(t *testing.T) {
	var w world
	book, call := w.action("book"), w.action("call")
	call.QueueTimeout, call.Limits = time.Minute, distgear.Limits{Concurrency: 1}
	e := &distgear.Event[string, string]{Name: "order", Durable: true, Retain: 48 * time.Hour, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		var p distgear.Plan
		book.Step(&p, distgear.Any(), in)
		call.Step(&p, distgear.Any(), in)
		return in, r.Do(ctx, &p)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		wantResult(t, f, "x")
		time.Sleep(24 * time.Hour)

		fork, err := n.ForkRun(t.Context(), f.ID(), "call", nil)
		must.OK(t, err)
		time.Sleep(time.Hour)
		wantState(t, n, fork, record.OK)
	}, book, call, e)
}

// The new step has to wait, so the run is suspended, and a later owner reads the time of the adoption from the journal.
func TestQueue_BeginsAtTheAdoption(t *testing.T) {
	const queue = time.Hour
	for _, c := range []struct {
		held time.Duration // how long another run holds the limit after the adoption
		want record.RunState
	}{{queue / 2, record.OK}, {2 * queue, record.Failed}} {
		t.Run(fmt.Sprint(c.held), func(t *testing.T) {
			var w world
			var changed atomic.Bool
			book := w.action("book")
			book.Undo = nil
			call := &distgear.Action[time.Duration, string]{
				Name: "call", QueueTimeout: queue, Timeout: 3 * queue, Limits: distgear.Limits{Concurrency: 1},
				Do: func(ctx context.Context, d time.Duration) (string, error) { return "", work(ctx, d) },
			}
			holder := &distgear.Event[string, string]{Name: "holder", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
				return call.Run(ctx, r, distgear.Any(), c.held)
			}}
			e := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
				p := distgear.Plan{Name: "order"}
				book.Step(&p, distgear.Any(), in)
				if changed.Load() {
					call.Step(&p, distgear.Any(), 0)
				}
				if err := r.Do(ctx, &p); err != nil {
					return "", err
				}
				return in, r.Sleep(ctx, time.Hour)
			}}

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				id := must.Raise(t, n, e, "x").ID()
				time.Sleep(time.Minute)
				changed.Store(true)
				time.Sleep(24 * time.Hour)
				wantState(t, n, id, record.Parked)

				holding := must.Raise(t, n, holder, "")
				time.Sleep(time.Second)
				must.OK(t, n.AdoptRun(t.Context(), id))
				time.Sleep(queue / 4)
				wantState(t, n, id, record.Waiting)
				time.Sleep(queue)
				wantState(t, n, id, c.want)
				must.Result(t, holding)
			}, book, call, holder, e)
		})
	}
}

func TestParked_ForLostOwnersSaysWhy(t *testing.T) {
	const why = "each node that owned it was lost"
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var mended atomic.Bool
		e := &distgear.Event[string, string]{Name: "heavy", Durable: true, On: func(ctx context.Context, _ *distgear.Run, in string) (string, error) {
			if mended.Load() {
				return in, nil
			}
			return "", work(ctx, time.Hour)
		}}
		hub := network.StartHub("hub", 0)
		changes, err := lifecycle.Subscribe(t.Context(), hub, 100)
		must.OK(t, err)
		defer changes.Close()

		owners := []cluster.NodeName{"first", "second", "third"}
		var f *distgear.Future[string]
		for _, name := range owners {
			network.JoinHub(hub, name, e)
			if f == nil {
				f = must.Raise(t, hub, e, "x")
			}
			time.Sleep(time.Second)
			network.Cut(name)
			time.Sleep(time.Minute)
		}

		rec := must.FindRun(t, hub, f.ID())
		must.Equal(t, "state", rec.State, record.Parked)
		texts := map[string]string{"record": rec.Error, "journal": rec.Journal[len(rec.Journal)-1].Text, "list": ""}
		for listed, err := range hub.SearchRuns(t.Context(), record.Query{}) {
			must.OK(t, err)
			texts["list"] = listed.Error
		}
		for change, err := range changes.All(t.Context()) {
			must.OK(t, err)
			if change.What == lifecycle.Parked {
				texts["lifecycle"] = change.Text
				break
			}
		}
		for where, text := range texts {
			if !strings.Contains(text, why) || !strings.HasSuffix(text, "adopt the run") {
				t.Errorf("the %s has the reason %q", where, text)
			}
		}

		var lost []cluster.NodeName
		for _, entry := range rec.Journal {
			if entry.What == record.OwnerGone {
				lost = append(lost, entry.Node)
			}
		}
		if !slices.Equal(lost, owners) {
			t.Errorf("the journal has the lost owners %q", lost)
		}

		mended.Store(true)
		network.JoinHub(hub, "fourth", e)
		must.OK(t, hub.AdoptRun(t.Context(), f.ID()))
		wantResult(t, f, "x")
		must.Equal(t, "error", must.FindRun(t, hub, f.ID()).Error, "")
	})
}

func TestJournal_AFailedRunHasLostNoOwner(t *testing.T) {
	e := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(context.Context, *distgear.Run, string) (string, error) {
		return "", errGivenUp
	}}

	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		n := start.Handling(e)
		f := must.Raise(t, n, e, "x")
		_, err := f.Wait(t.Context())
		must.Fail(t, err, errGivenUp)

		var happenings []record.Happening
		for _, entry := range must.FindRun(t, n, f.ID()).Journal {
			happenings = append(happenings, entry.What)
		}
		must.Equal(t, "journal", fmt.Sprint(happenings), "[accepted owned finished]")
	})
}
