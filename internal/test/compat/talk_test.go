package compat

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

// tally adds one value in each round, and ends on "end". It begins with its input.
func tally(name string) *distgear.Event[int, int] {
	on := func(ctx context.Context, r *distgear.Run, sum int) (int, error) {
		m, err := r.Receive(ctx, "add", "end")
		if err != nil || m.Name == "end" {
			return sum, err
		}

		var v int
		err = m.Decode(&v)
		if err := errors.Join(err, r.SetStatus(sum+v), m.Reply(sum+v)); err != nil {
			return 0, err
		}
		return 0, r.Continue(sum + v)
	}
	return &distgear.Event[int, int]{Name: name, Durable: true, Retain: 20 * 365 * 24 * time.Hour, On: on}
}

var (
	firstAdded = distgear.Signal{Name: "add", Value: 1, ID: "first"}
	lateAdded  = distgear.Signal{Name: "add", Value: 2, ID: "late"}
)

// fillTalk leaves a run in its second round, with a status, a reply, and a pending signal that will raise the next run.
func fillTalk(t *testing.T, n *distgear.Node, name string) {
	ctx, e, id := t.Context(), tally(name), distgear.RunID(name)
	worker, err := distgear.Join(ctx, distgear.Config{Hub: n.HubURL(), Handlers: []distgear.Handler{e}})
	if err != nil {
		t.Fatal(err)
	}

	_, err = e.Raise(ctx, n, 10, distgear.ID(name), firstAdded)
	testkit.Eventually(t, "the run has continued", func() bool {
		rec, err := n.FindRun(ctx, id)
		return err == nil && rec.Round == 1
	})
	err = errors.Join(err, worker.Leave(ctx), n.TellRun(ctx, id, distgear.Signal{Name: "end"}))
	if _, late := e.Raise(ctx, n, 20, distgear.ID(name), lateAdded); errors.Join(err, late) != nil {
		t.Fatal(err, late)
	}
}

func checkTalk(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	id := distgear.RunID(name)
	if rec, err := n.FindRun(ctx, id); err != nil || rec.Round != 1 || string(rec.Status) != "11" {
		t.Errorf("the run that has continued: %+v, %v", rec, err)
	}

	worker, err := distgear.Join(ctx, distgear.Config{Hub: n.HubURL(), Handlers: []distgear.Handler{tally(name)}})
	if err != nil {
		t.Fatal(err)
	}
	var first, late int
	err = errors.Join(n.AskRun(ctx, id, firstAdded, &first), n.AskRun(ctx, id, lateAdded, &late), worker.Leave(ctx))
	if err != nil || first != 11 || late != 22 {
		t.Errorf("the stored reply is %d, and that of the next run %d: %v", first, late, err)
	}
}
