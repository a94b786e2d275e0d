package core_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// untilError returns the items of a list, and the error with which it ends.
func untilError[T any](list iter.Seq2[T, error]) (items []T, err error) {
	for item, err := range list {
		if err != nil {
			return items, err
		}
		items = append(items, item)
	}
	return items, nil
}

// While the hub or a node is silent, no list passes for complete, and no run or task for unknown.
func TestSilence_IsNoAnswer(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		identity := func(_ context.Context, _ *distgear.Run, in int) (int, error) { return in, nil }
		plain := &distgear.Event[int, int]{Name: "plain", On: identity}
		later := &distgear.Event[int, int]{Name: "later", Durable: true, On: identity}
		echo := &distgear.Action[int, int]{Name: "echo", Do: func(_ context.Context, in int) (int, error) { return in, nil }}
		c := network.NewWithTTL(neverLost, geartest.Nodes{
			Count:    1,
			Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{plain} },
		})
		ctx, here, away := t.Context(), c.Here(), c.Node(c.Name(0))

		run, err := plain.Raise(ctx, away, 1)
		if err == nil {
			_, err = run.Wait(ctx)
		}
		if err == nil {
			_, err = later.Raise(ctx, here, 2, distgear.ID("in-the-ledger"))
		}
		for _, n := range []*distgear.Node{here, away} {
			if err == nil {
				_, err = executor.Submit(ctx, executor.New(n, "pics"), echo, 1, executor.ID("at-"+n.Name()), executor.Delay(time.Hour))
			}

		}
		if err != nil {
			t.Fatal(err)
		}

		network.Cut(away.Name())
		defer network.Heal(away.Name())

		// Each question takes seconds, so all are asked at once.
		var wg sync.WaitGroup
		defer wg.Wait()
		expect := func(what string, want error, text string, ask func() error) {
			wg.Go(func() {
				err := ask()
				if !errors.Is(err, want) || errors.Is(err, distgear.ErrNoRun) || !strings.Contains(fmt.Sprint(err), text) {
					t.Errorf("%s: got %v, want %v with %q", what, err, want, text)
				}
			})
		}
		listRuns := func(n *distgear.Node, want record.RunID) error {
			runs, err := untilError(n.SearchRuns(ctx, record.Query{}))
			if len(runs) != 1 || runs[0].ID != want {
				t.Errorf("%s lists %v, want only %s", n.Name(), runs, want)
			}
			return err
		}
		name, ops := string(away.Name()), executor.Operate(here)

		expect("Runs without the hub", distgear.ErrNoNode, "no hub responds", func() error { return listRuns(away, run.ID()) })
		expect("FindRun without the hub", distgear.ErrUnknown, "ledger", func() error { _, err := away.FindRun(ctx, "in-the-ledger"); return err })
		expect("WatchRun without the hub", distgear.ErrUnknown, "ledger", func() error { return firstError(away.WatchRun(ctx, "in-the-ledger")) })

		expect("Runs", distgear.ErrNoNode, name, func() error { return listRuns(here, "in-the-ledger") })
		expect("FindRun", distgear.ErrUnknown, name, func() error { _, err := here.FindRun(ctx, run.ID()); return err })
		expect("WatchRun", distgear.ErrUnknown, name, func() error { return firstError(here.WatchRun(ctx, run.ID())) })
		expect("CancelRun", distgear.ErrUnknown, name, func() error { return here.CancelRun(ctx, run.ID()) })

		expect("List", distgear.ErrNoNode, name, func() error { _, err := untilError(ops.List(ctx, "")); return err })
		expect("Task", distgear.ErrNoNode, name, func() error { _, err := ops.Task(ctx, "pics", "at-node-1"); return err })
		expect("Pause", distgear.ErrUnknown, name, func() error { return ops.Pause(ctx, "pics", "") })
		expect("Tasks", distgear.ErrNoNode, name, func() error {
			tasks, err := untilError(ops.Tasks(ctx, "pics", executor.TaskFilter{}))
			if len(tasks) != 1 {
				t.Errorf("tasks of the node that answers: %v", tasks)
			}
			return err
		})

		// What does not depend on the silent node works.
		expect("a task of this node", nil, "", func() error { _, err := ops.Task(ctx, "pics", "at-hub"); return err })
		expect("Schedules", nil, "", func() error { return firstError(ops.Schedules(ctx, "")) })
	})
}

// A node lists all its runs, also if they are more than a page, or their errors fill several messages.
func TestRuns_PagesOfANode(t *testing.T) {
	t.Parallel()
	const waiting, failing = 1100, 150
	var begun sync.WaitGroup
	begun.Add(waiting)
	release := make(chan struct{})
	defer close(release)
	event := &distgear.Event[bool, int]{Name: "e", On: func(_ context.Context, _ *distgear.Run, fail bool) (int, error) {
		if fail {
			return 0, errors.New(strings.Repeat("x", 8000))
		}
		begun.Done()
		<-release
		return 0, nil
	}}
	c := testcluster.New(t, geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{event} }})

	for i := range waiting + failing {
		f, err := event.Raise(t.Context(), c.Node(c.Name(0)), i >= waiting)
		if err != nil {
			t.Fatal(err)
		}
		if i >= waiting {
			<-f.Done()
		}
	}
	begun.Wait()

	runs, err := untilError(c.Here().SearchRuns(t.Context(), record.Query{}))
	seen := map[record.RunID]bool{}
	for i, r := range runs {
		seen[r.ID] = true
		if i > 0 && r.Started.After(runs[i-1].Started) {
			t.Fatalf("%s began after %s, and is listed behind it", r.ID, runs[i-1].ID)
		}
	}
	if err != nil || len(runs) != waiting+failing || len(seen) != len(runs) {
		t.Fatalf("%d runs are listed, %d of them distinct, want %d: %v", len(runs), len(seen), waiting+failing, err)
	}
}
