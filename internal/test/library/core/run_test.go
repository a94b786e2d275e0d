package core_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
)

// A plan whose context has already ended starts no step, also when its handler is called again.
func TestDo_ContextEndedBefore(t *testing.T) {
	for _, durable := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var started atomic.Int32
			step := &distgear.Action[int, int]{Name: "step", Do: func(context.Context, int) (int, error) {
				return int(started.Add(1)), nil
			}}
			event := &distgear.Event[int, int]{Name: "late", Durable: durable, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
				ended, cancel := context.WithCancel(ctx)
				cancel()

				for i := range 50 {
					p := distgear.Plan{Rollback: i%2 == 0}
					if first := step.Step(&p, distgear.Any(), i); p.Rollback {
						first.Pivot()
					} else {
						step.StepFunc(&p, distgear.Any(), func() (int, error) { return -i, nil })
					}
					if err := r.Do(ended, &p); !errors.Is(err, distgear.ErrCancelled) {
						return 0, fmt.Errorf("plan %d was not cancelled: %w", i, err)
					}
				}
				return 0, r.Sleep(ctx, 5*time.Second)
			}}

			n := geartest.Alone(t, geartest.Nodes{Handlers: func(*distgear.Node) []distgear.Handler {
				return []distgear.Handler{step, event}
			}}).Here()
			f, err := event.Raise(t.Context(), n, 0)
			if err == nil {
				_, err = f.Wait(t.Context())
			}
			if err != nil || started.Load() != 0 {
				t.Errorf("durable %v: %d steps started; %v", durable, started.Load(), err)
			}
		})
	}
}
