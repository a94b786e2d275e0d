package core_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// The journal is several times what the ledger takes in one piece. The plan is rolled back by another owner,
// which has to read all of it.
func TestDurable_WidePlan(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	t.Parallel()
	steps := testkit.Sized(12_000, 50_000)
	receipt := strings.Repeat("r", testkit.Sized(400, 40))

	var done, undone atomic.Int64
	credit := &distgear.Action[string, string]{
		Name: "credit", Timeout: 10 * testkit.Patience,
		Do: func(_ context.Context, customer string) (string, error) {
			done.Add(1)
			return receipt + customer, nil
		},
		Undo: func(_ context.Context, did distgear.Did[string, string]) error {
			if did.Out == receipt+did.In {
				undone.Add(1)
			}
			return nil
		},
	}
	audit := &distgear.Event[int, int]{Name: "audit", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		return 0, testkit.ReceiveSignal(ctx, r, "never", nil)
	}}
	bonus := &distgear.Event[int, int]{Name: "bonus", Durable: true, On: func(ctx context.Context, r *distgear.Run, customers int) (int, error) {
		p := distgear.Plan{Rollback: true}
		var credits []distgear.Dep
		for i := range customers {
			credits = append(credits, credit.Step(&p, distgear.Any(), fmt.Sprintf("00000000-0000-4000-8000-%012d", i)))
		}
		audit.Step(&p, distgear.Any(), 0, credits...)
		return 0, r.Do(ctx, &p)
	}}

	c := testcluster.New(t, geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{credit, audit} }})
	n, first := c.Here(), joinWith(t, c, bonus)
	run := mustRaise(t, n, bonus, steps, distgear.ID("bonus"))
	testkit.Eventually(t, "all are credited", func() bool {
		_, err := audit.Find(t.Context(), n, "bonus/1/audit/do")
		return err == nil
	})
	if err := first.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}

	joinWith(t, c, bonus)
	if err := n.TerminateRun(t.Context(), "bonus/1/audit/do", "the audit has failed"); err != nil {
		t.Fatal(err)
	}
	_, _ = resultOf(t, run)
	if rec := recordOf(t, n, run.ID()); rec.State != record.RolledBack || done.Load() != int64(steps) || undone.Load() != int64(steps) {
		t.Errorf("the run is %s: %d steps are done, and %d undone", rec.State, done.Load(), undone.Load())
	}
}

func TestDurable_TooLargeAPlanHasNoEffect(t *testing.T) {
	t.Parallel()
	var done atomic.Int64
	store := &distgear.Action[string, int]{Name: "store", Do: func(context.Context, string) (int, error) { return int(done.Add(1)), nil }}
	upload := &distgear.Event[int, int]{Name: "upload", Durable: true, On: func(ctx context.Context, r *distgear.Run, files int) (int, error) {
		var p distgear.Plan
		file := strings.Repeat("x", 900_000)
		for range files {
			store.Step(&p, distgear.Any(), file)
		}
		return 0, r.Do(ctx, &p)
	}}

	_, err := resultOf(t, mustRaise(t, aloneWith(t, store, upload), upload, 80))
	if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "divide it") || done.Load() != 0 {
		t.Errorf("after %d steps: %v", done.Load(), err)
	}
}
