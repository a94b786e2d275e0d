package core_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestPlan_S04_RestartedNode: what is Idempotent and ends its own node, as an upgrade does, is done again by the node that comes back,
// without Retries: as a step and as a call.
func TestPlan_S04_RestartedNode(t *testing.T) {
	t.Parallel()
	w := processes(t, 1)
	again := w.with(func(a *action) { a.Idempotent = true })
	f := w.raise(func(ctx context.Context, r *distgear.Run) (string, error) {
		p := plan{Name: "p", Rollback: true}
		again.Step(&p, w.on(0), "hang step").Named("step")
		return "", r.Do(ctx, &p)
	})
	p := w.Process(w.Name(0))
	p.Line("do step")
	ctx, cancel := context.WithCancel(t.Context())
	called := make(chan error, 1)
	go func() {
		_, err := again.Call(ctx, w.Here(), w.on(0), "hang call")
		called <- err
	}()
	p.Line("do call")
	p.Kill()
	w.Start(w.Name(0))
	p = w.Process(w.Name(0))
	testkit.Eventually(t, "both are done again", func() bool {
		return strings.Contains(p.Output(), "do step") && strings.Contains(p.Output(), "do call")
	})

	cancel()
	if err := <-called; !errors.Is(err, context.Canceled) {
		t.Errorf("the call: %v", err)
	}
	if err := w.Here().CancelRun(t.Context(), f.ID()); err != nil {
		t.Fatal(err)
	}
	_, _ = w.wait(f)
	if got := w.record(f.ID()).Plans[0].Steps[0]; got.Attempt != 2 {
		t.Errorf("%d attempts of the step", got.Attempt)
	}
}
