package compat

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

func pausable(name string) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: name, Durable: true, On: func(_ context.Context, _ *distgear.Run, in int) (int, error) { return 2 * in, nil }}
}

// fillPaused leaves a run that was deleted, and another that a pause of its event holds back.
func fillPaused(t *testing.T, n *distgear.Node, name string) {
	ctx, event := t.Context(), pausable(name)
	if err := n.Handle(event); err != nil {
		t.Fatal(err)
	}
	f, err := event.Raise(ctx, n, 1, distgear.ID(name+"-deleted"))
	if err == nil {
		_, err = f.Wait(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}

	deletion := record.Repair{Action: record.RepairDelete, IDs: []record.RunID{record.RunID(name + "-deleted")}, Reason: "asked for"}
	sum, deleteErr := n.RepairRuns(ctx, deletion, nil)
	_, pauseErr := n.Pause(ctx, record.PauseRequest{PauseTarget: record.PauseTarget{Event: name}, Reason: "the bank is down"})
	_, raiseErr := event.Raise(ctx, n, 2, distgear.ID(name+"-held"))
	if err := errors.Join(deleteErr, pauseErr, raiseErr); err != nil || sum.Done != 1 {
		t.Fatal(sum, err)
	}
}

func checkPaused(t *testing.T, n *distgear.Node, name string) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	if rec, err := n.FindRun(ctx, record.RunID(name+"-deleted")); !errors.Is(err, distgear.ErrNoRun) {
		t.Errorf("the deleted run: %+v, %v", rec, err)
	}
	pauses, err := n.Pauses(ctx)
	if !slices.ContainsFunc(pauses, func(p record.Pause) bool { return p.Event == name && p.Reason == "the bank is down" }) {
		t.Errorf("the pauses: %+v, %v", pauses, err)
	}

	event := pausable(name)
	_, resumeErr := n.Resume(ctx, record.PauseRequest{PauseTarget: record.PauseTarget{Event: name}})
	f, err := event.Find(ctx, n, record.RunID(name+"-held"))
	if err := errors.Join(resumeErr, err, n.Handle(event)); err != nil {
		t.Fatal(err)
	}
	if out, err := f.Wait(ctx); out != 4 || err != nil {
		t.Errorf("once resumed, the run ends with %d, %v", out, err)
	}
}
