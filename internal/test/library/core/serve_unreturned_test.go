package core_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// exits ends the goroutine if it is to, as FailNow does in a mock, or panics.
func exits(how string) {
	switch how {
	case "exits":
		runtime.Goexit()
	case "panics":
		panic("it panics")
	}
}

// silent is an error that panics when it is asked for its text.
type silent struct{ text *string }

func (s silent) Error() string { return *s.text }

// TestUnreturned: a function of the user that ends its goroutine has failed, dirty, as one that
// panics: who waits is told at once, what was done is undone, and the node can leave.
func TestUnreturned(t *testing.T) {
	t.Parallel()
	var undone, durable atomic.Int32
	do := &distgear.Action[string, string]{Name: "do",
		Do: func(_ context.Context, how string) (string, error) {
			exits(how)
			if how == "silent" {
				return "", silent{}
			}
			return how, nil
		},
		Undo: func(_ context.Context, d distgear.Did[string, string]) error {
			if undone.Add(1) == 1 { // it is tried again
				exits(d.In)
				runtime.Goexit()
			}
			return nil
		}}
	on := func(ctx context.Context, r *distgear.Run, how string) (string, error) {
		exits(how)
		what, in, _ := strings.Cut(how, " ")
		if what != "input" {
			return how, nil
		}
		p := distgear.Plan{Rollback: true}
		first := do.Step(&p, distgear.Any(), "first")
		do.StepFunc(&p, distgear.Any(), func() (string, error) { exits(in); return "", nil }, first)
		return "", r.Do(ctx, &p)
	}
	event := &distgear.Event[string, string]{Name: "event", On: on}
	lasting := &distgear.Event[string, string]{Name: "lasting", Durable: true,
		On: func(ctx context.Context, r *distgear.Run, how string) (string, error) {
			if durable.Add(1) == 1 {
				exits(how)
			}
			return on(ctx, r, "ok")
		}}
	failed := func(t *testing.T, err error, how string) {
		t.Helper()
		text := map[string]string{"exits": "ended its goroutine", "panics": "it panics", "silent": "panic"}[how]
		if remote, ok := errors.AsType[*distgear.RemoteError](err); !ok || remote.Outcome != distgear.FailedDirty || remote.Stack == "" || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: %v, want a dirty failure with %q and a stack", how, err, text)
		}
	}
	body := func(t *testing.T, n *distgear.Node, at distgear.Target) {
		for _, how := range []string{"exits", "panics", "silent"} {
			_, err := do.Call(t.Context(), n, at, how)
			failed(t, err, how)
		}
		for _, how := range []string{"exits", "panics"} {
			f, err := event.Raise(t.Context(), n, how)
			if err != nil {
				t.Fatal(err)
			}
			_, err = f.Wait(t.Context())
			failed(t, err, how)

			undone.Store(0)
			if f, err = event.Raise(t.Context(), n, "input "+how); err != nil {
				t.Fatal(err)
			}
			_, err = f.Wait(t.Context())
			if rec, bad := n.FindRun(t.Context(), f.ID()); err == nil || bad != nil || rec.State != record.RolledBack || undone.Load() != 2 {
				t.Errorf("input %s: %v; it is %s after %d undos, %v", how, err, rec.State, undone.Load(), bad)
			}

			durable.Store(0)
			if f, err = lasting.Raise(t.Context(), n, how); err != nil {
				t.Fatal(err)
			}
			if out, err := f.Wait(t.Context()); out != "ok" || err != nil || durable.Load() != 2 {
				t.Errorf("durable: %q, %v after %d calls", out, err, durable.Load())
			}
		}
		if err := n.Leave(t.Context()); err != nil {
			t.Error(err)
		}
	}
	hs := func(*distgear.Node) []distgear.Handler { return []distgear.Handler{do, event, lasting} }
	t.Run("alone", func(t *testing.T) {
		body(t, geartest.Alone(t, geartest.Nodes{Handlers: hs}).Here(), distgear.Any())
	})
	t.Run("wrapped", func(t *testing.T) {
		wrap := func(c *distgear.Config) { c.Wrap = func(h distgear.Handler) distgear.Handler { return h } }
		body(t, geartest.Alone(t, geartest.Nodes{Handlers: hs, Configure: wrap}).Here(), distgear.Any())
	})
	t.Run("nodes", func(t *testing.T) {
		c := testcluster.New(t, geartest.Nodes{Handlers: hs})
		body(t, c.Node(c.Name(1)), distgear.On(c.Name(0)))
	})
}
