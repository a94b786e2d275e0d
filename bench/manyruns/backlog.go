package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"os"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/record"
)

// measureBacklog raises orders while no node handles them, and then starts one node that handles
// the orders and their children. It prints the figures of that only if every order has ended.
func measureBacklog(o options, out io.Writer) error {
	dir, err := os.MkdirTemp(o.dir, "manyruns-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	sp := proc.Spec{Row: "backlog", Side: "distgear", Dir: dir, Count: o.backlog, Window: o.patience, Profile: o.profile}
	hub, err := startHub(sp, "raise")
	if err != nil {
		return err
	}
	defer kill(hub)

	hubMemory := watchMemory(hub)
	raised, err := askRaiser(sp, hub, "raise")
	hubPeak := hubMemory()
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d orders  raise  %.2f s; hub: peak %.1f MiB\n", o.backlog, raised.Values["seconds"], hubPeak)

	if _, err := hub.Ask("phase work"); err != nil {
		return err
	}
	worker, err := startNode(sp, "worker", hub)
	if err != nil {
		return err
	}
	defer worker.Stop()

	hubMemory, nodeMemory, began := watchMemory(hub), watchMemory(worker), time.Now()
	_, err = worker.AskWithin("run", longAnswer)
	took, hubPeak, nodePeak := time.Since(began), hubMemory(), nodeMemory()
	figures := fmt.Sprintf("%.2f s; hub: peak %.1f MiB; node: peak %.1f MiB", took.Seconds(), hubPeak, nodePeak)
	_, profileErr := hub.Ask("phase")

	// The node knows only that its handlers have returned. The hub knows whether the runs have ended.
	if err = errors.Join(err, profileErr); err == nil {
		_, err = askRaiser(sp, hub, "check")
	}
	if err != nil {
		return fmt.Errorf("%w (after %s)", err, figures)
	}
	fmt.Fprintf(out, "%d orders  work   %s; all have ended\n", o.backlog, figures)
	return nil
}

// askRaiser starts a node without handlers for one question.
func askRaiser(sp proc.Spec, hub *proc.Child, question string) (proc.Reply, error) {
	raiser, err := startNode(sp, "raiser", hub)
	if err != nil {
		return proc.Reply{}, err
	}
	defer raiser.Stop()

	r, err := raiser.AskWithin(question, longAnswer)
	if err == nil {
		_, err = raiser.Ask("leave") // Stop would not wait for a node with a million futures
	}
	return r, err
}

// raiserRole raises the orders, or checks the result of each.
func raiserRole(sp proc.Spec) (*proc.Role, error) {
	n, err := distgear.Join(context.Background(), distgear.Config{Hub: sp.URL})
	if err != nil {
		return nil, err
	}
	placed := &distgear.Event[order, int]{Name: "order", Durable: true}

	raise := func(ctx context.Context, i int) error {
		o := newOrder(i)
		_, err := placed.Raise(ctx, n, o, distgear.ID(o.id()))
		return err
	}
	check := func(ctx context.Context, i int) error {
		o := newOrder(i)
		f, err := placed.Find(ctx, n, record.RunID(o.id()))
		if err != nil {
			return err
		}
		paid, err := f.Wait(ctx)
		if err == nil && paid != o.Number {
			err = fmt.Errorf("order %d ended with the payment of order %d", o.Number, paid)
		}
		return err
	}

	forAll := func(what string, do func(context.Context, int) error) func(string) (proc.Reply, error) {
		return func(string) (proc.Reply, error) {
			began := time.Now()
			err := forEach(what, 0, sp.Count, sp.Window, do)
			return proc.Reply{Values: map[string]float64{"seconds": time.Since(began).Seconds()}}, err
		}
	}
	return nodeRole(n, answers{
		"raise": forAll("orders are raised", raise),
		"check": forAll("results are checked", check),
		"leave": func(string) (proc.Reply, error) { return proc.Reply{}, n.Leave(context.Background()) },
	}), nil
}

// A worker is the node that handles the backlog. It counts each run once, although the handler of a
// durable run may be called several times.
type worker struct {
	payment           *distgear.Event[order, int]
	begun, paid, done orderSet
	ended             atomic.Int64 // orders and payments
}

func workerRole(sp proc.Spec) (*proc.Role, error) {
	n, err := distgear.Join(context.Background(), distgear.Config{Hub: sp.URL})
	if err != nil {
		return nil, err
	}

	w := &worker{begun: newOrderSet(sp.Count), paid: newOrderSet(sp.Count), done: newOrderSet(sp.Count)}
	w.payment = &distgear.Event[order, int]{Name: "payment", Durable: true, On: w.handlePayment}
	placed := &distgear.Event[order, int]{Name: "order", Durable: true, On: w.handleOrder}

	work := func(string) (proc.Reply, error) {
		if err := n.Handle(w.payment, placed); err != nil {
			return proc.Reply{}, err
		}
		if err := await(context.Background(), "runs have ended", &w.ended, 2*sp.Count, sp.Window); err != nil {
			return proc.Reply{}, fmt.Errorf("%w: of %d orders, %d have begun, %d are paid and %d have ended", err, sp.Count, w.begun.len(), w.paid.len(), w.done.len())
		}
		return proc.Reply{}, nil
	}
	return nodeRole(n, answers{"run": work}), nil
}

func (w *worker) handleOrder(ctx context.Context, r *distgear.Run, o order) (int, error) {
	w.begun.add(o.Number)

	var p distgear.Plan
	paid := w.payment.Step(&p, distgear.Any(), o)
	if err := r.Do(ctx, &p); err != nil {
		return 0, err
	}

	if w.done.add(o.Number) {
		w.ended.Add(1)
	}
	return paid.Result()
}

func (w *worker) handlePayment(_ context.Context, _ *distgear.Run, o order) (int, error) {
	if w.paid.add(o.Number) {
		w.ended.Add(1)
	}
	return o.Number, nil
}

// An orderSet has one bit for each order, so that it adds little to the node's memory.
type orderSet []atomic.Uint64

func newOrderSet(orders int) orderSet { return make(orderSet, orders/64+1) }

// add adds an order, and reports whether it is new.
func (s orderSet) add(number int) bool {
	bit := uint64(1) << (number % 64)
	return s[number/64].Or(bit)&bit == 0
}

func (s orderSet) len() (n int) {
	for i := range s {
		n += bits.OnesCount64(s[i].Load())
	}
	return n
}
