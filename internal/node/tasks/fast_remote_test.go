package tasks_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// A stored input that the worker does not find, as after the restart of a hub that keeps its data
// in memory, is stored again. That does not count as an attempt.
func TestFast_StoredInputIsGone(t *testing.T) {
	t.Parallel()
	size := &distgear.Action[string, int]{Name: "size", Do: func(_ context.Context, s string) (int, error) { return len(s), nil }}
	c := testcluster.New(t, geartest.Nodes{Count: 1})
	node := nodeapi.Of(c.Node(c.Name(0)))
	defer tasks.OfferWorker(node, "fast", tasks.NewWorker(node, 1, map[string]any{"size": size}, false))()

	kind := tasks.TaskPrefix("fast", 1) + "size"
	serve := node.RawHandler(kind)
	var leases atomic.Int32
	node.SetRawHandler(kind, func(in *transport.Inbound) {
		if in.Attempt != 1 {
			t.Errorf("attempt %d", in.Attempt)
		}
		if leases.Add(1) > 1 {
			serve(in)
			return
		}
		in.Reply(fault.NeverRan(fmt.Errorf("fetching its input: %w", broker.ErrNoObject), 0))
		in.Free()
	})

	input := strings.Repeat("x", wire.MaxPayload+1)
	f, err := executor.Submit(t.Context(), executor.Config{}.New(c.Here(), "fast"), size, input)
	if n, err := wait(t, f, err); err != nil || n != len(input) || leases.Load() != 2 {
		t.Fatalf("got %d, %v after %d leases", n, err, leases.Load())
	}
}

// A task that is cancelled while it waits at a busy worker ends at once, also if the worker's node
// handles the recall before the attempt.
func TestFast_RecallOvertakesAttempt(t *testing.T) {
	t.Parallel()
	started := make(chan struct{}, 1)
	block := &distgear.Action[int, int]{Name: "block", Timeout: time.Hour, Do: func(ctx context.Context, _ int) (int, error) {
		started <- struct{}{}
		<-ctx.Done()
		return 0, ctx.Err()
	}}
	c := testcluster.New(t, geartest.Nodes{Count: 2})
	node := nodeapi.Of(c.Node(c.Name(0)))
	defer tasks.OfferWorker(node, "fast", tasks.NewWorker(node, 1, map[string]any{"block": block}, false))()

	// The queue of another node takes the only slot.
	blocker, err := executor.Submit(t.Context(), executor.Config{}.New(c.Node(c.Name(1)), "fast"), block, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer blocker.Cancel()
	<-started

	attemptKind, recallKind := tasks.TaskPrefix("fast", 1)+"block", tasks.KindRecall+"fast"
	serveAttempt, serveRecall := node.RawHandler(attemptKind), node.RawHandler(recallKind)
	attempts, recalled := make(chan *transport.Inbound, 1), make(chan struct{}, 2) // one for each task
	node.SetRawHandler(attemptKind, func(in *transport.Inbound) { attempts <- in })
	node.SetRawHandler(recallKind, func(in *transport.Inbound) {
		serveRecall(in)
		select {
		case recalled <- struct{}{}:
		default: // a repetition
		}
	})

	f, err := executor.Submit(t.Context(), executor.Config{}.New(c.Here(), "fast"), block, 0)
	if err != nil {
		t.Fatal(err)
	}
	attempt := <-attempts
	f.Cancel()
	<-recalled
	serveAttempt(attempt)

	if _, err := wait(t, f, nil); !errors.Is(err, distgear.ErrCancelled) || distgear.OutcomeOf(err) != distgear.NeverRan {
		t.Fatal(err)
	}
}

// A task that is cancelled while it waits at a busy worker ends, also if its recall is lost.
func TestFast_RecallIsLost(t *testing.T) {
	t.Parallel()
	started := make(chan struct{}, 1)
	block := &distgear.Action[int, int]{Name: "block", Timeout: time.Hour, Do: func(ctx context.Context, _ int) (int, error) {
		started <- struct{}{}
		<-ctx.Done()
		return 0, ctx.Err()
	}}
	c := testcluster.New(t, geartest.Nodes{Count: 2})
	node := nodeapi.Of(c.Node(c.Name(0)))
	defer tasks.OfferWorker(node, "fast", tasks.NewWorker(node, 1, map[string]any{"block": block}, false))()

	// The queue of another node takes the only slot.
	blocker, err := executor.Submit(t.Context(), executor.Config{}.New(c.Node(c.Name(1)), "fast"), block, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer blocker.Cancel()
	<-started

	attemptKind, recallKind := tasks.TaskPrefix("fast", 1)+"block", tasks.KindRecall+"fast"
	serveAttempt, serveRecall := node.RawHandler(attemptKind), node.RawHandler(recallKind)
	queued := make(chan struct{})
	node.SetRawHandler(attemptKind, func(in *transport.Inbound) {
		serveAttempt(in)
		close(queued)
	})
	var recalls atomic.Int32
	node.SetRawHandler(recallKind, func(in *transport.Inbound) {
		if recalls.Add(1) > 1 {
			serveRecall(in)
		}
	})

	f, err := executor.Submit(t.Context(), executor.Config{}.New(c.Here(), "fast"), block, 0)
	if err != nil {
		t.Fatal(err)
	}
	<-queued
	f.Cancel()

	if _, err := wait(t, f, nil); !errors.Is(err, distgear.ErrCancelled) || distgear.OutcomeOf(err) != distgear.NeverRan {
		t.Fatal(err)
	}
}
