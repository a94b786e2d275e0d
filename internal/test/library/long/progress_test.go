package long_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// lastProgress returns the number from which an attempt goes on.
func lastProgress(ctx context.Context) (from int) {
	if _, err := distgear.LastProgress(ctx, &from); err != nil {
		return -1
	}
	return from
}

func TestProgress_NextAttemptHasTheLastReport(t *testing.T) {
	everyWayInBubble(t, func(t *testing.T, run func(*action) (int, error)) {
		var starts notes[int]
		out, err := run(&action{Name: "count", Idempotent: true, Retries: 4, Do: func(ctx context.Context, in int) (int, error) {
			from := lastProgress(ctx)
			attempt := starts.add(from)
			for i := from + 1; i <= from+100 && attempt != 2; i++ { // the second attempt reports nothing
				_ = distgear.Progress(ctx, i)
			}

			switch attempt {
			case 3:
				panic("in the middle")
			case 4:
				return in, nil
			}
			return 0, errDown
		}})
		if out != 7 || err != nil || !slices.Equal(starts.get(), []int{0, 100, 100, 200}) {
			t.Errorf("the attempts began at %v: %d, %v", starts.get(), out, err)
		}
	})
}

func TestHeartbeat_HungAttemptIsReplaced(t *testing.T) {
	everyWayInBubble(t, func(t *testing.T, run func(*action) (int, error)) {
		var starts notes[int]
		never := make(chan struct{})
		defer close(never)

		_, err := run(&action{Name: "hang", Idempotent: true, Retries: 1, Heartbeat: 2 * time.Second, Do: func(ctx context.Context, _ int) (int, error) {
			if starts.add(lastProgress(ctx)) == 1 {
				_ = distgear.Progress(ctx, 5)
				<-never
			}
			<-ctx.Done()
			return 0, ctx.Err()
		}})
		if !errors.Is(err, distgear.ErrTimeout) || !strings.Contains(err.Error(), "Heartbeat of 2s") || !slices.Equal(starts.get(), []int{0, 5}) {
			t.Errorf("the attempts began at %v: %v", starts.get(), err)
		}
	})
}

func TestHeartbeat_ReportsKeepAnAttemptAlive(t *testing.T) {
	everyWayInBubble(t, func(t *testing.T, run func(*action) (int, error)) {
		out, err := run(&action{Name: "slow", Heartbeat: 10 * time.Second, Do: func(ctx context.Context, in int) (int, error) {
			for i := range 6 { // beyond the default of Timeout
				time.Sleep(9 * time.Second)
				if i < 3 {
					_ = distgear.Progress(ctx, "the same")
				} else {
					executor.Progress(ctx, int64(i), 6)
				}
			}
			return in, ctx.Err()
		}})
		if out != 7 || err != nil {
			t.Errorf("%d, %v", out, err)
		}
	})
}

// counting returns an action whose first attempt reports the numbers up to 100 within 10 s, and then waits for the
// end of its context. Later attempts return where they began.
func counting() *action {
	var attempts notes[bool]
	return &action{Name: "count", Idempotent: true, Heartbeat: time.Hour, Do: func(ctx context.Context, _ int) (int, error) {
		if attempts.add(true) > 1 {
			return lastProgress(ctx), nil
		}

		rows := time.NewTicker(100 * time.Millisecond)
		defer rows.Stop()
		for i := 1; i <= 100; i++ {
			<-rows.C
			_ = distgear.Progress(ctx, i)
		}
		_ = distgear.Progress(ctx, 101) // within the pause between two messages
		<-ctx.Done()
		return 0, ctx.Err()
	}}
}

func TestProgress_WorkerLeavesOrIsLost(t *testing.T) {
	for _, how := range ways {
		t.Run(how.name+", leaves", func(t *testing.T) {
			inClusterBubble(t, func(t *testing.T, w *world) {
				a, worker := counting(), w.join("worker")
				how.offer(t, worker, a)
				wait := how.start(t, w.hub, a)
				time.Sleep(time.Second)
				how.offer(t, w.join("next"), a)

				time.Sleep(9*time.Second + time.Millisecond)
				now, cancel := context.WithTimeout(t.Context(), time.Millisecond)
				defer cancel()
				_ = worker.Leave(now) // it has to cancel the action
				if from, err := wait(); from != 101 || err != nil {
					t.Errorf("the next attempt began at %d: %v", from, err)
				}
			})
		})

		t.Run(how.name+", is lost", func(t *testing.T) {
			inClusterBubble(t, func(t *testing.T, w *world) {
				a := counting()
				how.offer(t, w.join("worker"), a)
				wait := how.start(t, w.hub, a)
				time.Sleep(time.Second)
				how.offer(t, w.join("next"), a)

				time.Sleep(5 * time.Second)
				w.network.Cut("worker")
				defer w.network.Heal("worker")
				if from, err := wait(); from < 49 || from > 60 || err != nil {
					t.Errorf("the next attempt began at %d: %v", from, err)
				}
			})
		})
	}
}

// Each attempt reports one row, or repeats the first, and then loses its node. The fifth would succeed.
func TestProgress_AdvanceForgivesLostNodes(t *testing.T) {
	testkit.Long(t, "it loses four nodes in each case")
	loseFourNodes := func(t *testing.T, how way, advances, ownerToo bool) (attempts int, err error) {
		inClusterBubble(t, func(t *testing.T, w *world) {
			var starts notes[int]
			over := make(chan struct{}) // a node that is cut off goes on with its own steps
			defer close(over)
			a := &action{Name: "spot", Idempotent: true, Heartbeat: time.Hour, Do: func(ctx context.Context, _ int) (int, error) {
				row := lastProgress(ctx)
				if starts.add(row) == 5 {
					return row, nil
				}
				if advances || row == 0 {
					row++
				}
				_ = distgear.Progress(ctx, row)
				select {
				case <-ctx.Done():
				case <-over:
				}
				return 0, ctx.Err()
			}}

			var wait func() (int, error)
			for i := range 5 {
				name := cluster.NodeName(fmt.Sprint("spot-", i))
				n := w.join(name)
				how.offer(t, n, a)
				if ownerToo {
					if err := n.Handle(stepOf(a, true)); err != nil {
						t.Fatal(err)
					}
				}

				switch {
				case i > 0:
					w.network.Cut(cluster.NodeName(fmt.Sprint("spot-", i-1))) // the bubble heals it at its end
					time.Sleep(12 * time.Second)
				case ownerToo:
					time.Sleep(time.Second)
					f, err := stepOf(a, true).Raise(t.Context(), w.hub, 7)
					if err != nil {
						t.Fatal(err)
					}
					wait = func() (int, error) { return f.Wait(t.Context()) }
				default:
					wait = how.start(t, w.hub, a)
				}
				time.Sleep(time.Second)
			}

			_, err = wait()
			attempts = len(starts.get())
		})
		return attempts, err
	}

	onOwner := way{name: "durable step on its owner", durable: true}
	for _, how := range append(slices.Clone(ways), onOwner) {
		t.Run(how.name, func(t *testing.T) {
			if attempts, err := loseFourNodes(t, how, true, how == onOwner); attempts != 5 || err != nil {
				t.Errorf("%d attempts that advance: %v", attempts, err)
			}
			if attempts, err := loseFourNodes(t, how, false, how == onOwner); attempts != 3 || err == nil {
				t.Errorf("%d attempts that do not advance: %v", attempts, err)
			}
		})
	}
}

func TestProgress_OwnerIsLost(t *testing.T) {
	// The worker is lost together with the owner, or after the next owner has taken over.
	for _, workerLasts := range []time.Duration{0, 6 * time.Second} {
		inClusterBubble(t, func(t *testing.T, w *world) {
			a := counting()
			w.join("worker", a)
			w.join("owner", stepOf(a, true))
			f, err := stepOf(a, true).Raise(t.Context(), w.hub, 7, distgear.ID("it"))
			if err != nil {
				t.Fatal(err)
			}

			time.Sleep(3 * time.Second)
			w.join("next", a, stepOf(a, true))
			if s := firstStep(t, w.hub); len(s.Progress) != 2 {
				t.Errorf("the record has the progress %s", s.Progress)
			}

			w.network.Cut("owner")
			defer w.network.Heal("owner")
			time.Sleep(workerLasts)
			w.network.Cut("worker")
			defer w.network.Heal("worker")

			reached := 30 + int(workerLasts/(100*time.Millisecond))
			if from, err := f.Wait(t.Context()); from < reached-11 || from > reached || err != nil {
				t.Errorf("the next attempt began at %d of %d: %v", from, reached, err)
			}
		})
	}
}

// In the whole length, together the reports are larger than a journal may be, also with its reserve.
func TestProgress_JournalStaysSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type position struct {
			Row  int
			Tail string
		}
		rows := testkit.Sized(200, 9000)
		a := &action{Name: "import", Heartbeat: time.Minute, Do: func(ctx context.Context, _ int) (int, error) {
			at := position{Tail: strings.Repeat("x", 16_000)}
			for at.Row < rows {
				at.Row++
				_ = distgear.Progress(ctx, at)
				time.Sleep(time.Second)
			}
			return 0, errDown
		}}

		n := testcluster.Join(t, distgear.Config{Handlers: []distgear.Handler{a}, Logger: testcluster.Quiet()})
		if _, err := ways[2].start(t, n, a)(); err == nil || !strings.Contains(err.Error(), "the partner is down") {
			t.Error(err)
		}
		if s := firstStep(t, n); !strings.HasPrefix(string(s.Progress), fmt.Sprintf(`{"Row":%d,`, rows)) {
			t.Errorf("the journal has the progress %.20s", s.Progress)
		}
	})
}

// No fold can drop so much progress, so it is journaled rarely.
func TestProgress_BeyondWhatFoldsKeep(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		const steps, size = 20, 16_000
		a := &action{Name: "import", Heartbeat: time.Minute, Do: func(ctx context.Context, _ int) (int, error) {
			for row := range 20 {
				_ = distgear.Progress(ctx, fmt.Sprintf("%*d", size, row))
				time.Sleep(time.Second)
			}
			return 0, nil
		}}
		job := &distgear.Event[int, int]{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
			var p distgear.Plan
			for i := range steps {
				a.Step(&p, distgear.Any(), i)
			}
			return 0, r.Do(ctx, &p)
		}}

		f, err := job.Raise(t.Context(), w.join("worker", a, job), 7)
		if err == nil {
			_, err = f.Wait(t.Context())
		}
		if stored := storedBytes(t, w.hub, func(string) bool { return true }); err != nil || stored > 2*steps*size {
			t.Errorf("%d bytes are stored: %v", stored, err)
		}
	})
}

func TestProgress_BadValues(t *testing.T) {
	a := &action{Name: "bad", Do: func(ctx context.Context, _ int) (int, error) {
		_ = distgear.Progress(ctx, map[string]int{"row": 1})
		number := 3
		found, mismatch := distgear.LastProgress(ctx, &number)
		for _, err := range []error{distgear.Progress(ctx, make([]byte, 16<<10)), distgear.Progress(ctx, make(chan int)), mismatch} {
			if !errors.Is(err, distgear.ErrInvalid) || found {
				t.Errorf("%v, %v", found, err)
			}
		}
		return number, nil
	}}

	n := testcluster.Join(t, distgear.Config{Handlers: []distgear.Handler{a}})
	if out, err := a.Call(t.Context(), n, distgear.Any(), 0); out != 3 || err != nil {
		t.Errorf("%d, %v", out, err)
	}
}
