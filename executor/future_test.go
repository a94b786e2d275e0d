package executor_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

var (
	// burst tells its progress more often than that is sent.
	burst = &distgear.Action[int, int]{Name: "burst", Do: func(ctx context.Context, n int) (int, error) {
		for i := range n {
			executor.Progress(ctx, int64(i+1), int64(n))
		}
		return n, nil
	}}
	// stopped runs until it is cancelled. Then its input says how it ends.
	stopped = &distgear.Action[string, string]{Name: "stopped", Do: func(ctx context.Context, how string) (string, error) {
		executor.Progress(ctx, 1, 3)
		executor.Progress(ctx, 2, 3)
		<-ctx.Done()
		switch how {
		case "clean":
			return "", distgear.Clean(errors.New("nothing changed"))
		case "dirty":
			return "", errors.New("half done")
		}
		return how, nil
	}}
)

// lastProgress: a future has the last progress of its task, while that runs and when it has ended.
func lastProgress(t *testing.T, p *pool) {
	id := executor.TaskID(fmt.Sprint("burst-", counted.Add(1)))
	f, err := executor.Submit(t.Context(), p.Executor, burst, 1000, executor.ID(id))
	if _, err := wait(t, f, err); err != nil {
		t.Fatal(err)
	}
	if done, total := f.Progress(); done != 1000 || total != 1000 {
		t.Errorf("it ended at %d of %d", done, total)
	}
}

// cancelledOutcomes: a task that was cancelled while it ran tells what its action returned, and one that had not started
// never ran.
func cancelledOutcomes(t *testing.T, p *pool) {
	ctx := t.Context()
	for _, c := range []struct {
		how     string
		outcome distgear.Outcome
		text    string
	}{
		{"clean", distgear.FailedClean, "nothing changed"},
		{"dirty", distgear.FailedDirty, "half done"},
		{"all the same", distgear.OK, ""},
	} {
		f, err := executor.Submit(ctx, p.Executor, stopped, c.how)
		if err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "its last progress", func() bool { done, _ := f.Progress(); return done == 2 })
		f.Cancel()

		out, err := wait(t, f, nil)
		if c.outcome == distgear.OK {
			if out != c.how || err != nil {
				t.Errorf("%s: %q, %v", c.how, out, err)
			}
			continue
		}
		var e *distgear.RemoteError
		if !errors.As(err, &e) || e.Kind != "stopped" || e.Node == "" || !strings.Contains(e.Message, c.text) || distgear.OutcomeOf(err) != c.outcome || !errors.Is(err, distgear.ErrCancelled) {
			t.Errorf("%s: %v, %v", c.how, distgear.OutcomeOf(err), err)
		}
	}

	f, err := executor.Submit(ctx, p.Executor, stopped, "late", executor.Delay(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	f.Cancel()
	if _, err := wait(t, f, nil); distgear.OutcomeOf(err) != distgear.NeverRan || !errors.Is(err, distgear.ErrCancelled) {
		t.Errorf("before it started: %v, %v", distgear.OutcomeOf(err), err)
	}
}

// foundErrors: the errors of a task that was found by its ID name its action or the task.
func foundErrors(t *testing.T, p *pool) {
	ctx := t.Context()
	for _, how := range []string{"dirty", "fine"} {
		id := executor.TaskID(fmt.Sprint("found-", counted.Add(1)))
		f, err := executor.Submit(ctx, p.Executor, fails, how, executor.ID(id))
		_, _ = wait(t, f, err)

		found, err := executor.Find[int](ctx, p.Executor, id) // its result is a string
		_, err = wait(t, found, err)
		if err == nil || !strings.Contains(err.Error(), "fails on ") && !strings.Contains(err.Error(), "task "+string(id)) {
			t.Errorf("%s: %v", how, err)
		}
	}
}

// A future of Find has the progress of another node's task at once, also if the action reports no more.
func TestFind_KnowsTheProgress(t *testing.T) {
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	cfg := executor.Config{Durable: true}
	here, there := cfg.New(c.Here(), "far"), cfg.New(c.Node(c.Name(0)), "far")
	end := make(chan struct{})
	work := &distgear.Action[int, int]{Name: "work", Do: func(ctx context.Context, total int) (int, error) {
		executor.Progress(ctx, 3, int64(total))
		<-end
		return total, nil
	}}
	ctx, stop := context.WithCancel(t.Context())
	worked := make(chan error, 1)
	go func() { worked <- here.Work(ctx, 1, work) }()

	f, err := executor.Submit(t.Context(), here, work, 10, executor.ID("it"))
	if err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "it is told", func() bool { done, _ := f.Progress(); return done == 3 })
	found, err := executor.Find[int](t.Context(), there, "it")
	if err != nil {
		t.Fatal(err)
	}
	if done, total := found.Progress(); done != 3 || total != 10 {
		t.Errorf("%d of %d", done, total)
	}
	close(end)
	if v, err := found.Wait(t.Context()); v != 10 || err != nil {
		t.Error(v, err)
	}
	stop()
	if err := <-worked; err != nil {
		t.Error(err)
	}
}
