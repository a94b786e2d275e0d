package invalid

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/outbox"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

type (
	action = distgear.Action[int, int]
	event  = distgear.Event[int, int]
)

// A row has a bad value, and the name that the error for it must have.
type row[T any] struct {
	name string
	bad  T
}

// A way is one of the calls that take values of a type.
type way[T any] func(bad T) error

// wantRefused passes each bad value to each way.
func wantRefused[T any](t *testing.T, rows []row[T], ways map[string]way[T]) {
	t.Helper()
	for call, pass := range ways {
		for i, r := range rows {
			if err := pass(r.bad); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), r.name) {
				t.Errorf("%s, row %d: want ErrInvalid with %q, got %.300v", call, i, r.name, err)
			}
		}
	}
}

// errOf returns the error of a call that has two results.
func errOf[T any](_ T, err error) error { return err }

func echo(_ context.Context, in int) (int, error) { return in, nil }

func pass(_ context.Context, _ *distgear.Run, in int) (int, error) { return in, nil }

var (
	job  = &event{Name: "job", Durable: true, On: pass}
	work = &action{Name: "work", Do: echo}

	long        = strings.Repeat("x", 1000)
	huge        = strings.Repeat("x", 300<<10)
	unencodable = make(chan int)
)

// A world is a hub in a bubble whose node handles job and work.
type world struct {
	ctx   context.Context
	n     *distgear.Node
	ex    *executor.Executor
	names int // see newName
}

func inBubble(t *testing.T, body func(t *testing.T, w *world)) {
	t.Helper()
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		n := network.StartHub("", 0, job, work)

		// A value that is accepted by mistake may wait for ever.
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		body(t, &world{ctx: ctx, n: n, ex: executor.Config{Durable: true}.New(n, "tasks")})
	})
}

func (w *world) newName() string {
	w.names++
	return fmt.Sprint("n", w.names)
}

// inRun returns the error that f has returned to the handler of a durable run. The run begins with the signal "m".
func (w *world) inRun(f func(ctx context.Context, r *distgear.Run) error) error {
	e := &event{Name: w.newName(), Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) { return 0, f(ctx, r) }}
	if err := w.n.Handle(e); err != nil {
		return err
	}

	run, err := e.Raise(w.ctx, w.n, 0, distgear.ID(e.Name), distgear.Signal{Name: "m"})
	if err != nil {
		return err
	}
	return errOf(run.Wait(w.ctx))
}

func (w *world) inTx(f func(tx *shared.Tx) error) error { return shared.Atomically(w.ctx, w.n, f) }

var badLimits = []row[distgear.Limits]{
	{"Limits.Concurrency", distgear.Limits{Concurrency: -1}},
	{"Limits.KeyConcurrency", distgear.Limits{KeyConcurrency: -1}},
	{"Limits.Rate", distgear.Limits{Rate: -1}},
	{"Limits.Rate", distgear.Limits{Rate: math.NaN()}},
	{"Limits.Rate", distgear.Limits{Rate: math.Inf(1)}},
	{"Limits.KeyRate", distgear.Limits{KeyRate: math.SmallestNonzeroFloat64}},
	{"Limits.KeyRate", distgear.Limits{KeyRate: math.NaN()}},
}

var badBackoffs = []row[distgear.Backoff]{
	{"Backoff.First", distgear.Backoff{First: -1}},
	{"Backoff.Growth", distgear.Backoff{Growth: 0.5}},
	{"Backoff.Growth", distgear.Backoff{Growth: math.NaN()}},
	{"Backoff.Growth", distgear.Backoff{Growth: math.Inf(1)}},
	{"Backoff.Longest", distgear.Backoff{Longest: -1}},
	{"Backoff.Longest", distgear.Backoff{First: time.Hour, Longest: time.Second}},
	{"Backoff.Total", distgear.Backoff{Total: -1}},
}

var badSignals = []row[distgear.Signal]{
	{"Signal.Name", distgear.Signal{}},
	{"Signal.Name", distgear.Signal{Name: long}},
	{"Signal.ID", distgear.Signal{Name: "m", ID: "a b"}},
	{"Signal.ID", distgear.Signal{Name: "m", ID: long}},
	{"Signal.Value", distgear.Signal{Name: "m", Value: unencodable}},
	{"Signal.Value", distgear.Signal{Name: "m", Value: huge}},
}

var (
	badKeys   = []row[string]{{"Key", ""}, {"Key", long}, {"Key", "a\nb"}, {"Key", "\xff"}}
	badLabels = []row[[2]string]{{"Label", [2]string{"", "v"}}, {"Label", [2]string{"a=b", "v"}}, {"Label", [2]string{long, "v"}}, {"Label", [2]string{"a", long}}, {"Label", [2]string{"a", "\n"}}}
)

func TestFieldsOfHandlers(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		serve := func(a *action) error {
			ctx, cancel := context.WithTimeout(w.ctx, time.Second)
			defer cancel()
			return w.ex.Work(ctx, 1, a)
		}
		wantRefused(t, badLimits, map[string]way[distgear.Limits]{
			"Handle of an action": func(l distgear.Limits) error { return w.n.Handle(&action{Name: w.newName(), Do: echo, Limits: l}) },
			"Work":                func(l distgear.Limits) error { return serve(&action{Name: w.newName(), Do: echo, Limits: l}) },
			"Handle of an event": func(l distgear.Limits) error {
				return w.n.Handle(&event{Name: w.newName(), Durable: true, On: pass, Limits: l})
			},
		})

		wantRefused(t, []row[event]{
			{"Limits", event{Limits: distgear.Limits{Rate: 1}}},
			{"Rollback", event{Rollback: true}},
			{"Retain", event{Durable: true, Retain: -1}},
			{"RetainFailed", event{Durable: true, RetainFailed: -1}},
		}, map[string]way[event]{"Handle": func(e event) error {
			e.Name, e.On = w.newName(), pass
			return w.n.Handle(&e)
		}})

		actions := []row[*action]{{"Heartbeat", &action{Name: "work", Do: echo, Heartbeat: -1}}}
		for _, r := range badBackoffs {
			actions = append(actions, row[*action]{r.name, &action{Name: "work", Do: echo, Backoff: r.bad}})
		}
		wantRefused(t, actions, map[string]way[*action]{
			"Handle": func(a *action) error { return w.n.Handle(a) },
			"Work":   serve,
			"Call":   func(a *action) error { return errOf(a.Call(w.ctx, w.n, distgear.Any(), 0)) },
			"Send":   func(a *action) error { return a.Send(w.ctx, w.n, distgear.Any(), 0) },
			"Submit": func(a *action) error { return errOf(executor.Submit(w.ctx, w.ex, a, 0)) },
			"Every":  func(a *action) error { return executor.Every(w.ctx, w.ex, "s", "@daily", a, 0) },
			"SubmitIn": func(a *action) error {
				return w.inTx(func(tx *shared.Tx) error { return errOf(executor.SubmitIn(w.ctx, tx, w.ex, a, 0)) })
			},
			"Run": func(a *action) error {
				return w.inRun(func(ctx context.Context, r *distgear.Run) error { return errOf(a.Run(ctx, r, distgear.Any(), 0)) })
			},
		})

		wantRefused(t, badBackoffs, map[string]way[distgear.Backoff]{"Ops.Submit": func(b distgear.Backoff) error {
			return errOf(executor.Operate(w.n).Submit(w.ctx, "tasks", executor.Named{Action: "work", Backoff: b}, true))
		}})
	})
}

func TestOptionsOfRaises(t *testing.T) {
	type options = []distgear.RaiseOption
	debounce, signal := distgear.Debounce{Key: "k", Quiet: time.Second}, distgear.Signal{Name: "m"}

	var manyLabels options
	for i := range 17 {
		manyLabels = append(manyLabels, distgear.Label(fmt.Sprint(i), "v"))
	}
	rows := []row[options]{
		{"Label", manyLabels},
		{"option", options{nil}},
		{"Debounce.Key", options{distgear.Debounce{Quiet: time.Second}}},
		{"Debounce.Key", options{distgear.Debounce{Key: long, Quiet: time.Second}}},
		{"Debounce.Quiet", options{distgear.Debounce{Key: "k"}}},
		{"Debounce.Quiet", options{distgear.Debounce{Key: "k", Quiet: -1}}},
		{"Debounce.Quiet", options{distgear.Debounce{Key: "k", Quiet: math.MaxInt64}}},
		{"Debounce.Longest", options{distgear.Debounce{Key: "k", Quiet: time.Second, Longest: -1}}},
		{"Debounce.Longest", options{distgear.Debounce{Key: "k", Quiet: time.Second, Longest: 1}}},
		{"Debounce", options{debounce, distgear.Delay(time.Second)}},
		{"Debounce", options{debounce, distgear.ID("it"), signal}},
		{"Signal", options{signal}},
		{"Signal", options{distgear.ID("it"), signal, signal}},
	}
	for _, r := range badKeys {
		rows = append(rows, row[options]{r.name, options{distgear.Key(r.bad)}})
	}
	for _, r := range badLabels {
		rows = append(rows, row[options]{r.name, options{distgear.Label(r.bad[0], r.bad[1])}})
	}
	for _, r := range badSignals {
		rows = append(rows, row[options]{r.name, options{distgear.ID("it"), r.bad}})
	}

	inBubble(t, func(t *testing.T, w *world) {
		wantRefused(t, rows, map[string]way[options]{
			"Raise":   func(o options) error { return errOf(job.Raise(w.ctx, w.n, 0, o...)) },
			"ForkRun": func(o options) error { return errOf(w.n.ForkRun(w.ctx, "it", "step", nil, o...)) },
			"RaiseIn": func(o options) error {
				return w.inTx(func(tx *shared.Tx) error { return errOf(job.RaiseIn(w.ctx, tx, 0, o...)) })
			},
			"RaiseFrom": func(o options) error {
				return w.inRun(func(ctx context.Context, r *distgear.Run) error { return errOf(job.RaiseFrom(ctx, r, 0, o...)) })
			},
			"EveryWith": func(o options) error {
				return schedule.EveryWith(w.ctx, w.n, "s", "@daily", job, 0, schedule.Config{Options: o})
			},
		})
	})
}

func TestKeysAndSignals(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		wantRefused(t, badKeys, map[string]way[string]{
			"Call": func(key string) error { return errOf(work.Call(distgear.WithKey(w.ctx, key), w.n, distgear.Any(), 0)) },
			"Send": func(key string) error { return work.Send(distgear.WithKey(w.ctx, key), w.n, distgear.Any(), 0) },
			"Step.Key": func(key string) error {
				return w.inRun(func(ctx context.Context, r *distgear.Run) error {
					var p distgear.Plan
					work.Step(&p, distgear.Any(), 0).Key(key)
					return r.Do(ctx, &p)
				})
			},
		})

		wantRefused(t, badSignals, map[string]way[distgear.Signal]{
			"TellRun": func(s distgear.Signal) error { return w.n.TellRun(w.ctx, "it", s) },
			"AskRun":  func(s distgear.Signal) error { return w.n.AskRun(w.ctx, "it", s, nil) },
		})
	})
}

func TestCallsOfHandlers(t *testing.T) {
	type call = func(ctx context.Context, r *distgear.Run) error
	withMessage := func(f func(m *distgear.Message) error) call {
		return func(ctx context.Context, r *distgear.Run) error {
			m, err := r.Receive(ctx, "m")
			if err != nil {
				return err
			}
			return f(m)
		}
	}

	rows := []row[call]{
		{"status", func(_ context.Context, r *distgear.Run) error { return r.SetStatus(huge) }},
		{"status", func(_ context.Context, r *distgear.Run) error { return r.SetStatus(unencodable) }},
		{"name", func(ctx context.Context, r *distgear.Run) error { return errOf(r.Receive(ctx)) }},
		{"names", func(ctx context.Context, r *distgear.Run) error { return errOf(r.Receive(ctx, "m", "")) }},
		{"input", func(_ context.Context, r *distgear.Run) error { return r.Continue(unencodable) }},
		{"input", func(_ context.Context, r *distgear.Run) error { return r.Continue("no number") }},
		{"reply", withMessage(func(m *distgear.Message) error { return m.Reply(huge) })},
		{"Fail", withMessage(func(m *distgear.Message) error { return m.Fail(nil) })},
		{"signal m", withMessage(func(m *distgear.Message) error { return m.Decode(7) })},
		{"progress", func(ctx context.Context, _ *distgear.Run) error { return distgear.Progress(ctx, huge) }},
		{"progress", func(ctx context.Context, _ *distgear.Run) error { return distgear.Progress(ctx, unencodable) }},
		{"progress", func(ctx context.Context, _ *distgear.Run) error { return errOf(distgear.LastProgress[int](ctx, nil)) }},
	}
	for _, l := range badLabels {
		rows = append(rows, row[call]{l.name, func(_ context.Context, r *distgear.Run) error { return r.Label(l.bad[0], l.bad[1]) }})
	}
	inBubble(t, func(t *testing.T, w *world) { wantRefused(t, rows, map[string]way[call]{"a handler": w.inRun}) })
}

func TestQueriesAndRepairs(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		repair := func(r record.Repair) error { return errOf(w.n.RepairRuns(w.ctx, r, nil)) }
		wantRefused(t, []row[record.Query]{
			{"Labels", record.Query{Labels: map[string]string{"a=b": "v"}}},
			{"Labels", record.Query{Labels: map[string]string{"a": ""}}},
			{"Events", record.Query{Events: []string{""}}},
			{"States", record.Query{States: []record.RunState{"tired"}}},
			{"Before", record.Query{After: time.Now(), Before: time.Now().Add(-time.Hour)}},
		}, map[string]way[record.Query]{
			"RepairRuns": func(q record.Query) error {
				return repair(record.Repair{Action: record.RepairRetry, Query: q, Reason: "r"})
			},
			"SearchRuns": func(q record.Query) (all error) {
				for _, err := range w.n.SearchRuns(w.ctx, q) {
					all = errors.Join(all, err)
				}
				return all
			},
		})

		wantRefused(t, []row[record.Repair]{
			{"Action", record.Repair{Action: "mend", All: true, Reason: "r"}},
			{"All", record.Repair{Action: record.RepairRetry, Reason: "r"}},
			{"IDs", record.Repair{Action: record.RepairRetry, IDs: []record.RunID{""}, Reason: "r"}},
			{"Reason", record.Repair{Action: record.RepairRetry, All: true}},
			{"How", record.Repair{Action: record.RepairResolve, All: true, How: "somehow", Reason: "r"}},
			{"Step", record.Repair{Action: record.RepairCancel, All: true, Step: "pay", Reason: "r"}},
			{"Force", record.Repair{Action: record.RepairCancel, All: true, Force: true, Reason: "r"}},
		}, map[string]way[record.Repair]{"RepairRuns": repair})
	})
}

func TestSettingsAndArguments(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		every := func(c schedule.Config) error { return schedule.EveryWith(w.ctx, w.n, "s", "@daily", job, 0, c) }
		join := func(c distgear.Config) error { return errOf(distgear.Join(w.ctx, c)) }

		wantRefused(t, []row[error]{
			{"Overlap", every(schedule.Config{Overlap: "often"})},
			{"Overlap", every(schedule.Config{Overlap: schedule.Skip, Missed: schedule.CatchUpAll})},
			{"Missed", every(schedule.Config{Missed: "some"})},
			{"Options", every(schedule.Config{Options: []distgear.RaiseOption{distgear.ID("it")}})},
			{"Overlap", executor.Every(w.ctx, w.ex, "s", "@daily", work, 0, executor.Overlap("often"))},
			{"Overlap", errOf(executor.Submit(w.ctx, w.ex, work, 0, executor.OverlapSkip))},
			{"EncryptionKeys", join(distgear.Config{EncryptionKeys: "too short"})},
			{"EncryptionKeys", join(distgear.Config{EncryptionKeys: strings.Repeat("12", 32) + ",34"})},
			{"RetainBytes", join(distgear.Config{RetainBytes: -1})},
			{"reply", w.n.AskRun(w.ctx, "it", distgear.Signal{Name: "m"}, 7)},
			{"transaction", errOf(job.RaiseIn(w.ctx, nil, 0))},
			{"transaction", errOf(executor.SubmitIn(w.ctx, nil, w.ex, work, 0))},
			{"Table", errOf(outbox.Config{Table: "a b"}.Open(w.ctx, w.n, nil))},
			{"Poll", errOf(outbox.Config{Poll: -1}.Open(w.ctx, w.n, nil))},
			{"dialect", errOf(outbox.Config{}.Schema("Oracle"))},
		}, map[string]way[error]{"a call": func(err error) error { return err }})
	})
}
