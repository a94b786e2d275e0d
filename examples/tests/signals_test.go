package tests_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/distgear/distgear"
)

var cart = &distgear.Event[[]string, []string]{
	Name: "cart", Durable: true,
	On: func(ctx context.Context, r *distgear.Run, items []string) ([]string, error) {
		for range 100 {
			m, ok, err := r.ReceiveWithin(ctx, 24*time.Hour, "add", "checkout")
			if err != nil || !ok || m.Name == "checkout" {
				return items, err
			}

			var item string
			if err = m.Decode(&item); err != nil {
				err = m.Fail(err)
			} else {
				items = append(items, item)
				err = errors.Join(r.SetStatus(items), m.Reply(len(items)))
			}
			if err != nil {
				return nil, err
			}
		}
		return nil, r.Continue(items)
	},
}

func Example_cart() {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{cart}})
	if err != nil {
		log.Fatal(err)
	}

	tea := distgear.Signal{Name: "add", Value: "tea", ID: "click-1"}
	f, err := cart.Raise(ctx, n, nil, distgear.ID("cart-ann"), tea)
	if err != nil {
		log.Fatal(err)
	}

	var count int
	err = n.AskRun(ctx, "cart-ann", distgear.Signal{Name: "add", Value: "milk", ID: "click-2"}, &count)
	fmt.Println(count, err)

	rec, err := n.FindRun(ctx, "cart-ann")
	fmt.Println(string(rec.Status), err)

	fmt.Println(n.TellRun(ctx, "cart-ann", distgear.Signal{Name: "checkout"}))
	fmt.Println(f.Wait(ctx))
	fmt.Println(n.Leave(ctx))
	// Output:
	// 2 <nil>
	// ["tea","milk"] <nil>
	// <nil>
	// [tea milk] <nil>
	// <nil>
}
