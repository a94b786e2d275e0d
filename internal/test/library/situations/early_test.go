package situations

import (
	"context"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// This file is about the result of Action.Run, which shares an entry of the journal with the handler's next call.

func TestActionRun_TakesOneEntryForEachStep(t *testing.T) {
	const steps = 200
	e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
		for i := 0; i < steps && err == nil; i++ {
			r.Now()
			_, err = slow.Run(ctx, r, distgear.Any(), "")
		}
		return "", err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "", distgear.ID("r"))
		wantResult(t, f, "")
		j, err := replay.Record(t.Context(), n, f.ID())
		must.OK(t, err)
		must.Equal(t, "entries", len(j.Units), steps+1)
	}, e, slow)
}

func TestActionRun_NoEffectRestsOnAResultThatIsNotStored(t *testing.T) {
	for name, effect := range map[string]func(context.Context, *distgear.Node) error{
		"call": func(ctx context.Context, n *distgear.Node) error {
			_, err := slow.Call(ctx, n, distgear.Any(), "")
			return err
		},
		"send": func(ctx context.Context, n *distgear.Node) error { return slow.Send(ctx, n, distgear.Any(), "") },
		"map": func(ctx context.Context, n *distgear.Node) error {
			return shared.NewMap[string, int](n, "m").Store(ctx, "k", 1)
		},
		"raise": func(ctx context.Context, n *distgear.Node) error {
			_, err := (&distgear.Event[string, string]{Name: "other", Durable: true}).Raise(ctx, n, "")
			return err
		},
		"task": func(ctx context.Context, n *distgear.Node) error {
			_, err := executor.Submit(ctx, executor.Config{Durable: true}.New(n, "tasks"), slow, "")
			return err
		},
		"transaction": func(ctx context.Context, n *distgear.Node) error {
			return shared.Atomically(ctx, n, func(tx *shared.Tx) error {
				shared.NewMap[string, int](n, "m").In(tx).Store("k", 1)
				return nil
			})
		},
		"signal": func(ctx context.Context, n *distgear.Node) error {
			return n.TellRun(ctx, "r", distgear.Signal{Name: "other"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				if _, err := slow.Run(ctx, r, distgear.Any(), ""); err != nil {
					return "", err
				}
				if err := effect(distgear.Repeatable(ctx), r.Node()); err != nil {
					return "", err
				}

				j, err := replay.Record(context.Background(), r.Node(), r.ID()) // the handler's context would wait too
				if err != nil || !strings.Contains(strings.Join(j.Tells, "\n"), "reported 1/slow ok") {
					return "the result is not stored", err
				}
				return "", nil
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				wantResult(t, must.Raise(t, n, e, "", distgear.ID("r")), "")
				wantState(t, n, "r", record.OK)
			}, e, slow)
		})
	}
}
