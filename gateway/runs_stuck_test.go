package gateway

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

// A stuck step's Retry agrees with what happens in the next hours.
func TestFindRun_SaysWhetherAStuckUndoIsRetried(t *testing.T) {
	for _, durable := range []bool{false, true} {
		for want, failure := range map[string]error{"automatic": errors.New("away"), "manual": distgear.Permanent(errors.New("no"))} {
			t.Run(fmt.Sprint(want, " durable=", durable), func(t *testing.T) { checkRetryOfStuckUndo(t, durable, failure, want) })
		}
	}
}

func checkRetryOfStuckUndo(t *testing.T, durable bool, failure error, want string) {
	t.Helper()
	book := &distgear.Action[int, int]{Name: "book"}
	book.Do = func(context.Context, int) (int, error) { return 0, errors.New("half done") }
	book.Undo = func(context.Context, distgear.Did[int, int]) error { return failure }
	trip := &distgear.Event[int, int]{Name: "trip", Durable: durable, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		p := distgear.Plan{Rollback: true}
		book.Step(&p, distgear.Any(), 0)
		return 0, r.Do(ctx, &p)
	}}

	synctest.Test(t, func(t *testing.T) {
		n, _ := member(t, distgear.Config{Name: "alone"}, book, trip)
		if _, err := trip.Raise(t.Context(), n, 0, distgear.ID("trip-1")); err != nil {
			t.Fatal(err)
		}

		attempts := 0
		for i, wait := range []time.Duration{time.Minute, time.Hour, 24 * time.Hour} {
			time.Sleep(wait)
			synctest.Wait()
			rec, err := n.FindRun(t.Context(), "trip-1")
			if err != nil {
				t.Fatal(err)
			}

			step := rec.Plans[0].Steps[0]
			if wasRetried := step.UndoAttempt > attempts; step.Retry != want || i > 0 && wasRetried != (want == "automatic") {
				t.Errorf("after %v: Retry is %q, with attempt %d after %d", wait, step.Retry, step.UndoAttempt, attempts)
			}
			attempts = step.UndoAttempt
		}

		if err := n.ResolveUndo(t.Context(), "trip-1", "book", record.Skip, "the test is over"); err != nil {
			t.Error(err)
		}
	})
}
