package core_test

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
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

var errBoom = errors.New("boom")

// All faults are in one error, and nothing was sent.
func TestPlan_S01_Validation(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		unknown := &action{Name: "nobody-has-it"}
		var other plan
		foreign := w.op.Step(&other, distgear.Any(), "foreign")
		_, err := w.run(func(p *plan) {
			w.op.Step(p, w.on(0), "a").Named("twin")
			w.op.Step(p, w.on(1), "b").Named("twin")
			unknown.Step(p, distgear.Any(), "c")
			w.op.Step(p, w.on(0), strings.Repeat("x", 64<<20)).Named("giant")
			w.op.Step(p, w.on(0), "d", foreign)
			w.op.Step(p, w.on(0), "e", nil)
			w.op.Step(p, distgear.Any("no-equals-sign"), "f")
		})
		if !errors.Is(err, distgear.ErrInvalid) || distgear.OutcomeOf(err) != distgear.NeverRan {
			t.Errorf("got %v, outcome %v", err, distgear.OutcomeOf(err))
		}
		for _, want := range []string{`"twin"`, "nobody-has-it", "giant", "step 5", "step 6", "no-equals-sign"} {
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("the error lacks %q: %v", want, err)
			}
		}
		if j := w.journal(); len(j) > 0 {
			t.Errorf("something was sent: %q", j)
		}
	})
}

// A plan runs once; empty, it is OK.
func TestPlan_S01_Once(t *testing.T) {
	w := alone(t)
	var p plan
	f := w.raise(func(ctx context.Context, r *distgear.Run) (string, error) {
		if err := r.Do(ctx, &p); err != nil {
			return "", fmt.Errorf("empty: %w", err)
		}
		if err := r.Do(ctx, &p); !errors.Is(err, distgear.ErrInvalid) {
			return "", fmt.Errorf("again: %w", err)
		}
		return "fine", nil
	})
	if got, err := w.wait(f); got != "fine" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestPlan_S02_Parallel(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		for _, pair := range [][2]string{{"a", "b"}, {"b", "a"}} {
			w.do(pair[0], func(context.Context, cluster.NodeName) (string, error) {
				w.saw("do " + pair[1]) // each waits until the other has begun
				return pair[0], nil
			})
		}
		var c *distgear.Step[string]
		rec, err := w.run(func(p *plan) {
			a := w.op.Step(p, w.on(0), "a")
			b := w.op.Step(p, w.on(1), "b")
			c = w.op.StepFunc(p, w.on(2), func() (string, error) {
				x, err := a.Result()
				y, err2 := b.Result()
				return x + y, errors.Join(err, err2)
			}, a, b)
		})
		if err != nil {
			t.Fatal(err)
		}
		w.order("end a", "do ab")
		w.order("end b", "do ab")
		if got, err := c.Result(); got != "did ab" || err != nil || c.Node() != w.Name(2) {
			t.Errorf("got %q, %v from %s", got, err, c.Node())
		}
		if rec.State != record.OK {
			t.Errorf("the run is %s", rec.State)
		}
	})
}

// A run timeout: the context ends, the handler reports, the outcome is known.
func TestPlan_S03_RunTimeout(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		w.do("a", func(ctx context.Context, _ cluster.NodeName) (string, error) {
			<-ctx.Done()
			return "", context.Cause(ctx)
		})
		brief := w.with(func(a *action) { a.Timeout = 30 * time.Millisecond })
		var d did
		w.undo("a", func(_ context.Context, got did) error { d = got; return nil })
		rec, err := w.run(func(p *plan) { brief.Step(p, w.on(1), "a") })
		if !errors.Is(err, distgear.ErrTimeout) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v", err)
		}
		if d.Outcome != distgear.FailedDirty || rec.State != record.RolledBack {
			t.Errorf("undone as %v, the run is %s", d.Outcome, rec.State)
		}
		_, err = brief.Call(t.Context(), w.Here(), w.on(1), "a")
		if !errors.Is(err, distgear.ErrTimeout) || distgear.OutcomeOf(err) != distgear.FailedDirty {
			t.Errorf("Call: %v, outcome %v", err, distgear.OutcomeOf(err))
		}
	})
}

// What is retried, how often, under which key.
func TestPlan_S04_Retry(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		err        error
		idempotent bool
		fails      int // attempts that fail
		attempts   int // that are made
		ok         bool
	}{
		{"clean", distgear.Clean(errBoom), false, 2, 3, true},
		{"clean too often", distgear.Clean(errBoom), false, 9, 4, false},
		{"dirty", errBoom, false, 1, 1, false},
		{"dirty and idempotent", errBoom, true, 2, 3, true},
		{"permanent", distgear.Permanent(distgear.Clean(errBoom)), true, 1, 1, false},
		{"retry after", distgear.RetryAfter(errBoom, 200*time.Millisecond), false, 1, 2, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			both(t, func(t *testing.T, w *world) {
				var mu sync.Mutex
				var keys []string
				var times []time.Time
				w.do("a", func(ctx context.Context, _ cluster.NodeName) (string, error) {
					mu.Lock()
					defer mu.Unlock()
					keys, times = append(keys, distgear.IdempotencyKey(ctx)), append(times, time.Now())
					if len(keys) <= c.fails {
						return "", c.err
					}
					return "fine", nil
				})
				again := w.with(func(a *action) { a.Retries, a.Idempotent = 3, c.idempotent })
				rec, err := w.run(func(p *plan) { again.Step(p, w.on(1), "a").Named("s") })
				if (err == nil) != c.ok || !c.ok && !errors.Is(err, errBoom) {
					t.Errorf("got %v", err)
				}
				if len(keys) != c.attempts || len(slices.Compact(slices.Clone(keys))) != 1 {
					t.Errorf("the keys of the attempts are %q, want %d times the same", keys, c.attempts)
				}
				if want := string(rec.ID) + "/p/s/do"; keys[0] != want {
					t.Errorf("the key is %q, want %q", keys[0], want)
				}
				if c.name == "retry after" && times[1].Sub(times[0]) < 200*time.Millisecond {
					t.Errorf("tried again after %v", times[1].Sub(times[0]))
				}
				if got := rec.Plans[0].Steps[0].Attempt; got != c.attempts {
					t.Errorf("the record has %d attempts, want %d", got, c.attempts)
				}
			})
		})
	}
}

// Never two live attempts: the second waits until the first has ended, however long that takes after its timeout.
func TestPlan_S04_OneLiveAttempt(t *testing.T) {
	bothInBubble(t, func(t *testing.T, w *world) {
		var live, tries atomic.Int32
		w.do("a", func(ctx context.Context, _ cluster.NodeName) (string, error) {
			if live.Add(1) > 1 {
				t.Error("two attempts at once")
			}
			defer live.Add(-1)
			if tries.Add(1) < 3 {
				<-ctx.Done()
				time.Sleep(200 * time.Millisecond) // it is slow to stop
				return "", errBoom
			}
			return "fine", nil
		})
		again := w.with(func(a *action) { a.Retries, a.Idempotent, a.Timeout = 5, true, 20*time.Millisecond })
		if _, err := w.run(func(p *plan) { again.Step(p, w.on(1), "a") }); err != nil || tries.Load() != 3 {
			t.Errorf("%v after %d attempts", err, tries.Load())
		}
	})
}

// Without Rollback only what depends on the failed step is skipped.
func TestPlan_S05_NoRollback(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		w.fails("a", errBoom)
		w.do("c", func(context.Context, cluster.NodeName) (string, error) { w.saw("end a"); return "", nil })
		rec, err := w.runPlan(&plan{Name: "p"}, func(p *plan) {
			a := w.op.Step(p, w.on(0), "a").Named("a")
			b := w.op.Step(p, w.on(1), "b", a).Named("b")
			c := w.op.Step(p, w.on(1), "c").Named("c")
			w.op.Step(p, w.on(2), "d", c).Named("d")
			w.op.Step(p, w.on(2), "e", b, c).Named("e")
		})
		var pe *distgear.PlanError
		if !errors.As(err, &pe) || pe.Step != "a" || pe.RolledBack || pe.Rollback || !errors.Is(err, errBoom) {
			t.Errorf("got %+v", err)
		}
		w.order("end a", "end c", "do d", "end d")
		w.never("do b", "do e", "undo a", "undo c")
		for step, want := range map[string]record.StepState{"a": "failed", "b": "skipped", "c": "ok", "d": "ok", "e": "skipped"} {
			if got := state(rec, step); got != want {
				t.Errorf("step %s is %s, want %s", step, got, want)
			}
		}
		if rec.State != record.Failed {
			t.Errorf("the run is %s", rec.State)
		}
	})
}

// With it no new step starts, what runs is awaited, then undo begins.
func TestPlan_S05_Rollback(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		w.do("a", func(context.Context, cluster.NodeName) (string, error) { w.saw("do b"); return "", errBoom })
		release := make(chan struct{})
		w.do("b", func(context.Context, cluster.NodeName) (string, error) { <-release; return "fine", nil })
		p := &plan{Name: "p", Rollback: true}
		a := w.op.Step(p, w.on(0), "a").Named("a")
		b := w.op.Step(p, w.on(1), "b").Named("b")
		c := w.op.Step(p, w.on(2), "c", b).Named("c")
		var err error
		f := w.raise(func(ctx context.Context, r *distgear.Run) (string, error) { err = r.Do(ctx, p); return "", err })
		w.until(f.ID(), "waiting for b", func(r record.Run) bool { return state(r, "a") == "failed" })
		w.never("undo a")
		close(release)
		_, _ = w.wait(f)
		w.order("end b", "undo a")
		w.order("end b", "undo b")
		w.never("do c")
		var pe *distgear.PlanError
		if !errors.As(err, &pe) || !pe.RolledBack || pe.Step != "a" {
			t.Errorf("got %+v", err)
		}
		if _, err := a.Result(); !errors.Is(err, errBoom) {
			t.Errorf("a: %v", err)
		}
		if got, err := b.Result(); got != "fine" || err != nil {
			t.Errorf("b: %q, %v", got, err)
		}
		if _, err := c.Result(); err == nil {
			t.Error("c has a result")
		}
		if rec := w.record(f.ID()); rec.State != record.RolledBack {
			t.Errorf("the run is %s", rec.State)
		}
	})
}

// What is undone: OK and dirty; never clean, never-ran, skipped and what has no undo. Unknown is in TestPlan_S04_LostNode.
func TestPlan_S06_WhatIsUndone(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		gate := func(err error) doFunc {
			return func(context.Context, cluster.NodeName) (string, error) {
				for _, s := range []string{"ok", "clean", "dirty", "naked"} {
					w.saw("do " + s) // so that none of them is skipped
				}
				return "", err
			}
		}
		w.do("ok", gate(nil))
		w.do("clean", gate(distgear.Clean(errBoom)))
		w.do("dirty", gate(errBoom))
		w.do("naked", gate(errBoom))
		rec, err := w.run(func(p *plan) {
			w.op.Step(p, w.on(0), "ok").Named("ok")
			c := w.op.Step(p, w.on(1), "clean").Named("clean")
			w.op.Step(p, w.on(2), "dirty").Named("dirty")
			w.bare.Step(p, w.on(0), "naked").Named("naked")
			w.op.Step(p, w.on(0), "skipped", c).Named("skipped")
		})
		if err == nil {
			t.Fatal("no error")
		}
		w.order("undo ok", "undone ok")
		w.order("undo dirty", "undone dirty")
		w.never("undo clean", "undo skipped", "undo naked")
		for step, want := range map[string]record.StepState{"ok": "undone", "clean": "failed", "dirty": "undone", "naked": "failed", "skipped": "skipped"} {
			if got := state(rec, step); got != want {
				t.Errorf("step %s is %s, want %s", step, got, want)
			}
		}
	})
	t.Run("never ran", func(t *testing.T) {
		w := alone(t)
		_, err := w.run(func(p *plan) {
			a := w.op.Step(p, w.on(0), "a")
			w.op.StepFunc(p, w.on(0), func() (string, error) { return "", errBoom }, a).Named("b")
		})
		if !errors.Is(err, errBoom) || w.count("undo a") != 1 || len(w.journal()) != 4 {
			t.Errorf("%v; %q", err, w.journal())
		}
	})
}

func TestPlan_S07_Did(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		var mu sync.Mutex
		got := map[string]did{}
		keys := map[string]string{}
		w.do("a", func(ctx context.Context, _ cluster.NodeName) (string, error) {
			mu.Lock()
			defer mu.Unlock()
			keys["a"] = distgear.IdempotencyKey(ctx)
			return "result", nil
		})
		w.do("b", func(ctx context.Context, _ cluster.NodeName) (string, error) {
			mu.Lock()
			defer mu.Unlock()
			keys["b"] = distgear.IdempotencyKey(ctx)
			return "half done", errBoom
		})
		for _, s := range []string{"a", "b"} {
			w.undo(s, func(ctx context.Context, d did) error {
				mu.Lock()
				defer mu.Unlock()
				if k := distgear.IdempotencyKey(ctx); k != d.Key {
					t.Errorf("KeyOf says %q, Did %q", k, d.Key)
				}
				got[s] = d
				return nil
			})
		}
		if _, err := w.run(func(p *plan) {
			a := w.op.Step(p, w.on(1), "a")
			w.op.Step(p, w.on(2), "b", a)
		}); err == nil {
			t.Error("no error")
		}
		a, b := got["a"], got["b"]
		if a.In != "a" || a.Out != "result" || a.Outcome != distgear.OK || a.Err != nil || a.Node != w.Name(1) {
			t.Errorf("undo of a got %+v", a)
		}
		if b.In != "b" || b.Out != "" || b.Outcome != distgear.FailedDirty || b.Err == nil || !strings.Contains(b.Err.Error(), "boom") || b.Node != w.Name(2) {
			t.Errorf("undo of b got %+v", b)
		}
		for s, d := range got {
			if strings.TrimSuffix(keys[s], "/do") != strings.TrimSuffix(d.Key, "/undo") || keys[s] == d.Key {
				t.Errorf("%s was done under %q, undone under %q", s, keys[s], d.Key)
			}
		}
	})
}

// Reverse of dependence, through steps without an undo, as parallel as it allows.
func TestPlan_S08_UndoOrder(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		w.fails("last", distgear.Clean(errBoom))
		for _, pair := range [][2]string{{"c", "d"}, {"d", "c"}} {
			w.undo(pair[0], func(context.Context, did) error {
				w.saw("undo " + pair[1]) // each waits until the other has begun
				return nil
			})
		}
		if _, err := w.run(func(p *plan) {
			a := w.op.Step(p, w.on(0), "a")
			b := w.bare.Step(p, w.on(1), "b", a)
			c := w.op.Step(p, w.on(2), "c", b)
			d := w.op.Step(p, w.on(0), "d", b)
			w.op.Step(p, w.on(1), "last", c, d)
		}); !errors.Is(err, errBoom) {
			t.Errorf("got %v", err)
		}
		w.order("undone c", "undo a", "undone a")
		w.order("undone d", "undo a", "undone a")
		w.never("undo b", "undo last")
	})
}

// An attempt that was cancelled, and is slow to stop, is not undone before it has.
func TestPlan_S09_Barrier(t *testing.T) {
	both(t, func(t *testing.T, w *world) {
		told, release := make(chan struct{}), make(chan struct{})
		w.do("b", func(ctx context.Context, _ cluster.NodeName) (string, error) {
			<-ctx.Done()
			close(told)
			<-release
			return "", context.Cause(ctx)
		})
		f := w.raise(func(ctx context.Context, r *distgear.Run) (string, error) {
			p := plan{Rollback: true}
			a := w.op.Step(&p, w.on(0), "a")
			w.op.Step(&p, w.on(1), "b", a)
			w.op.Step(&p, w.on(2), "c", a)
			return "", r.Do(ctx, &p)
		})
		w.saw("do b")
		w.saw("end c")
		if err := w.Here().CancelRun(t.Context(), f.ID()); err != nil {
			t.Fatal(err)
		}
		testkit.Receive(t, "b is told to stop", told)
		w.never("undo b", "undo a", "undo c")
		close(release)
		if _, err := w.wait(f); !errors.Is(err, distgear.ErrCancelled) {
			t.Errorf("got %v", err)
		}
		w.order("end b", "undo b", "undone b", "undo a")
		w.order("end b", "undo c", "undone c", "undo a")
	})
}
