package distgear_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/replay"
)

func joinAlone(t *testing.T, handlers ...distgear.Handler) *distgear.Node {
	t.Helper()
	n, err := distgear.Join(t.Context(), distgear.Config{Handlers: handlers})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Leave(context.Background()) })
	return n
}

// resultOf raises an event, calls meanwhile if it is not nil, and returns the run's ID and result.
func resultOf(t *testing.T, n *distgear.Node, e *distgear.Event[int, string], meanwhile func(distgear.RunID) error, opts ...distgear.RaiseOption) (distgear.RunID, string) {
	t.Helper()
	run, err := e.Raise(t.Context(), n, 0, opts...)
	if err == nil && meanwhile != nil {
		err = meanwhile(run.ID())
	}
	if err != nil {
		t.Fatal(err)
	}

	result, err := run.Wait(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return run.ID(), result
}

// KeyOf and StepKeyOf return the idempotency keys, and Run.Key returns the key for limits, also in a child.
func TestDeprecated_KeyOf(t *testing.T) {
	step := &distgear.Action[int, string]{Name: "step", Do: func(ctx context.Context, _ int) (string, error) {
		key, stepKey := distgear.IdempotencyKey(ctx), distgear.StepIdempotencyKey(ctx)
		if stepKey == "" || key != stepKey+"/do" {
			t.Errorf("the idempotency keys are %q and %q", key, stepKey)
		}
		if old, oldOfStep := distgear.KeyOf(ctx), distgear.StepKeyOf(ctx); old != key || oldOfStep != stepKey {
			t.Errorf("KeyOf and StepKeyOf return %q and %q, want %q and %q", old, oldOfStep, key, stepKey)
		}
		return "", nil
	}}

	for _, durable := range []bool{false, true} {
		child := &distgear.Event[int, string]{Name: "child", Durable: durable, On: func(ctx context.Context, r *distgear.Run, _ int) (string, error) {
			_, err := step.Run(ctx, r, distgear.Any(), 0)
			return r.Key(), err
		}}
		parent := &distgear.Event[int, string]{Name: "parent", Durable: durable, On: func(ctx context.Context, r *distgear.Run, _ int) (string, error) {
			ofChild, err := child.Run(ctx, r, distgear.Any(), 0)
			return r.Key() + "," + ofChild, err
		}}
		n := joinAlone(t, step, child, parent)

		if _, keys := resultOf(t, n, parent, nil, distgear.Key("ann")); keys != "ann,ann" {
			t.Errorf("durable %t: a run and its child have the keys %q, want ann for both", durable, keys)
		}
		if _, keys := resultOf(t, n, parent, nil); keys != "," {
			t.Errorf("durable %t: a run without a key and its child have the keys %q", durable, keys)
		}
	}
}

// SignalRun, Run.Signal and Runs work, and the journal of a handler with Run.Signal fits one with Run.Receive.
func TestDeprecated_SignalsAndRuns(t *testing.T) {
	ctx := t.Context()
	echo := &distgear.Action[string, string]{Name: "echo", Do: func(_ context.Context, in string) (string, error) { return in, nil }}
	before := &distgear.Event[int, string]{Name: "wait", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (string, error) {
		var value string
		if err := r.Signal(ctx, "paid", &value); err != nil {
			return "", err
		}
		return echo.Run(ctx, r, distgear.Any(), value)
	}}
	after := &distgear.Event[int, string]{Name: "wait", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (string, error) {
		m, err := r.Receive(ctx, "paid")
		if err != nil {
			return "", err
		}
		var value string
		if err := m.Decode(&value); err != nil {
			return "", err
		}
		return echo.Run(ctx, r, distgear.Any(), value)
	}}
	n := joinAlone(t, echo, before)

	id, got := resultOf(t, n, before, func(id distgear.RunID) error { return n.SignalRun(ctx, id, "paid", "cash") })
	if got != "cash" {
		t.Errorf("the run has received %q, want cash", got)
	}

	var listed []distgear.RunID
	for r, err := range n.Runs(ctx) {
		if err != nil {
			t.Fatal(err)
		}
		listed = append(listed, r.ID)
	}
	if !slices.Equal(listed, []distgear.RunID{id}) {
		t.Errorf("Runs lists %v, want %s", listed, id)
	}

	journal, err := replay.Record(ctx, n, id)
	if err != nil {
		t.Fatal(err)
	}
	if err := journal.Check(ctx, after); err != nil {
		t.Error(err)
	}
}

// Queue applies unless QueueTimeout is set, to calls and to steps.
func TestDeprecated_Queue(t *testing.T) {
	const short, long = time.Millisecond, time.Hour

	for name, c := range map[string]struct{ queue, queueTimeout time.Duration }{
		"Queue":        {queue: short},
		"QueueTimeout": {queueTimeout: short},
		"both":         {queue: long, queueTimeout: short},
		"ignored":      {queue: -1, queueTimeout: short},
	} {
		t.Run(name, func(t *testing.T) {
			// The rate admits the first attempt, and makes all others wait.
			limited := &distgear.Action[int, string]{
				Name: "limited", Limits: distgear.Limits{Rate: 1.0 / 600},
				Do: func(context.Context, int) (string, error) { return "", nil },
			}
			impatient := &distgear.Action[int, string]{Name: "limited", Queue: c.queue, QueueTimeout: c.queueTimeout}
			event := &distgear.Event[int, string]{Name: "event", On: func(ctx context.Context, r *distgear.Run, _ int) (string, error) {
				if _, err := impatient.Run(ctx, r, distgear.Any(), 0); !errors.Is(err, distgear.ErrQueueTimeout) {
					t.Errorf("the step has failed with %v, want ErrQueueTimeout", err)
				}
				return "", nil
			}}
			n := joinAlone(t, limited, event)
			if _, err := limited.Call(t.Context(), n, distgear.Any(), 0); err != nil {
				t.Fatal(err)
			}

			_, err := impatient.Call(t.Context(), n, distgear.Any(), 0)
			if !errors.Is(err, distgear.ErrQueueTimeout) || !strings.Contains(err.Error(), "QueueTimeout of 1ms") {
				t.Errorf("the call has failed with %v, want ErrQueueTimeout after 1ms", err)
			}
			resultOf(t, n, event, nil)
		})
	}
}

// The error for a negative value names the field that the program has set.
func TestDeprecated_NegativeQueue(t *testing.T) {
	n := joinAlone(t)
	for field, a := range map[string]*distgear.Action[int, int]{
		"its Queue ":        {Name: "a", Queue: -1},
		"its QueueTimeout ": {Name: "a", Queue: time.Second, QueueTimeout: -1},
	} {
		a.Do = func(context.Context, int) (int, error) { return 0, nil }
		if err := n.Handle(a); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), field) {
			t.Errorf("Handle has failed with %v, want ErrInvalid with %q", err, field)
		}
	}
}

func TestDeprecated_Room(t *testing.T) {
	if !joinAlone(t).Room().Ledger.Alone() {
		t.Error("Room does not return the interface of a node that is alone")
	}
}
