package compat

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/schedule"
)

var (
	unhandled  = &distgear.Event[string, string]{Name: "unhandled", Durable: true}
	quietAtEnd = 20 * 365 * 24 * time.Hour
)

// fillTiming leaves a run that a second raise has joined, and a schedule that its extra run blocks.
func fillTiming(t *testing.T, n *distgear.Node, name string) {
	ctx, d := t.Context(), distgear.Debounce{Key: name, Quiet: quietAtEnd}
	_, firstErr := unhandled.Raise(ctx, n, "first", d, distgear.ID(name))
	_, secondErr := unhandled.Raise(ctx, n, "second", d, distgear.ID(name+"-second"))

	everyErr := schedule.EveryWith(ctx, n, name, "@yearly", unhandled, "", schedule.Config{Overlap: schedule.Skip})
	_, runErr := schedule.Run(ctx, n, name)
	if err := errors.Join(firstErr, secondErr, everyErr, runErr); err != nil {
		t.Fatal(err)
	}
}

func checkTiming(t *testing.T, n *distgear.Node, name string) {
	ctx := t.Context()
	if rec, err := n.FindRun(ctx, distgear.RunID(name+"-second")); err != nil || string(rec.ID) != name {
		t.Errorf("the run that a raise has joined: %+v, %v", rec, err)
	}
	if f, err := unhandled.Raise(ctx, n, "third", distgear.Debounce{Key: name, Quiet: quietAtEnd}); err != nil || string(f.ID()) != name {
		t.Errorf("a further raise does not join the run: %v", err)
	}

	if _, err := schedule.Run(ctx, n, name); !errors.Is(err, distgear.ErrConflict) {
		t.Errorf("an extra run of the blocked schedule: %v", err)
	}
	if err := schedule.Remove(ctx, n, name); err != nil {
		t.Error(err)
	}
}
