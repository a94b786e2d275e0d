package space_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/space"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(4)
	geartest.Main(m, geartest.Roles{"scenarios": geartest.ScenarioRole(bagOfTasks), "hoarder": hoarder})
}

func join(t testing.TB, cfg distgear.Config) *distgear.Node {
	t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	return testcluster.Join(t, cfg)
}

// placements runs body with two nodes of a cluster, and with one that is alone in the place of both.
func placements(t *testing.T, body func(t *testing.T, a, b *distgear.Node)) {
	t.Run("alone", func(t *testing.T) {
		n := join(t, distgear.Config{Name: "alone"})
		body(t, n, n)
	})
	t.Run("cluster", func(t *testing.T) {
		hub := join(t, distgear.Config{Name: "a", Serve: "127.0.0.1:0"})
		body(t, hub, join(t, distgear.Config{Name: cluster.NodeName("b"), Hub: hub.HubURL()}))
	})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func is(t testing.TB, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Fatalf("got the error %v, want %v", err, target)
	}
}

// expect returns a function that compares the results of a call, as they print, with a text. A last result
// that is nil is left out.
func expect(t testing.TB, want string) func(results ...any) {
	return func(results ...any) {
		t.Helper()
		if last := len(results) - 1; results[last] == nil {
			results = results[:last]
		}
		if got := fmt.Sprintln(results...); got != want+"\n" {
			t.Fatalf("got %swant %s", got, want)
		}
	}
}

// brief returns a context that ends soon; how soon does not matter.
func brief(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

// later runs f in a goroutine, and returns a function that waits for its results.
func later[T any](f func() (T, error)) func() (T, error) {
	var v T
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		v, err = f()
	}()
	return func() (T, error) {
		<-done
		return v, err
	}
}

// awaitState waits until the hub describes a space as wanted.
func awaitState(t testing.TB, n *distgear.Node, name, what string, wanted func(proto.SpaceState) bool) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		in, err := nodeapi.Of(n).Inspect(t.Context(), proto.Query{What: proto.QuerySpaces, Prefix: name, Limit: 1})
		return err == nil && len(in.Page.Spaces) == 1 && wanted(in.Page.Spaces[0])
	})
}

func awaitWaiters(t testing.TB, n *distgear.Node, name string, count int) {
	t.Helper()
	awaitState(t, n, name, fmt.Sprint(count, " waiters"), func(s proto.SpaceState) bool { return s.Waiting == count })
}

func values[T any](entries []space.Entry[T], err error) ([]T, error) {
	all := make([]T, len(entries))
	for i := range entries {
		all[i] = entries[i].Value
	}
	return all, err
}
