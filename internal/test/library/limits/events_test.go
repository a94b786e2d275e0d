package limits_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

func (w *world) raiseMany(name, prefix string, n int, opts ...distgear.RaiseOption) (all []*distgear.Future[string]) {
	for i := range n {
		all = append(all, w.raise(name, fmt.Sprint(prefix, i), opts...))
	}
	return all
}

func TestEventLimits_ConcurrencyCountsSleepingRuns(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		backlog := w.raiseMany("job", "r", 7, distgear.Key("ann")) // before any handler is there
		w.handle(&event{Name: "job", Durable: true, Limits: distgear.Limits{Concurrency: 3}, Timeout: 4 * time.Second, On: m.sleep(3 * time.Second)})

		time.Sleep(2 * time.Second)
		if rec := w.find("r6"); rec.State != record.Waiting || rec.Node != "" || rec.Key != "ann" || rec.Limit != "Concurrency of job" {
			t.Errorf("a run that is not admitted: %+v", rec)
		}
		w.await(backlog...)
		if m.mostAtOnce() != 3 {
			t.Errorf("%d runs at once", m.mostAtOnce())
		}
	})
}

func TestEventLimits_RateCountsBeginnings(t *testing.T) {
	for _, c := range []struct {
		rate   float64
		runs   int
		window time.Duration
	}{{50, 150, time.Second}, {2.5, 11, 1200 * time.Millisecond}, {0.25, 3, 4 * time.Second}} {
		t.Run(fmt.Sprint(c.rate), func(t *testing.T) {
			everyBubble(t, func(t *testing.T, w *world) {
				var m meter
				w.handle(&event{Name: "job", Durable: true, Limits: distgear.Limits{Rate: c.rate}, On: m.sleep(1500 * time.Millisecond)})
				w.await(w.raiseMany("job", "r", c.runs)...)

				most, span := m.busiest(c.window)
				if most != int(math.Ceil(c.rate)) || span.Seconds()*c.rate*0.95 > float64(c.runs-1) {
					t.Errorf("%d starts in %s, and %d in %s", most, c.window, c.runs, span)
				}
			})
		})
	}
}

func TestEventLimits_AHandlerThatTakesItsTimeCostsNoRate(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		on := func(ctx context.Context, _ *distgear.Run, id string) (string, error) {
			return m.work(5*time.Second)(ctx, id)
		}
		w.handle(&event{Name: "job", Durable: true, Limits: distgear.Limits{Rate: 2}, On: on})
		w.await(w.raiseMany("job", "r", 7)...)
		if _, span := m.busiest(time.Second); span > 3100*time.Millisecond {
			t.Errorf("7 starts took %s", span)
		}
	})
}

func TestEventLimits_ForEachKey(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		meters := map[string]*meter{"a": {}, "b": {}, "n": {}}
		on := func(ctx context.Context, r *distgear.Run, id string) (string, error) {
			return meters[id[:1]].sleep(2*time.Second)(ctx, r, id)
		}
		w.handle(&event{Name: "job", Durable: true, Limits: distgear.Limits{KeyConcurrency: 2, KeyRate: 1}, On: on})
		all := slices.Concat(w.raiseMany("job", "a", 4, distgear.Key("ann")), w.raiseMany("job", "b", 4, distgear.Key("bob")), w.raiseMany("job", "n", 4))
		if limit := w.find("a3").Limit; limit != "KeyRate of job" {
			t.Errorf("it waits for %q", limit)
		}

		w.await(all...)
		for key, want := range map[string][2]int{"a": {2, 1}, "b": {2, 1}, "n": {4, 4}} {
			if most, _ := meters[key].busiest(time.Second); meters[key].mostAtOnce() != want[0] || most != want[1] {
				t.Errorf("%s: %d at once, %d in a second", key, meters[key].mostAtOnce(), most)
			}
		}
	})
}

func TestEventLimits_KeysTakeTurns(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		w.handle(&event{Name: "job", Durable: true, Limits: distgear.Limits{Concurrency: 1}, On: m.sleep(100 * time.Millisecond)})
		backlog := w.raiseMany("job", "large", 20, distgear.Key("large"))
		w.await(append(backlog, w.raise("job", "small", distgear.Key("small")))...)
		if i := slices.Index(m.begun(), "small"); i > 2 {
			t.Errorf("%d runs began before it", i)
		}
	})
}

func TestEventLimits_AChildWorksInThePlaceOfItsAncestor(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		tree := &event{Name: "tree", Durable: true, Limits: distgear.Limits{Concurrency: 1, KeyConcurrency: 1}}
		between := &event{Name: "between", Durable: true}
		descend := func(child *event) func(context.Context, *distgear.Run, string) (string, error) {
			return func(ctx context.Context, r *distgear.Run, in string) (string, error) {
				var p distgear.Plan
				if len(in) < 6 {
					child.Step(&p, distgear.Any(), in+"+").Named("child")
				}
				return in, r.Do(ctx, &p)
			}
		}
		tree.On, between.On = descend(between), descend(tree)
		w.handle(tree, between)

		w.await(w.raiseMany("tree", "r", 2, distgear.Key("ann"))...)
		if rec := w.find("r0/1/child/do/1/child/do"); rec.Key != "ann" {
			t.Errorf("a grandchild has the key %q", rec.Key)
		}
	})
}

func TestEventLimits_RoundsKeepTheirPlaceAndForksTheirKey(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		noop := &action{Name: "noop", Do: func(context.Context, string) (string, error) { return "", nil }}
		w.handle(noop, &event{Name: "job", Durable: true, Limits: distgear.Limits{Concurrency: 1}, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			m.begin(in)
			if len(in) < 4 {
				return "", r.Continue(in + "+")
			}
			var p distgear.Plan
			noop.Step(&p, distgear.Any(), "")
			return in, r.Do(ctx, &p)
		}})

		w.await(w.raiseMany("job", "r", 2, distgear.Key("ann"))...)
		if got := strings.Join(m.begun(), " "); got != "r0 r0+ r0++ r1 r1+ r1++" {
			t.Errorf("the rounds began as %s", got)
		}
		fork, err := w.front.ForkRun(t.Context(), "r0", "noop", nil)
		must.OK(t, err)
		if key := w.find(fork).Key; key != "ann" {
			t.Errorf("the fork has the key %q", key)
		}
	})
}

func TestEventLimits_ChangeWithADeploy(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var m meter
		version := func(concurrency int) *event {
			return &event{Name: "job", Durable: true, Limits: distgear.Limits{Concurrency: concurrency}, On: m.sleep(time.Hour)}
		}
		expect := func(when string, begun int) {
			t.Helper()
			if time.Sleep(2 * time.Second); len(m.begun()) != begun {
				t.Fatalf("%s, %d runs have begun", when, len(m.begun()))
			}
		}

		first := w.join("first", version(0))
		w.raiseMany("job", "early", 2)
		second := w.join("second", version(3))
		w.raiseMany("job", "late", 6)
		expect("with a limit that counts the earlier runs", 3)

		third := w.join("third", version(5))
		expect("while the stricter node is there", 3)
		must.OK(t, errors.Join(first.Leave(t.Context()), second.Leave(t.Context())))
		expect("after the deploy", 5)

		must.OK(t, third.Leave(t.Context()))
		w.join("fourth", version(0))
		expect("without limits", 8)
	})
}

func TestLimits_BadValues(t *testing.T) {
	everyBubble(t, func(t *testing.T, w *world) {
		var m meter
		expect := func(err error, words ...string) {
			t.Helper()
			for _, word := range words {
				if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), word) {
					t.Errorf("want ErrInvalid with %q, got %v", word, err)
				}
			}
		}

		bad := distgear.Limits{Concurrency: -1, Rate: math.NaN(), KeyConcurrency: -1, KeyRate: math.Inf(1)}
		fields := []string{"Limits.Concurrency", "Limits.Rate", "Limits.KeyConcurrency", "Limits.KeyRate"}
		expect(w.front.Handle(&action{Name: "a", Do: m.work(0), Limits: bad}), fields...)
		expect(w.front.Handle(&event{Name: "e", On: m.sleep(0), Limits: bad}), append(fields, "Durable")...)

		good := &action{Name: "good", Do: m.work(0), Limits: distgear.Limits{Rate: 1}}
		w.handle(good)
		for _, key := range []string{"", "a\x00b", strings.Repeat("k", 201)} {
			_, err := (&event{Name: "e", Durable: true}).Raise(t.Context(), w.front, "", distgear.Key(key))
			expect(err, "Key")
			_, err = good.Call(distgear.WithKey(t.Context(), key), w.front, distgear.Any(), "")
			expect(err, "Key")
		}
	})
}
