package core_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// A cancel that is sent while the worker has no connection stops the action when the worker is back.
func TestCancel_WhileTheWorkerIsAway(t *testing.T) {
	t.Parallel()
	const ways = 4
	started, stopped := make(chan string, ways), make(chan string, ways)
	block := &distgear.Action[string, int]{Name: "block", Timeout: time.Hour, Do: func(ctx context.Context, way string) (int, error) {
		started <- way
		<-ctx.Done()
		stopped <- way
		return 0, ctx.Err()
	}}
	echo := &distgear.Action[int, int]{Name: "echo", Do: func(_ context.Context, in int) (int, error) { return in, nil }}
	c := testcluster.New(t, geartest.Nodes{
		Count: 2, Proxied: true,
		Configure: func(c *distgear.Config) { c.NoDirect = true },
		Handlers:  func(*distgear.Node) []distgear.Handler { return []distgear.Handler{block, echo} },
	})
	n, worker := c.Here(), c.Name(0)

	step := func(ctx context.Context, r *distgear.Run, way string) (int, error) {
		var p distgear.Plan
		block.Step(&p, distgear.On(worker), way)
		return 0, r.Do(ctx, &p)
	}
	var runs []*distgear.Future[int]
	for _, e := range []*distgear.Event[string, int]{{Name: "plain", On: step}, {Name: "durable", Durable: true, On: step}} {
		if err := n.Handle(e); err != nil {
			t.Fatal(err)
		}
		f, err := e.Raise(t.Context(), n, "step of a "+e.Name+" run")
		if err != nil {
			t.Fatal(err)
		}
		runs = append(runs, f)
	}

	calling, cancelCall := context.WithCancel(t.Context())
	defer cancelCall()
	called := make(chan error, 1)
	go func() {
		_, err := block.Call(calling, n, distgear.On(worker), "call")
		called <- err
	}()

	working, stopWork := context.WithCancel(t.Context())
	worked := make(chan error, 1)
	go func() { worked <- executor.New(c.Node(worker), "fast").Work(working, 1, block) }()
	defer func() { stopWork(); <-worked }()
	task, err := executor.Submit(t.Context(), executor.New(n, "fast"), block, "task")
	if err != nil {
		t.Fatal(err)
	}

	receiveAll := func(ch chan string, what string) {
		t.Helper()
		var got []string
		for range ways {
			got = append(got, testkit.Receive(t, fmt.Sprintf("more than %q have %s", got, what), ch))
		}
	}
	receiveAll(started, "started")

	c.Proxy(worker).Cut()
	c.Proxy(worker).Reset()
	cancelCall()
	<-called
	task.Cancel()
	for _, f := range runs {
		if err := n.CancelRun(t.Context(), f.ID()); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "the run knows of the cancel", func() bool {
			rec, err := n.FindRun(t.Context(), f.ID())
			return err == nil && rec.State == record.Cancelling
		})
	}

	// This call passes the hub after the cancels, which the hub has then dropped.
	if _, err := echo.Call(t.Context(), n, distgear.On(c.Name(1)), 1); err != nil {
		t.Fatal(err)
	}
	c.Proxy(worker).Reset()
	c.Proxy(worker).Heal()

	receiveAll(stopped, "stopped")
	for _, f := range runs {
		if _, err := f.Wait(t.Context()); !errors.Is(err, distgear.ErrCancelled) {
			t.Errorf("run %s: %v", f.ID(), err)
		}
	}
}
