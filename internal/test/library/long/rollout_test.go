package long_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// sleeper returns an event that wakes ten times, in one round or in ten.
func sleeper(version int, inRounds bool) *distgear.Event[int, int] {
	return &distgear.Event[int, int]{Name: "job", Durable: true, Version: version, On: func(ctx context.Context, r *distgear.Run, woken int) (int, error) {
		for ; woken < 10; woken++ {
			if err := r.Sleep(ctx, 10*time.Second); err != nil {
				return 0, err
			}
			if inRounds {
				return 0, r.Continue(woken + 1)
			}
		}
		return woken, nil
	}}
}

// A node with the former version of a handler passes a run on each time that the run wakes there.
func TestRollout_RunIsPassedOnAgainAndAgain(t *testing.T) {
	for name, inRounds := range map[string]bool{"sleeps": false, "rounds": true} {
		t.Run(name, func(t *testing.T) {
			inClusterBubble(t, func(t *testing.T, w *world) {
				const runs = 4 // they wake together, so both nodes get some
				job := sleeper(1, inRounds)
				w.join("former", sleeper(0, inRounds))
				n := w.join("present", job)
				time.Sleep(5 * time.Second)

				for i := range runs {
					must.Raise(t, n, job, 0, distgear.ID(fmt.Sprint(i)))
				}
				time.Sleep(3 * time.Minute)
				for i := range runs {
					must.Equal(t, "state", must.FindRun(t, n, record.RunID(fmt.Sprint(i))).State, record.OK)
				}
			})
		})
	}
}

func TestRollout_RunThatNoNodeCanContinueIsParked(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		job := sleeper(1, false)
		present := w.join("present", job)
		must.Raise(t, present, job, 0, distgear.ID("it"))
		time.Sleep(5 * time.Second)
		must.OK(t, present.Leave(t.Context()))

		w.join("former-1", sleeper(0, false))
		n := w.join("former-2", sleeper(0, false))
		time.Sleep(time.Minute)
		must.Equal(t, "state", must.FindRun(t, n, "it").State, record.Parked)
	})
}

// Each node journals its own target for the step that was never sent. That is no progress of the run.
func TestRollout_OtherTargetsAreNoProgress(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		echo := &action{Name: "echo", Do: func(_ context.Context, in int) (int, error) { return in, nil }}
		jobWith := func(absentLabel string, lastInput int) *distgear.Event[int, int] {
			return &distgear.Event[int, int]{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
				waiting := distgear.Plan{Name: "waiting"}
				echo.Step(&waiting, distgear.Any(absentLabel), 0, echo.Step(&waiting, distgear.Any(), 0))
				ended := make(chan error, 1)
				go func() { ended <- r.Do(ctx, &waiting) }()

				_, err := echo.Run(ctx, r, distgear.Any(), lastInput)
				if err == nil {
					err = r.Sleep(ctx, 10*time.Second)
				}
				return 0, errors.Join(err, <-ended)
			}}
		}

		job := jobWith("zone=a", 1)
		present := w.join("present", job, echo)
		must.Raise(t, present, job, 0, distgear.ID("it"))
		time.Sleep(5 * time.Second)
		must.OK(t, present.Leave(t.Context()))

		w.join("second", jobWith("zone=b", 2), echo)
		n := w.join("third", jobWith("zone=c", 3), echo)
		time.Sleep(time.Minute)
		must.Equal(t, "state", must.FindRun(t, n, "it").State, record.Parked)
	})
}
