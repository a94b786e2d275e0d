package situations

import (
	"cmp"
	"context"
	"encoding/json"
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

// This file is about goroutines that make equal calls, and reach them in another order in a replay.

// inTurns runs n goroutines and waits for them. They start a millisecond apart, in the order of their numbers from first on.
func inTurns(n, first int, f func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			_ = work(context.Background(), time.Duration((i+n-first%n)%n)*time.Millisecond)
			f(i)
		})
	}
	wg.Wait()
}

// Each pass gives one goroutine its own number, so the passes together make all recorded calls.
func TestReplay_SwappedResultsRepeatNoStep(t *testing.T) {
	var numbers atomic.Int64
	next := &distgear.Action[string, int64]{Name: "next", Do: func(ctx context.Context, _ string) (int64, error) {
		return numbers.Add(1), work(ctx, time.Second)
	}}

	for name, draw := range map[string]func(context.Context, *distgear.Run) int64{
		"values": func(_ context.Context, r *distgear.Run) int64 { return r.Rand().Int64() },
		"steps": func(ctx context.Context, r *distgear.Run) int64 {
			number, _ := next.Run(ctx, r, distgear.Any(), "")
			return number
		},
	} {
		t.Run(name, func(t *testing.T) {
			var w world
			var calls atomic.Int64
			charge := w.action("charge")
			do := charge.Do
			charge.Do = func(ctx context.Context, in string) (string, error) {
				_ = work(ctx, time.Second)
				return do(ctx, in)
			}

			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				call := int(calls.Add(1)) - 1
				inTurns(3, 0, func(i int) {
					if call > 0 {
						i = (call + 3 - i) % 3
					}
					_, _ = charge.Run(ctx, r, distgear.Any(), fmt.Sprint(i, " ", draw(ctx, r)))
				})
				return "", testkit.ReceiveSignal(ctx, r, "go", nil)
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(time.Minute)
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "go"}))
				time.Sleep(time.Hour)
				must.Equal(t, "charges", len(w.effects), 3)
				if must.FindRun(t, n, f.ID()).State != record.OK { // by chance, one pass may have the recorded order
					wantParked(t, n, f.ID(), "another shape")
				}
			}, e, next, charge)
		})
	}
}

func TestFirst_EqualWaitsStayWithTheirRaces(t *testing.T) {
	for _, c := range []struct {
		name    string
		lengths []string
		wait    func(*distgear.Run) branch
		want    string
	}{
		{"signals", []string{"1s", "2s", "3s"}, func(r *distgear.Run) branch { return signalBranch(r, "abort") }, "[1 <nil> 1 <nil> 1 <nil>]"},
		{"a signal arrives", []string{"1s", "20s", "21s"}, func(r *distgear.Run) branch { return signalBranch(r, "abort") }, "[1 <nil> 0 <nil> 1 <nil>]"},
		{"a timer is over before the next begins", []string{"100us", "20s", "200us"}, func(r *distgear.Run) branch { return sleepBranch(r, 10*time.Second) }, "[1 <nil> 0 <nil> 1 <nil>]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var calls atomic.Int64
			e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
				winners := make([]string, len(c.lengths))
				inTurns(len(winners), int(calls.Add(1))-1, func(i int) {
					won, err := r.First(ctx, c.wait(r), stepBranch(r, c.lengths[i]))
					winners[i] = fmt.Sprint(won, err)
				})
				if got := fmt.Sprint(winners); got != c.want && ctx.Err() == nil {
					t.Errorf("call %d of the handler has the winners %s, want %s", calls.Load(), got, c.want)
				}
				for i := 0; i < 3 && err == nil; i++ {
					err = r.Sleep(ctx, time.Hour)
				}
				return "", err
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(5 * time.Second)
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "abort"}))
				time.Sleep(3*time.Hour + time.Minute)
				wantState(t, n, f.ID(), record.OK)
			}, e, slow)
		})
	}
}

func TestReplay_AnInputFunctionAsksForTheTime(t *testing.T) {
	for _, name := range []string{"", "named"} {
		t.Run(name, func(t *testing.T) {
			var w world
			charge := w.action("charge")
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				p := distgear.Plan{Name: name}
				first := slow.Step(&p, distgear.Any(), "1s")
				charge.StepFunc(&p, distgear.Any(), func() (string, error) { return r.Now().String(), nil }, first)
				if err := r.Do(ctx, &p); err != nil {
					return "", err
				}
				return "", r.Sleep(ctx, time.Hour)
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(time.Hour + time.Minute)
				wantState(t, n, f.ID(), record.OK)
				must.Equal(t, "charges", len(w.effects), 1)
			}, e, slow, charge)
		})
	}
}

// countedInput counts how often it is decoded.
type countedInput struct{ N int }

var inputsDecoded atomic.Int64

func (in *countedInput) UnmarshalJSON(b []byte) error {
	inputsDecoded.Add(1)
	type plain countedInput
	return json.Unmarshal(b, (*plain)(in))
}

func (in countedInput) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `{"N":%d}`, in.N), nil }

func TestReplay_AGoroutineIsNotComparedWithAllOthers(t *testing.T) {
	const goroutines = 100
	var calls, steps atomic.Int64
	step := &distgear.Action[countedInput, int]{Name: "step", Do: func(ctx context.Context, _ countedInput) (int, error) {
		steps.Add(1)
		return 0, work(ctx, time.Second)
	}}
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		inTurns(goroutines, int(calls.Add(1)-1)*goroutines/2, func(i int) { _, _ = step.Run(ctx, r, distgear.Any(), countedInput{i}) })
		return "done", r.Sleep(ctx, time.Hour)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		inputsDecoded.Store(0)
		wantResult(t, must.Raise(t, n, e, ""), "done")
		must.Equal(t, "steps", steps.Load(), goroutines)
		if got := inputsDecoded.Load(); got > 10*goroutines {
			t.Errorf("%d inputs were decoded", got)
		}
	}, e, step)
}

func TestReplay_ItsPausesAreBounded(t *testing.T) {
	const each = 100
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		began := time.Now()
		inTurns(2, 0, func(i int) {
			for range each {
				_ = testkit.ReceiveSignal(ctx, r, strconv.Itoa(i), nil)
			}
		})
		return strconv.FormatBool(time.Since(began) < time.Second), r.Sleep(ctx, time.Minute)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		for i := range 2 * each {
			time.Sleep(100 * time.Millisecond)
			must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: strconv.Itoa(i % 2)}))
		}
		wantResult(t, f, "true")
	}, e)
}

func TestFirst_InALoopOverAMap(t *testing.T) {
	for name, wait := range map[string]func(*distgear.Run) branch{
		"timers":  func(r *distgear.Run) branch { return sleepBranch(r, 10*time.Second) },
		"signals": func(r *distgear.Run) branch { return signalBranch(r, "abort") },
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int64
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				lengths, first := []string{"1s", "20s", "2s"}, int(calls.Add(1))-1
				winners := make([]string, len(lengths))
				for i := range lengths {
					i = (first + i) % len(lengths)
					won, err := r.First(ctx, wait(r), stepBranch(r, lengths[i]))
					winners[i] = fmt.Sprint(won, err)
				}
				return fmt.Sprint(winners), r.Sleep(ctx, time.Hour)
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(5 * time.Second)
				must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "abort"}))
				time.Sleep(2 * time.Hour)
				wantState(t, n, f.ID(), record.OK)
				wantResult(t, f, "[1 <nil> 0 <nil> 1 <nil>]")
			}, e, slow)
		})
	}
}

// register returns two actions that write and read one variable.
func register() (write, read *distgear.Action[string, string]) {
	var value atomic.Value
	write = &distgear.Action[string, string]{Name: "write", Do: func(ctx context.Context, in string) (string, error) {
		d, _ := time.ParseDuration(in)
		err := work(ctx, d)
		value.Store(in)
		return "", err
	}}
	read = &distgear.Action[string, string]{Name: "read", Do: func(context.Context, string) (string, error) { return fmt.Sprint(value.Load()), nil }}
	return write, read
}

// Each turn or goroutine writes its key and reads it back, with a step that is the same for all.
func TestReplay_AnEqualStepDoesNotGetTheResultOfAnotherTurn(t *testing.T) {
	keys := []string{"100ms", "200ms", "300ms"}
	for name, c := range map[string]struct {
		turns func(call int, turn func(i int))
		state record.RunState
	}{
		"a map": {state: record.OK, turns: func(call int, turn func(int)) {
			for i := range keys {
				turn((call + i) % len(keys))
			}
		}},
		"a map whose order does not recur": {state: record.Parked, turns: func(call int, turn func(int)) {
			for i := range keys {
				turn((min(call, 1) + i) % len(keys))
			}
		}},
		"goroutines": {state: record.OK, turns: func(call int, turn func(int)) { inTurns(len(keys), call, turn) }},
		"a slow goroutine": {state: record.OK, turns: func(call int, turn func(int)) {
			inTurns(len(keys), 0, func(i int) {
				if call == 1 && i == 0 {
					_ = work(context.Background(), time.Second)
				}
				turn(i)
			})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int64
			write, read := register()
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				got := make([]string, len(keys))
				c.turns(int(calls.Add(1))-1, func(i int) {
					if _, err := write.Run(ctx, r, distgear.Any(), keys[i]); err == nil {
						got[i], _ = read.Run(ctx, r, distgear.Any(), "")
					}
				})
				return fmt.Sprint(got), r.Sleep(ctx, time.Hour)
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(2 * time.Hour)
				if wantState(t, n, f.ID(), c.state); c.state == record.OK && !t.Failed() {
					wantResult(t, f, fmt.Sprint(keys))
				}
			}, e, write, read)
		})
	}
}

// Each round asks about the same keys in another order, and gets other results.
func TestReplay_ALoopPollsTheKeysOfAMap(t *testing.T) {
	var calls, polls atomic.Int64
	poll := &distgear.Action[int, int64]{Name: "poll", Do: func(context.Context, int) (int64, error) { return polls.Add(1), nil }}
	e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
		first, sum := int(calls.Add(1)), int64(0)
		for round := 0; round < 3 && err == nil; round++ {
			for key := range 4 {
				answer, _ := poll.Run(ctx, r, distgear.Any(), (first+key)%4)
				sum += answer
			}
			err = r.Sleep(ctx, time.Hour)
		}
		return fmt.Sprint(sum), err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, e, ""), "78")
		must.Equal(t, "calls of the handler", calls.Load(), 4)
	}, e, poll)
}

// Each turn writes its key and reads it back. The node leaves during a step, and the next calls of the handler begin with
// other keys. The recorded order comes last, if at all.
func TestReplay_ATurnThatIsNewGetsNoRecordOfAnother(t *testing.T) {
	for name, c := range map[string]struct {
		leavesAt string   // the number of the read or write that is under way
		orders   []string // of the handler's calls; the last one repeats
		parks    bool
	}{
		"one finished turn":    {"write 2", []string{"abcd", "acbd", "bcad"}, true},
		"equal results":        {"write 3", []string{"abcd", "abdc", "cdab", "abcd"}, false},
		"a read is under way":  {"read 2", []string{"abcd", "bacd", "abcd"}, false},
		"a new read, and late": {"write 3", []string{"abcd", "cabd", "abcd"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				var calls, writes, reads atomic.Int64
				var last, wrong atomic.Value
				reached := make(chan struct{})
				pause := func(step string, count *atomic.Int64) {
					if fmt.Sprint(step, " ", count.Add(1)) == c.leavesAt {
						close(reached)
						time.Sleep(time.Second)
					}
				}
				valueOf := func(key any) string { return fmt.Sprint(key == "a" || key == "b" && c.leavesAt == "write 3") }
				write := &distgear.Action[string, string]{Name: "write", Do: func(_ context.Context, key string) (string, error) {
					pause("write", &writes)
					last.Store(key)
					return "", nil
				}}
				read := &distgear.Action[string, string]{Name: "read", Do: func(context.Context, string) (string, error) {
					pause("read", &reads)
					return valueOf(last.Load()), nil
				}}
				e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
					for key := range strings.SplitSeq(c.orders[min(int(calls.Add(1)), len(c.orders))-1], "") {
						if _, err := write.Run(ctx, r, distgear.Any(), key); err != nil {
							return "", err
						}
						got, err := read.Run(ctx, r, distgear.Any(), "")
						if err != nil {
							return "", err
						}
						if got != valueOf(key) && (c.parks || int(calls.Load()) >= len(c.orders) || writes.Load() > 3 || reads.Load() > 2) {
							wrong.Store(key)
						}
					}
					return "", nil
				})

				nodes := network.New(geartest.Nodes{Count: 1})
				worker, first := nodes.Here(), nodes.Node(nodes.Name(0))
				must.OK(t, worker.Handle(write, read))
				must.OK(t, first.Handle(e))
				nodes.Settle()
				f := must.Raise(t, first, e, "")
				<-reached
				must.OK(t, first.Leave(t.Context()))
				must.OK(t, worker.Handle(e))
				time.Sleep(time.Minute)

				must.Equal(t, "the key with a wrong value", wrong.Load(), nil)
				if c.parks {
					wantParked(t, worker, f.ID(), "slices.Sorted")
					return
				}
				wantState(t, worker, f.ID(), record.OK)
				must.Equal(t, "calls of the handler", calls.Load(), int64(len(c.orders)))
			})
		})
	}
}

// The turns have several steps and share none, so the run resumes at each place of the second loop.
func TestReplay_TwoLoopsOverAMapResumeHalfway(t *testing.T) {
	var w world
	reserve, charge, ship := w.action("reserve"), w.action("charge"), w.action("ship")
	e := flow(func(ctx context.Context, r *distgear.Run) (_ string, err error) {
		keys := map[string]bool{}
		for i := range 12 {
			keys[strconv.Itoa(i)] = true
		}
		for key := range keys {
			err = cmp.Or(err, lastOf(reserve.Run(ctx, r, distgear.Any(), "reserve "+key)))
		}
		for key := range keys {
			err = cmp.Or(err, lastOf(charge.Run(ctx, r, distgear.Any(), "charge "+key)), r.Sleep(ctx, time.Hour), lastOf(ship.Run(ctx, r, distgear.Any(), "ship "+key)))
			if err != nil {
				break
			}
		}
		return "", err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(24 * time.Hour)
		wantState(t, n, f.ID(), record.OK)
		must.Equal(t, "effects", len(w.list()), 36)
	}, e, reserve, charge, ship)
}

// The step before each key is the same for all keys.
func TestReplay_TwoTurnsDoNotSwapTheirFirstSteps(t *testing.T) {
	var calls, numbers atomic.Int64
	next := &distgear.Action[string, int64]{Name: "next", Do: func(context.Context, string) (int64, error) { return numbers.Add(1), nil }}
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		got, first := make([]int64, 2), int(calls.Add(1))-1
		for i := range got {
			key := (first + i) % 2
			got[key], _ = next.Run(ctx, r, distgear.Any(), "")
			_, _ = slow.Run(ctx, r, distgear.Any(), fmt.Sprint(key+1, "ms"))
		}
		return fmt.Sprint(got), r.Sleep(ctx, time.Hour)
	})
	inBubble(t, func(t *testing.T, n *distgear.Node) { wantResult(t, must.Raise(t, n, e, ""), "[1 2]") }, e, next, slow)
}

// Two goroutines wait for one signal, and tell the caller which of them has taken it.
func TestReplay_GoroutinesDoNotSwapMessagesThatHaveReplies(t *testing.T) {
	for name, c := range map[string]struct {
		first   func(call int) int
		replies bool
		want    string
		parks   bool
	}{
		"the order recurs":         {func(call int) int { return call }, true, "[0 1]", false},
		"the order does not recur": {func(call int) int { return min(call, 1) }, true, "[1 0]", true},
		"in races":                 {func(call int) int { return min(call, 1) }, true, "[1 0]", true},
		"a status":                 {func(call int) int { return min(call, 1) }, false, "[1 0]", false},
	} {
		t.Run(name, func(t *testing.T) {
			var calls atomic.Int64
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				jobs := make([]int, 2)
				inTurns(len(jobs), c.first(int(calls.Add(1))-1), func(i int) {
					take := func(ctx context.Context) error {
						m, err := r.Receive(ctx, "job")
						if err == nil && m.Decode(&jobs[i]) == nil && c.replies {
							err = m.Reply(i)
						}
						return err
					}
					if name == "in races" {
						_, _ = r.First(ctx, take, signalBranch(r, "stop"))
					} else {
						_ = take(ctx)
					}
				})
				_ = r.SetStatus(fmt.Sprint(jobs))
				return fmt.Sprint(jobs), cmp.Or(r.Sleep(ctx, time.Hour), r.Sleep(ctx, time.Hour))
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				time.Sleep(10 * time.Millisecond)
				for job := range 2 {
					must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "job", Value: job}))
				}
				time.Sleep(90 * time.Minute)
				if c.parks {
					wantParked(t, n, f.ID(), "receive it in one goroutine")
					must.OK(t, n.AdoptRun(t.Context(), f.ID()))
				}
				if !c.replies {
					must.Equal(t, "the status", string(must.FindRun(t, n, f.ID()).Status), strconv.Quote(c.want))
				}
				time.Sleep(2 * time.Hour)
				if wantState(t, n, f.ID(), record.OK); !t.Failed() {
					wantResult(t, f, c.want)
				}
			}, e)
		})
	}
}
