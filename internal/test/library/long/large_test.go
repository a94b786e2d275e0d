package long_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/shared"
)

// pipeline passes a large value through a step, a child and a step whose input is computed.
type pipeline struct {
	stamp  *distgear.Action[[]byte, []byte]
	child  *distgear.Event[[]byte, []byte]
	job    *distgear.Event[[]byte, []byte]
	undone notes[string]
}

// newPipeline returns a pipeline. Each step adds one to the value's first byte, and fails if that is 102.
func newPipeline(durable bool) *pipeline {
	p := &pipeline{}
	stamp := func(_ context.Context, in []byte) ([]byte, error) {
		if in[0] == 102 {
			return nil, errDown
		}
		return append([]byte{in[0] + 1}, in[1:]...), nil
	}

	p.stamp = &distgear.Action[[]byte, []byte]{Name: "stamp", Timeout: time.Hour, QueueTimeout: time.Hour, Do: stamp, Undo: func(_ context.Context, d distgear.Did[[]byte, []byte]) error {
		p.undone.add(fmt.Sprint(d.In[0], d.Out[0], len(d.In), bytes.Equal(d.In[1:], d.Out[1:])))
		return nil
	}}
	p.child = &distgear.Event[[]byte, []byte]{Name: "child", Durable: durable, On: func(ctx context.Context, _ *distgear.Run, in []byte) ([]byte, error) {
		return stamp(ctx, in)
	}}
	p.job = &distgear.Event[[]byte, []byte]{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, in []byte) ([]byte, error) {
		plan := distgear.Plan{Rollback: true}
		first := p.stamp.Step(&plan, distgear.Any(), in).Named("first")
		second := p.child.StepFunc(&plan, distgear.Any(), first.Result, first)
		third := p.stamp.StepFunc(&plan, distgear.Any(), second.Result, second).Named("third")
		if err := r.Do(ctx, &plan); err != nil {
			return nil, err
		}
		return third.Result()
	}}
	return p
}

func (p *pipeline) run(t *testing.T, n *distgear.Node, in []byte, opts ...distgear.RaiseOption) ([]byte, error) {
	f, err := p.job.Raise(t.Context(), n, in, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return f.Wait(t.Context())
}

func TestLarge_StepsChildrenAndUndos(t *testing.T) {
	testkit.Long(t, "it stores many megabytes")
	size := testkit.Sized(1<<20, 3<<20)
	if testkit.Whole() && !testkit.RaceDetector { // with the detector, 64 MiB take more memory than a machine may have
		size = 64<<20 - 1
	}

	for _, c := range []struct{ alone, durableChild bool }{{true, true}, {false, true}, {false, false}} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			p, quiet := newPipeline(c.durableChild), testcluster.Quiet()
			cfg := distgear.Config{Handlers: []distgear.Handler{p.job, p.stamp, p.child}, Logger: quiet}
			if !c.alone {
				cfg.Serve, cfg.Handlers = "127.0.0.1:0", cfg.Handlers[:1]
			}
			n := testcluster.Join(t, cfg)
			if !c.alone {
				testcluster.Join(t, distgear.Config{Hub: n.HubURL(), Handlers: []distgear.Handler{p.stamp, p.child}, Logger: quiet})
				testkit.Eventually(t, "the worker is known", func() bool {
					_, err := p.stamp.Call(t.Context(), n, distgear.Any(), []byte{0})
					return err == nil
				})
			}

			in := bytes.Repeat([]byte{1}, size)
			if out, err := p.run(t, n, in); err != nil || out[0] != 4 || !bytes.Equal(out[1:], in[1:]) {
				t.Fatalf("%d bytes: %v", len(out), err)
			}

			in[0] = 100
			if _, err := p.run(t, n, in); err == nil || fmt.Sprint(p.undone.get()) != fmt.Sprintf("[100 101 %d true]", size) {
				t.Errorf("the undos got %v: %v", p.undone.get(), err)
			}
		})
	}
}

// The worker has left by the time that another owner asks for the outcome.
func TestLarge_DepositedResultReplayAndFork(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		p := newPipeline(true)
		var stamps notes[byte]
		stamp := p.stamp.Do
		p.stamp.Do = func(ctx context.Context, in []byte) ([]byte, error) {
			stamps.add(in[0])
			time.Sleep(time.Second)
			return stamp(ctx, in)
		}

		worker := w.join("worker", p.stamp)
		w.join("owner", p.job, p.child)
		in := bytes.Repeat([]byte{1}, 1<<20)
		f, err := p.job.Raise(t.Context(), w.hub, in, distgear.ID("it"))
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second / 2)
		w.network.Cut("owner")
		defer w.network.Heal("owner")
		_ = worker.Leave(t.Context()) // the run shows whether it has worked

		w.join("next", p.job, p.child, p.stamp)
		if out, err := f.Wait(t.Context()); err != nil || out[0] != 4 || len(out) != len(in) || !bytes.Equal(stamps.get(), []byte{1, 3}) {
			t.Fatalf("%d bytes after the steps %v: %v", len(out), stamps.get(), err)
		}

		id, err := w.hub.ForkRun(t.Context(), "it", "third", nil)
		if err == nil {
			f, err = p.job.Find(t.Context(), w.hub, id)
		}
		if err != nil {
			t.Fatal(err)
		}
		if out, err := f.Wait(t.Context()); err != nil || out[0] != 4 || len(out) != len(in) || !bytes.Equal(stamps.get(), []byte{1, 3, 3}) {
			t.Errorf("the fork: %d bytes after the steps %v: %v", len(out), stamps.get(), err)
		}
	})
}

// storedBytes returns the size of the chosen objects in the hub's store.
func storedBytes(t *testing.T, n *distgear.Node, chosen func(name string) bool) (size uint64) {
	t.Helper()
	all, err := nodeapi.Of(n).Ledger.ValueStore().List(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	for _, o := range all {
		if chosen(o.Name) {
			size += o.Size
		}
	}
	return size
}

// The hub deletes no value of a step before its run has ended, and a run that continues may never end.
func TestLarge_RoundsLeaveNoValuesOfSteps(t *testing.T) {
	inClusterBubble(t, func(t *testing.T, w *world) {
		stamp := newPipeline(true).stamp
		job := &distgear.Event[[]byte, int]{Name: "job", Durable: true, On: func(ctx context.Context, r *distgear.Run, in []byte) (int, error) {
			if in[0] == 4 {
				return len(in), nil
			}

			var p distgear.Plan
			s := stamp.Step(&p, distgear.Any(), in)
			if err := r.Do(ctx, &p); err != nil {
				return 0, err
			}
			out, err := s.Result()
			if err != nil {
				return 0, err
			}
			return 0, r.Continue(out)
		}}
		w.join("worker", stamp)
		n := w.join("owner", job)

		err := shared.Atomically(t.Context(), n, func(tx *shared.Tx) error {
			_, err := job.RaiseIn(t.Context(), tx, bytes.Repeat([]byte{1}, 1<<20), distgear.ID("it"))
			return err
		})
		f, findErr := job.Find(t.Context(), n, "it")
		if err := errors.Join(err, findErr); err != nil {
			t.Fatal(err)
		}
		if size, err := f.Wait(t.Context()); size != 1<<20 || err != nil {
			t.Fatal(size, err)
		}

		time.Sleep(time.Second)
		if left := storedBytes(t, n, wire.IsStepObject); left != 0 {
			t.Errorf("%d bytes are left", left)
		}
	})
}

func TestLarge_AboveTheLimit(t *testing.T) {
	p := newPipeline(true)
	n := testcluster.Join(t, distgear.Config{Handlers: []distgear.Handler{p.job}})
	if _, err := p.job.Raise(t.Context(), n, make([]byte, 64<<20)); !errors.Is(err, distgear.ErrInvalid) {
		t.Error(err)
	}
}
