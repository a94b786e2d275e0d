package tasks_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/broker"
	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/tasks"
	"github.com/distgear/distgear/internal/transport"
	"github.com/distgear/distgear/internal/transport/wire"
)

// A stored input that the worker does not find, as after the restart of a hub that keeps its data
// in memory, is stored again. That does not count as an attempt.
func TestFast_StoredInputIsGone(t *testing.T) {
	size := &distgear.Action[string, int]{Name: "size", Do: func(_ context.Context, s string) (int, error) { return len(s), nil }}
	c := geartest.StartCluster(t, geartest.Nodes{Count: 1, Configure: longTTL})
	node := c.Node(c.Name(0)).Room()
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
