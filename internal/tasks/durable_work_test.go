package tasks_test

import (
	"context"
	"reflect"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/tasks"
)

// Workers that leave at the same time leave the session's count of workers at 0. Below that, the
// node's next worker would not make the session be renewed more often.
func TestDurable_WorkersLeaveTogether(t *testing.T) {
	started, release := make(chan struct{}, 8), make(chan struct{})
	hold := &distgear.Action[int, int]{Name: "hold", Do: func(context.Context, int) (int, error) {
		started <- struct{}{}
		<-release
		return 0, nil
	}}
	c := geartest.StartCluster(t, geartest.Nodes{Count: 1})
	ex, node := durably.New(c.Here(), durableName), c.Here().Room()
	q := tasks.NewDurableQueue(node, durableName, tasks.Limits{}, false)

	var leaves [2]func(context.Context)
	for i := range leaves {
		leaves[i] = q.AddWorker(tasks.NewWorker(node, 1, map[string]any{"hold": hold}, false))
		if _, err := executor.Submit(t.Context(), ex, hold, i); err != nil {
			t.Fatal(err)
		}
		<-started
	}

	var wg sync.WaitGroup
	for _, leave := range leaves {
		wg.Go(func() { leave(t.Context()) })
	}
	geartest.Eventually(t, 0, "both are leaving", func() bool { s, err := q.Stats(t.Context()); return err == nil && s.Slots == 0 })
	close(release)
	wg.Wait()

	if n := reflect.ValueOf(node.Ledger).Elem().FieldByName("workers").Int(); n != 0 {
		t.Errorf("the session counts %d workers", n)
	}
}

// A task whose lease is on its way to a worker that stops has not started, so it must not be parked.
func TestDurable_StoppingWorkerLosesNoTask(t *testing.T) {
	once := &distgear.Action[int, int]{Name: "once", Do: func(_ context.Context, n int) (int, error) { return n, nil }}
	c := geartest.StartCluster(t, geartest.Nodes{Count: 1})
	ex, node := durably.New(c.Here(), durableName), c.Here().Room()
	q := tasks.NewDurableQueue(node, durableName, tasks.Limits{}, false)
	addWorker := func() func(context.Context) {
		return q.AddWorker(tasks.NewWorker(node, 1, map[string]any{"once": once}, false))
	}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()

	for _, ctx := range []context.Context{t.Context(), impatient} {
		f, err := executor.Submit(t.Context(), ex, once, 1)
		addWorker()(ctx)
		geartest.Eventually(t, 0, "it has stopped", func() bool { s, err := q.Stats(t.Context()); return err == nil && s.Workers == 0 })

		leave := addWorker()
		if _, err := wait(t, f, err); err != nil {
			t.Error(err)
		}
		leave(t.Context())
	}
}
