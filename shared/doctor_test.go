package shared_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

func codes(h shared.Health) string { return codesOf(h.Findings) }
func notes(h shared.Health) string { return codesOf(h.Notes) }

func codesOf(fs []shared.Finding) string {
	var cs []string
	for _, f := range fs {
		cs = append(cs, f.Code)
	}
	return strings.Join(cs, " ")
}

func doctor(t *testing.T, n *distgear.Node) shared.Health {
	t.Helper()
	h, err := shared.Doctor(t.Context(), n)
	if err != nil || h.Well != (len(h.Findings) == 0) || h.Node != n.Name() {
		t.Fatalf("%+v, %v", h, err)
	}
	return h
}

func TestDoctor_OneHub(t *testing.T) {
	t.Parallel()
	if h := doctor(t, testcluster.Join(t, distgear.Config{Name: "alone"})); codes(h) != "alone" || !h.Alone {
		t.Errorf("%+v", h)
	}
	hub := testcluster.Join(t, distgear.Config{Name: "n0", Serve: "127.0.0.1:0"})
	n := testcluster.Join(t, distgear.Config{Name: "n1", Hub: hub.HubURL()})
	var h shared.Health
	testkit.Eventually(t, "the clocks are known", func() bool {
		h = doctor(t, n)
		return len(h.Nodes) == 2 && h.Nodes[0].Skew != nil && h.Nodes[1].Skew != nil
	})
	if !h.Well || notes(h) != "one-hub memory" || h.Hub.Name != "n0" || h.Hub.Version != distgear.Version || h.Hub.NATS == "" || h.Ledger.Writer != "n0" {
		t.Errorf("%+v", h)
	}
	if twin, err := distgear.Join(t.Context(), distgear.Config{Name: "n1", Hub: hub.HubURL()}); err == nil {
		t.Error("a second n1 was let in: ", twin.Leave(t.Context()))
	}
	if h = doctor(t, n); len(h.Nodes) != 2 {
		t.Errorf("one that was refused counts as a node: %+v", h.Nodes)
	}
	dir := t.TempDir()
	if h := doctor(t, testcluster.Join(t, distgear.Config{Name: "n0", Cluster: "kept", Serve: "127.0.0.1:0", Dir: dir})); !h.Well || notes(h) != "one-hub" || h.Ledger.Tier != "file, synced always" || h.Ledger.Dir != dir {
		t.Errorf("%+v", h)
	}
}

// TestDoctor_ThreeHubs: all is well, and not when one is away.
func TestDoctor_ThreeHubs(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	routes := testkit.FreeAddrs(t, 3)
	hubs := make([]*distgear.Node, 3)
	var wg sync.WaitGroup
	for i := range hubs {
		wg.Go(func() {
			n, err := distgear.Join(t.Context(), distgear.Config{
				Name: cluster.NodeName(fmt.Sprint("h", i)), Serve: "127.0.0.1:0", Route: routes[i], Peers: strings.Join(routes, ","), Dir: t.TempDir(), TTL: testkit.TTL,
			})
			if err != nil {
				t.Error(err)
				return
			}
			hubs[i] = n
		})
	}
	wg.Wait()
	leave := func(n *distgear.Node) {
		ctx, cancel := context.WithTimeout(context.Background(), testkit.Patience)
		defer cancel()
		_ = n.Leave(ctx) // the last ones leave without a hub
	}
	if t.Failed() {
		return
	}
	defer func() {
		for _, n := range hubs {
			leave(n)
		}
	}()
	var h shared.Health
	testkit.Eventually(t, "all is well", func() bool {
		h = doctor(t, hubs[0])
		return h.Well
	})
	if h.Hub.Hubs != 3 || h.Ledger.Replicas != 3 || h.Ledger.Standbys != 2 || len(h.Nodes) != 3 {
		t.Errorf("%+v", h)
	}
	i := slices.IndexFunc(hubs, func(n *distgear.Node) bool { return string(n.Name()) != h.Ledger.Writer })
	leave(hubs[i])
	testkit.Eventually(t, "one is missed", func() bool {
		return codes(doctor(t, hubs[(i+1)%3])) == "no-standby"
	})
	leave(hubs[(i+2)%3])
	testkit.Eventually(t, "nothing goes on", func() bool {
		c := codes(doctor(t, hubs[(i+1)%3]))
		return strings.HasPrefix(c, "trouble") || strings.HasPrefix(c, "no-hub")
	})
}

// valueOf returns v, and panics at an error.
func valueOf[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// stepper returns a durable event with one step of an action.
func stepper(name string, a *distgear.Action[int, int]) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: name, Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		p := distgear.Plan{Rollback: true}
		a.Step(&p, distgear.Any(), in)
		return 0, r.Do(ctx, &p)
	}}
}

// A missing worker is a note at first, and a finding later, like tasks behind one that hangs.
func TestDoctor_MissingWorkerAndBacklog(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx, release := t.Context(), make(chan struct{})
		pay := &distgear.Action[int, int]{Name: "pay", Do: func(context.Context, int) (int, error) { <-release; return 0, nil }}
		order := stepper("order", pay)
		n := network.Join(distgear.Config{Name: "hub", Serve: "127.0.0.1:0", Handlers: []distgear.Handler{order}})
		worker := distgear.Config{Name: "worker", Hub: n.HubURL(), Handlers: []distgear.Handler{pay}}
		must(t, network.Join(worker).Leave(ctx))

		ex := executor.Config{Durable: true}.New(n, "jobs")
		working, stop := context.WithCancel(ctx)
		var wg sync.WaitGroup
		wg.Go(func() { _ = ex.Work(working, 1, pay) })
		defer wg.Wait()
		defer stop()
		for range 100 {
			valueOf(executor.Submit(ctx, ex, &distgear.Action[int, int]{Name: "pay", Timeout: time.Hour, Do: pay.Do}, 0))
		}
		run := valueOf(order.Raise(ctx, n, 0))

		<-time.After(10 * time.Second)
		if h := doctor(t, n); codes(h) != "memory" || notes(h) != "one-hub no-worker" {
			t.Errorf("after 10 s: %+v", h)
		}
		<-time.After(30 * time.Second)
		if h := doctor(t, n); codes(h) != "no-worker backlog memory" || !strings.Contains(h.Findings[0].What, `"pay": 1, since 2000-`) {
			t.Errorf("after 40 s: %+v", h)
		}

		close(release)
		network.Join(worker)
		valueOf(run.Wait(ctx))
		testkit.Eventually(t, "all is well", func() bool { return doctor(t, n).Well })
	})
}

// A durable run that is stuck has no owner, and another run is known only to its node.
func TestDoctor_Stuck(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx := t.Context()
		book := &distgear.Action[int, int]{
			Name: "book", Do: func(context.Context, int) (int, error) { return 0, errors.New("no") },
			Undo: func(context.Context, distgear.Did[int, int]) error { return distgear.Permanent(errors.New("no")) },
		}
		plain := &distgear.Event[int, int]{Name: "plain", On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
			p := distgear.Plan{Rollback: true}
			book.Step(&p, distgear.Any(), 0)
			return 0, r.Do(ctx, &p)
		}}
		durable := &distgear.Event[int, int]{Name: "durable", Durable: true, On: plain.On}
		hub := network.Join(distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
		n := network.Join(distgear.Config{Name: "worker", Hub: hub.HubURL(), Handlers: []distgear.Handler{book, plain, durable}})

		runs := []*distgear.Future[int]{valueOf(plain.Raise(ctx, n, 0)), valueOf(durable.Raise(ctx, n, 0))}
		<-time.After(10 * time.Second)
		if h := doctor(t, hub); codes(h) != "stuck memory" || !strings.HasSuffix(h.Findings[0].What, ": 2") {
			t.Errorf("%+v", h)
		}

		for _, run := range runs {
			must(t, hub.ResolveUndo(ctx, run.ID(), "book", "skip", "test"))
		}
		testkit.Eventually(t, "all is well", func() bool { return doctor(t, hub).Well })
	})
}

// A stuck run whose next attempt is due, and that no node takes, is in the list that Doctor recommends.
func TestDoctor_StuckWithoutHandler(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		ctx := t.Context()
		book := &distgear.Action[int, int]{
			Name: "book", Do: func(context.Context, int) (int, error) { return 0, errors.New("no") },
			Undo: func(context.Context, distgear.Did[int, int]) error { return errors.New("no") },
		}
		order := stepper("order", book)
		hub := network.Join(distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
		n := network.Join(distgear.Config{Name: "worker", Hub: hub.HubURL(), Handlers: []distgear.Handler{book, order}})
		valueOf(order.Raise(ctx, n, 0))
		testkit.Eventually(t, "the run is suspended", func() bool {
			executors := valueOf(nodeapi.Of(hub).Inspect(ctx, ledger.Query{What: proto.QueryExecutors})).Page.Executors
			return executors[0].Stuck == 1
		})
		must(t, n.Leave(ctx))
		<-time.After(20 * time.Second)

		listed := 0
		for _, err := range hub.SearchRuns(ctx, record.Query{States: []record.RunState{record.Stuck}}) {
			must(t, err)
			listed++
		}
		if h := doctor(t, hub); codes(h) != "stuck no-worker memory" || listed != 1 {
			t.Errorf("%d runs are listed: %+v", listed, h)
		}
	})
}

// A node whose slots are full withholds an event, which has a handler all the same.
// It is not parallel: its ten thousand runs never wait for the network, and would starve the connections of other tests.
func TestDoctor_WithheldEventIsHandled(t *testing.T) {
	ctx, release := t.Context(), make(chan struct{})
	defer close(release)
	hang := func(context.Context, *distgear.Run, int) (int, error) { <-release; return 0, nil }
	busy, other := &distgear.Event[int, int]{Name: "busy", Durable: true, On: hang}, &distgear.Event[int, int]{Name: "other", Durable: true, On: hang}
	n := testcluster.Join(t, distgear.Config{Serve: "127.0.0.1:0", Handlers: []distgear.Handler{busy, other}})

	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			for range 210 {
				valueOf(busy.Raise(ctx, n, 0))
			}
		})
	}
	wg.Wait()

	testkit.Eventually(t, "the hub has no worker for the event", func() bool {
		return slices.Contains(valueOf(nodeapi.Of(n).Inspect(ctx, ledger.Query{What: proto.QueryExecutors})).Page.Executors[0].Unserved, "busy")
	})
	if h := doctor(t, n); strings.Contains(codes(h), "no-worker") {
		t.Errorf("%+v", h.Findings)
	}
}
