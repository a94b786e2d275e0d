//go:build linux || darwin

package hub_test

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// TestDiskFull_ReadsAndRefusals: while the disk of the only hub is full, each node reads what was confirmed, also of objects that it has
// not used before. New changes are refused at once, with the reason. What must not get lost waits. When there is room, all goes on by itself.
func TestDiskFull_ReadsAndRefusals(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"small hub", "paging hub"} {
		t.Run(role, func(t *testing.T) { readWhileFull(t, role) })
	}
}

func readWhileFull(t *testing.T, role string) {
	t.Parallel()
	hubs := geartest.StartHubs(t, geartest.Hubs{Role: role, Count: 1, Disk: true, TTL: testkit.TTL})
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	join := func(name cluster.NodeName) *distgear.Node {
		n, err := distgear.Join(ctx, distgear.Config{Name: name, Hub: hubs.URLs(), TTL: testkit.TTL, Logger: quiet()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Leave(context.Background()) })
		return n
	}
	a, b := join("a"), join("b")

	m, work := shared.NewMap[string, string](a, "m"), shared.NewWaitGroup(a, "work")
	lease, err := shared.NewMutex(a, "held").Lock(ctx)
	const size = 40_000
	large := func(n int) string { return strings.Repeat("x", size+n) }
	if err := errors.Join(err, m.Store(ctx, "k", "v"), m.Store(ctx, "large", large(0)), work.Add(ctx, 1)); err != nil {
		t.Fatal(err)
	}
	if _, err := space.New[int](a, "space").Write(ctx, 7); err != nil {
		t.Fatal(err)
	}

	step := &distgear.Action[int, int]{Name: "step", Do: func(context.Context, int) (int, error) { return 0, nil }}
	task, err := executor.Submit(ctx, executor.Config{Durable: true}.New(a, "tasks"), step, 1) // nobody works
	if err != nil {
		t.Fatal(err)
	}

	// Some changes are on their way when the disk becomes full. They are unknown, and so may be in the log.
	signalTo(t, hubs, syscall.SIGUSR1)
	tried, confirmed := 0, 0
	full := func(err error) bool {
		return errors.Is(err, distgear.ErrOverloaded) && strings.Contains(err.Error(), "disk is full")
	}
	testkit.Eventually(t, "changes are refused", func() bool {
		within, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		tried++
		err := m.Store(within, "large", large(tried))
		if err == nil {
			confirmed = tried
		}
		return full(err)
	})
	done := make(chan error, 1)
	go func() { done <- work.Done(ctx) }()

	for _, n := range []*distgear.Node{a, b} {
		m := shared.NewMap[string, string](n, "m")
		if v, ok, err := m.Load(ctx, "k"); v != "v" || !ok || err != nil {
			t.Errorf("load at %s: %q, %v, %v", n.Name(), v, ok, err)
		}
		entries := 0
		for e, err := range m.All(ctx) {
			entries++
			if at := len(e.Value) - size; err != nil || e.Key == "large" && (at < confirmed || at > tried) {
				t.Errorf("all at %s: %q is the value of store %d, and %d was confirmed: %v", n.Name(), e.Key, at, confirmed, err)
			}
		}
		if entries != 2 {
			t.Errorf("all at %s: %d entries", n.Name(), entries)
		}
		if _, err := shared.NewCounter(n, "m").Load(ctx); !errors.Is(err, shared.ErrMismatch) {
			t.Errorf("the name of a map, as a counter, at %s: %v", n.Name(), err)
		}

		s := space.New[int](n, "space")
		if v, ok, err := s.TryRead(ctx); v != 7 || !ok || err != nil {
			t.Errorf("read of a space at %s: %d, %v, %v", n.Name(), v, ok, err)
		}
		_, write := s.Write(ctx, 8)
		_, _, take := s.TryTake(ctx)
		if commit := shared.Commit(ctx, n, m.ThenDelete("k")); !full(write) || !full(take) || !full(commit) {
			t.Errorf("write, take and commit at %s: %v; %v; %v", n.Name(), write, take, commit)
		}

		_, _, try := shared.NewMutex(n, "free").TryLock(ctx)
		_, submit := executor.Submit(ctx, executor.Config{Durable: true}.New(n, "tasks"), step, 1)
		for what, err := range map[string]error{
			"store": m.Store(ctx, "k", "refused"), "put": shared.NewQueue[int](n, "q", 0).Put(ctx, 1), "try": try, "submit": submit,
			"cancel a task": executor.Operate(n).Cancel(ctx, "tasks", task.ID()),
		} {
			if !full(err) || distgear.OutcomeOf(err) != distgear.NeverRan {
				t.Errorf("%s at %s: %v", what, n.Name(), err)
			}
		}
	}

	signalTo(t, hubs, syscall.SIGUSR2)
	if err := errors.Join(<-done, work.Wait(ctx)); err != nil {
		t.Errorf("the work that ended meanwhile: %v", err)
	}
	testkit.Eventually(t, "changes are accepted", func() bool { return m.Store(ctx, "other", "later") == nil })
	if v, _, err := m.Load(ctx, "k"); v != "v" || err != nil {
		t.Errorf("after that: %q, %v", v, err)
	}
	select {
	case <-lease.Lost():
		t.Error("the lock is lost")
	default:
	}
}
