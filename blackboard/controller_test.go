package blackboard

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// TestController_SuccessorGoesOnWithinAMessage abandons a controller between two of its batches.
func TestController_SuccessorGoesOnWithinAMessage(t *testing.T) {
	b, ctx := alone(t), t.Context()
	post(t, b, inputs, numbers(250)...)
	cfg := Config{Sources: []Source{echo()}, MaxSteps: 1}

	old := newController(b, &cfg)
	check(t, old.takeOver(ctx))
	messages, err := b.inbox.First(ctx, 1)
	check(t, err)
	check(t, old.handleMessage(ctx, messages[0]))
	if seq := snapshot(t, b).Status.Seq; seq == 0 || seq > 250 {
		t.Fatalf("the test needs a message that is handled in part, and %d records are stored", seq)
	}

	s := run(t, b, cfg)
	if s.Hypotheses != 251 || s.Offers != 249 || len(records(t, b, Posted)) != 251 || len(records(t, b, Offered)) != 250 {
		t.Errorf("%+v", s)
	}
	if err := old.commit(ctx); !errors.Is(err, errDeposed) {
		t.Errorf("the old controller commits: %v", err)
	}
}

// controlByHand returns a controller with a worker that never takes a job, and a function that runs
// one round of it. The inbox must have a message then.
func controlByHand(t *testing.T, b *Board, s Source) (c *controller, round func()) {
	c = newController(b, &Config{Sources: []Source{s}})
	check(t, c.takeOver(t.Context()))
	c.workers["idle"] = &workerState{worker: worker{ID: "idle", Slots: 2, Sources: []string{s.Name}}}

	return c, func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second) // of synctest: it ends the wait for the next message
		defer cancel()
		if err := c.round(ctx); !errors.Is(err, context.DeadlineExceeded) {
			check(t, err)
		}
	}
}

func TestController_KeepsTheLaterOfTwoOffersThatComeBack(t *testing.T) {
	for _, order := range [][]int{{0, 1}, {1, 0}} {
		synctest.Test(t, func(t *testing.T) {
			b, s := alone(t), echo()
			s.On = inputs.On(Changed)
			_, round := controlByHand(t, b, s)

			id := post(t, b, inputs, number{})[0]
			for _, key := range []string{"earlier", "later"} {
				update(t, b, func(tx *Tx) { inputs.Change(tx, number{ID: id, Value: 1, Key: key}) })
				round()
			}

			jobs, err := b.mail.TryTakeExactly(t.Context(), 2)
			check(t, err)
			for _, i := range order {
				check(t, b.report(t.Context(), &jobs[i], Interrupted, ""))
			}
			round()

			if agenda := snapshot(t, b).Agenda; len(agenda) != 1 || agenda[0].Event.Key != "later" {
				t.Errorf("they come back in the order %v, and leave %+v", order, agenda)
			}
		})
	}
}

// TestController_RetractionsDoNotHoldOffersUp has a sensor that replaces its reading before each round.
func TestController_RetractionsDoNotHoldOffersUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := alone(t)
		c, round := controlByHand(t, b, echo())

		post(t, b, inputs, numbers(1)...)
		reading := post(t, b, knobs, number{})[0]
		update(t, b, func(tx *Tx) { tx.Retract(reading); knobs.Post(tx, number{}) })
		round()

		if c.Running != 1 {
			t.Errorf("%+v", c.Status)
		}
	})
}

func TestController_StepAfterPauseIsNotUsedUpByAnEarlierOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, b := t.Context(), alone(t)
		c, round := controlByHand(t, b, echo())
		post(t, b, inputs, numbers(3)...)
		check(t, b.Step(ctx))
		round()

		first, err := b.mail.Take(ctx)
		check(t, errors.Join(err, b.Pause(ctx), b.Step(ctx)))
		check(t, b.report(ctx, &first, Failed, "on purpose"))
		if round(); c.Running != 1 {
			t.Errorf("%+v", c.Status)
		}
	})
}

func TestController_TimeEndsAmidMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := alone(t)
		c, round := controlByHand(t, b, echo())
		c.cfg.MaxTime = time.Minute
		post(t, b, inputs, numbers(1)...)
		round()

		time.Sleep(time.Minute)
		for range inboxPage {
			post(t, b, knobs, number{})
		}
		if round(); !c.Stopped || c.Reason != reasonTime {
			t.Errorf("%+v", c.Status)
		}
	})
}

func TestRun_LeavesNoMutexesBehind(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		mutexes := func() (count int) {
			for _, err := range shared.Objects(t.Context(), b.node, b.objectName(presencePart)) {
				check(t, err)
				count++
			}
			return count
		}

		for _, board := range []*Board{b, other, other, b} {
			post(t, board, inputs, numbers(1)...)
			run(t, board, configOf(echo()))
		}
		stop := serve(t, b, configOf(echo()))
		testkit.Eventually(t, "only the present worker has a mutex", func() bool { return mutexes() == 1 })
		stop()

		check(t, b.Destroy(t.Context()))
		testkit.Eventually(t, "no worker has a mutex", func() bool { return mutexes() == 0 })
	})
}

// TestController_LargestStepsFit has the most bytes in the controller's own transactions.
func TestController_LargestStepsFit(t *testing.T) {
	const texts = Level[string]("text")
	b := New(testcluster.New(t, geartest.Nodes{Count: 1}).Here(), "test") // alone, transactions have no limit
	var sources []Source
	for i := range maxSources {
		sources = append(sources, Source{Name: fmt.Sprint(i, strings.Repeat("<", 120)), On: inputs.On(Posted), Rate: func(*Tx, Event) (float64, error) { return 0, nil }})
	}

	root := post(t, b, inputs, number{Key: strings.Repeat("<", maxHypothesisKey)})
	for range 2 {
		post(t, b, texts, slices.Repeat([]Hypothesis[string]{{Value: strings.Repeat("x", 16_200), Support: root}}, underminePage)...)
	}
	post(t, b, outputs, slices.Repeat([]number{{Key: "a key of the usual length", Place: Point(1, 2)}}, maxStepChanges)...)

	cfg := Config{Sources: sources, TraceLength: 1}
	run(t, b, cfg)
	update(t, b, func(tx *Tx) { tx.Retract(root[0]) })
	if s := run(t, b, cfg); s.Offers != 0 || len(find(t, b, texts, SupportedBy(root[0]))) != 0 {
		t.Errorf("%+v", s)
	}
}

// TestStep_WorkDoesNotGrow counts ratings and allocations, which a busy machine does not change.
func TestStep_WorkDoesNotGrow(t *testing.T) {
	measure := func(size int) (ratings int64, allocations uint64) {
		var calls atomic.Int64
		b, s := alone(t), echo()
		s.Rate = func(tx *Tx, e Event) (float64, error) {
			calls.Add(1)
			near, err := knobs.Find(tx, Overlapping(e.Place))
			_, _, _ = outputs.Best(tx, WithKey(e.Key))
			return float64(len(near)), err
		}
		s = after(s, func(_ context.Context, tx *Tx, _ Event) error { _, _, err := inputs.Best(tx); return err })

		hs := numbers(size)
		for i := range hs {
			hs[i].Key, hs[i].Place = fmt.Sprint(i), Span(float64(2*i), float64(2*i+1))
		}
		for some := range slices.Chunk(hs, 300) {
			post(t, b, inputs, some...)
		}
		serve(t, b, configOf(s))

		var before, after runtime.MemStats
		for i := range 20 {
			if i == 2 { // the first steps make indexes
				runtime.ReadMemStats(&before)
				calls.Store(0)
			}
			post(t, b, knobs, number{Place: Point(float64(2 * i))})
			if s := wait(t, b); s.Steps != i+1 {
				t.Fatalf("%+v", s)
			}
		}
		runtime.ReadMemStats(&after)
		return calls.Load(), after.Mallocs - before.Mallocs
	}

	fewRatings, few := measure(20)
	manyRatings, many := measure(600)
	t.Logf("ratings: %d and %d; allocations: %d and %d", fewRatings, manyRatings, few, many)
	if manyRatings != fewRatings || many > few*3/2 {
		t.Error("a board that is 30 times as large takes more work")
	}
}

// relay is a scenario: each part sends batons, one after another. Each hop of a baton is a step that
// also adds to a shared sum, so steps collide, and one that counts twice or never shows.
func relay() geartest.Scenario {
	const hops = 4
	hop := Source{
		Name: "hop", On: inputs.On(Posted),
		Obsolete: func(tx *Tx, e Event) (bool, error) {
			h, _, err := inputs.Get(tx, e.ID)
			return h.Value == hops, err
		},
		Act: func(_ context.Context, tx *Tx, e Event) error {
			h, _, _ := inputs.Get(tx, e.ID)
			inputs.Post(tx, number{Value: h.Value + 1, Key: h.Key, Support: []ID{h.ID}})

			sum, _, err := knobs.Best(tx)
			sum.Value++
			knobs.Change(tx, sum)
			return err
		},
	}
	cfg := Config{Sources: []Source{hop}, TraceLength: 100}

	return geartest.Scenario{
		Name: "relay",
		Setup: func(ctx context.Context, n *distgear.Node) error {
			return New(n, "relay").Update(ctx, func(tx *Tx) error { knobs.Post(tx, number{}); return nil })
		},

		Run: func(ctx context.Context, p *geartest.Part) (err error) {
			b := New(p.Node, "relay")
			ctx, stop := context.WithCancelCause(ctx)
			var serving sync.WaitGroup
			serving.Go(func() { stop(b.Serve(ctx, cfg)) })
			defer serving.Wait()
			defer stop(nil)

			for i := 0; (i == 0 || p.Going()) && (err == nil || errors.Is(err, shared.ErrSessionLost)); i++ {
				err = b.Update(ctx, func(tx *Tx) error { inputs.Post(tx, number{Key: fmt.Sprint(p.Index, "-", i)}); return nil })
				if err == nil {
					_, err = b.Wait(ctx)
				}
			}
			if errors.Is(err, shared.ErrSessionLost) {
				return nil
			}
			return err
		},

		Verify: func(ctx context.Context, t testing.TB, n *distgear.Node) {
			b := New(n, "relay")
			s, err := b.Run(ctx, cfg)
			check(t, err)

			batons := map[string][]int{}
			entries, err := b.hypotheses.List(ctx, space.Eq("Level", string(inputs))) // more than a transaction may read
			check(t, err)
			for _, e := range entries {
				h, err := decodeHypothesis[int](&e.Value.Hypothesis)
				check(t, err)
				batons[h.Key] = append(batons[h.Key], h.Value)
			}
			for key, values := range batons {
				if slices.Sort(values); !slices.Equal(values, []int{0, 1, 2, 3, 4}) {
					t.Errorf("baton %s has the hops %v", key, values)
				}
			}
			if sum := find(t, b, knobs)[0].Value; sum == 0 || sum != hops*len(batons) || s.Steps != sum || s.Offers != 0 || s.Hypotheses != 1+(hops+1)*len(batons) {
				t.Errorf("%d batons have the sum %d: %+v", len(batons), sum, s)
			}

			// One step after another, in the order of the trace, gives the same.
			debugger, err := distgear.Join(ctx, distgear.Config{})
			check(t, err)
			defer debugger.Leave(ctx)
			to := New(debugger, "copy")
			check(t, b.Replay(ctx, to, 0, hop))
			if !sameJSON(levelsOf(t, to), levelsOf(t, b)) {
				t.Error("the replay has other hypotheses")
			}
			t.Logf("%+v", s)
		},
	}
}

var soak = flag.Bool("soak", false, "inject more faults, and failovers between three hubs too")

func TestBoard_SurvivesFaults(t *testing.T) {
	t.Parallel()
	for placement, modes := range map[geartest.Placement][]geartest.Mode{
		geartest.OnOneNode:   {geartest.Calm},
		geartest.OnNodes:     {geartest.Cuts, geartest.Isolations, geartest.Absences},
		geartest.InProcesses: {geartest.Restarts},
	} {
		if *soak && placement == geartest.OnNodes {
			modes = append(modes, geartest.Failovers)
		}
		for _, mode := range modes {
			t.Run(string(mode), func(t *testing.T) {
				t.Parallel()
				m := geartest.Matrix{Placements: []geartest.Placement{placement}, Modes: []geartest.Mode{mode}, Role: "relay", Faults: 1, Every: 300 * time.Millisecond}
				if *soak {
					m.Faults = 8
				}
				geartest.RunScenarios(t, m, relay)
			})
		}
	}
}

// victim is a process that controls a board, and hangs in its first action.
func victim(ctx context.Context, _ []string) error {
	n, err := distgear.Join(ctx, distgear.Config{})
	if err != nil {
		return err
	}

	return New(n, "test").Serve(ctx, configOf(after(echo(), func(ctx context.Context, _ *Tx, _ Event) error {
		geartest.Ready()
		<-ctx.Done()
		return nil
	})))
}

func TestBoard_SurvivesItsController(t *testing.T) {
	testkit.Long(t, "it waits for leases to expire")
	t.Parallel()
	c := testcluster.NewWithTTL(t, testkit.ShortTTL, geartest.Nodes{Count: 1})
	b := New(c.Here(), "test")
	post(t, b, inputs, numbers(3)...)

	p := geartest.Start(t, geartest.Child{Role: "victim", Env: []string{"DISTGEAR_NAME=victim", "DISTGEAR_TTL=" + testkit.ShortTTL.String(), "DISTGEAR_HUB=" + c.Here().HubURL()}})
	if s := snapshot(t, b); s.Status.Controller != "victim" || s.Agenda[0].Node != "victim" {
		t.Errorf("%+v", s)
	}
	p.Kill()

	s := run(t, b, configOf(echo()))
	if values := outputValues(t, b); s.Steps != 3 || !slices.Equal(slices.Sorted(slices.Values(values)), []int{1, 2, 3}) || len(records(t, b, Lost)) == 0 {
		t.Errorf("the outputs are %v: %+v", values, s)
	}
}

// TestOffer_ThatOutlivesItsWorkersFails stands in for workers that each die of the same action.
func TestOffer_ThatOutlivesItsWorkersFails(t *testing.T) {
	b, ctx, s := alone(t), t.Context(), echo()
	s.Act = nil
	serve(t, b, configOf(s))
	post(t, b, inputs, numbers(1)...)
	testkit.Eventually(t, "the status says why nothing runs", func() bool {
		return snapshot(t, b).Status.Reason == `no node runs the action of source "echo"`
	})

	for i := range maxWorkerLosses {
		w := worker{ID: fmt.Sprint(i), Slots: 1, Sources: []string{"echo"}}
		check(t, b.presence(w.ID).Do(ctx, func(ctx context.Context, _ shared.Token) error {
			_, writeErr := b.inbox.Write(ctx, message{Joined: &w})
			_, takeErr := b.mail.Take(ctx)
			return errors.Join(writeErr, takeErr)
		}))
	}
	if s := wait(t, b); s.Failed != 1 || !strings.Contains(s.Failure, "5 nodes were lost") {
		t.Errorf("%+v", s)
	}
}

// BenchmarkStep runs steps that each trigger the next, on boards of two sizes with as many waiting offers.
func BenchmarkStep(b *testing.B) {
	chain := Source{Name: "chain", On: outputs.On(Posted), Act: func(_ context.Context, tx *Tx, e Event) error {
		outputs.Post(tx, number{Support: []ID{e.ID}})
		return nil
	}}

	for name, start := range map[string]func(testing.TB, geartest.Nodes) *geartest.Cluster{"alone": geartest.Alone, "node": testcluster.New} {
		for _, size := range []int{100, 50_000} {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				c := start(b, geartest.Nodes{Count: 1})
				board := New(c.Node(c.Name(0)), "bench")
				for some := range slices.Chunk(make([]number, size), maxStepChanges) {
					post(b, board, inputs, some...)
				}
				check(b, board.Pause(b.Context()))
				post(b, board, outputs, number{})

				const steps = 500
				serve(b, board, Config{Sources: []Source{echo(), chain}, MaxSteps: steps})
				wait(b, board)
				for b.Loop() {
					check(b, board.Resume(b.Context()))
					wait(b, board)
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*steps), "µs/step")
			})
		}
	}
}
