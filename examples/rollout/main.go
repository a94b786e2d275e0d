// Rollout replaces the program that handles orders while orders are under way. The first version
// reserves an item, waits for the payment and ships. The second version checks the customer first.
// Orders that began under the first version continue without that check.
//
//	distgear hub --dir ledger &
//	export DISTGEAR_HUB=nats://127.0.0.1:4222
//	rollout -old                               the program as it was
//	distgear raise order '"desk"' --id o-1     an order, which waits for: distgear runs signal o-1 paid
//	rollout                                    the new program, in place of the old one
//
// See docs/library/events.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"

	"github.com/distgear/distgear"
)

func main() {
	old := flag.Bool("old", false, "handle orders as the first version did")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := serve(ctx, *old)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func serve(ctx context.Context, old bool) error {
	hs := handlers()
	if old {
		hs = handlersBefore()
	}

	n, err := distgear.Join(ctx, distgear.Config{Handlers: hs})
	if err != nil {
		return err
	}

	fmt.Println("handles orders as", n.Name(), "until it is interrupted")
	<-ctx.Done()
	return n.Leave(context.WithoutCancel(ctx))
}

type action = distgear.Action[string, string]

func newAction(name string) *action {
	return &action{
		Name: name, Idempotent: true,
		Do:   func(_ context.Context, what string) (string, error) { return name + " " + what, nil },
		Undo: func(context.Context, distgear.Did[string, string]) error { return nil },
	}
}

var check, reserve, ship = newAction("check"), newAction("reserve"), newAction("ship")

// handlers returns the handlers of the current version.
func handlers() []distgear.Handler {
	order := &distgear.Event[string, string]{Name: "order", Durable: true, Rollback: true, Version: 1, On: func(ctx context.Context, r *distgear.Run, what string) (string, error) {
		p := distgear.Plan{Name: "accept", Rollback: true}
		var checked []distgear.Dep
		if r.Version() >= 1 { // delete this condition when no order has a lower version
			checked = append(checked, check.Step(&p, distgear.Any(), what))
		}
		reserve.Step(&p, distgear.Any(), what, checked...)
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		return deliver(ctx, r, what, len(checked) > 0)
	}}
	return []distgear.Handler{check, reserve, ship, order}
}

// handlersBefore returns the handlers of the first version. A real program would not keep them.
func handlersBefore() []distgear.Handler {
	order := &distgear.Event[string, string]{Name: "order", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, what string) (string, error) {
		p := distgear.Plan{Name: "accept", Rollback: true}
		reserve.Step(&p, distgear.Any(), what)
		if err := r.Do(ctx, &p); err != nil {
			return "", err
		}
		return deliver(ctx, r, what, false)
	}}
	return []distgear.Handler{reserve, ship, order}
}

// deliver is the part that both versions share.
func deliver(ctx context.Context, r *distgear.Run, what string, checked bool) (string, error) {
	if _, err := r.Receive(ctx, "paid"); err != nil {
		return "", err
	}

	p := distgear.Plan{Name: "deliver"}
	shipped := ship.Step(&p, distgear.Any(), what)
	if err := r.Do(ctx, &p); err != nil {
		return "", err
	}

	out, err := shipped.Result()
	if checked {
		out += ", checked"
	}
	return out, err
}
