package tasks_test

import (
	"context"
	"reflect"
	"sync"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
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
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	ex, node := durably.New(c.Here(), durableName), nodeapi.Of(c.Here())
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
	testkit.Eventually(t, "both are leaving", func() bool { s, err := q.Stats(t.Context()); return err == nil && s.Slots == 0 })
	close(release)
	wg.Wait()

	if n := reflect.ValueOf(node.Ledger).Elem().FieldByName("workers").Int(); n != 0 {
		t.Errorf("the session counts %d workers", n)
	}
}

// A task whose lease is on its way to a worker that stops has not started, so it must not be parked.
func TestDurable_StoppingWorkerLosesNoTask(t *testing.T) {
	once := &distgear.Action[int, int]{Name: "once", Do: func(_ context.Context, n int) (int, error) { return n, nil }}
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	ex, node := durably.New(c.Here(), durableName), nodeapi.Of(c.Here())
	q := tasks.NewDurableQueue(node, durableName, tasks.Limits{}, false)
	addWorker := func() func(context.Context) {
		return q.AddWorker(tasks.NewWorker(node, 1, map[string]any{"once": once}, false))
	}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()

	for _, ctx := range []context.Context{t.Context(), impatient} {
		f, err := executor.Submit(t.Context(), ex, once, 1)
		addWorker()(ctx)
		testkit.Eventually(t, "it has stopped", func() bool { s, err := q.Stats(t.Context()); return err == nil && s.Workers == 0 })

		leave := addWorker()
		if _, err := wait(t, f, err); err != nil {
			t.Error(err)
		}
		leave(t.Context())
	}
}

// A worker that stops while a large input or result is on its way must not get the task parked.
func TestDurable_StoppingWorkerLosesNoLargeTask(t *testing.T) {
	const large = 100 << 10
	for name, tc := range map[string]struct {
		in, out   int
		closeOnly bool // as when the node leaves
	}{
		"input":         {in: large, out: 1},
		"input, closed": {in: large, out: 1, closeOnly: true},
		"result":        {in: 1, out: large},
	} {
		t.Run(name, func(t *testing.T) {
			once := &distgear.Action[[]byte, []byte]{Name: "once", Do: func(context.Context, []byte) ([]byte, error) {
				return make([]byte, tc.out), nil
			}}
			handlers := map[string]any{"once": once}
			c := testcluster.New(t, geartest.Nodes{Count: 1})
			here, there := nodeapi.Of(c.Here()), nodeapi.Of(c.Node(c.Name(0)))
			q := tasks.NewDurableQueue(there, durableName, tasks.Limits{}, false)
			transfers, w := q.DelayTransfers(), tasks.NewWorker(there, 1, handlers, false)
			leave := q.AddWorker(w)
			impatient, cancel := context.WithCancel(t.Context())
			cancel()

			f, err := executor.Submit(t.Context(), durably.New(c.Here(), durableName), once, make([]byte, tc.in))
			if err != nil {
				t.Fatal(err)
			}
			transfer := <-transfers
			if tc.closeOnly {
				w.Close()
				defer leave(impatient)
			} else {
				leave(impatient)
			}
			testkit.Eventually(t, "it is stopping", func() bool { s, err := q.Stats(t.Context()); return err == nil && s.Slots == 0 })

			if tc.out == large {
				transfer.Run()
				testkit.Eventually(t, "it has stopped", func() bool { s, err := q.Stats(t.Context()); return err == nil && s.Workers == 0 })
			} else {
				defer transfer.Run()
				leaveHere := tasks.NewDurableQueue(here, durableName, tasks.Limits{}, false).AddWorker(tasks.NewWorker(here, 1, handlers, false))
				defer leaveHere(t.Context())
			}
			if out, err := wait(t, f, nil); err != nil || len(out) != tc.out {
				t.Errorf("%d bytes: %v", len(out), err)
			}
		})
	}
}
