package search_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync/atomic"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

func Example() {
	ctx := context.Background()
	var bankIsUp atomic.Bool
	order := &distgear.Event[int, string]{Name: "order", Durable: true, On: func(_ context.Context, r *distgear.Run, _ int) (string, error) {
		if !bankIsUp.Load() {
			return "", errors.New("the bank is down")
		}
		return "paid", r.Label("stage", "paid")
	}}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{order}})
	if err != nil {
		log.Fatal(err)
	}

	f, err := order.Raise(ctx, n, 1250, distgear.ID("order-17"), distgear.Label("customer", "ann"))
	if err != nil {
		log.Fatal(err)
	}
	<-f.Done()

	q := record.Query{Labels: map[string]string{"customer": "ann"}, States: []record.RunState{record.Failed}}
	for rec, err := range n.SearchRuns(ctx, q) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(rec.ID, rec.State)
	}

	bankIsUp.Store(true)
	sum, err := n.RepairRuns(ctx, record.Repair{Action: record.RepairRetry, Query: q, Reason: "the bank is back"}, nil)
	fmt.Println(sum.Done, err)

	if f, err = order.Find(ctx, n, "order-17"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(f.Wait(ctx))
	fmt.Println(n.Leave(ctx))
	// Output:
	// order-17 failed
	// 1 <nil>
	// paid <nil>
	// <nil>
}
