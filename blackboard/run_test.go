package blackboard

import (
	"context"
	"errors"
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
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

func wantOutputs(t *testing.T, b *Board, want ...int) {
	t.Helper()
	if got := outputValues(t, b); !slices.Equal(got, want) {
		t.Errorf("the outputs are %v, want %v", got, want)
	}
}

func TestRun_BestOfferFirst(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		ids := post(t, other, inputs, number{Value: 2}, number{Value: 9}, number{Value: 0}, number{Value: 5}, number{Value: 7})
		update(t, other, func(tx *Tx) {
			inputs.Change(tx, number{ID: ids[1], Value: 8})
			inputs.Change(tx, number{ID: ids[1], Value: 1}) // one offer for both changes
			inputs.Change(tx, number{ID: ids[0], Value: 2}) // no change
			tx.Retract(ids[4])
		})

		s := run(t, b, configOf(echo()))
		wantOutputs(t, b, 5, 2, 1, 1)
		if s.State != StateQuiescent || s.Steps != 4 || s.Hypotheses != 8 || s.Offers != 1 {
			t.Errorf("the status is %+v", s)
		}

		// Another node goes on later.
		post(t, b, inputs, number{Value: 3})
		run(t, other, configOf(echo()))
		wantOutputs(t, b, 5, 2, 1, 1, 3)
	})
}

func TestRun_OffersFollowWhatTheyHaveRead(t *testing.T) {
	s := echo()
	s.Rate = func(tx *Tx, e Event) (float64, error) {
		knob, _, err := knobs.Best(tx, Overlapping(e.Place))
		return float64(knob.Value), err
	}
	s.Obsolete = func(tx *Tx, e Event) (bool, error) {
		_, vetoed, err := knobs.Best(tx, WithKey(e.Key))
		return vetoed, err
	}

	everywhere(t, func(t *testing.T, b, other *Board) {
		serve(t, b, configOf(s))
		post(t, other, inputs, number{Value: 1, Key: "a", Place: Point(1)}, number{Value: 2, Key: "b", Place: Point(2)}, number{Value: 3, Key: "c", Place: Point(3)})
		if s := wait(t, other); s.Offers != 3 || s.Steps != 0 {
			t.Errorf("while no precondition holds: %+v", s)
		}

		// A knob moves from one input to the other, which is then the better one.
		check(t, other.Pause(t.Context()))
		ids := post(t, other, knobs, number{Value: 1, Place: Span(0, 9)}, number{Value: 5, Belief: 1, Place: Point(1)}, number{Key: "c"})
		wait(t, other)
		update(t, other, func(tx *Tx) { knobs.Change(tx, number{ID: ids[1], Value: 5, Belief: 1, Place: Point(2)}) })
		check(t, other.Resume(t.Context()))

		wait(t, other)
		wantOutputs(t, b, 2, 1)
		if dropped := records(t, b, Dropped); len(dropped) != 1 || dropped[0].Event.Key != "c" || dropped[0].Note != "obsolete" {
			t.Errorf("dropped: %+v", dropped)
		}
	})
}

func TestStrategies_ChangeTheOrderAtWork(t *testing.T) {
	// After the first output, small inputs count more, and input 3 is held back.
	control := Source{
		Name: "control", On: outputs.On(Posted),
		Rate: func(*Tx, Event) (float64, error) { return 1000, nil },
		Obsolete: func(tx *Tx, _ Event) (bool, error) {
			_, done, err := Strategies.Best(tx)
			return done, err
		},
		Act: func(_ context.Context, tx *Tx, _ Event) error {
			Strategies.Post(tx, Hypothesis[Strategy]{Value: Strategy{Source: "echo", Region: Span(0, 2), Weight: 10}})
			Strategies.Post(tx, Hypothesis[Strategy]{Value: Strategy{Level: "input", Key: "three"}, Key: "hold"})
			return nil
		},
	}

	everywhere(t, func(t *testing.T, b, other *Board) {
		hs := numbers(5)
		for i := range hs {
			hs[i].Place = Point(float64(hs[i].Value))
		}
		hs[2].Key = "three"
		post(t, b, inputs, hs...)

		run(t, b, configOf(echo(), control))
		wantOutputs(t, b, 5, 2, 1, 4)
		run(t, other, configOf(echo(), control))
		if agenda := snapshot(t, b).Agenda; len(agenda) != 1 || agenda[0].Rating != 3 || agenda[0].Priority != 0 {
			t.Errorf("the agenda is %+v", agenda)
		}

		hold := find(t, b, Strategies, WithKey("hold"))[0].ID
		update(t, b, func(tx *Tx) { tx.Retract(hold) })
		run(t, other, configOf(echo(), control))
		wantOutputs(t, b, 5, 2, 1, 4, 3)
	})
}

func TestRetract_UnderminesWhatRestedOnIt(t *testing.T) {
	cascade := Source{Name: "cascade", On: outputs.On(Undermined), Act: func(_ context.Context, tx *Tx, e Event) error {
		h, _, err := outputs.Get(tx, e.ID)
		if e.Lost == 0 || slices.Contains(h.Support, e.Lost) {
			return errors.New("the event does not name the lost support")
		}
		if len(h.Support) == 0 {
			tx.Retract(e.ID)
		}
		return err
	}}

	everywhere(t, func(t *testing.T, b, _ *Board) {
		roots := post(t, b, inputs, numbers(2)...)
		middle := post(t, b, outputs, slices.Repeat([]number{{Support: roots[:1]}}, 2*underminePage)...)
		post(t, b, outputs, number{Value: 1, Support: middle[:2]}, number{Value: 2, Support: []ID{middle[0], roots[1]}})

		update(t, b, func(tx *Tx) { tx.Retract(roots[0]) })
		run(t, b, configOf(cascade))
		if left := find(t, b, outputs); len(left) != 1 || left[0].Value != 2 || !slices.Equal(left[0].Support, roots[1:]) {
			t.Errorf("the outputs are %+v", left)
		}
		if links, err := b.links.Count(t.Context()); links != 1 || err != nil {
			t.Errorf("%d links are left, %v", links, err)
		}
	})
}

func TestRun_ActionsRunInParallelOnTheNodesThatHaveThem(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		var both sync.WaitGroup
		both.Add(2)
		left := after(echo(), func(context.Context, *Tx, Event) error { both.Done(); both.Wait(); return nil })
		right := left
		left.Name, right.Name = "left", "right"
		elsewhere := func(s Source) Source { s.Act = nil; return s }

		post(t, b, inputs, numbers(1)...)
		serve(t, b, configOf(left, elsewhere(right)))
		run(t, other, configOf(right, elsewhere(left)))

		for _, r := range records(t, b, Done)[1:] {
			if want := map[string]*Board{"left": b, "right": other}[r.Source].node.Name(); r.Node != want {
				t.Errorf("%s ran on %s", r.Source, r.Node)
			}
		}
		wantOutputs(t, b, 1, 1)
	})
}

func TestRun_OvertakenActionDoesNotCount(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		// Only the precondition reads the knob, and the first two attempts see it turned.
		var attempts atomic.Int64
		s := after(echo(), func(ctx context.Context, _ *Tx, _ Event) error {
			if attempts.Add(1) > 2 {
				return nil
			}
			return other.Update(ctx, func(tx *Tx) error { knobs.Post(tx, number{}); return nil })
		})
		s.Rate = func(tx *Tx, _ Event) (float64, error) {
			all, err := knobs.Find(tx)
			return float64(1 + len(all)), err
		}

		post(t, b, inputs, numbers(1)...)
		status := run(t, b, configOf(s))
		wantOutputs(t, b, 1)
		if done := records(t, b, Done); status.Overtaken != 2 || status.Steps != 1 || done[len(done)-1].Rating != 3 {
			t.Errorf("%+v\n%+v", status, done)
		}
	})
}

// adder returns a source whose actions all change one knob. Each takes the value of its input in seconds.
func adder() Source {
	s := echo()
	s.Act = func(ctx context.Context, tx *Tx, e Event) error {
		h, _, _ := inputs.Get(tx, e.ID)
		sum, _, err := knobs.Best(tx)
		sum.Value += h.Value
		knobs.Change(tx, sum)

		select {
		case <-time.After(time.Duration(h.Value) * time.Second):
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s
}

func TestRun_OffersThatCollide(t *testing.T) {
	for name, touches := range map[string]string{"told": "sum", "not told": ""} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, s := alone(t), adder()
				s.Touches = func(Event) string { return touches }
				post(t, b, knobs, number{})
				post(t, b, inputs, slices.Repeat([]number{{Value: 1}}, 20)...)

				status := run(t, b, Config{Sources: []Source{s}, Workers: 2})
				if sum := find(t, b, knobs)[0].Value; sum != 20 || (status.Overtaken == 0) != (touches != "") {
					t.Errorf("the sum is %d: %+v", sum, status)
				}
			})
		})
	}
}

func TestRun_SlowActionIsNotStarved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := alone(t)
		post(t, b, knobs, number{})
		post(t, b, inputs, number{Value: 3})
		post(t, b, inputs, slices.Repeat([]number{{Value: 1}}, 20)...)

		status := run(t, b, Config{Sources: []Source{adder()}, Workers: 2, MaxSteps: 15})
		if sum := find(t, b, knobs)[0].Value; sum != 14+3 {
			t.Errorf("the sum is %d: %+v", sum, status)
		}
	})
}

func TestRun_StopsByStepsAndByCondition(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		post(t, b, inputs, numbers(9)...)
		cfg := Config{Sources: []Source{echo()}, Workers: 2, MaxSteps: 3}
		for _, steps := range []int{3, 6} {
			if s := run(t, b, cfg); s.State != StateStopped || s.Reason != reasonSteps || s.Steps != steps {
				t.Errorf("%+v, want %d steps", s, steps)
			}
			check(t, other.Resume(t.Context()))
		}

		cfg.Workers, cfg.Until = 1, func(tx *Tx) (bool, error) {
			all, err := outputs.Find(tx)
			return len(all) == 8, err
		}
		if s := run(t, other, cfg); s.Reason != reasonUntil || s.Steps != 8 || s.Offers != 1 {
			t.Errorf("%+v", s)
		}
	})
}

func TestRun_StopsByTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := alone(t)
		post(t, b, knobs, number{})
		serve(t, b, Config{Sources: []Source{adder()}, MaxTime: 10 * time.Second})
		wait(t, b)
		time.Sleep(time.Hour) // at rest

		post(t, b, inputs, number{Value: 7}, number{Value: 6})
		s := wait(t, b)
		if s.Reason != reasonTime || s.Elapsed != 10*time.Second || s.Steps != 1 || len(records(t, b, Interrupted)) != 1 {
			t.Errorf("%+v", s)
		}

		check(t, b.Resume(t.Context()))
		if s := wait(t, b); s.State != StateQuiescent || find(t, b, knobs)[0].Value != 13 {
			t.Errorf("%+v", s)
		}
	})
}

func TestBoard_PauseStepStopResume(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		ctx := t.Context()
		check(t, other.Pause(ctx))
		post(t, other, inputs, numbers(5)...)
		if s := snapshot(t, other).Status; s.Pending != 2 || s.Controller != "" {
			t.Errorf("before a node runs it: %+v", s)
		}
		serve(t, b, Config{Sources: []Source{echo()}, Workers: 3})

		for _, c := range []struct {
			order func() error
			state State
			steps int
		}{
			{func() error { return nil }, StatePaused, 0},
			{func() error { return other.Step(ctx) }, StatePaused, 1},
			{func() error { return errors.Join(other.Step(ctx), other.Step(ctx)) }, StatePaused, 3},
			{func() error { return errors.Join(other.Stop(ctx, "enough"), other.Step(ctx)) }, StateStopped, 3},
			{func() error { return other.Resume(ctx) }, StateQuiescent, 5},
			{func() error { return other.Step(ctx) }, StatePaused, 5},
			{func() error { post(t, other, inputs, numbers(1)...); return nil }, StatePaused, 5},
		} {
			check(t, c.order())
			if s := wait(t, other); s.State != c.state || s.Steps != c.steps {
				t.Fatalf("%+v, want %s after %d steps", s, c.state, c.steps)
			}
		}
		if got := outputValues(t, b)[:3]; !slices.Equal(got, []int{5, 4, 3}) {
			t.Errorf("the single steps were %v", got)
		}
	})
}

func TestServe_EndGivesItsOffersBack(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		started := make(chan struct{})
		stop := serve(t, b, configOf(after(echo(), func(ctx context.Context, _ *Tx, _ Event) error {
			close(started)
			<-ctx.Done()
			return ctx.Err()
		})))
		post(t, b, inputs, numbers(1)...)
		<-started
		stop()

		run(t, other, configOf(echo()))
		wantOutputs(t, b, 1)
	})
}

func TestRun_RefusesWhatIsNotValid(t *testing.T) {
	b := alone(t)
	_, err := b.Run(t.Context(), Config{Workers: -1, Sources: []Source{{}, echo(), echo(), {Name: "x", On: inputs.On(Done), Timeout: -1}}})
	for _, want := range []string{"must not be negative", "name of a source", "no triggers", `two sources are named "echo"`, `waits for "done"`, "negative timeout"} {
		if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	if err := New(b.node, "").Pause(t.Context()); !errors.Is(err, distgear.ErrInvalid) {
		t.Errorf("a board without a name: %v", err)
	}

	serve(t, b, configOf(echo()))
	wait(t, b)
	if err := b.Serve(t.Context(), configOf(Source{Name: "other", On: inputs.On(Posted)})); !errors.Is(err, shared.ErrMismatch) {
		t.Errorf("with other sources: %v", err)
	}
}

func TestServe_EndsWhenItsNodeLeaves(t *testing.T) {
	everywhere(t, func(t *testing.T, _, other *Board) {
		served := make(chan error)
		go func() { served <- other.Serve(t.Context(), configOf(echo())) }()
		wait(t, other)

		check(t, other.node.Leave(t.Context()))
		if err := <-served; !errors.Is(err, distgear.ErrLeft) {
			t.Error(err)
		}
	})
}

func TestBoard_DestroyFreesItsObjects(t *testing.T) {
	testkit.Long(t, "it computes for seconds")
	everywhere(t, func(t *testing.T, b, other *Board) {
		for i := range 100 { // of 17 objects each
			used := New(other.node, fmt.Sprint("board-", i))
			post(t, used, inputs, numbers(1)...)
			run(t, used, configOf(echo()))
			check(t, New(b.node, used.name).Destroy(t.Context()))
		}

		testkit.Eventually(t, "the nodes keep only the objects that were destroyed last", func() bool {
			runtime.GC()
			return max(len(nodeapi.Of(b.node).Values()), len(nodeapi.Of(other.node).Values())) < 1024+64
		})
	})
}

func TestBoard_ListAndDestroy(t *testing.T) {
	everywhere(t, func(t *testing.T, b, other *Board) {
		list := func() (names []string) {
			for name, err := range List(t.Context(), other.node, "te") {
				check(t, err)
				names = append(names, name)
			}
			return names
		}

		for range 2 {
			post(t, b, inputs, numbers(2)...)
			run(t, b, configOf(echo()))
			wantOutputs(t, b, 2, 1)
			if names := list(); !slices.Equal(names, []string{"test"}) {
				t.Errorf("the boards are %q", names)
			}

			check(t, b.Destroy(t.Context()))
			testkit.Eventually(t, "the board is gone", func() bool { return len(list()) == 0 })
		}
	})
}

// Each Run leaves messages about its worker, which must not pile up while the board rests.
func TestRun_ClearsTheBacklogOfARestingBoard(t *testing.T) {
	everywhere(t, func(t *testing.T, b, _ *Board) {
		run(t, b, configOf(echo()))
		_, err := b.inbox.TryTakeUpTo(t.Context(), inboxPage)
		check(t, err)
		_, err = b.inbox.WriteAll(t.Context(), slices.Repeat([]message{{Left: "earlier"}}, inboxPage))
		check(t, err)

		run(t, b, configOf(echo()))
		count, err := b.inbox.Count(t.Context(), space.Eq("Left", "earlier"))
		check(t, err)
		if count > 0 {
			t.Errorf("the inbox still has %d messages of earlier workers", count)
		}
	})
}
