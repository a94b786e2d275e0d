package executor_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// The only worker leaves while a parent runs. The parent's children, from before Leave and after, and its follow-up
// must not fail for that.
func TestLeave_RunningTasksStillSubmit(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		ex := s.executor(s.worker, "shop", executor.Config{})
		var mails atomic.Int32
		mail := &distgear.Action[int, int]{Name: "mail", Do: func(context.Context, int) (int, error) { return int(mails.Add(1)), nil }}
		order := &distgear.Action[int, int]{Name: "order", Do: func(ctx context.Context, _ int) (int, error) {
			early, err := executor.InvokeAll(ctx, ex, photo, 1, 1, 1, 1)
			testkit.Elapse(2 * time.Second) // Leave begins
			if _, err := awaitAll(ctx, early, errors.Join(err, byMap(ctx, ex))); err != nil {
				return 0, err
			}
			_, err = executor.Submit(ctx, ex, mail, 0)
			return 0, err
		}}
		s.work(t, ex, 1, order, photo, mail)

		f, err := executor.Submit(t.Context(), s.executor(s.submitter, "shop", executor.Config{}), order, 0)
		testkit.Elapse(time.Second)
		began := time.Now()
		if _, err := wait(t, f, errors.Join(err, s.worker.Leave(t.Context()))); err != nil || time.Since(began) > 5*time.Second {
			t.Fatalf("after %v: %v", time.Since(began), err)
		}

		if s.durable { // the follow-up waits for the next worker
			s.work(t, s.executor(s.spare, "shop", executor.Config{}), 1, mail)
		}
		if mails.Load() != 1 {
			t.Errorf("%d mails were sent", mails.Load())
		}
	})
}

func TestLeave_AHandlerStillGetsItsTasks(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		ex := s.executor(s.worker, "photos", executor.Config{})
		upload := &distgear.Event[int, int]{Name: "upload", On: func(ctx context.Context, _ *distgear.Run, _ int) (int, error) {
			fs, err := executor.InvokeAll(ctx, ex, photo, 100, 100, 100) // Leave begins during the first
			sum, err := awaitAll(ctx, fs, err)
			return sum, errors.Join(err, byBatch(ctx, ex))
		}}
		s.work(t, ex, 1, photo)

		err := s.worker.Handle(upload)
		f, raiseErr := upload.Raise(t.Context(), s.worker, 0)
		testkit.Elapse(time.Second)
		if err := errors.Join(err, raiseErr, s.worker.Leave(t.Context())); err != nil {
			t.Fatal(err)
		}
		if sum, err := f.Wait(t.Context()); sum != 300 || err != nil {
			t.Error(sum, err)
		}
	})
}

func TestLeave_EndsAlthoughTasksKeepSubmitting(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		ex := s.executor(s.worker, "crawler", executor.Config{})
		page := &distgear.Action[int, int]{Name: "page"}
		page.Do = func(ctx context.Context, _ int) (int, error) {
			testkit.Elapse(300 * time.Millisecond)
			_, err := executor.InvokeAll(ctx, ex, page, 0, 0)
			return 0, err
		}
		s.work(t, ex, 2, page)

		_, err := executor.Submit(t.Context(), ex, page, 0)
		testkit.Elapse(2 * time.Second)
		began := time.Now()
		if err := errors.Join(err, nodeapi.IgnoreDropped(s.worker.Leave(t.Context()))); err != nil || time.Since(began) > 3*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// A kill runs an idempotent task again and parks any other. Leave must do no worse, whichever time cancels the tasks.
func TestLeave_CancelledDurableTasksAreKept(t *testing.T) {
	for _, deadline := range []time.Duration{time.Second, time.Hour} {
		siteOf(t, "durable", func(t *testing.T, s site) {
			cfg := executor.Config{Grace: 3 * time.Second}
			front := s.executor(s.submitter, "reports", cfg)
			s.work(t, s.executor(s.worker, "reports", cfg), 2, slow, slowOnce)
			again, err := executor.Submit(t.Context(), front, slow, 10_000, executor.ID("again"))
			once, onceErr := executor.Submit(t.Context(), front, slowOnce, 10_000)
			s.work(t, s.executor(s.spare, "reports", cfg), 2, slow, slowOnce)

			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			if err := s.worker.Leave(ctx); (err != nil) != (deadline < cfg.Grace) {
				t.Error("Leave has returned", err)
			}

			if _, err := wait(t, once, onceErr); !errors.Is(err, executor.ErrParked) {
				t.Error("the task that is not idempotent has ended with", err)
			}
			_, err = wait(t, again, err)
			if task, findErr := executor.Operate(s.submitter).Task(t.Context(), "reports", "again"); err != nil || task.Attempts != 1 || len(task.History) > 0 {
				t.Errorf("the idempotent task has ended with %v: %+v, %v", err, task, findErr)
			}
		})
	}
}

func TestLeave_ATaskThatIgnoresItsContext(t *testing.T) {
	sites(t, func(t *testing.T, s site) {
		cfg, release := executor.Config{Grace: time.Second}, make(chan struct{})
		defer close(release)
		deaf := &distgear.Action[int, int]{Name: "deaf", Timeout: time.Hour, Do: func(context.Context, int) (int, error) { <-release; return 0, nil }}
		s.work(t, s.executor(s.worker, "deaf", cfg), 1, deaf)
		if _, err := executor.Submit(t.Context(), s.executor(s.submitter, "deaf", cfg), deaf, 0); err != nil {
			t.Fatal(err)
		}
		testkit.Elapse(time.Second)

		began := time.Now()
		if err := s.worker.Leave(t.Context()); err == nil || time.Since(began) > 2*cfg.Grace+3*time.Second {
			t.Errorf("Leave has returned %v after %v", err, time.Since(began))
		}
	})
}

// A worker that stops takes nested tasks only for the work of its own node.
func TestLeave_TakesNoChildrenOfOthers(t *testing.T) {
	for _, kind := range []string{"fast", "durable"} {
		siteOf(t, kind, func(t *testing.T, s site) {
			ex := s.executor(s.spare, "albums", executor.Config{})
			album := &distgear.Action[int, int]{Name: "album", Do: func(ctx context.Context, _ int) (int, error) { return 0, byInvokeAll(ctx, ex) }}
			s.work(t, s.executor(s.worker, "albums", executor.Config{}), 1, photo)
			s.work(t, ex, 2, album)
			fs, err := executor.InvokeAll(t.Context(), ex, album, make([]int, 100)...)
			testkit.Elapse(time.Second)

			began := time.Now()
			if err := errors.Join(err, s.worker.Leave(t.Context())); err != nil || time.Since(began) > 2*time.Second {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
			s.work(t, ex, 4, photo)
			if _, err := awaitAll(t.Context(), fs, nil); err != nil {
				t.Error(err)
			}
		})
	}
}

// An action waits for room, and then through a channel, which has no context.
func TestLeave_WaitsThatTheExecutorCannotSee(t *testing.T) {
	siteOf(t, "alone", func(t *testing.T, s site) {
		ex := s.executor(s.worker, "photos", executor.Config{Capacity: 2})
		s.work(t, ex, 1, photo)
		upload := &distgear.Event[int, int]{Name: "upload", On: func(ctx context.Context, _ *distgear.Run, _ int) (int, error) {
			fs, err := executor.InvokeAll(ctx, ex, photo, 100, 100, 100, 100, 100) // Leave begins during the first
			for _, f := range fs {
				<-f.Done()
			}
			return awaitAll(ctx, fs, err)
		}}

		err := s.worker.Handle(upload)
		f, raiseErr := upload.Raise(t.Context(), s.worker, 0)
		testkit.Elapse(time.Second)
		if err := errors.Join(err, raiseErr, s.worker.Leave(t.Context())); err != nil {
			t.Fatal(err)
		}
		if sum, err := f.Wait(t.Context()); sum != 500 || err != nil {
			t.Error(sum, err)
		}
	})
}

// A step of a durable run waits for a task that the end of Grace or of Leave's context cancels, or drops unstarted.
func TestLeave_AStepThatWaitsForATaskLosesNoAttempt(t *testing.T) {
	for _, deadline := range []time.Duration{time.Second, time.Hour} {
		for _, hasWorker := range []bool{true, false} {
			siteOf(t, "fast", func(t *testing.T, s site) {
				ex := s.executor(s.worker, "reports", executor.Config{Grace: 3 * time.Second})
				if hasWorker {
					s.work(t, ex, 1, slow)
				}
				step := &distgear.Action[int, string]{Name: "step", Idempotent: true, Timeout: time.Hour, Do: func(ctx context.Context, _ int) (string, error) {
					f, err := executor.Submit(ctx, ex, slow, 20_000)
					if err != nil {
						return "", err
					}
					return f.Wait(ctx)
				}}
				order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
					var p distgear.Plan
					step.Step(&p, distgear.Any(), 0)
					return 0, r.Do(ctx, &p)
				}}
				err := errors.Join(s.worker.Handle(step), s.submitter.Handle(order))
				testkit.Elapse(time.Second)
				f, raiseErr := order.Raise(t.Context(), s.submitter, 0)
				testkit.Elapse(time.Second)
				next := &distgear.Action[int, string]{Name: "step", Idempotent: true, Do: func(context.Context, int) (string, error) { return "", nil }}
				if err := errors.Join(err, raiseErr, s.spare.Handle(next)); err != nil {
					t.Fatal(err)
				}

				ctx, cancel := context.WithTimeout(t.Context(), deadline)
				defer cancel()
				_ = s.worker.Leave(ctx) // the short deadline is an error
				if _, err := f.Wait(t.Context()); err != nil {
					t.Errorf("deadline %v, worker %v: %v", deadline, hasWorker, err)
				}
			})
		}
	}
}

// The task needs longer to stop than Leave waits, but less than the hub waits for a silent worker.
func TestLeave_ADurableTaskThatStopsSlowly(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		c := network.NewWithTTL(3*time.Second, geartest.Nodes{Count: 2})
		s := site{submitter: c.Here(), worker: c.Node(c.Name(0)), spare: c.Node(c.Name(1)), durable: true}
		var attempts peak
		var begun atomic.Bool
		report := &distgear.Action[int, int]{Name: "report", Idempotent: true, Retries: 1, Timeout: time.Hour, Do: func(ctx context.Context, _ int) (int, error) {
			defer attempts.enter()()
			if !begun.Swap(true) {
				<-ctx.Done()
				testkit.Elapse(2500 * time.Millisecond)
			}
			return 0, ctx.Err()
		}}
		s.work(t, s.executor(s.worker, "reports", executor.Config{}), 1, report)
		f, err := executor.Submit(t.Context(), s.executor(s.submitter, "reports", executor.Config{}), report, 0)
		s.work(t, s.executor(s.spare, "reports", executor.Config{}), 1, report)

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if s.worker.Leave(ctx) == nil {
			t.Error("Leave has not reported the task")
		}
		testkit.Elapse(20 * time.Second)
		if _, err := wait(t, f, err); err != nil || attempts.most != 1 {
			t.Errorf("%d attempts ran at once: %v", attempts.most, err)
		}
	})
}
