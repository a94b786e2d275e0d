package runs_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/journal"

	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// bills makes a plan of two steps for each customer, which have no names; the second one's input is
// computed from the result of the first. It returns who got what.
func bills(ctx context.Context, r *runs.Run, h *runs.Host, plan string, who []string) ([]string, error) {
	p := &runs.Plan{Name: plan, Rollback: true}
	if plan == "" {
		p.Name, p.Unnamed = fmt.Sprint(r.NextPlanNumber()), true
	}
	var posts []*runs.Step
	for _, w := range who {
		bill := &runs.Step{Kind: "bill", Undo: true, Timeout: time.Minute, Queue: time.Minute, Input: []byte(w)}
		post := &runs.Step{Kind: "post", Undo: true, Timeout: time.Minute, Queue: time.Minute, After: []int{len(p.Steps)}}
		post.AppendInput = func(b []byte) ([]byte, error) { return fmt.Appendf(b, "%s to %s", bill.Result, w), nil }
		p.Steps = append(p.Steps, bill, post)
		posts = append(posts, post)
	}
	runs.NameSteps(string(r.ID()), p.Name, p.Steps)
	if f := r.Do(ctx, h, p); f != nil {
		return nil, f.Err
	}
	var got []string
	for i, w := range who {
		got = append(got, w+" "+string(posts[i].Result))
	}
	return got, nil
}

// shuffled is in another order for each owner of a run.
func shuffled(h *runs.Host, all ...string) []string {
	var n uint64
	_, _ = fmt.Sscanf(string(h.Here.Node), "o%d", &n)
	r := rand.New(rand.NewPCG(n, 0))
	r.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	return all
}

func echo(_ *world, kind, _, _ string, in []byte, _ uint32) wire.Report {
	return wire.Report{Outcome: wire.OK, Over: true, Payload: []byte(kind + " " + string(in))}
}

// once checks that each step was done once.
func (w *world) once() {
	for k, n := range w.ran {
		if n != 1 {
			w.wrong("%s ran %d times", k, n)
		}
	}
}

// Each owner makes the plan in another order: each customer gets their own result all the same.
func TestDurable_D1_StepsInAnotherOrder(t *testing.T) {
	everywhere(t, func(w *world) {
		w.handler = func(ctx context.Context, r *runs.Run, h *runs.Host) ([]byte, error) {
			got, err := bills(ctx, r, h, "p", shuffled(h, "ann", "bob", "carl"))
			slices.Sort(got)
			return []byte(strings.Join(got, "|")), err
		}
		w.do = echo
	}, func(w *world) {
		w.wants(record.OK, "ann post bill ann to ann|bob post bill bob to bob|carl post bill carl to carl")
		w.once()
	})
}

// Goroutines that make plans without names, in another order each time, get their own results, and
// sleep for as long as they said.
func TestDurable_D1_PlansInAnotherOrder(t *testing.T) {
	everywhere(t, func(w *world) {
		began := time.Now()
		w.handler = func(ctx context.Context, r *runs.Run, h *runs.Host) ([]byte, error) {
			var mu sync.Mutex
			var wg sync.WaitGroup
			var all []string
			var errs []error
			for _, who := range shuffled(h, "ann", "bob") {
				wg.Go(func() {
					got, err := bills(ctx, r, h, "", []string{who})
					if err == nil {
						wait := time.Duration(who[0]-'a'+1) * 10 * time.Minute
						if err = r.Sleep(ctx, wait); err == nil && time.Since(began) < wait {
							w.wrong("%s slept %v", who, time.Since(began))
						}
					}
					mu.Lock()
					defer mu.Unlock()
					all, errs = append(all, got...), append(errs, err)
				})
			}
			wg.Wait()
			slices.Sort(all)
			return []byte(strings.Join(all, "|")), errors.Join(errs...)
		}
		w.do = echo
	}, func(w *world) {
		w.wants(record.OK, "ann post bill ann to ann|bob post bill bob to bob")
		w.once()
	})
}

// A run that another version cannot go on with is undone as its journal has it, once it is cancelled.
func TestDurable_D5_AnotherVersionCancels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, version := newWorld(t), 1
		w.handler = func(ctx context.Context, r *runs.Run, h *runs.Host) ([]byte, error) {
			steps := []string{"pay", "reserve", "ship"}
			if version == 2 {
				steps = []string{"pay", "pack"}
			}
			_, err := chain(ctx, r, h, "order", nil, steps...)
			return nil, err
		}
		w.do = func(w *world, _, step, _ string, _ []byte, _ uint32) wire.Report {
			if version == 1 && step == "reserve" {
				version = 2
				w.push(func() { w.takeOver(w.owner, true) })
			}
			return wire.Report{Outcome: wire.OK, Over: true, Payload: []byte("did " + step)}
		}
		w.play(nil)
		if w.gave == nil || w.gave.Reason != journal.Parked || !w.gave.OtherVersion {
			t.Errorf("gave %+v", w.gave)
		}
		w.cancel = true
		w.play(nil)
		w.wants(record.Cancelled, "")
		w.net("order", map[string]int{"pay": 0, "reserve": 0, "ship": 0, "pack": 0})
		w.close("")
	})
}

// The deadline that a handler gives a plan is the same instant for each owner.
func TestDurable_D5_DeadlineOfAPlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, began := newWorld(t), time.Now()
		var took time.Duration
		w.handler = func(ctx context.Context, r *runs.Run, h *runs.Host) ([]byte, error) {
			ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
			defer cancel()
			_, err := chain(ctx, r, h, "p", func(p *runs.Plan) { p.Steps[0].Retries = 1000 }, "a")
			if !errors.Is(err, fault.ErrSuspended) {
				took = time.Since(began)
			}
			return nil, err
		}
		w.do = func(w *world, _, _, _ string, _ []byte, try uint32) wire.Report {
			if try == 5 {
				w.push(func() { w.takeOver(w.owner, true) })
			}
			return fault.Report(fault.Marked(errors.New("not yet"), fault.Mark{Clean: true, After: time.Minute}))
		}
		w.play(nil)
		w.wants(record.RolledBack, "")
		if took.Round(time.Minute) != 10*time.Minute {
			t.Errorf("it took %v", took)
		}
		w.close("")
	})
}
