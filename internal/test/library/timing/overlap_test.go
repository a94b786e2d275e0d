package timing_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

func (w *world) every(t *testing.T, cfg schedule.Config) {
	t.Helper()
	must.OK(t, schedule.EveryWith(t.Context(), w.n, "s", "@every 10s", w.event, "run", cfg))
}

func (w *world) info(t *testing.T) schedule.Info {
	t.Helper()
	info, err := schedule.Find(t.Context(), w.n, "s")
	must.OK(t, err)
	return info
}

// Times come every 10 s, and a run takes 24 s.
var policies = []struct {
	overlap schedule.Overlap
	missed  schedule.Missed
	want    string
	skipped uint64
}{
	{schedule.Allow, schedule.CatchUp, "run@10 run@20 run@30 run@40", 0},
	{schedule.Skip, schedule.CatchUp, "run@10 run@40", 2},
	{schedule.Wait, schedule.CatchUp, "run@10 run@34", 1},
	{schedule.Wait, schedule.CatchUpAll, "run@10 run@34", 0},
	{schedule.Replace, schedule.CatchUp, "run@10 cancelled@22 run@22 cancelled@32 run@32 cancelled@42 run@42", 0},
}

func TestOverlapOfRuns(t *testing.T) {
	for _, p := range policies {
		t.Run(fmt.Sprint(p.overlap, "-", p.missed), func(t *testing.T) {
			everywhere(t, 24*time.Second, func(t *testing.T, w *world) {
				// A program declares its schedules at each start.
				for _, second := range []float64{0.1, 15, 21, 25, 31, 45} {
					w.at(second)
					w.every(t, schedule.Config{Overlap: p.overlap, Missed: p.missed})
				}

				w.want(t, p.want)
				must.Equal(t, "skipped", w.info(t).Skipped, p.skipped)
				must.Equal(t, "the policy", w.info(t).Overlap, p.overlap)
			})
		})
	}
}

func TestOverlapOfTasks(t *testing.T) {
	for _, p := range policies {
		t.Run(fmt.Sprint(p.overlap, "-", p.missed), func(t *testing.T) {
			clustered(t, 0, func(t *testing.T, w *world) {
				ctx, ex := t.Context(), executor.Config{Durable: true}.New(w.n, "jobs")
				task := &distgear.Action[string, string]{Name: "task", Timeout: time.Hour, Do: func(ctx context.Context, in string) (string, error) {
					return w.work(ctx, in, 24*time.Second)
				}}
				go ex.Work(ctx, 8, task) //nolint:errcheck // it ends with ctx
				must.OK(t, executor.Every(ctx, ex, "s", "@every 10s", task, "run", executor.Overlap(p.overlap), executor.Missed(p.missed)))

				w.at(45)
				w.want(t, p.want)
				info, err := executor.Operate(w.n).Schedule(ctx, "jobs", "s")
				must.OK(t, err)
				must.Equal(t, "skipped", info.Skipped, p.skipped)

				if p.overlap != schedule.Allow {
					_, err = executor.Operate(w.n).RunSchedule(ctx, "jobs", "s")
					must.Fail(t, err, distgear.ErrConflict, string(info.BlockedBy), "s@")
				}
				must.OK(t, ex.Unschedule(ctx, "s"))
				w.at(70)
			})
		})
	}
}

func TestATimeThatWaitsIsNotMissed(t *testing.T) {
	alone(t, 104*time.Second, func(t *testing.T, w *world) {
		w.every(t, schedule.Config{Overlap: schedule.Wait, Missed: schedule.LeaveOut})
		w.at(105)
		must.Equal(t, "the pending time", w.info(t).Pending.Sub(w.began).Round(time.Second), 20*time.Second)
		w.at(115)
		w.want(t, "run@10 run@114")
	})
}

func TestWaitWithCatchUpAllGivesEachTimeARun(t *testing.T) {
	alone(t, 24*time.Second, func(t *testing.T, w *world) {
		w.every(t, schedule.Config{Overlap: schedule.Wait, Missed: schedule.CatchUpAll})
		first := w.info(t).Next
		for i := range 5 {
			w.at(11 + 24*float64(i))
			must.Equal(t, "the open run", w.info(t).BlockedBy, record.RunID(fmt.Sprint("s@", first.UnixMilli()+int64(i)*10_000)))
		}
	})
}

func TestAnExtraRunBlocksAndIsBlocked(t *testing.T) {
	everywhere(t, 14*time.Second, func(t *testing.T, w *world) {
		ctx := t.Context()
		w.every(t, schedule.Config{Overlap: schedule.Skip, Options: []distgear.RaiseOption{distgear.Label("team", "ops"), distgear.Key("tenant")}})
		extra, err := schedule.Run(ctx, w.n, "s")
		must.OK(t, err)

		w.at(11)
		must.Equal(t, "blocked by", w.info(t).BlockedBy, extra)
		_, err = schedule.Run(ctx, w.n, "s")
		must.Fail(t, err, distgear.ErrConflict, string(extra))

		w.at(21)
		w.want(t, "run@0 run@20")
		for _, id := range []record.RunID{extra, w.info(t).BlockedBy} {
			rec, err := w.n.FindRun(ctx, id)
			must.OK(t, err)
			must.Equal(t, "labels", fmt.Sprint(rec.Labels), "map[schedule:s team:ops]")
			must.Equal(t, "the key", rec.Key, "tenant")
		}
	})
}

func TestRunsFromBeforeThePolicyCount(t *testing.T) {
	alone(t, time.Minute, func(t *testing.T, w *world) {
		w.every(t, schedule.Config{})
		w.at(21)
		must.OK(t, schedule.Remove(t.Context(), w.n, "s"))
		w.every(t, schedule.Config{Overlap: schedule.Replace})
		w.at(39)
		w.want(t, "run@10 run@20 cancelled@33 cancelled@35 run@35")
	})
}

func TestAPauseDropsTheTimeThatWaits(t *testing.T) {
	alone(t, 14*time.Second, func(t *testing.T, w *world) {
		w.every(t, schedule.Config{Overlap: schedule.Wait})
		w.at(21)
		must.OK(t, schedule.Pause(t.Context(), w.n, "s"))
		w.at(29)
		w.want(t, "run@10")
		must.Equal(t, "skipped", w.info(t).Skipped, 1)
	})
}

func TestAParkedRunBlocksAndDoctorSaysSo(t *testing.T) {
	alone(t, 0, func(t *testing.T, w *world) {
		ctx := t.Context()
		broken := &event{Name: "broken", Durable: true, On: func(context.Context, *distgear.Run, string) (string, error) { panic("broken") }}
		must.OK(t, w.n.Handle(broken))
		must.OK(t, schedule.EveryWith(ctx, w.n, "s", "@every 10s", broken, "", schedule.Config{Overlap: schedule.Skip}))

		w.at(35)
		info := w.info(t)
		must.Equal(t, "skipped", info.Skipped, 2)
		health, err := shared.Doctor(ctx, w.n)
		must.OK(t, err)
		if !slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return strings.Contains(f.What, string(info.BlockedBy)) }) {
			t.Errorf("no finding names %s: %+v", info.BlockedBy, health.Findings)
		}

		must.OK(t, w.n.TerminateRun(ctx, info.BlockedBy, "mended"))
		must.Equal(t, "blocked by", w.info(t).BlockedBy, "")
	})
}

func TestBadSchedulesAreRefused(t *testing.T) {
	alone(t, 0, func(t *testing.T, w *world) {
		every := func(cfg schedule.Config) error {
			return schedule.EveryWith(t.Context(), w.n, "s", "@daily", w.event, "", cfg)
		}
		must.Fail(t, every(schedule.Config{Overlap: "x", Missed: "y", Options: []distgear.RaiseOption{distgear.ID("z")}}), distgear.ErrInvalid, "Overlap", "Missed", "Options")
		must.Fail(t, every(schedule.Config{Overlap: schedule.Skip, Missed: schedule.CatchUpAll}), distgear.ErrInvalid, "CatchUpAll")
		must.Fail(t, every(schedule.Config{Options: []distgear.RaiseOption{burst}}), distgear.ErrInvalid, "Debounce")
	})
}

// The bubble's time would stand still if the node and its ledger passed the run to and fro.
func TestANodeThatIsAloneLeavesDuringAScheduledRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Hour)
		n, err := distgear.Join(t.Context(), distgear.Config{Dir: distgear.InMemory})
		must.OK(t, err)
		must.OK(t, n.Handle(w.handlers...))
		w.start(n).every(t, schedule.Config{Overlap: schedule.Skip})
		w.at(11)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		must.Fail(t, n.Leave(ctx), context.DeadlineExceeded)
		w.at(60)
	})
}
