package situations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// The handler tests an error against some texts, and makes the same calls whatever it finds.
func TestReplay_ARewordedSentinelParksTheRun(t *testing.T) {
	errDeclined := errors.New("declined")
	charge := &distgear.Action[string, string]{Name: "charge", Do: func(context.Context, string) (string, error) { return "", distgear.Clean(errDeclined) }}
	bank := &distgear.Event[string, string]{Name: "bank", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if in == "" {
			return "", errDeclined
		}
		m, err := r.Receive(ctx, "charge")
		if err != nil {
			return "", err
		}
		return "", m.Fail(errDeclined)
	}}
	var jobs *executor.Executor
	sources := map[string]func(context.Context, *distgear.Run) error{
		"step": func(ctx context.Context, r *distgear.Run) error {
			return lastOf(charge.Run(ctx, r, distgear.Any(), ""))
		},
		"child": func(ctx context.Context, r *distgear.Run) error { return lastOf(bank.Run(ctx, r, distgear.Any(), "")) },
		"future": func(ctx context.Context, r *distgear.Run) error {
			f, err := bank.Raise(ctx, r.Node(), "", distgear.ID("raised"))
			if err != nil {
				return err
			}
			return lastOf(f.Wait(ctx))
		},
		"task": func(ctx context.Context, r *distgear.Run) error {
			f, err := executor.Submit(ctx, jobs, charge, "", executor.ID("submitted"))
			if err != nil {
				return err
			}
			return lastOf(f.Wait(ctx))
		},
		"sleep": func(ctx context.Context, r *distgear.Run) error {
			ctx, cancel := context.WithTimeoutCause(ctx, time.Millisecond, errDeclined)
			defer cancel()
			return r.Sleep(ctx, time.Hour)
		},
		"signal": func(ctx context.Context, r *distgear.Run) error {
			ctx, cancel := context.WithTimeoutCause(ctx, time.Millisecond, errDeclined)
			defer cancel()
			return lastOf(r.Receive(ctx, "never"))
		},
		"reply": func(ctx context.Context, r *distgear.Run) error {
			return r.Node().AskRun(ctx, "bank", distgear.Signal{Name: "charge", ID: "1"}, nil)
		},
	}

	for _, c := range []struct{ name, source, after, fixed, want string }{
		{"reworded", "step", "expired refused", "expired refused declined", "true"},
		{"reworded in a child", "child", "expired refused", "refused declined", "true"},
		{"reworded in a reply", "reply", "expired refused", "refused declined", "true"},
		{"reworded in a future", "future", "expired refused", "refused declined", "true"},
		{"reworded in a task", "task", "expired refused", "refused declined", "true"},
		{"reworded in the cause of a sleep", "sleep", "expired refused", "refused declined", "true"},
		{"reworded in the cause of a wait", "signal", "expired refused", "refused declined", "true"},
		{"adopted", "step", "expired refused", "expired refused", "false"},
		{"a test is added", "step", "stolen expired declined", "", "true"},
		{"a test is removed", "step", "expired", "", "false"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var texts atomic.Value
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				failure := sources[c.source](ctx, r)
				matches := func(text string) bool { return errors.Is(failure, errors.New(text)) }
				isKnown := slices.ContainsFunc(strings.Fields(fmt.Sprint(texts.Load())), matches)
				if err := r.Sleep(ctx, time.Hour); err != nil {
					return "", err
				}
				return fmt.Sprint(isKnown), r.Sleep(ctx, time.Hour)
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				jobs = executor.Config{Durable: true, Retain: 24 * time.Hour}.New(n, "jobs")
				ctx, stop := context.WithCancel(t.Context())
				var worker sync.WaitGroup
				worker.Go(func() { _ = jobs.Work(ctx, 1, charge) })
				defer worker.Wait()
				defer stop()

				texts.Store("expired declined")
				must.Raise(t, n, bank, "asked", distgear.ID("bank"))
				f := must.Raise(t, n, e, "")
				time.Sleep(time.Minute)
				texts.Store(c.after)
				time.Sleep(3 * time.Hour)

				if c.fixed != "" {
					wantParked(t, n, f.ID(), "if a sentinel was reworded")
					texts.Store(c.fixed)
					must.OK(t, n.AdoptRun(t.Context(), f.ID()))
					time.Sleep(3 * time.Hour)
				}
				if wantState(t, n, f.ID(), record.OK); !t.Failed() {
					wantResult(t, f, c.want)
				}
			}, e, charge, bank)
		})
	}
}
