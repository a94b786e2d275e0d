package long_test

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func TestMain(m *testing.M) {
	geartest.Main(m, geartest.Roles{"hubs": geartest.HubsRole})
}

// A step and a task with large values go on from their progress. At whole length the writing hub is killed
// meanwhile: an election takes seconds.
func TestLong_ThreeHubs(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	hubs, quiet := testcluster.Hubs(t, geartest.Hubs{Role: "hubs"}), testcluster.Quiet()
	resumed, goOn := make(chan struct{}), make(chan struct{})
	var seen sync.Map // the keys of those that have gone on from their progress once
	a := &distgear.Action[[]byte, []byte]{
		Name: "stamp", Idempotent: true, Heartbeat: time.Hour, QueueTimeout: time.Hour, Backoff: distgear.Backoff{Total: time.Hour},
		Do: func(ctx context.Context, in []byte) ([]byte, error) {
			row := lastProgress(ctx)
			if row == 0 {
				return nil, errors.Join(distgear.Progress(ctx, 42), errDown)
			}

			if _, again := seen.LoadOrStore(distgear.IdempotencyKey(ctx), true); !again {
				resumed <- struct{}{}
				<-goOn
				return nil, errDown
			}
			return append([]byte{byte(row)}, in...), nil
		},
	}
	job := &distgear.Event[[]byte, []byte]{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, in []byte) ([]byte, error) {
		var p distgear.Plan
		s := a.Step(&p, distgear.Any(), in)
		if err := r.Do(ctx, &p); err != nil {
			return nil, err
		}
		return s.Result()
	}}

	worker := testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: []distgear.Handler{a}, Logger: quiet})
	go executor.Config{Durable: true}.New(worker, "jobs").Work(context.Background(), 1, a) //nolint:errcheck // it ends with the node
	n := testcluster.Join(t, distgear.Config{Hub: hubs.URLs(), Handlers: []distgear.Handler{job}, Logger: quiet})

	in := bytes.Repeat([]byte{1}, 1<<20)
	run, raiseErr := job.Raise(t.Context(), n, in)
	task, err := executor.Submit(t.Context(), executor.Config{Durable: true}.New(n, "jobs"), a, in)
	if err := errors.Join(raiseErr, err); err != nil {
		t.Fatal(err)
	}

	testkit.Receive(t, "an attempt that goes on", resumed)
	testkit.Receive(t, "the other one", resumed)
	hubs.Kill(hubs.Writer())
	close(goOn)

	for name, wait := range map[string]func(context.Context) ([]byte, error){"step": run.Wait, "task": task.Wait} {
		if out, err := wait(t.Context()); err != nil || !bytes.Equal(out, append([]byte{42}, in...)) {
			t.Errorf("the %s has returned %d bytes: %v", name, len(out), err)
		}
	}
}
