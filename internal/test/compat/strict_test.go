package compat

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// strictWork has the handlers and objects whose state only level 12 stores.
type strictWork struct {
	charge *distgear.Action[string, string]
	undone chan string // gets the input of each undo of charge

	failing, asking *distgear.Event[string, string]
	tasks           *executor.Executor
	queue           *shared.Queue[string]
}

func handleStrict(t *testing.T, n *distgear.Node, name string) *strictWork {
	w := &strictWork{
		undone: make(chan string, 1), // one step is undone
		tasks:  executor.Config{Durable: true}.New(n, name),
		queue:  shared.NewQueue[string](n, name+"-queue", 0),
	}
	w.charge = &distgear.Action[string, string]{
		Name: name + "-charge",
		Do:   func(_ context.Context, in string) (string, error) { return in, nil },
		Undo: func(_ context.Context, d distgear.Did[string, string]) error {
			w.undone <- d.In
			return nil
		},
	}
	w.failing = &distgear.Event[string, string]{Name: name + "-failing", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if _, err := w.charge.Run(ctx, r, distgear.Any(), in); err != nil {
			return "", err
		}
		return "", errors.New("out of stock")
	}}
	w.asking = &distgear.Event[string, string]{Name: name + "-asking", Durable: true, Retain: 20 * 365 * 24 * time.Hour, On: func(ctx context.Context, r *distgear.Run, by string) (string, error) {
		for range 2 {
			decision, err := r.Approve(ctx, "tool")
			if err != nil {
				return "", err
			}
			by += decision.By
		}
		return by, nil
	}}
	must.OK(t, n.Handle(w.charge, w.failing, w.asking))
	return w
}

// fillStrict leaves a run that is parked with its effects, another with a decided request and a dated signal,
// a task with the checksum of its input, and an item that is claimed.
func fillStrict(t *testing.T, n *distgear.Node, name string) {
	ctx, w := t.Context(), handleStrict(t, n, name)
	failing, asking := record.RunID(name+"-failing"), record.RunID(name+"-asking")

	must.Raise(t, n, w.failing, "lamp", distgear.ID(string(failing)))
	testkit.Eventually(t, "the failed run is parked", func() bool { return must.FindRun(t, n, failing).State == record.Parked })

	must.Raise(t, n, w.asking, "", distgear.ID(string(asking)))
	must.OK(t, n.ApproveRun(ctx, asking, "tool", record.Approval{Approved: true, By: "ann"}))
	testkit.Eventually(t, "the run asks again", func() bool {
		return slices.Contains(must.FindRun(t, n, asking).Waits, "approve tool (request 2)")
	})
	must.OK(t, n.TellRun(ctx, asking, distgear.Signal{Name: "note", Value: 1, ID: "note"}))

	_, err := executor.Submit(ctx, w.tasks, w.charge, "desk", executor.ID("task"))
	must.OK(t, err)

	must.OK(t, w.queue.Put(ctx, "claimed"))
	_, err = w.queue.Claim(ctx)
	must.OK(t, err)
}

func checkStrict(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	w := handleStrict(t, n, name)
	failing, asking := record.RunID(name+"-failing"), record.RunID(name+"-asking")

	sum, err := n.RepairRuns(ctx, record.Repair{Action: record.RepairRollback, IDs: []record.RunID{failing}}, nil)
	must.OK(t, err)
	must.Equal(t, "runs that were rolled back", sum.Done, 1)
	must.Equal(t, "the undone input", testkit.Receive(t, "the undo", w.undone), "lamp")

	must.Fail(t, n.TellRun(ctx, asking, distgear.Signal{Name: "note", Value: 2, ID: "note"}), distgear.ErrConflict)
	must.Fail(t, n.ApproveRun(ctx, asking, "tool", record.Approval{Approved: true, By: "eve", Request: 1}), distgear.ErrConflict)
	must.OK(t, n.ApproveRun(ctx, asking, "tool", record.Approval{Approved: true, By: "bob", Request: 2}))
	run, err := w.asking.Find(ctx, n, asking)
	must.OK(t, err)
	must.Equal(t, "the deciders", must.Result(t, run), "annbob")

	_, err = executor.Submit(ctx, w.tasks, w.charge, "chair", executor.ID("task"))
	must.Fail(t, err, distgear.ErrConflict)

	item, err := w.queue.Take(ctx)
	must.OK(t, err)
	must.Equal(t, "the item whose claim was not confirmed", item, "claimed")
}
