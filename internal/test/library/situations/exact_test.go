package situations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// This file is about the rule of docs/adr/replay.md.

type handlerFunc = func(ctx context.Context, r *distgear.Run) (string, error)

// flow returns a durable event with a handler that takes no input.
func flow(on handlerFunc) *distgear.Event[string, string] {
	return &distgear.Event[string, string]{Name: "flow", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
		return on(ctx, r)
	}}
}

// slow is an action that takes as long as its input says, and returns that.
var slow = &distgear.Action[string, string]{Name: "slow", Do: func(ctx context.Context, in string) (string, error) {
	d, _ := time.ParseDuration(in)
	return in, work(ctx, d)
}}

// list returns the effects so far.
func (w *world) list() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.effects)
}

func wantParked(t *testing.T, n *distgear.Node, id record.RunID, words string) {
	t.Helper()
	if rec := must.FindRun(t, n, id); rec.State != record.Parked || !strings.Contains(rec.Error, words) {
		t.Errorf("the run is %s (%s), want it parked with %q", rec.State, rec.Error, words)
	}
}

func TestReplay_ResultsReturnInTheirRecordedOrder(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		answers := make(chan string, 4)
		for _, in := range []string{"3s", "1s", "4s", "2s"} {
			go func() {
				answer, _ := slow.Run(ctx, r, distgear.Any(), in)
				answers <- answer
			}()
		}
		return fmt.Sprint(<-answers, <-answers, <-answers, <-answers), r.Sleep(ctx, time.Hour)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		for range 5 {
			wantResult(t, must.Raise(t, n, e, ""), "1s2s3s4s")
		}
	}, slow, e)
}

// A script has one call for each word. It returns the values that it has drawn.
func script(w *world, words *atomic.Value) (*distgear.Event[string, string], distgear.Handler) {
	charge := w.action("charge")
	return flow(func(ctx context.Context, r *distgear.Run) (drawn string, err error) {
		for word := range strings.FieldsSeq(fmt.Sprint(words.Load())) {
			switch verb, in, _ := strings.Cut(word, ":"); verb {
			case "sleep":
				d, _ := time.ParseDuration(in)
				err = r.Sleep(ctx, d)
			case "until":
				d, _ := time.ParseDuration(in)
				err = r.SleepUntil(ctx, time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC).Add(d))
			case "race":
				_, err = r.First(ctx, sleepBranch(r, time.Hour), func(ctx context.Context) error {
					_, err := charge.Run(ctx, r, distgear.Any(), in)
					return err
				})
			case "signal":
				err = testkit.ReceiveSignal(ctx, r, in, nil)
			case "poll":
				_, _, err = r.ReceiveWithin(ctx, 0, in)
			case "now":
				drawn += r.Now().Format(" 15h")
			case "rand":
				_, err = charge.Run(ctx, r, distgear.Any(), strconv.Itoa(r.Rand().IntN(1e9)))
			case "unused":
				r.Rand()
			default:
				_, err = charge.Run(ctx, r, distgear.Any(), in)
			}
			if err != nil {
				return "", err
			}
		}
		return strings.TrimSpace(drawn), nil
	}), charge
}

func TestReplay_AChangeParksTheRunOrChangesNothing(t *testing.T) {
	for _, c := range []struct{ name, before, after, parked string }{
		{name: "two finished steps swap", before: "charge:a charge:b", after: "charge:b charge:a"},
		{name: "a finished sleep is longer", before: "sleep:1h charge:a", after: "sleep:900h charge:a", parked: "it asks for the sleep of 900h"},
		{name: "the last sleep is longer", before: "charge:a sleep:1h", after: "charge:a sleep:900h", parked: "it asks for the sleep of 900h"},
		{name: "a time is added", before: "sleep:1h charge:a now", after: "sleep:1h now charge:a now", parked: "it asks for Run.Now"},
		{name: "a time is added before the last one", before: "now", after: "now now", parked: "has not come to the signal go"},
		{name: "a time is removed", before: "now sleep:1h charge:a now", after: "sleep:1h charge:a now", parked: "has not come to Run.Now"},
		{name: "a time moves behind a step", before: "now charge:a", after: "charge:a now", parked: "has not come to Run.Now"},
		{name: "a time moves behind a signal, after a race", before: "race:a now signal:paid", after: "race:a signal:paid now", parked: "has not come to Run.Now"},
		{name: "a time moves before a step, after a race", before: "race:a charge:b now", after: "race:a now charge:b", parked: "it asks for Run.Now"},
		{name: "a signal and a step swap", before: "signal:paid charge:a", after: "charge:a signal:paid", parked: "has not come to the signal paid"},
		{name: "a poll is added", before: "charge:a", after: "poll:stop charge:a", parked: "it asks for the signal stop"},
		{name: "a wait is added", before: "charge:a", after: "signal:paid charge:a", parked: "it asks for the signal paid"},
		{name: "a step is added before the open wait", before: "charge:a", after: "charge:a charge:b", parked: "has not come to the signal go"},
		{name: "a sleep is removed before the open wait", before: "sleep:1h", after: "", parked: "has not come to the sleep of 1h"},
		{name: "a sleep is added", before: "charge:a", after: "sleep:1h charge:a", parked: "it asks for the sleep of 1h0m0s"},
		{name: "a sleep is added before two others", before: "sleep:1h sleep:9h30s", after: "sleep:900h sleep:1h sleep:9h30s", parked: "it asks for the sleep of 900h"},
		{name: "a sleep is added before the last one", before: "sleep:1h", after: "sleep:900h sleep:1h", parked: "it asks for the sleep of 900h"},
		{name: "a sleep is removed", before: "sleep:1h charge:a", after: "charge:a", parked: "has not come to the sleep of 1h0m0s"},
		{name: "the first of two sleeps is removed", before: "sleep:10h30s until:900h charge:a", after: "until:900h charge:a", parked: "has not come to the sleep of 10h0m30s"},
		{name: "a race is added before a sleep", before: "sleep:10h30s", after: "race:a sleep:10h30s", parked: "has not come to the sleep"},
		{name: "a signal is renamed", before: "signal:paid charge:a", after: "signal:payment charge:a", parked: "has not come to the signal paid"},
		{name: "one of two draws is removed", before: "unused unused charge:a", after: "unused charge:a", parked: "Run.Rand"},
		{name: "a draw is added beside another", before: "rand", after: "unused rand", parked: "another shape"},
		{name: "an input is changed", before: "charge:a", after: "charge:b", parked: `had the input "a", now "b"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w world
			var words atomic.Value
			e, charge := script(&w, &words)
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				words.Store(c.before + " signal:go")
				f := must.Raise(t, n, e, "")
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "paid"}))
				time.Sleep(10 * time.Hour)
				effects := w.list()

				words.Store(c.after + " signal:go")
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "go"}))
				time.Sleep(time.Minute)
				w.want(t, effects...)
				if c.parked != "" {
					wantParked(t, n, f.ID(), c.parked)
					return
				}
				wantState(t, n, f.ID(), record.OK)
			}, e, charge)
		})
	}
}

func TestReplay_AHandlerThatEndsBeforeItsWaitsIsParked(t *testing.T) {
	var w world
	var words atomic.Value
	e, charge := script(&w, &words)
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		words.Store("charge:a sleep:1h charge:b")
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		words.Store("charge:a")
		time.Sleep(2 * time.Hour)
		wantParked(t, n, f.ID(), "has the sleep of 1h0m0s, and this handler returned")
	}, e, charge)
}

func TestReplay_AHandlerThatEndsBeforeItsOpenWaitIsParked(t *testing.T) {
	var w world
	var words atomic.Value
	e, charge := script(&w, &words)
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		words.Store("charge:a signal:card charge:b")
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		words.Store("charge:a")
		must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "card"}))
		time.Sleep(time.Minute)
		wantParked(t, n, f.ID(), "has the signal card, and this handler returned")
	}, e, charge)
}

func TestReplay_AnAddedWaitNeedsAnAdoption(t *testing.T) {
	var w world
	var words atomic.Value
	e, charge := script(&w, &words)
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		words.Store("charge:a sleep:1h charge:b")
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		words.Store("signal:approved charge:a sleep:1h charge:b")
		must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "approved"}))
		time.Sleep(2 * time.Hour)
		wantParked(t, n, f.ID(), "it asks for the signal approved")

		must.OK(t, n.AdoptRun(t.Context(), f.ID()))
		time.Sleep(time.Minute)
		wantState(t, n, f.ID(), record.OK)
		w.want(t, "charge a", "charge b")
	}, e, charge)
}

// Each node tries the adoption, and records that it has done so.
func TestReplay_AForkThatFitsNoNodeIsParked(t *testing.T) {
	var changed atomic.Bool
	fail := &distgear.Action[string, string]{Name: "fail", Do: func(context.Context, string) (string, error) { return "", distgear.Clean(errGivenUp) }}
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		limited, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, err := slow.Run(limited, r, distgear.Any(), map[bool]string{false: "5s", true: "6s"}[changed.Load()]); errors.Is(err, distgear.ErrSuspended) {
			return "", err
		}
		return fail.Run(ctx, r, distgear.Any(), "")
	})

	handlers := func(*distgear.Node) []distgear.Handler { return []distgear.Handler{e, slow, fail} }
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		n := network.New(geartest.Nodes{Count: 2, Handlers: handlers}).Here()
		f := must.Raise(t, n, e, "")
		time.Sleep(10 * time.Second)
		changed.Store(true)
		fork, err := n.ForkRun(t.Context(), f.ID(), "fail", nil)
		must.OK(t, err)
		time.Sleep(30 * time.Second)
		wantParked(t, n, fork, "another shape")
	})
}

func TestReplay_ACancelledRunThatLeavesOutACallIsNotOK(t *testing.T) {
	var w world
	var words atomic.Value
	e, charge := script(&w, &words)
	e.KeepEffects = true
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		words.Store("charge:a sleep:1h charge:b")
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		words.Store("charge:a")
		time.Sleep(2 * time.Hour)
		must.OK(t, n.CancelRun(t.Context(), f.ID()))
		_, err := f.Wait(t.Context())
		must.Fail(t, err, distgear.ErrCancelled)
	}, e, charge)
}

func TestReplay_AnOpenSleepCanOnlyGetLonger(t *testing.T) {
	for after, want := range map[string]time.Duration{"sleep:5h": 5 * time.Hour, "sleep:1h": 2 * time.Hour} {
		var w world
		var words atomic.Value
		e, charge := script(&w, &words)
		inBubble(t, func(t *testing.T, n *distgear.Node) {
			words.Store("sleep:2h")
			began, f := time.Now(), must.Raise(t, n, e, "")
			time.Sleep(time.Minute)
			words.Store(after)
			time.Sleep(2*time.Hour - 45*time.Second)
			wantParked(t, n, f.ID(), "has not come to the sleep of 2h")

			must.OK(t, n.AdoptRun(t.Context(), f.ID()))
			wantResult(t, f, "")
			must.Equal(t, "the length of "+after, time.Since(began).Round(time.Minute), want)
		}, e, charge)
	}
}

// DistGear cannot see that a handler reads the clock, but it sees the calls that follow from that.
func TestReplay_AHandlerThatDependsOnTheClockIsParked(t *testing.T) {
	due := time.Date(2000, 1, 1, 1, 0, 0, 0, time.UTC)
	for name, body := range map[string]func(context.Context, *distgear.Run) error{
		"an end":   func(ctx context.Context, r *distgear.Run) error { return r.SleepUntil(ctx, time.Now().Add(time.Hour)) },
		"a length": func(ctx context.Context, r *distgear.Run) error { return r.Sleep(ctx, time.Until(due)) },
		"a branch": func(ctx context.Context, r *distgear.Run) (err error) {
			if r.Rand(); time.Now().Before(due) {
				_, err = r.Receive(ctx, "go")
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) { return "", body(ctx, r) })
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(3 * time.Hour)
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "go"}))
				time.Sleep(time.Minute)
				wantParked(t, n, f.ID(), "journal of run")
			}, e)
		})
	}
}

func TestReplay_ASleepKeepsItsEnd(t *testing.T) {
	late := &distgear.Action[time.Time, int]{Name: "late", Do: func(_ context.Context, due time.Time) (int, error) {
		return int(time.Since(due).Round(time.Minute).Minutes()), nil
	}}
	e := flow(func(ctx context.Context, r *distgear.Run) (all string, err error) {
		due, minutes := r.Now(), 0
		for i := 0; i < 3 && err == nil; i++ {
			due = due.Add(time.Hour)
			if err = r.SleepUntil(ctx, due); err == nil {
				minutes, err = late.Run(ctx, r, distgear.Any(), due)
			}
			all += strconv.Itoa(minutes)
		}
		return all, err
	})
	inBubble(t, func(t *testing.T, n *distgear.Node) { wantResult(t, must.Raise(t, n, e, ""), "000") }, e, late)
}

func TestReplay_ALoopOverAMapIsSuspendedHalfway(t *testing.T) {
	for _, c := range []struct {
		name         string
		keys, failAt int
		wait         func(ctx context.Context, r *distgear.Run, key string) error
	}{
		{name: "steps that wait", keys: 6},
		{name: "many keys", keys: 20},
		{name: "a step fails", keys: 6, failAt: 4},
		{name: "sleeps", keys: 6, wait: func(ctx context.Context, r *distgear.Run, _ string) error { return r.Sleep(ctx, time.Hour) }},
		{name: "signals", keys: 6, wait: func(ctx context.Context, r *distgear.Run, key string) error {
			return testkit.ReceiveSignal(ctx, r, key, nil)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w world
			var tried sync.Map
			var paid atomic.Int64
			pay := w.action("pay")
			do := pay.Do
			pay.Do = func(ctx context.Context, key string) (string, error) {
				if _, again := tried.LoadOrStore(key, true); !again && c.wait == nil {
					return "", distgear.Snooze(time.Hour)
				}
				if paid.Add(1) == int64(c.failAt) {
					return "", distgear.Clean(errGivenUp)
				}
				return do(ctx, key)
			}

			staff := map[string]bool{}
			for i := range c.keys {
				staff[strconv.Itoa(i)] = true
			}
			e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
				for key := range maps.Clone(staff) {
					if _, err = pay.Run(ctx, r, distgear.Any(), key); err == nil && c.wait != nil {
						err = c.wait(ctx, r, key)
					}
					if err != nil {
						break
					}
				}
				return "", err
			})
			e.Rollback, e.Retain = true, 1000*time.Hour

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				for key := range staff {
					time.Sleep(2 * time.Hour)
					_ = n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: key}) // it may have ended
				}
				time.Sleep(time.Hour)

				if c.failAt != 0 {
					wantState(t, n, f.ID(), record.RolledBack)
					must.Equal(t, "payments and refunds", len(w.list()), 2*(c.failAt-1))
					must.OK(t, n.RetryRun(t.Context(), f.ID()))
					time.Sleep(time.Duration(2*c.keys) * time.Hour)
					wantState(t, n, f.ID(), record.OK)
					must.Equal(t, "effects after a retry", len(w.list()), 2*(c.failAt-1)+c.keys)
					return
				}
				wantState(t, n, f.ID(), record.OK)
				must.Equal(t, "payments", len(w.list()), c.keys)
				must.Equal(t, "employees", len(slices.Compact(slices.Sorted(slices.Values(w.list())))), c.keys)
			}, e, pay)
		})
	}
}

// A retry drops the deadlines of the journal, so the replay has records to add before it reaches the loop.
func TestReplay_ARetriedLoopOverAMapBeginsWithAnotherKey(t *testing.T) {
	var w world
	var fixed atomic.Bool
	pay := w.action("pay")
	do := pay.Do
	pay.Do = func(ctx context.Context, key string) (string, error) {
		if !fixed.Load() {
			return "", distgear.Clean(errGivenUp)
		}
		return do(ctx, key)
	}

	e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
		_, _, err = r.ReceiveWithin(ctx, time.Millisecond, "never")
		for key := range map[string]bool{"a": true, "b": true, "c": true, "d": true, "e": true, "f": true, "g": true, "h": true} {
			if err == nil {
				_, err = pay.Run(ctx, r, distgear.Any(), key)
			}
		}
		return "", err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		const runs = 5
		for range runs {
			fixed.Store(false)
			f := must.Raise(t, n, e, "")
			time.Sleep(time.Second)
			fixed.Store(true)
			must.OK(t, n.RetryRun(t.Context(), f.ID()))
			time.Sleep(time.Minute)
			wantState(t, n, f.ID(), record.OK)
		}
		must.Equal(t, "payments", len(w.list()), runs*8)
	}, e, pay)
}

// Such a call looks like the new key of a map.
func TestReplay_ARandomInputIsNotSentAgain(t *testing.T) {
	var w world
	var calls atomic.Int64
	charge := w.action("charge")
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		if _, err := charge.Run(ctx, r, distgear.Any(), fmt.Sprint(calls.Add(1))); err != nil {
			return "", err
		}
		return "", r.Sleep(ctx, time.Hour)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(2 * time.Hour)
		wantParked(t, n, f.ID(), "another shape")
		w.want(t, "charge 1")
		if calls.Load() > 200 {
			t.Errorf("the handler was called %d times", calls.Load())
		}
	}, e, charge)
}

func TestReplay_AStepIsFoundUnderItsFormerName(t *testing.T) {
	var w world
	before, after := w.action("charge"), w.action("charge-card")
	after.Formerly = []string{"charge"}
	var renamed atomic.Bool
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		charge := before
		if renamed.Load() {
			charge = after
		}
		for _, in := range []string{"a", "b", "c"} {
			if _, err := charge.Run(ctx, r, distgear.Any(), in); err != nil {
				return "", err
			}
			if err := r.Sleep(ctx, time.Hour); err != nil {
				return "", err
			}
		}
		return "", nil
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		renamed.Store(true)
		time.Sleep(4 * time.Hour)
		wantState(t, n, f.ID(), record.OK)
		w.want(t, "charge-card a", "charge-card b", "charge-card c")
	}, e, after)
}

func TestAHandlerThatIgnoresItsSuspensionIsStopped(t *testing.T) {
	var turns atomic.Int64
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		for testkit.ReceiveSignal(ctx, r, "add", nil) != nil {
			turns.Add(1)
			_ = work(context.WithoutCancel(ctx), 100*time.Millisecond)
		}
		return "added", nil
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		if turns.Load() > 30 {
			t.Errorf("the loop has turned %d times", turns.Load())
		}
		must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "add"}))
		wantResult(t, f, "added")
	}, e)
}

func TestARunThatGoesOnAfterAFailedStepIsOK(t *testing.T) {
	mail := &distgear.Action[string, string]{Name: "mail", Do: func(ctx context.Context, in string) (string, error) {
		if in == "hangs" {
			<-ctx.Done()
		}
		return "", distgear.Clean(errGivenUp)
	}}
	e := &distgear.Event[string, string]{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if _, err := mail.Run(ctx, r, distgear.Any(), in); errors.Is(err, distgear.ErrSuspended) {
			return "", err
		}
		return "done", nil
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		failed, cancelled := must.Raise(t, n, e, "fails"), must.Raise(t, n, e, "hangs")
		time.Sleep(time.Second)
		must.OK(t, n.CancelRun(t.Context(), cancelled.ID()))
		for _, f := range []*distgear.Future[string]{failed, cancelled} {
			wantResult(t, f, "done")
			wantState(t, n, f.ID(), record.OK)
		}
	}, e, mail)
}

// The last step of the child waits for its limits, and so has never run when the step beside it fails.
func TestAParentUndoesAChildWhoseLastStepNeverRan(t *testing.T) {
	var w world
	charge, rated := w.action("charge"), w.action("rated")
	rated.Limits.Rate = 0.001
	fail := &distgear.Action[string, string]{Name: "fail", Do: func(ctx context.Context, _ string) (string, error) {
		return "", distgear.Clean(errors.Join(work(ctx, 100*time.Millisecond), errGivenUp))
	}}
	child := &distgear.Event[string, string]{Name: "child", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if _, err := charge.Run(ctx, r, distgear.Any(), in); err != nil {
			return "", err
		}
		p := distgear.Plan{Rollback: true}
		rated.Step(&p, distgear.Any(), "1")
		rated.Step(&p, distgear.Any(), "2")
		fail.Step(&p, distgear.Any(), "")
		return "", r.Do(ctx, &p)
	}}
	rated.Undo = nil
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		return child.Run(ctx, r, distgear.Any(), "a")
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		wantState(t, n, f.ID(), record.RolledBack)
		if !slices.Contains(w.list(), "undo charge a") {
			t.Errorf("the effects are %q", w.list())
		}
	}, e, child, charge, rated, fail)
}

// A cancellation does not stop a plan that is past its pivot, and the changed handler no longer has that plan.
func TestReplay_ACancelledRunFinishesAPlanPastItsPivot(t *testing.T) {
	for _, computed := range []bool{false, true} {
		t.Run(fmt.Sprint("computed=", computed), func(t *testing.T) {
			var w world
			var changed atomic.Bool
			charge, ship := w.action("charge"), w.action("ship")
			pack := &distgear.Action[string, string]{Name: "pack", Do: func(context.Context, string) (string, error) {
				if !changed.Load() {
					return "", distgear.Snooze(time.Minute)
				}
				return "", nil
			}}
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				if changed.Load() {
					return "", nil
				}

				var p distgear.Plan
				packed := pack.Step(&p, distgear.Any(), "", charge.Step(&p, distgear.Any(), "a").Pivot())
				if computed {
					ship.StepFunc(&p, distgear.Any(), func() (string, error) { return "a", nil }, packed)
				} else {
					ship.Step(&p, distgear.Any(), "a", packed)
				}
				return "", r.Do(ctx, &p)
			})

			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				c := network.New(geartest.Nodes{Count: 1})
				n := c.Here()
				network.Delay(c.Name(0), 20*time.Millisecond)
				must.OK(t, n.Handle(e))
				must.OK(t, c.Node(c.Name(0)).Handle(charge, pack, ship))
				f := must.Raise(t, n, e, "")
				time.Sleep(30 * time.Second)

				changed.Store(true)
				must.OK(t, n.CancelRun(t.Context(), f.ID()))
				time.Sleep(2 * time.Minute)
				if computed {
					wantParked(t, n, f.ID(), "past its pivot")
					w.want(t, "charge a")
				} else {
					wantState(t, n, f.ID(), record.Cancelled)
					w.want(t, "charge a", "ship a")
				}
			})
		})
	}
}

func TestReplay_ACallAddedBeforeAWaitDoesNotUseUpItsTime(t *testing.T) {
	within := func(ctx context.Context, r *distgear.Run) error {
		_, _, err := r.ReceiveWithin(ctx, 3*time.Hour, "never")
		return err
	}
	for name, wait := range map[string]func(context.Context, *distgear.Run) error{
		"within": within,
		"context": func(ctx context.Context, r *distgear.Run) error {
			ctx, cancel := context.WithTimeout(ctx, 3*time.Hour)
			defer cancel()
			if err := testkit.ReceiveSignal(ctx, r, "never", nil); errors.Is(err, distgear.ErrSuspended) {
				return err
			}
			return nil
		},
		"race": func(ctx context.Context, r *distgear.Run) error {
			_, err := r.First(ctx, signalBranch(r, "other"), func(ctx context.Context) error { return within(ctx, r) })
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			var changed atomic.Bool
			e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
				// This goroutine's calls wake the run, and must not move the wait.
				var ticker sync.WaitGroup
				var ticked error
				ticker.Go(func() {
					for i := 0; i < 7 && ticked == nil; i++ {
						ticked = r.Sleep(ctx, time.Hour)
					}
				})

				if changed.Load() {
					_, _, err = r.ReceiveWithin(ctx, 90*time.Minute, "objection")
				}
				if err == nil {
					err = wait(ctx, r)
				}
				if err != nil {
					ticker.Wait()
					return "", err
				}
				ended := r.Now().Format("15:04")
				ticker.Wait()
				return ended, ticked
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(time.Minute)
				changed.Store(true) // the run wakes at 01:00
				time.Sleep(59*time.Minute + 10*time.Second)
				wantParked(t, n, f.ID(), "another shape")

				must.OK(t, n.AdoptRun(t.Context(), f.ID()))
				time.Sleep(8 * time.Hour)
				wantResult(t, f, "05:30")
			}, e)
		})
	}
}

// Each undo suspends the run, and each replay leaves the loop after other keys.
func TestReplay_ALoopOverAMapTimesOutAndIsRolledBack(t *testing.T) {
	var w world
	var refused sync.Map
	pay := w.action("pay")
	do, undo := pay.Do, pay.Undo
	pay.Do = func(ctx context.Context, key string) (string, error) {
		if err := work(ctx, 400*time.Millisecond); err != nil {
			return "", distgear.Clean(err)
		}
		return do(ctx, key)
	}
	pay.Undo = func(ctx context.Context, did distgear.Did[string, string]) error {
		if _, again := refused.LoadOrStore(did.In, true); !again {
			return distgear.RetryAfter(errGivenUp, time.Minute)
		}
		return undo(ctx, did)
	}

	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		for key := range map[string]bool{"a": true, "b": true, "c": true, "d": true, "e": true, "f": true} {
			if _, err := pay.Run(ctx, r, distgear.Any(), key); err != nil {
				return "", err
			}
		}
		return "", nil
	})
	e.Rollback, e.Timeout = true, 2200*time.Millisecond

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Hour)
		wantState(t, n, f.ID(), record.RolledBack)
		must.Equal(t, "payments and refunds", len(w.list()), 10)
	}, e, pay)
}
