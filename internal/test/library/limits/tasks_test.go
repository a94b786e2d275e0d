package limits_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// The tests in this file have tasks that wait for the limits of their action.

// pool is an executor of a world, to which the front node submits.
type pool struct {
	*world
	cfg executor.Config
}

// everyPoolInBubble runs body with a fast and with a durable executor in a cluster, and alone if that is asked for.
func everyPoolInBubble(t *testing.T, cfg executor.Config, alsoAlone bool, body func(t *testing.T, p pool)) {
	for _, cfg.Durable = range []bool{false, true} {
		run := inClusterBubble
		if alsoAlone && !cfg.Durable { // Durable has no effect alone
			run = everyBubble
		}
		t.Run(fmt.Sprint("durable=", cfg.Durable), func(t *testing.T) {
			run(t, func(t *testing.T, w *world) { body(t, pool{w, cfg}) })
		})
	}
}

// work has a new node work for the executor, or the one that is alone.
func (p pool) work(name cluster.NodeName, slots int, actions ...distgear.Handler) *distgear.Node {
	n := p.front
	if !p.alone {
		n = p.join(name)
	}
	go p.cfg.New(n, "tasks").Work(context.Background(), slots, actions...) //nolint:errcheck // it ends with the node
	synctest.Wait()
	return n
}

// submit submits n tasks, whose inputs are their numbers, and spreads them over so many keys.
func (p pool) submit(a *action, n, keys int) (all []*executor.Future[string]) {
	p.t.Helper()
	for i := range n {
		f, err := executor.Submit(p.t.Context(), p.cfg.New(p.front, "tasks"), a, strconv.Itoa(i), executor.Key(fmt.Sprint("tenant-", i%keys)))
		must.OK(p.t, err)
		all = append(all, f)
	}
	return all
}

// finish waits for tasks, and returns how long that took.
func (p pool) finish(all []*executor.Future[string]) time.Duration {
	p.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(p.t.Context(), 5*time.Minute)
	defer cancel()
	for _, f := range all {
		_, err := f.Wait(ctx)
		must.OK(p.t, err)
	}
	return time.Since(began)
}

func idle(context.Context, string) (string, error) { return "", nil }

func TestTaskLimits_ABacklogOfManyKeysKeepsNoSlot(t *testing.T) {
	for _, c := range []struct {
		limits distgear.Limits
		work   time.Duration
		slots  int
	}{
		{distgear.Limits{Rate: 4}, 0, 1},
		{distgear.Limits{KeyRate: 0.1}, 0, 1},
		{distgear.Limits{Concurrency: 1}, 250 * time.Millisecond, 2},
	} {
		t.Run(fmt.Sprint(c.limits), func(t *testing.T) {
			everyPoolInBubble(t, executor.Config{Concurrency: c.slots}, true, func(t *testing.T, p pool) {
				var m meter
				charge, other := &action{Name: "charge", Limits: c.limits, Do: m.work(c.work)}, &action{Name: "other", Do: idle}
				p.work("worker", c.slots, charge, other)
				began := time.Now()
				backlog := p.submit(charge, 40, 20)

				time.Sleep(500 * time.Millisecond)
				if took := p.finish(p.submit(other, 10, 2)); took > 200*time.Millisecond {
					t.Errorf("the tasks of another action took %s", took)
				}

				if p.finish(backlog); time.Since(began) > 10500*time.Millisecond {
					t.Errorf("the backlog took %s", time.Since(began))
				}
				if most, _ := m.busiest(time.Second); c.limits.Rate > 0 && most > 4 || c.limits.Concurrency > 0 && m.mostAtOnce() > 1 {
					t.Errorf("%d starts in a second, and %d at once", most, m.mostAtOnce())
				}
				for i, in := range m.begun() {
					if n, _ := strconv.Atoi(in); c.slots == 1 && n/20 != i/20 { // a task in another slot may be slow to ask
						t.Fatalf("the keys have not taken turns: %v", m.begun())
					}
				}
			})
		})
	}
}

func TestTaskLimits_TheRateIsUsed_AlsoThatOfTheExecutor(t *testing.T) {
	for _, keys := range []int{1, 30} {
		t.Run(fmt.Sprint("keys=", keys), func(t *testing.T) {
			everyPoolInBubble(t, executor.Config{Rate: 80}, false, func(t *testing.T, p pool) {
				var m meter
				charge := &action{Name: "charge", Limits: distgear.Limits{Rate: 50}, Do: m.work(0)}
				p.work("worker", 4, charge)
				p.network.Delay("worker", time.Millisecond)
				p.finish(p.submit(charge, 200, keys))
				if most, span := m.busiest(time.Second); most > 50 || span > 4*time.Second*100/95 {
					t.Errorf("200 starts took %s, with %d in a second", span, most)
				}
			})
		})
	}
}

func TestTaskLimits_WaitingKeepsTheOrderAndCostsNoAttempt(t *testing.T) {
	everyPoolInBubble(t, executor.Config{}, true, func(t *testing.T, p pool) {
		var m meter
		var want []string
		charge := &action{Name: "charge", Limits: distgear.Limits{Rate: 5}, Do: m.work(0)} // without retries

		// Prefetched tasks keep their order only on the way from the ledger.
		charge.Idempotent = p.cfg.Durable
		p.work("worker", 1, charge)
		for i := range 12 {
			want = append(want, strconv.Itoa(i))
		}
		if p.finish(p.submit(charge, 12, 1)); !slices.Equal(m.begun(), want) {
			t.Errorf("the order is %v", m.begun())
		}
	})
}

func TestTaskLimits_ATaskWithLeaveWaitsForASlot(t *testing.T) {
	everyPoolInBubble(t, executor.Config{}, true, func(t *testing.T, p pool) {
		var charges, all meter
		charge := &action{Name: "charge", Limits: distgear.Limits{Rate: 1}, Do: func(ctx context.Context, in string) (string, error) {
			charges.begin(in)
			return all.work(0)(ctx, "charge "+in)
		}}
		slow := &action{Name: "slow", Do: all.work(5 * time.Second)} // a leave lapses meanwhile
		p.work("worker", 1, charge, slow)

		backlog := p.submit(charge, 5, 5)
		p.submit(slow, 30, 1)
		if took := p.finish(backlog); took > 30*time.Second || all.mostAtOnce() != 1 {
			t.Errorf("the backlog took %s, and %d tasks ran at once", took, all.mostAtOnce())
		}
	})
}

// The action is not idempotent and has no retries, so a task that counted as lost would fail.
func TestTaskLimits_WaitingTasksOutlastTheirWorker(t *testing.T) {
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprint("killed=", killed), func(t *testing.T) {
			everyPoolInBubble(t, executor.Config{}, false, func(t *testing.T, p pool) {
				var m meter
				charge := &action{Name: "charge", Limits: distgear.Limits{KeyRate: 0.2}, Do: m.work(0)}
				first := p.work("first", 2, charge)
				backlog := p.submit(charge, 20, 10)

				time.Sleep(time.Second)
				if killed {
					p.network.Cut("first")
					defer p.network.Heal("first")
				} else {
					must.OK(t, first.Leave(t.Context()))
				}
				p.work("second", 2, charge)
				p.finish(backlog)
				if most, _ := m.busiest(5 * time.Second); most > 10 {
					t.Errorf("%d starts in 5s", most)
				}
			})
		})
	}
}

func TestTaskLimits_AWaitingTaskCanBeCancelled(t *testing.T) {
	everyPoolInBubble(t, executor.Config{}, true, func(t *testing.T, p pool) {
		var m meter
		charge := &action{Name: "charge", Limits: distgear.Limits{Rate: 0.1}, Do: m.work(0)}
		p.work("worker", 1, charge)
		all := p.submit(charge, 3, 3)

		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		all[1].Cancel()
		if _, err := all[1].Wait(ctx); !errors.Is(err, distgear.ErrCancelled) {
			t.Errorf("the cancelled task ends with %v", err)
		}
		if took := p.finish(all[2:]); took > 10*time.Second || len(m.begun()) != 2 {
			t.Errorf("the next task took %s, and %v have begun", took, m.begun())
		}
	})
}

func TestTaskLimits_WithoutAHubOtherTasksGoOn(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		charge, other := &action{Name: "charge", Limits: distgear.Limits{Rate: 100}, Do: idle}, &action{Name: "other", Do: idle}
		n := pool{world: w}.work("worker", 1, charge, other)
		p := pool{world: &world{t: t, front: n}}
		p.finish(p.submit(charge, 1, 1))

		w.network.Cut("worker")
		waiting := p.submit(charge, 3, 1)
		if took := p.finish(p.submit(other, 1, 1)); took > 2*time.Second {
			t.Errorf("another action took %s", took)
		}
		w.network.Heal("worker")
		p.finish(waiting)
	})
}

// An executor that is not durable has an open command for each task that is set aside, and its link has bounded room.
func TestTaskLimits_BeyondTheRoomOfALinkTasksWaitInTheirSlots(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var m meter
		charge := &action{Name: "charge", Limits: distgear.Limits{Rate: 1}, Do: func(ctx context.Context, in string) (string, error) {
			return m.work(0)(ctx, in[:2])
		}}
		p, other := pool{world: w}, &action{Name: "other", Do: idle}
		p.work("worker", 1, charge, other)

		var backlog []*executor.Future[string]
		for i := range 22 {
			f, err := executor.Submit(t.Context(), executor.New(w.front, "tasks"), charge, strconv.Itoa(i)+strings.Repeat("x", 900<<10), executor.Key(strconv.Itoa(i)))
			must.OK(t, err)
			backlog = append(backlog, f)
		}

		time.Sleep(500 * time.Millisecond)
		if took := p.finish(p.submit(other, 1, 1)); took < time.Second {
			t.Errorf("the slot was free after %s", took)
		}
		p.finish(backlog)
		if most, _ := m.busiest(time.Second); most > 1 {
			t.Errorf("%d starts in a second", most)
		}
	})
}
