package lifecycle_test

import (
	"context"
	"fmt"
	"log"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/lifecycle"
)

func ExampleSubscribe() {
	ctx := context.Background()
	order := &distgear.Event[string, string]{
		Name:    "order",
		Durable: true,
		On:      func(_ context.Context, _ *distgear.Run, item string) (string, error) { return item, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{order}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	// Subscribe first: events are not kept for later subscribers.
	s, err := lifecycle.Subscribe(ctx, n, 0)
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close()
	if _, err := order.Raise(ctx, n, "desk", distgear.ID("order-1")); err != nil {
		log.Fatal(err)
	}

	for e, err := range s.All(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(e.ID, e.What)
		if e.What == lifecycle.Finished {
			break
		}
	}
	// Output:
	// order-1 accepted
	// order-1 owned
	// order-1 finished
}
