package main

import (
	"context"
	"log/slog"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func TestMain(m *testing.M) { geartest.Main(m, nil) }

// TestRollout replaces the program while an order waits: that one ends as it began, and one that
// begins later has what is new.
func TestRollout(t *testing.T) {
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	join := func(name string, hs []distgear.Handler) *distgear.Node {
		n, err := distgear.Join(t.Context(), distgear.Config{Hub: c.Here().HubURL(), Name: cluster.NodeName(name), Handlers: hs, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	leave := func(n *distgear.Node) {
		if err := n.Leave(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	}
	order := &distgear.Event[string, string]{Name: "order", Durable: true}
	raise := func(id string) *distgear.Future[string] {
		f, err := order.Raise(t.Context(), c.Here(), "desk", distgear.ID(id))
		if err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, id+" waits", func() bool {
			rec, err := c.Here().FindRun(t.Context(), f.ID())
			return err == nil && rec.State == record.Waiting && len(rec.Waits) > 0
		})
		return f
	}

	before := join("before", handlersBefore())
	first := raise("o-1")
	leave(before)
	now := join("now", handlers())
	defer leave(now)
	second := raise("o-2")

	for f, want := range map[*distgear.Future[string]]string{first: "ship desk", second: "ship desk, checked"} {
		if err := c.Here().TellRun(t.Context(), f.ID(), distgear.Signal{Name: "paid"}); err != nil {
			t.Fatal(err)
		}
		if out, err := f.Wait(t.Context()); err != nil || out != want {
			t.Errorf("%s: %q, %v; want %q", f.ID(), out, err, want)
		}
	}
}
