package situations

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

// This file is about one adoption, which holds for the rest of a run.

func TestAdoption_HoldsForTheRestOfTheRun(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		effects             []string // besides the last step
		takes               time.Duration
		drawn               string
	}{
		{name: "inputs", before: "charge:a charge:b", after: "charge:x charge:y", effects: []string{"charge a", "charge b"}},
		{name: "inputs in races", before: "race:a race:b", after: "race:x race:y", effects: []string{"charge a", "charge b"}},
		{name: "an input after a new wait", before: "charge:a", after: "signal:go charge:x", effects: []string{"charge a"}},
		{name: "a finished sleep", before: "sleep:1h charge:a", after: "sleep:900h charge:a", effects: []string{"charge a"}},
		{name: "a new sleep", before: "charge:a", after: "sleep:3h charge:a", effects: []string{"charge a"}, takes: 3 * time.Hour},
		{name: "an equal sleep after a removed one", before: "sleep:2h", after: "signal:go sleep:2h", takes: 2 * time.Hour},
		{name: "a longer sleep after a removed one", before: "sleep:1h", after: "signal:go sleep:5h", takes: 5 * time.Hour},
		{name: "a removed time", before: "now sleep:2h charge:a now", after: "sleep:2h charge:a now", effects: []string{"charge a"}, drawn: "02"},
		{name: "a time after a removed one", before: "now", after: "signal:go now", drawn: "10"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w world
			var words atomic.Value
			e, charge := script(&w, &words)
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				words.Store(c.before + " signal:go")
				f, began := must.Raise(t, n, e, ""), time.Now()
				tell := func(name string) {
					must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: name}))
					time.Sleep(time.Minute)
				}
				time.Sleep(10 * time.Hour)

				words.Store(c.after + " signal:more sleep:1m signal:last charge:z")
				if !strings.Contains(c.after, "signal:go") {
					words.Store(c.after + " signal:go signal:more sleep:1m signal:last charge:z")
				}
				tell("go")
				wantState(t, n, f.ID(), record.Parked)
				must.OK(t, n.AdoptRun(t.Context(), f.ID()))
				time.Sleep(time.Minute)
				tell("more")
				time.Sleep(time.Minute)
				tell("last")

				time.Sleep(c.takes - 10*time.Minute)
				if c.takes != 0 {
					w.want(t, c.effects...)
				}
				time.Sleep(20 * time.Minute)
				wantState(t, n, f.ID(), record.OK)
				w.want(t, append(c.effects, "charge z")...)
				if hours, _ := time.ParseDuration(c.drawn + "h"); c.drawn != "" {
					wantResult(t, f, began.Add(hours).Format("15h"))
				}
			}, e, charge)
		})
	}
}

// The ledger forgets the decision when the run waits, and the handler has not reached the changed step by then.
func TestAdoption_OutlastsANewWait(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.resume("receive:new charge:x wait")
		d.adopt("r", differs)
		must.OK(d.t, d.n.TellRun(d.t.Context(), "r", distgear.Signal{Name: "new", Value: "n"}))
		d.settle()
		d.wantEnd("r", "n a", "charge a")
	})
}

func TestAdoption_AWrongPairOfPlansIsFoundByALaterOwner(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.resume("charge:x wait wait charge:a")
		d.adopt("r", differs)
		d.resume("charge:x wait wait charge:a")
		wantParked(d.t, d.n, "r", mispaired)
		d.want(d.t, "charge a")
	})
}

func TestAdoption_DoesNotCoverALaterRelease(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.resume("charge:x wait wait")
		d.adopt("r", differs)
		d.resume("charge:y wait wait")
		wantParked(d.t, d.n, "r", differs)
	})
}

func TestAdoption_CostsOneReplay(t *testing.T) {
	for name, turn := range map[string]func(ctx context.Context, r *distgear.Run, think *distgear.Action[string, string], prompt string) error{
		"steps": func(ctx context.Context, r *distgear.Run, think *distgear.Action[string, string], prompt string) error {
			_, err := think.Run(ctx, r, distgear.Any(), prompt)
			return err
		},
		"computed inputs": func(ctx context.Context, r *distgear.Run, think *distgear.Action[string, string], prompt string) error {
			var p distgear.Plan
			think.StepFunc(&p, distgear.Any(), func() (string, error) { return prompt, nil })
			return r.Do(ctx, &p)
		},
		"races": func(ctx context.Context, r *distgear.Run, think *distgear.Action[string, string], prompt string) error {
			_, err := r.First(ctx, sleepBranch(r, time.Hour), func(ctx context.Context) error {
				_, err := think.Run(ctx, r, distgear.Any(), prompt)
				return err
			})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			const turns = 40
			var w world
			var version, calls atomic.Int64
			think := w.action("think")
			e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
				calls.Add(1)
				for i := 0; i < turns && err == nil; i++ {
					err = turn(ctx, r, think, fmt.Sprint(version.Load(), " ", i))
				}
				for i := 0; i < 2 && err == nil; i++ {
					if _, err = r.Receive(ctx, "answer"); err == nil {
						_, err = think.Run(ctx, r, distgear.Any(), "answer")
					}
				}
				return "", err
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				answer := func() {
					time.Sleep(time.Minute)
					must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "answer"}))
					time.Sleep(time.Minute)
				}
				time.Sleep(time.Minute)
				version.Store(1)
				answer()
				wantParked(t, n, f.ID(), differs)

				calls.Store(0)
				began := time.Now()
				must.OK(t, n.AdoptRun(t.Context(), f.ID()))
				time.Sleep(5*time.Second - time.Since(began))
				must.Equal(t, "steps, 5 s after the adoption", len(w.list()), turns+1)
				must.Equal(t, "calls of the handler", calls.Load(), 1)

				answer()
				wantState(t, n, f.ID(), record.OK)
				must.Equal(t, "steps", len(w.list()), turns+2)
			}, e, think)
		})
	}
}

// The ID is raised again with another input, after the hub has forgotten it.
func TestAdoption_AnAddedStepHasTheMarkOfTheInput(t *testing.T) {
	for name, parks := range map[string]int{"in a plan": 1, "after a wrong pair": 2} {
		t.Run(name, func(t *testing.T) {
			var w world
			var isChanged atomic.Bool
			charge := w.action("charge")
			e := &distgear.Event[string, string]{Name: "order", Durable: true, Retain: time.Minute, On: func(ctx context.Context, r *distgear.Run, in string) (_ string, err error) {
				p := distgear.Plan{Name: "p"}
				slow.Step(&p, distgear.Any(), "1s")
				switch {
				case parks == 1 && isChanged.Load():
					charge.Step(&p, distgear.Any(), "fee of "+in)
				case parks == 2 && isChanged.Load():
					_, err = charge.Run(ctx, r, distgear.Any(), "fee of "+in)
				}
				if err == nil {
					if parks == 1 {
						err = r.Do(ctx, &p)
					} else {
						_, err = charge.Run(ctx, r, distgear.Any(), in)
					}
				}
				if err != nil {
					return "", err
				}
				return "", r.Sleep(ctx, time.Hour)
			}}

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				for _, in := range []string{"a", "b"} {
					isChanged.Store(false)
					must.Raise(t, n, e, in, distgear.ID("o"))
					time.Sleep(time.Minute)
					isChanged.Store(true)
					time.Sleep(2 * time.Hour)
					for range parks {
						wantState(t, n, "o", record.Parked)
						_ = n.AdoptRun(t.Context(), "o") // the state shows the result
						time.Sleep(10 * time.Second)
					}
					time.Sleep(2 * time.Hour)
					if !slices.Contains(w.list(), "charge fee of "+in) {
						t.Errorf("the fee of %s is missing in %q", in, w.list())
					}
				}
			}, e, charge, slow)
		})
	}
}

func TestAdoption_ParksWhereACallMayGetTheRecordOfAnother(t *testing.T) {
	const unclear = "cannot tell whether this call is new"

	for _, c := range []struct {
		name, before, after, parked string
		drawn                       string // after a second adoption; empty: the handler is fixed instead
	}{
		{name: "a time before the next", before: "now charge:a", after: "now now charge:a", parked: unclear},
		{name: "a time before a step", before: "charge:a sleep:2h now", after: "now charge:a sleep:2h now", parked: unclear},
		{name: "a time before a sleep", before: "now sleep:2h now", after: "now now sleep:2h now", parked: unclear},
		{name: "a time after a race", before: "race:a now charge:b", after: "race:a now now charge:b", parked: unclear},
		{name: "a draw", before: "unused charge:a", after: "unused unused charge:a", parked: unclear},
		{name: "an equal sleep", before: "charge:a sleep:2h", after: "sleep:2h charge:a sleep:2h", parked: unclear},
		{name: "a removed sleep", before: "sleep:2h now", after: "now", parked: unclear, drawn: "02h"},
		{name: "another sleep", before: "now sleep:2h", after: "now sleep:900h sleep:2h", parked: mispaired, drawn: "00h"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w world
			var words atomic.Value
			e, charge := script(&w, &words)
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				adopt := func(id record.RunID) {
					_ = n.AdoptRun(t.Context(), id) // the state shows the result
					time.Sleep(3 * time.Hour)
				}
				words.Store(c.before + " signal:go")
				f := must.Raise(t, n, e, "")
				time.Sleep(10 * time.Hour)
				effects := w.list()

				words.Store(c.after + " signal:go")
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "go"}))
				time.Sleep(time.Minute)
				adopt(f.ID())
				wantParked(t, n, f.ID(), c.parked)

				if c.drawn == "" {
					words.Store(c.before + " signal:go")
				}
				adopt(f.ID())
				wantState(t, n, f.ID(), record.OK)
				if c.drawn != "" {
					wantResult(t, f, c.drawn)
				}
				w.want(t, effects...)
			}, e, charge)
		})
	}
}

func TestAdoption_FindsASleepBeforeAnOpenOne(t *testing.T) {
	var w world
	var words atomic.Value
	e, charge := script(&w, &words)
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		words.Store("sleep:10h charge:a")
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Hour)
		words.Store("sleep:20h charge:x sleep:10h charge:a")
		time.Sleep(10 * time.Hour)
		must.OK(t, n.AdoptRun(t.Context(), f.ID()))
		time.Sleep(10 * time.Hour)
		wantParked(t, n, f.ID(), mispaired)
	}, e, charge)
}

func TestAdoption_ALaterReleaseCannotDropOrMoveACall(t *testing.T) {
	const adopted = "now sleep:1h signal:paid charge:x sleep:1h now signal:go signal:more"
	for _, c := range []struct{ name, old, now string }{
		{"a time is dropped", "now", ""},
		{"a sleep is dropped", "sleep:1h", ""},
		{"a wait is dropped", "signal:paid", ""},
		{"a time moves", "sleep:1h now", "now sleep:1h"},
		{"a sleep moves", "charge:x sleep:1h", "sleep:1h charge:x"},
		{"nothing changes", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w world
			var words atomic.Value
			e, charge := script(&w, &words)
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				words.Store("now sleep:1h signal:paid charge:a sleep:1h now signal:go")
				f := must.Raise(t, n, e, "")
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "paid"}))
				deploy := func(script, signal string) {
					time.Sleep(10 * time.Hour)
					words.Store(script)
					must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: signal}))
					time.Sleep(time.Minute)
				}
				deploy(adopted, "go")
				must.OK(t, n.AdoptRun(t.Context(), f.ID()))

				deploy(strings.Replace(adopted, c.old, c.now, 1), "more")
				if c.old != "" {
					wantParked(t, n, f.ID(), "")
				}
				if c.now != "" {
					must.OK(t, n.AdoptRun(t.Context(), f.ID()))
					time.Sleep(time.Minute)
				}
				if c.old == "" || c.now != "" {
					wantState(t, n, f.ID(), record.OK)
				}
			}, e, charge)
		})
	}
}
