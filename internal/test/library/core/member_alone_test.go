package core_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"

	"github.com/distgear/distgear"
)

// TestAlone_StandsForEveryNode: steps and calls that are addressed to nodes of a cluster run in a process that is alone, and so
// does their rollback.
func TestAlone_StandsForEveryNode(t *testing.T) {
	t.Parallel()
	ctx := t.Context()

	var mu sync.Mutex
	var log []string
	note := func(what string) {
		mu.Lock()
		defer mu.Unlock()
		log = append(log, what)
	}
	mount := func(_ context.Context, volume string) (string, error) { note("mount"); return "/mnt/" + volume, nil }
	unmount := func(context.Context, distgear.Did[string, string]) error { note("unmount"); return nil }
	start := func(_ context.Context, volume string) (int, error) {
		if volume == "broken" {
			return 0, distgear.Clean(errors.New("no such volume"))
		}
		return 42, nil
	}

	Mount := &distgear.Action[string, string]{Name: "mount", Do: mount, Undo: unmount}
	Start := &distgear.Action[string, int]{Name: "start", Do: start}
	Deploy := &distgear.Event[string, int]{Name: "deploy",
		On: func(ctx context.Context, r *distgear.Run, volume string) (int, error) {
			p := distgear.Plan{Rollback: true}
			a := Mount.Step(&p, distgear.On("node-1"), volume)
			b := Mount.Step(&p, distgear.On("node-2"), volume)
			c := Start.Step(&p, distgear.Any("zone=a"), volume, a, b) // after a and b, on the least loaded node
			if err := r.Do(ctx, &p); err != nil {
				return 0, err // what was done, or may have been, is undone: dependents first
			}
			return c.Result()
		}}

	n, err := distgear.Join(ctx, distgear.Config{Logger: slog.New(slog.DiscardHandler)}) // alone; configuration moves it into a cluster
	if err != nil {
		t.Fatal(err)
	}
	defer n.Leave(ctx)
	if err := n.Handle(Mount, Start, Deploy); err != nil {
		t.Fatal(err)
	}

	f, err := Deploy.Raise(ctx, n, "data")
	if err != nil {
		t.Fatal(err)
	}
	if pid, err := f.Wait(ctx); pid != 42 || err != nil {
		t.Fatalf("pid %d, %v", pid, err)
	}

	if f, err = Deploy.Raise(ctx, n, "broken"); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Wait(ctx); err == nil {
		t.Error("a volume that is not there was deployed")
	}
	if want := []string{"mount", "mount", "mount", "mount", "unmount", "unmount"}; !slices.Equal(log, want) {
		t.Errorf("it did %v, want %v", log, want)
	}

	if out, err := Mount.Call(ctx, n, distgear.On("node-1"), "x"); out != "/mnt/x" || err != nil {
		t.Errorf("a call on another node: %q, %v", out, err)
	}
}
