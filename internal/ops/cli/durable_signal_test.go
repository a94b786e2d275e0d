package cli

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// TestSignal_Misspelt: a signal with a field that its handler does not read is refused, whichever node handles the run, and taken with --lenient.
func TestSignal_Misspelt(t *testing.T) {
	t.Parallel()
	type payment struct {
		Amount int `json:"amount"`
	}
	order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (int, error) {
		var p payment
		err := testkit.ReceiveSignal(ctx, r, "paid", &p)
		return p.Amount, err
	}}
	handlers := func(*distgear.Node) []distgear.Handler { return []distgear.Handler{order} }
	for name, c := range map[string]*geartest.Cluster{
		"alone": geartest.Alone(t, geartest.Nodes{Handlers: handlers}), "nodes": testcluster.New(t, geartest.Nodes{Count: 1, Handlers: handlers}),
	} {
		t.Run(name, func(t *testing.T) {
			n := c.Here()
			s, err := gateway.Listen(n, "127.0.0.1:0", gateway.Config{Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			served := make(chan error, 1)
			go func() { served <- s.Serve(t.Context()) }()
			defer func() {
				_ = s.Close()
				if err := <-served; err != nil {
					t.Error(err)
				}
			}()
			send := func(want command.Exit, says string, args ...string) {
				t.Helper()
				var out bytes.Buffer
				if code := Run(t.Context(), append([]string{"runs", "signal"}, append(args, "--gateway", s.URL())...), strings.NewReader(""), &out, &out); code != want || !strings.Contains(out.String(), says) {
					t.Errorf("distgear runs signal %s: exit code %d, want %d and %q:\n%s", strings.Join(args, " "), code, want, says, &out)
				}
			}

			// No handler has decoded such a signal yet, so its first reader refuses it. From then on the gateway does.
			first := must.Raise(t, n, order, 0)
			send(command.OK, "", string(first.ID()), "paid", `{"amuont": 3}`)
			testkit.Eventually(t, "the run is parked", func() bool {
				return strings.Contains(must.FindRun(t, n, first.ID()).Error, "has amuont, and the type has amount")
			})

			for id, want := range map[string]int{"right": 3, "lenient": 0} {
				f, err := order.Raise(t.Context(), n, 0, distgear.ID(id))
				if err != nil {
					t.Fatal(err)
				}
				testkit.Eventually(t, "the run waits for its payment", func() bool {
					rec, err := n.FindRun(t.Context(), f.ID())
					return err == nil && len(rec.Waits) > 0
				})
				send(command.NeverRan, `did you mean "amount"?`, id, "paid", `{"amuont": 3}`)
				send(command.NeverRan, "nothing was sent", id, "paid", `{"amount": 3, "colour": "red"}`)
				send(command.NeverRan, "want a number", id, "paid", `{"amount": "3"}`)
				if want > 0 {
					send(command.OK, "", id, "paid", `{"amount": 3.0}`)
				} else {
					send(command.OK, "", id, "paid", `{"amuont": 3}`, "--lenient")
				}
				if out, err := f.Wait(t.Context()); err != nil || out != want {
					t.Errorf("%s: %d, %v", id, out, err)
				}
			}
		})
	}
}
