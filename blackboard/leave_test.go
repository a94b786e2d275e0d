package blackboard

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// More nodes than maxWorkerLosses leave during one step. Each cancels the action, or refuses it something.
func TestLeave_InterruptsTheStep(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.Join(distgear.Config{Name: "hub", Serve: "127.0.0.1:4222"})
		b := New(hub, "test")
		post(t, b, inputs, numbers(1)...)

		const deploys = 2 * maxWorkerLosses
		for i := range deploys {
			// A command keeps the node leaving for a while.
			busy := &distgear.Action[int, int]{Name: "busy", Do: func(context.Context, int) (int, error) {
				testkit.Elapse(time.Second)
				return 0, nil
			}}
			n := network.Join(distgear.Config{Name: cluster.NodeName(rune('a' + i)), Hub: hub.HubURL(), Handlers: []distgear.Handler{busy}})

			acting, served := make(chan struct{}, 1), make(chan error, 1) // one of each
			source := after(echo(), func(ctx context.Context, _ *Tx, _ Event) error {
				acting <- struct{}{}
				if i%2 == 0 {
					<-ctx.Done()
					return ctx.Err()
				}
				testkit.Elapse(time.Second / 2)
				_, err := busy.Call(ctx, n, distgear.On(n.Name()), 0)
				return err
			})
			go func() { served <- New(n, "test").Serve(t.Context(), configOf(source)) }()
			testkit.Receive(t, "the action runs", acting)

			check(t, busy.Send(t.Context(), n, distgear.On(n.Name()), 0))
			testkit.Elapse(time.Millisecond)
			check(t, n.Leave(t.Context()))
			if err := <-served; !errors.Is(err, distgear.ErrLeft) {
				t.Errorf("Serve: %v", err)
			}
		}

		run(t, b, configOf(echo()))
		wantOutputs(t, b, 1)
		if lost, failed := records(t, b, Lost), records(t, b, Failed); len(lost)+len(failed) > 0 {
			t.Errorf("lost: %v; failed: %v", lost, failed)
		}
	})
}
