package situations

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// The goroutines compare their plans with the same records. That must not count as progress of the handler.
func TestChangedHandler_GoroutinesThatAllDifferParkTheRun(t *testing.T) {
	const goroutines = 8
	var w world
	var version, passes atomic.Int32
	charge := w.action("charge")
	e := &distgear.Event[string, string]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		passes.Add(1)
		var wg sync.WaitGroup
		errs := make([]error, goroutines)
		for i := range errs {
			wg.Go(func() { _, errs[i] = charge.Run(ctx, r, distgear.Any(), fmt.Sprint(version.Load(), i)) })
		}
		if wg.Wait(); errors.Join(errs...) != nil {
			return "", errors.Join(errs...)
		}
		return in, r.Sleep(ctx, time.Hour)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		must.OK(t, work(t.Context(), time.Minute))
		version.Add(1)
		must.OK(t, work(t.Context(), 2*time.Hour))
		wantState(t, n, f.ID(), record.Parked)

		// The order in which the goroutines arrive is no reason for further passes.
		if got := passes.Swap(0); got > 500 {
			t.Errorf("the handler was called %d times before the run was parked, want about 130", got)
		}
	}, charge, e)
}
