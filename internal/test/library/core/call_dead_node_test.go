package core_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// TestDeadNode kills a process that the cluster still takes for a member. What is sent there never ran, and goes elsewhere: no
// call, step or event fails, though none of them may run twice.
func TestDeadNode(t *testing.T) {
	t.Parallel()
	c := testcluster.NewWithTTL(t, neverLost, geartest.Nodes{Count: 2, Role: "worker", Handlers: workerHandlers})
	op := workerAction()
	run := &distgear.Event[int, int]{Name: "steps", On: func(ctx context.Context, r *distgear.Run, n int) (int, error) {
		p := distgear.Plan{Name: "p", Rollback: true}
		for i := range n {
			op.Step(&p, distgear.Any(), fmt.Sprint("ok step-", i))
		}
		return n, r.Do(ctx, &p)
	}}
	driver, err := distgear.Join(t.Context(), distgear.Config{Hub: c.Here().HubURL(), Name: "driver", Handlers: []distgear.Handler{run}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = driver.Leave(context.WithoutCancel(t.Context())) }()

	dead := c.Name(0)
	c.Process(dead).Kill()
	testkit.Eventually(t, "the server has seen its connection end", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, err := op.Call(ctx, c.Here(), distgear.On(dead), "ok probe")
		return distgear.OutcomeOf(err) == distgear.NeverRan && errors.Is(err, distgear.ErrNoNode)
	})

	f, err := run.Raise(t.Context(), driver, 8)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Wait(t.Context()); err != nil {
		t.Error("steps:", err)
	}

	second, err := distgear.Join(t.Context(), distgear.Config{Hub: c.Here().HubURL(), Name: "second", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = second.Leave(context.WithoutCancel(t.Context())) }()
	echo := &distgear.Event[string, string]{Name: "echo"}
	var raised []*distgear.Future[string]
	for range 4 { // one after the other: some go to the dead one
		f, err := echo.Raise(t.Context(), second, "x")
		if err != nil {
			t.Fatal(err)
		}
		raised = append(raised, f)
	}
	for _, f := range raised {
		if _, err := f.Wait(t.Context()); err != nil {
			t.Error("events:", err)
		}
	}
}
