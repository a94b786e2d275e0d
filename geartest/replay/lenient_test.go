package replay_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// withoutMarks returns the journal without the records that releases up to 0.4.0 do not write.
func withoutMarks(t *testing.T, j *replay.Journal) *replay.Journal {
	old := *j
	old.Units = nil
	for _, b := range j.Units {
		at, records, err := journal.Parse(b)
		must.OK(t, err)

		var u journal.Unit
		for i := range records {
			if r := &records[i]; r.Kind != journal.Value || !journal.IsReplayState(r.Name) {
				u.Add(r)
			}
		}
		old.Units = append(old.Units, u.Bytes(at))
	}
	return &old
}

// The handler skips a sleep that is over, as earlier releases have allowed.
func TestCheck_AJournalOfAnEarlierReleaseKeepsItsRules(t *testing.T) {
	bubble(t, "skipped sleep", func(t *testing.T) {
		skips := false
		e := event(func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			if !skips {
				if err := r.Sleep(ctx, time.Hour); err != nil {
					return 0, err
				}
			}
			return pay.Run(ctx, r, distgear.Any(), in)
		})
		n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{pay, e} }}).Here()
		must.Result(t, must.Raise(t, n, e, 1, distgear.ID("o")))
		j, err := replay.Record(t.Context(), n, "o")
		must.OK(t, err)
		must.OK(t, withoutMarks(t, j).Check(t.Context(), e))

		skips = true
		must.OK(t, withoutMarks(t, j).Check(t.Context(), e))
		if _, differs := errors.AsType[*replay.Difference](j.Check(t.Context(), e)); !differs {
			t.Error("an exact journal allows the handler to skip its sleep")
		}
	})
}

// An error would fail a run that has come this far under an earlier release, and would roll it back.
func TestCheck_ARunOfAnEarlierReleaseIsParkedAtARefusedCall(t *testing.T) {
	bubble(t, "call", func(t *testing.T) {
		wrap := distgear.Repeatable
		e := event(func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			r.Rand()
			return pack.Call(wrap(ctx), r.Node(), distgear.Any(), in)
		})
		n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{pack, e} }}).Here()
		must.Result(t, must.Raise(t, n, e, 1, distgear.ID("o")))
		j, err := replay.Record(t.Context(), n, "o")
		must.OK(t, err)

		wrap = func(ctx context.Context) context.Context { return ctx }
		err = withoutMarks(t, j).Check(t.Context(), e)
		if d, differs := errors.AsType[*replay.Difference](err); !differs || !strings.Contains(d.Text, "Action.Call in a durable handler") {
			t.Errorf("Check returns %v", err)
		}
	})
}
