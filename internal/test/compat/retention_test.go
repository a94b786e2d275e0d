package compat

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/record"
)

// So many runs with inputs of this size exceed the hub's memory for ended runs, and the first are archived.
const receipts, receiptSize = 700, 60_000

// A checkout has ended runs, and a parent whose child waits for a worker.
type checkout struct {
	receipt *distgear.Event[string, int]
	basket  *distgear.Event[int, int]
	pay     *distgear.Action[int, int]
}

func openCheckout(t *testing.T, n *distgear.Node, filling bool) *checkout {
	c := &checkout{pay: &distgear.Action[int, int]{Name: "pay", Do: func(_ context.Context, in int) (int, error) { return in + 1, nil }}}
	c.receipt = &distgear.Event[string, int]{Name: "receipt", Durable: true, Retain: 20 * 365 * 24 * time.Hour,
		On: func(_ context.Context, _ *distgear.Run, in string) (int, error) {
			if !filling {
				return 0, errors.New("a run that had ended ran again")
			}
			return len(in), nil
		}}

	payment := &distgear.Event[int, int]{Name: "payment", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		var p distgear.Plan
		step := c.pay.Step(&p, distgear.Any(), in)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return step.Result()
	}}
	c.basket = &distgear.Event[int, int]{Name: "basket", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		var p distgear.Plan
		step := payment.Step(&p, distgear.Any(), in)
		if err := r.Do(ctx, &p); err != nil {
			return 0, err
		}
		return step.Result()
	}}

	if err := n.Handle(c.receipt, payment, c.basket); err != nil {
		t.Fatal(err)
	}
	return c
}

// raiseReceipts raises each receipt, and checks its result.
func (c *checkout) raiseReceipts(t *testing.T, n *distgear.Node, count int) {
	for i := range count {
		run, err := c.receipt.Raise(t.Context(), n, strings.Repeat("x", receiptSize+i), distgear.ID(fmt.Sprint("receipt-", i)))
		if err != nil {
			t.Fatal(err)
		}
		if size, err := run.Wait(t.Context()); err != nil || size != receiptSize+i {
			t.Fatalf("receipt %d: %d, %v", i, size, err)
		}
	}
}

func fillRetention(t *testing.T, n *distgear.Node) {
	c := openCheckout(t, n, true)
	c.raiseReceipts(t, n, receipts)

	worker, err := distgear.Join(t.Context(), distgear.Config{Hub: n.HubURL(), Handlers: []distgear.Handler{c.pay}})
	if err == nil {
		err = worker.Leave(t.Context())
	}
	if err == nil {
		_, err = c.basket.Raise(t.Context(), n, 1, distgear.ID("basket-1"))
	}
	if err != nil {
		t.Fatal(err)
	}

	testkit.Eventually(t, "the parent is suspended", func() bool {
		r, err := n.FindRun(t.Context(), "basket-1")
		return err == nil && r.State == record.Waiting && r.Node == ""
	})
}

func checkRetention(t *testing.T, n *distgear.Node) {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()

	c := openCheckout(t, n, false)
	c.raiseReceipts(t, n, 20)

	if err := n.Handle(c.pay); err != nil {
		t.Fatal(err)
	}
	run, err := c.basket.Find(ctx, n, "basket-1")
	if err != nil {
		t.Fatal(err)
	}
	if out, err := run.Wait(ctx); err != nil || out != 2 {
		t.Errorf("the run whose child waited for a worker: %d, %v", out, err)
	}
}
