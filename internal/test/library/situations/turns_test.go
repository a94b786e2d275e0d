package situations

import (
	"cmp"
	"context"
	"fmt"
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

// This file is about the turns of a loop over a map, and the places of calls that have none in the journal.

// Each turn writes its key and reads it back. The node leaves during the last recorded write, and the recorded order does
// not recur.
func TestReplay_NoTurnActsOnTheReadOfAnother(t *testing.T) {
	for name, c := range map[string]struct {
		writes               int64
		orders               []string // of the handler's calls; the last one repeats
		beside, race, shares bool
	}{
		"beside a goroutine":            {writes: 2, orders: []string{"abcd", "acbd", "bcad"}, beside: true},
		"two turns beside a goroutine":  {writes: 3, orders: []string{"abcd", "bacd"}, beside: true},
		"in races":                      {writes: 2, orders: []string{"abcd", "acbd", "bcad"}, race: true},
		"two turns in races":            {writes: 3, orders: []string{"abcd", "bacd"}, race: true},
		"one action":                    {writes: 2, orders: []string{"abcd", "acbd", "bcad"}, shares: true},
		"one action beside a goroutine": {writes: 2, orders: []string{"abcd", "acbd", "bcad"}, beside: true, shares: true},
		"one action in races":           {writes: 2, orders: []string{"abcd", "acbd", "bcad"}, race: true, shares: true},
		"two turns with one action":     {writes: 3, orders: []string{"abcd", "abdc", "acbd"}, shares: true},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				var calls, writes atomic.Int64
				var last, wrong atomic.Value
				reached := make(chan struct{})
				write := &distgear.Action[string, string]{Name: "write", Do: func(_ context.Context, in string) (string, error) {
					if time.Sleep(100 * time.Millisecond); in == "" {
						return fmt.Sprint(last.Load()), nil
					}
					if writes.Add(1) == c.writes {
						close(reached)
						time.Sleep(time.Second)
					}
					last.Store(in)
					return "", nil
				}}
				read := &distgear.Action[string, string]{Name: "read", Do: write.Do}
				use := &distgear.Action[string, string]{Name: "use", Do: func(_ context.Context, in string) (string, error) {
					wrong.Store(in)
					return "", nil
				}}
				reader := read
				if c.shares {
					reader = write
				}

				e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
					var wg sync.WaitGroup
					defer wg.Wait()
					if c.beside {
						wg.Go(func() {
							for i := range 4 {
								_, _ = slow.Run(ctx, r, distgear.Any(), fmt.Sprint(70+i, "ms"))
							}
						})
					}

					var mixed []string
					for key := range strings.SplitSeq(c.orders[min(int(calls.Add(1)), len(c.orders))-1], "") {
						writeKey := func(ctx context.Context) error { return lastOf(write.Run(ctx, r, distgear.Any(), key)) }
						if c.race {
							_, err = r.First(ctx, writeKey, sleepBranch(r, time.Hour))
						} else {
							err = writeKey(ctx)
						}
						got, readErr := reader.Run(ctx, r, distgear.Any(), "")
						if err = cmp.Or(err, readErr); err != nil {
							return "", err
						}
						if got != key {
							mixed = append(mixed, key+" has read "+got)
						}
						if mixed != nil && (c.writes == 2 || c.shares || key == "d") {
							_, _ = use.Run(ctx, r, distgear.Any(), fmt.Sprint(mixed))
						}
					}
					return "", nil
				})

				nodes := network.New(geartest.Nodes{Count: 1})
				worker, first := nodes.Here(), nodes.Node(nodes.Name(0))
				must.OK(t, worker.Handle(write, read, use, slow))
				must.OK(t, first.Handle(e))
				nodes.Settle()
				f := must.Raise(t, first, e, "")
				<-reached
				must.OK(t, first.Leave(t.Context()))
				must.OK(t, worker.Handle(e))
				time.Sleep(2 * time.Minute)

				must.Equal(t, "the wrong results in a step", wrong.Load(), nil)
				wantParked(t, worker, f.ID(), "another shape")
			})
		})
	}
}

// Each turn draws a number with the action that also gets its key. Two turns are recorded, and their order does not recur.
func TestReplay_NoTurnGetsTheNumberOfAnother(t *testing.T) {
	for _, goroutines := range []bool{false, true} {
		t.Run(fmt.Sprint("goroutines=", goroutines), func(t *testing.T) {
			var w world
			var calls, numbers atomic.Int64
			use := w.action("use")
			draw := &distgear.Action[string, string]{Name: "draw", Do: func(_ context.Context, key string) (string, error) {
				if key != "" {
					return "", nil
				}
				return fmt.Sprint(numbers.Add(1)), nil
			}}

			e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
				turn := func(key string) error {
					number, err := draw.Run(ctx, r, distgear.Any(), "")
					if err = cmp.Or(err, lastOf(draw.Run(ctx, r, distgear.Any(), key)), r.Sleep(ctx, time.Hour)); err != nil {
						return err
					}
					return lastOf(use.Run(ctx, r, distgear.Any(), key+number))
				}

				order := "abcd"
				if call := calls.Add(1); call > 2 {
					order = []string{"adcb", "bdac", "cdab", "bcad"}[call%4]
				}
				for key := range strings.SplitSeq(order, "") {
					if goroutines {
						inTurns(1, 0, func(int) { err = turn(key) })
					} else {
						err = turn(key)
					}
					if err != nil {
						return "", err
					}
				}
				return "", nil
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(24 * time.Hour)
				wantParked(t, n, f.ID(), "another shape")
				w.want(t, "use a1")
			}, e, draw, use)
		})
	}
}

// The turns share no step, so the run resumes after each of them.
func TestReplay_LoopsWithDistinctStepsResume(t *testing.T) {
	for name, c := range map[string]struct {
		keys, goroutines int
		second           string // the action of each turn's second step
	}{
		"one action":                    {12, 1, "charge"},
		"one action and few keys":       {4, 1, "charge"},
		"beside a goroutine":            {12, 2, "ship"},
		"one action beside a goroutine": {12, 2, "charge"},
	} {
		t.Run(name, func(t *testing.T) {
			var w world
			actions := map[string]*distgear.Action[string, string]{"charge": w.action("charge"), "ship": w.action("ship")}
			e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
				keys := map[string]bool{}
				for i := range c.keys {
					keys[strconv.Itoa(i)] = true
				}
				inTurns(c.goroutines, 0, func(i int) {
					if i > 0 {
						_, _ = slow.Run(ctx, r, distgear.Any(), "1s")
						_ = r.Sleep(ctx, 150*time.Minute)
						_, _ = slow.Run(ctx, r, distgear.Any(), "2s")
						return
					}
					for key := range keys {
						err = cmp.Or(lastOf(actions["charge"].Run(ctx, r, distgear.Any(), key)),
							lastOf(actions[c.second].Run(ctx, r, distgear.Any(), "fee "+key)), r.Sleep(ctx, time.Hour))
						if err != nil {
							return
						}
					}
				})
				return "", err
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(24 * time.Hour)
				wantState(t, n, f.ID(), record.OK)
				must.Equal(t, "effects", len(w.list()), 2*c.keys)
			}, e, actions["charge"], actions["ship"], slow)
		})
	}
}

func TestAdoption_ALaterReleaseCannotMoveACallAnywhere(t *testing.T) {
	for name, c := range map[string]struct {
		adopted, later string
		inGoroutine    bool
	}{
		"a time after swapped steps":  {"charge:b charge:a now charge:x", "charge:b charge:a charge:x now", false},
		"a time in a goroutine":       {"charge:a charge:b now charge:x", "charge:a charge:b charge:x now", true},
		"an earlier time":             {"charge:a charge:b now charge:x", "now charge:a charge:b charge:x", true},
		"nothing after swapped steps": {"charge:b charge:a now charge:x", "", false},
		"nothing in a goroutine":      {"charge:a charge:b now charge:x", "", true},
	} {
		t.Run(name, func(t *testing.T) {
			var w world
			var words atomic.Value
			inner, charge := script(&w, &words)
			e := flow(func(ctx context.Context, r *distgear.Run) (drawn string, err error) {
				if c.inGoroutine {
					inTurns(1, 0, func(int) { drawn, err = inner.On(ctx, r, "") })
				} else {
					drawn, err = inner.On(ctx, r, "")
				}
				for _, name := range []string{"go", "more"} {
					if err == nil {
						err = testkit.ReceiveSignal(ctx, r, name, nil)
					}
				}
				return drawn, err
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				words.Store("charge:a charge:b now charge:c")
				f := must.Raise(t, n, e, "")
				deploy := func(script, signal string) {
					time.Sleep(time.Hour)
					words.Store(script)
					must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: signal}))
					time.Sleep(time.Minute)
				}
				deploy(c.adopted, "go")
				must.OK(t, n.AdoptRun(t.Context(), f.ID()))

				if deploy(cmp.Or(c.later, c.adopted), "more"); c.later != "" {
					wantParked(t, n, f.ID(), "a call has moved")
					must.OK(t, n.AdoptRun(t.Context(), f.ID()))
					time.Sleep(time.Minute)
				}
				wantState(t, n, f.ID(), record.OK)
			}, e, charge)
		})
	}
}
