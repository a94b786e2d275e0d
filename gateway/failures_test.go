package gateway

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
)

func explode(context.Context, int) (int, error) { panic("Boom") }

func wantStack(t *testing.T, of any) {
	t.Helper()
	if stack, _ := at(of, "stack").(string); !strings.Contains(stack, "gateway.explode") {
		t.Errorf("no stack in %v", of)
	}
}

func TestFailedRuns_HaveStacksAndAreFound(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, n *distgear.Node, h *handler) {
		action := &distgear.Action[int, int]{Name: "explode", Do: explode}
		on := func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
			var p distgear.Plan
			action.Step(&p, distgear.Any(), 0)
			return 0, r.Do(ctx, &p)
		}
		err := n.Handle(action, &distgear.Event[int, int]{Name: "plain", On: on}, &distgear.Event[int, int]{Name: "kept", On: on, Durable: true},
			event("itself", func(ctx context.Context, _ *distgear.Run, in int) (int, error) { return explode(ctx, in) }))
		if err != nil {
			t.Fatal(err)
		}

		for _, name := range []string{"plain", "kept", "itself"} {
			do(t, h, "POST", "/v1/events/"+name+"?id="+name, "1")
			run := do(t, h, "GET", "/v1/runs/"+name, "").json(t)
			if plans, ok := run["plans"].([]any); ok {
				wantStack(t, at(plans[0], "steps").([]any)[0])
			} else {
				wantStack(t, run)
			}
		}

		for search, want := range map[string]int{"": 3, "boom": 3, "+BOOM++kep": 1, "kept+plain": 0} {
			if runs := do(t, h, "GET", "/v1/runs?search="+search, "").json(t)["runs"].([]any); len(runs) != want {
				t.Errorf("%q finds %v", search, runs)
			}
		}
	})
}

func TestFailedTasks_HaveStacksAndAreCounted(t *testing.T) {
	n, _ := member(t, distgear.Config{Name: "hub", Serve: "127.0.0.1:0", TTL: testkit.TTL})
	h := newHandler(nodeBackend{n}, Config{}, nil)
	action := &distgear.Action[int, int]{Name: "explode", Do: explode}
	ex := executor.Config{Durable: true}.New(n, "jobs")
	var worker sync.WaitGroup
	worker.Go(func() { _ = ex.Work(t.Context(), 1, action) })
	t.Cleanup(worker.Wait)

	do(t, h, "POST", "/v1/executors/jobs/tasks?id=t", `{"action": "explode", "input": 1, "durable": true}`)
	wantStack(t, do(t, h, "GET", "/v1/executors/jobs/tasks/t", "").json(t))
	if a := do(t, h, "GET", "/v1/executors", ""); !strings.Contains(a.body, `"failures":1`) {
		t.Error(a.body)
	}
}
