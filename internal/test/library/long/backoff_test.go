package long_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// tick is how much later than its time the ledger may start something.
const tick = 300 * time.Millisecond

// failing returns an action that always fails with err, and notes the time of each attempt.
func failing(times *notes[time.Time], err error, retries int, b distgear.Backoff) *action {
	return &action{Name: "try", Retries: retries, Backoff: b, Do: func(context.Context, int) (int, error) {
		times.add(time.Now())
		return 0, err
	}}
}

func TestBackoff_PausesAndTotal(t *testing.T) {
	everyWayInBubble(t, func(t *testing.T, run func(*action) (int, error)) {
		var times notes[time.Time]
		_, err := run(failing(&times, errDown, 0, distgear.Backoff{First: time.Second, Growth: 3, Longest: 5 * time.Second, Total: 20 * time.Second}))
		at := times.get()
		if err == nil || !strings.Contains(err.Error(), "the partner is down") || len(at) < 6 {
			t.Fatalf("%d attempts: %v", len(at), err)
		}

		for i, ceiling := range []time.Duration{time.Second, 3 * time.Second, 5 * time.Second, 5 * time.Second} {
			if pause := at[i+1].Sub(at[i]); pause < ceiling/2 || pause > ceiling+tick {
				t.Errorf("pause %d is %v, want half of %v up to all", i+1, pause, ceiling)
			}
		}
		if total := at[len(at)-1].Sub(at[0]); (total - 20*time.Second).Abs() > tick {
			t.Errorf("the last attempt began after %v", total)
		}
	})
}

func TestBackoff_WhatEndsTheAttempts(t *testing.T) {
	type ending struct {
		name           string
		err            error
		retries, wants int
	}
	for _, c := range []ending{
		{"Retries", errDown, 2, 3},
		{"Permanent", distgear.Permanent(errDown), 0, 1},
		{"RetryAfter beyond Total", distgear.RetryAfter(errDown, 2*time.Second), 100, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			everyWayInBubble(t, func(t *testing.T, run func(*action) (int, error)) {
				var times notes[time.Time]
				if _, err := run(failing(&times, c.err, c.retries, distgear.Backoff{Total: 5 * time.Second})); err == nil || len(times.get()) != c.wants {
					t.Errorf("%d attempts, want %d: %v", len(times.get()), c.wants, err)
				}
			})
		})
	}
}

// The next owner has another policy, and goes by that of the journal.
func TestBackoff_AcrossOwners(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var times notes[time.Time]
		old := failing(&times, errDown, 0, distgear.Backoff{First: 4 * time.Second, Growth: 1, Total: 30 * time.Second})
		w.join("worker", old)
		owner := w.join("owner", stepOf(old, true))
		f, err := stepOf(old, true).Raise(t.Context(), w.hub, 7, distgear.ID("it"))
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(10 * time.Second)
		w.join("next", stepOf(failing(&times, errDown, 1, distgear.Backoff{}), true))
		_ = owner.Leave(t.Context()) // the run shows whether it has worked
		_, err = f.Wait(t.Context())

		at := times.get()
		if total := at[len(at)-1].Sub(at[0]); err == nil || (total-30*time.Second).Abs() > tick || len(at) > 16 {
			t.Errorf("%d attempts in %v: %v", len(at), total, err)
		}
		if s := firstStep(t, w.hub); s.State != "failed" || s.Attempt != len(at) {
			t.Errorf("the replay of %d attempts: %+v", len(at), s)
		}
	})
}

// The step has run for longer than Total when its worker is replaced, with a gap.
func TestBackoff_TotalEndsNoWaitForAWorker(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		a := counting()
		a.Backoff.Total = time.Second
		w.join("worker", a)
		wait := ways[2].start(t, w.hub, a)

		time.Sleep(5 * time.Second)
		w.network.Cut("worker")
		defer w.network.Heal("worker")
		time.Sleep(20 * time.Second)
		w.join("next", a)
		if from, err := wait(); from < 39 || err != nil {
			t.Errorf("the next attempt began at %d: %v", from, err)
		}
	})
}

// The last attempt is due when Total is over, and only then asks for its leave.
func TestBackoff_TotalEndsNoWaitForLimits(t *testing.T) {
	for _, how := range ways {
		t.Run(how.name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				var times notes[time.Time]
				a := failing(&times, errDown, 0, distgear.Backoff{First: time.Minute, Total: 5 * time.Second})
				a.Limits.Concurrency = 1
				n := network.StartAlone()
				how.offer(t, n, a)
				if _, err := how.start(t, n, a)(); err == nil || !strings.Contains(err.Error(), "the partner is down") || len(times.get()) != 2 {
					t.Errorf("%d attempts: %v", len(times.get()), err)
				}
			})
		})
	}
}

func TestBackoff_ManyAttemptsFillNothing(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var times notes[time.Time]
		a := failing(&times, errDown, 0, distgear.Backoff{First: time.Millisecond, Growth: 1, Total: 5 * time.Second})
		n := network.StartAlone(a)
		wait := ways[2].start(t, n, a)

		time.Sleep(4 * time.Second)
		if s := firstStep(t, n); s.Attempt < 3000 || len(s.Attempts) > 600 {
			t.Errorf("the owner keeps %d of %d attempts", len(s.Attempts), s.Attempt)
		}

		_, _ = wait()
		rec, err := n.FindRun(t.Context(), "it")
		if err != nil || len(rec.Journal) > 1000 || rec.Plans[0].Steps[0].Attempt != len(times.get()) {
			t.Errorf("%d entries for %d attempts: %v", len(rec.Journal), len(times.get()), err)
		}
	})
}

func TestBackoff_Undo(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var times notes[time.Time]
		a := &action{
			Name: "book", Backoff: distgear.Backoff{First: time.Minute, Total: time.Second},
			Do: func(context.Context, int) (int, error) { return 0, errors.New("half done") },
			Undo: func(context.Context, distgear.Did[int, int]) error {
				if times.add(time.Now()) < 3 {
					return errDown
				}
				return nil
			},
		}
		job := &distgear.Event[int, int]{Name: "job", On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
			p := distgear.Plan{Rollback: true}
			a.Step(&p, distgear.Any(), in)
			return 0, r.Do(ctx, &p)
		}}

		f, err := job.Raise(t.Context(), network.Join(distgear.Config{Handlers: []distgear.Handler{a, job}}), 7)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = f.Wait(t.Context())
		if at := times.get(); len(at) != 3 || at[2].Sub(at[0]) != 3*time.Minute {
			t.Errorf("the undo was tried at %v", at)
		}
	})
}

func TestBackoff_BadValues(t *testing.T) {
	n := testcluster.Join(t, distgear.Config{})
	a := failing(nil, nil, 0, distgear.Backoff{First: -1, Growth: math.NaN(), Longest: -1, Total: math.MaxInt64})
	a.Heartbeat = -1

	_, submitErr := executor.Submit(t.Context(), executor.New(n, "jobs"), a, 7)
	for _, err := range []error{n.Handle(a), a.Send(t.Context(), n, distgear.Any(), 7), submitErr} {
		for _, field := range []string{"Backoff.First", "Backoff.Growth", "Backoff.Longest", "Backoff.Total", "Heartbeat"} {
			if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), field) {
				t.Errorf("the error lacks %s: %v", field, err)
			}
		}
	}
}

func TestBackoff_TaskByName(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		var times notes[time.Time]
		ways[4].offer(t, w.join("worker"), failing(&times, errDown, 0, distgear.Backoff{}))
		task := executor.Named{Action: "try", Input: []byte("7"), Backoff: distgear.Backoff{First: time.Minute, Total: 5 * time.Second}}
		f, err := executor.Operate(w.hub).Submit(t.Context(), "jobs", task, true)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Wait(t.Context()); len(times.get()) != 2 {
			t.Errorf("%d attempts: %v", len(times.get()), err)
		}
	})
}
