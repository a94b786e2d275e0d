package changes

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

func TestFormerly_Event(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		ctx, note := t.Context(), noting[string](s, "note")
		on := func(ctx context.Context, r *distgear.Run, in string) error {
			if in != "scheduled" {
				if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
					return err
				}
			}
			_, err := note.Run(ctx, r, distgear.Any(), in)
			return err
		}
		before, after := durable("bill", on), durable("invoice", on)
		after.Formerly = []string{"bill"}

		old := s.join(before, note)
		must.Raise(t, s.hub, before, "waiting", distgear.ID("a"))
		must.OK(t, schedule.EveryWith(ctx, s.hub, "monthly", "@monthly", before, "scheduled", schedule.Config{}))
		s.await("a", record.Waiting)
		s.deploy(old, after, note)

		// The new name finds the run by its ID, also with a signal.
		f := must.Raise(t, s.hub, after, "waiting", distgear.ID("a"))
		_, err := after.Raise(ctx, s.hub, "other", distgear.ID("a"))
		must.Fail(t, err, distgear.ErrConflict)
		must.Raise(t, s.hub, after, "ignored", distgear.ID("a"), distgear.Signal{Name: "go"})
		must.Result(t, f)
		must.Equal(t, "its event", must.FindRun(t, s.hub, "a").Event, "bill")

		id, err := schedule.Run(ctx, s.hub, "monthly")
		must.OK(t, err)
		s.await(id, record.OK)
		s.wantEffects("note waiting", "note scheduled")

		journal, err := replay.Record(ctx, s.hub, "a")
		must.OK(t, err)
		must.OK(t, journal.Check(ctx, after, noting[string](s, "remark", "note")))
	})
}

func TestFormerly_OpenRunsKeepTheirIdempotencyKeys(t *testing.T) {
	// keysOf returns the keys of a handler, of its steps and of their undos. A deploy interrupts the run.
	keysOf := func(name string, formerly ...string) (keys []string) {
		inSite(t, func(t *testing.T, s *site) {
			charge := &distgear.Action[string, int]{Name: "charge",
				Do: func(ctx context.Context, _ string) (int, error) {
					s.effect(distgear.IdempotencyKey(ctx))
					return 0, nil
				},
				Undo: func(ctx context.Context, _ distgear.Did[string, int]) error {
					s.effect(distgear.IdempotencyKey(ctx))
					return nil
				},
			}
			on := func(ctx context.Context, r *distgear.Run, in string) error {
				s.effect(distgear.IdempotencyKey(ctx))
				_, first := charge.Run(ctx, r, distgear.Any(), in)
				if err := cmp.Or(first, testkit.ReceiveSignal(ctx, r, "go", nil)); err != nil {
					return err
				}
				_, second := charge.Run(ctx, r, distgear.Any(), in)
				return cmp.Or(second, context.Canceled)
			}
			before, after := durable("bill", on), durable(name, on)
			after.Formerly = formerly

			old := s.join(before, charge)
			must.Raise(t, s.hub, before, "desk", distgear.ID("begun"), distgear.Key("ann"))
			must.Raise(t, s.hub, before, "desk", distgear.ID("delayed"), distgear.Key("ann"), distgear.Delay(time.Minute))
			s.await("begun", record.Waiting)
			s.deploy(old, after, charge)
			testkit.Elapse(time.Minute)

			for _, id := range []record.RunID{"begun", "delayed"} {
				s.signal(id, "go", nil)
				s.await(id, record.RolledBack)
			}
			keys = slices.Compact(slices.Sorted(slices.Values(s.effects)))
		})
		return keys
	}

	want, got := keysOf("bill"), keysOf("invoice", "bill")
	must.Equal(t, "the number of keys", len(want), 2*5)
	if !slices.Equal(got, want) || slices.ContainsFunc(got, func(key string) bool { return !strings.Contains(key, "~") }) {
		t.Errorf("the keys are\n%q, want these, each with a mark:\n%q", got, want)
	}
}

func TestFormerly_Action(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		ctx, before, after := t.Context(), noting[string](s, "mail"), noting[string](s, "send", "mail")
		task, err := executor.Submit(ctx, jobsOf(s.hub), before, "task", executor.Delay(time.Second))
		must.OK(t, err)
		s.work(1, after)
		must.Result(t, task)

		s.join(after)
		s.join(durable("order", func(ctx context.Context, r *distgear.Run, in string) error {
			if _, err := before.Run(ctx, r, distgear.Any(), in); err != nil {
				return err
			}
			return context.Canceled
		}))
		must.Raise(t, s.hub, durable[string]("order", nil), "step", distgear.ID("a"))
		s.await("a", record.RolledBack)
		s.wantEffects("send task", "send step", "undo send step step")
	})
}

func TestFormerly_Invalid(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		must.Fail(t, s.hub.Handle(noting[int](s, "a", "b/c")), distgear.ErrInvalid, `"b/c"`)
		must.Fail(t, s.hub.Handle(noting[int](s, "a", "a")), distgear.ErrInvalid, "Formerly repeats")
		must.Fail(t, s.hub.Handle(noting[int](s, "a", "b"), noting[int](s, "b")), distgear.ErrInvalid, `"b" is handled here already`)
		must.Fail(t, jobsOf(s.hub).Work(t.Context(), 1, noting[int](s, "a", "b"), noting[int](s, "b")), distgear.ErrInvalid, `"b" is listed twice`)

		type misspelt struct {
			Cents int `distgear:"wsa=Amount"`
		}
		must.Fail(t, s.hub.Handle(noting[misspelt](s, "a")), distgear.ErrInvalid, "want was=NAME")
	})
}
