package situations

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// inBubble runs body in the time of a bubble, with a node that has the handlers.
func inBubble(t *testing.T, body func(t *testing.T, n *distgear.Node), handlers ...distgear.Handler) {
	t.Helper()
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		n := start(geartest.Nodes{EncodeAll: true})
		must.OK(t, n.Handle(handlers...))
		body(t, n)
	})
}

// work stands for what an action does for the time d.
func work(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// wantResult waits for a run, and compares its result.
func wantResult[Out comparable](t *testing.T, f *distgear.Future[Out], want Out) {
	t.Helper()
	if got, err := f.Wait(t.Context()); err != nil || got != want {
		t.Errorf("run %s returned %v, %v; want %v", f.ID(), got, err, want)
	}
}

// world stands for the systems that actions change. It lists their effects in order.
type world struct {
	mu      sync.Mutex
	effects []string
	keys    []string
}

// apply has an effect once for each idempotency key, as a payment service does.
func (w *world) apply(ctx context.Context, effect string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if key := distgear.IdempotencyKey(ctx); key == "" || !slices.Contains(w.keys, key) {
		w.keys = append(w.keys, key)
		w.effects = append(w.effects, effect)
	}
}

// action returns an action whose effect is "name input", and that of its undo "undo name input".
func (w *world) action(name string) *distgear.Action[string, string] {
	return &distgear.Action[string, string]{
		Name: name, Idempotent: true,
		Do: func(ctx context.Context, in string) (string, error) {
			w.apply(ctx, name+" "+in)
			return in, nil
		},
		Undo: func(ctx context.Context, did distgear.Did[string, string]) error {
			w.apply(ctx, "undo "+name+" "+did.In)
			return nil
		},
	}
}

func (w *world) sortEffects() {
	w.mu.Lock()
	defer w.mu.Unlock()
	slices.Sort(w.effects)
}

func (w *world) want(t *testing.T, effects ...string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.effects, effects) {
		t.Errorf("the effects are %q, want %q", w.effects, effects)
	}
}
