package distgear_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

// One node hosts the hub, and another joins it. Usually they are in different processes.
func ExampleJoin() {
	ctx := context.Background()
	hub, err := distgear.Join(ctx, distgear.Config{Name: "hub", Serve: "127.0.0.1:0"})
	if err != nil {
		log.Fatal(err)
	}
	node, err := distgear.Join(ctx, distgear.Config{Name: "worker", Hub: hub.HubURL()})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(node.Name(), "has joined")
	fmt.Println(node.Leave(ctx), hub.Leave(ctx))
	// Output:
	// worker has joined
	// <nil> <nil>
}

// With Dir, durable runs outlive the process. No server or port is needed.
func ExampleJoin_dir() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "data")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	order := &distgear.Event[string, string]{
		Name:    "order",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, item string) (string, error) {
			if _, err := r.Receive(ctx, "paid"); err != nil {
				return "", err
			}
			return "shipped " + item, nil
		},
	}
	cfg := distgear.Config{Dir: dir, Handlers: []distgear.Handler{order}}

	// The program starts a run, and stops before the run ends.
	n, err := distgear.Join(ctx, cfg)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := order.Raise(ctx, n, "desk", distgear.ID("order-1")); err != nil {
		log.Fatal(err)
	}
	if err := n.Leave(ctx); err != nil {
		log.Fatal(err)
	}

	// At the next start, the run resumes.
	n, err = distgear.Join(ctx, cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)
	if err := n.TellRun(ctx, "order-1", distgear.Signal{Name: "paid"}); err != nil {
		log.Fatal(err)
	}
	run, err := order.Find(ctx, n, "order-1")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: shipped desk <nil>
}

func ExampleAction_Call() {
	ctx := context.Background()
	double := &distgear.Action[int, int]{
		Name: "double",
		Do:   func(_ context.Context, x int) (int, error) { return 2 * x, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{double}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	fmt.Println(double.Call(ctx, n, distgear.Any(), 21))
	// Output: 42 <nil>
}

// A failed action is retried only if that is safe: it is Idempotent, or its error is marked as Clean.
func ExampleAction_retries() {
	ctx := context.Background()
	var attempts atomic.Int32
	fetch := &distgear.Action[string, string]{
		Name:       "fetch",
		Idempotent: true,
		Retries:    5,
		Backoff:    distgear.Backoff{First: time.Millisecond},
		Do: func(_ context.Context, page string) (string, error) {
			if attempts.Add(1) < 3 {
				return "", errors.New("connection reset")
			}
			return "contents of " + page, nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{fetch}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	fmt.Println(fetch.Call(ctx, n, distgear.Any(), "index.html"))
	fmt.Println(attempts.Load(), "attempts")
	// Output:
	// contents of index.html <nil>
	// 3 attempts
}

// The outcome of a failure says whether the action may have had an effect.
func ExampleOutcomeOf() {
	ctx := context.Background()
	charge := &distgear.Action[int, bool]{
		Name: "charge",
		Do: func(_ context.Context, cents int) (bool, error) {
			if cents < 0 {
				return false, distgear.Clean(errors.New("negative amount"))
			}
			return false, errors.New("the bank closed the connection")
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{charge}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	_, err = charge.Call(ctx, n, distgear.Any(), -1)
	fmt.Println(distgear.OutcomeOf(err))
	_, err = charge.Call(ctx, n, distgear.Any(), 100)
	fmt.Println(distgear.OutcomeOf(err))
	// Output:
	// failed clean
	// failed
}

// An attempt saves its position, and the next attempt resumes there.
func ExampleProgress() {
	ctx := context.Background()
	var failed atomic.Bool
	upload := &distgear.Action[int, bool]{
		Name:       "upload",
		Idempotent: true,
		Retries:    1,
		Backoff:    distgear.Backoff{First: time.Millisecond},
		Do: func(ctx context.Context, parts int) (bool, error) {
			var next int
			if _, err := distgear.LastProgress(ctx, &next); err != nil {
				return false, err
			}
			fmt.Println("starting at part", next)

			for ; next < parts; next++ {
				if next == 2 && !failed.Swap(true) {
					return false, errors.New("connection reset")
				}
				if err := distgear.Progress(ctx, next+1); err != nil {
					return false, err
				}
			}
			return true, nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{upload}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	fmt.Println(upload.Call(ctx, n, distgear.Any(), 4))
	// Output:
	// starting at part 0
	// starting at part 2
	// true <nil>
}

// Each tenant may export one report at a time, in the whole cluster.
func ExampleLimits() {
	ctx := context.Background()
	started, finish := make(chan struct{}), make(chan struct{})
	export := &distgear.Action[string, string]{
		Name:   "export",
		Limits: distgear.Limits{KeyConcurrency: 1},
		Do: func(_ context.Context, report string) (string, error) {
			if report == "yearly" {
				close(started)
				<-finish
			}
			return report + " report", nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{export}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	ann, bob := distgear.WithKey(ctx, "ann"), distgear.WithKey(ctx, "bob")
	var exports sync.WaitGroup
	exports.Go(func() { _, _ = export.Call(ann, n, distgear.Any(), "yearly") })
	<-started

	// Ann's second export waits for her first. Bob's does not.
	exports.Go(func() { fmt.Println(export.Call(ann, n, distgear.Any(), "weekly")) })
	fmt.Println(export.Call(bob, n, distgear.Any(), "daily"))
	close(finish)
	exports.Wait()
	// Output:
	// daily report <nil>
	// weekly report <nil>
}

func ExampleEvent_Raise() {
	ctx := context.Background()
	greet := &distgear.Event[string, string]{
		Name: "greet",
		On: func(_ context.Context, _ *distgear.Run, who string) (string, error) {
			return "hello " + who, nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{greet}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := greet.Raise(ctx, n, "world")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: hello world <nil>
}

// A raise with an ID can safely be repeated: the event runs once.
func ExampleID() {
	ctx := context.Background()
	invoice := &distgear.Event[string, string]{
		Name:    "invoice",
		Durable: true,
		On: func(_ context.Context, r *distgear.Run, customer string) (string, error) {
			fmt.Println("running", r.ID())
			return "billed " + customer, nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{invoice}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	for range 2 {
		run, err := invoice.Raise(ctx, n, "ann", distgear.ID("invoice-7"))
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(run.Wait(ctx))
	}
	// Output:
	// running invoice-7
	// billed ann <nil>
	// billed ann <nil>
}

// A key names the tenant of a run, for limits and fair scheduling.
func ExampleKey() {
	ctx := context.Background()
	report := &distgear.Event[string, string]{
		Name:    "report",
		Durable: true,
		Limits:  distgear.Limits{KeyConcurrency: 2},
		On: func(_ context.Context, r *distgear.Run, month string) (string, error) {
			return month + " report of " + r.Key(), nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{report}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := report.Raise(ctx, n, "May", distgear.Key("acme"))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: May report of acme <nil>
}

// A handler runs actions one after another. A durable run records each result, and does not repeat the action after
// a crash.
func ExampleAction_Run() {
	ctx := context.Background()
	price := &distgear.Action[string, int]{
		Name: "price",
		Do:   func(context.Context, string) (int, error) { return 120, nil },
	}
	charge := &distgear.Action[int, string]{
		Name: "charge",
		Do:   func(_ context.Context, amount int) (string, error) { return fmt.Sprint("charged ", amount), nil },
	}
	order := &distgear.Event[string, string]{
		Name:    "order",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, item string) (string, error) {
			amount, err := price.Run(ctx, r, distgear.Any(), item)
			if err != nil {
				return "", err
			}
			return charge.Run(ctx, r, distgear.Any(), amount)
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{price, charge, order}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := order.Raise(ctx, n, "desk")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: charged 120 <nil>
}

// Two steps run concurrently, and a third uses their results.
func ExamplePlan() {
	ctx := context.Background()
	square := &distgear.Action[int, int]{
		Name: "square",
		Do:   func(_ context.Context, x int) (int, error) { return x * x, nil },
	}
	format := &distgear.Action[int, string]{
		Name: "format",
		Do:   func(_ context.Context, x int) (string, error) { return fmt.Sprint("the sum is ", x), nil },
	}
	sum := &distgear.Event[[2]int, string]{
		Name: "sum",
		On: func(ctx context.Context, r *distgear.Run, in [2]int) (string, error) {
			var p distgear.Plan
			first := square.Step(&p, distgear.Any(), in[0])
			second := square.Step(&p, distgear.Any(), in[1])
			text := format.StepFunc(&p, distgear.Any(), func() (int, error) {
				a, errA := first.Result()
				b, errB := second.Result()
				return a + b, errors.Join(errA, errB)
			}, first, second)

			if err := r.Do(ctx, &p); err != nil {
				return "", err
			}
			return text.Result()
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Handlers: []distgear.Handler{square, format, sum}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := sum.Raise(ctx, n, [2]int{3, 4})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: the sum is 25 <nil>
}

// When a step fails, the steps before it are undone in reverse order.
func ExamplePlan_rollback() {
	ctx := context.Background()
	reserve := &distgear.Action[string, string]{
		Name: "reserve",
		Do:   func(_ context.Context, what string) (string, error) { return what + " reserved", nil },
		Undo: func(_ context.Context, did distgear.Did[string, string]) error {
			fmt.Println("undo:", did.Out)
			return nil
		},
	}
	pay := &distgear.Action[int, bool]{
		Name: "pay",
		Do:   func(context.Context, int) (bool, error) { return false, distgear.Clean(errors.New("no money")) },
	}
	trip := &distgear.Event[int, bool]{
		Name: "trip",
		On: func(ctx context.Context, r *distgear.Run, price int) (bool, error) {
			p := distgear.Plan{Name: "book", Rollback: true}
			flight := reserve.Step(&p, distgear.Any(), "flight")
			hotel := reserve.Step(&p, distgear.Any(), "hotel", flight)
			paid := pay.Step(&p, distgear.Any(), price, hotel)
			if err := r.Do(ctx, &p); err != nil {
				return false, err
			}
			return paid.Result()
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Name: "alone", Handlers: []distgear.Handler{reserve, pay, trip}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := trip.Raise(ctx, n, 100)
	if err != nil {
		log.Fatal(err)
	}
	_, err = run.Wait(ctx)
	fmt.Println(err)
	// Output:
	// undo: hotel reserved
	// undo: flight reserved
	// trip on alone: plan book: step pay: pay on alone: no money (rolled back)
}

// The bank's response is lost, so the step is retried. The key keeps the bank from charging twice.
func ExampleIdempotencyKey() {
	ctx := context.Background()
	charges := map[string]int{} // the bank's records, by key
	charge := &distgear.Action[int, bool]{
		Name:       "charge",
		Idempotent: true,
		Retries:    1,
		Backoff:    distgear.Backoff{First: time.Millisecond},
		Do: func(ctx context.Context, cents int) (bool, error) {
			key := distgear.IdempotencyKey(ctx)
			if _, repeated := charges[key]; repeated {
				fmt.Println("already charged")
				return true, nil
			}
			charges[key] = cents
			fmt.Println("charged", cents)
			return false, errors.New("connection reset")
		},
	}
	order := &distgear.Event[int, bool]{
		Name:    "order",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, cents int) (bool, error) {
			return charge.Run(ctx, r, distgear.Any(), cents)
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{charge, order}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := order.Raise(ctx, n, 500)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output:
	// charged 500
	// already charged
	// true <nil>
}

// The charge fails without a result. Its Undo finds the payment by the key that both share.
func ExampleStepIdempotencyKey() {
	ctx := context.Background()
	charges := map[string]int{} // the bank's records, by key
	charge := &distgear.Action[int, bool]{
		Name: "charge",
		Do: func(ctx context.Context, cents int) (bool, error) {
			charges[distgear.StepIdempotencyKey(ctx)] = cents
			return false, errors.New("connection reset")
		},
		Undo: func(ctx context.Context, _ distgear.Did[int, bool]) error {
			key := distgear.StepIdempotencyKey(ctx)
			fmt.Println("refunded", charges[key])
			delete(charges, key)
			return nil
		},
	}
	order := &distgear.Event[int, bool]{
		Name:    "order",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, cents int) (bool, error) {
			return charge.Run(ctx, r, distgear.Any(), cents)
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{charge, order}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := order.Raise(ctx, n, 500)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := run.Wait(ctx); err != nil {
		fmt.Println("the order failed")
	}
	// Output:
	// refunded 500
	// the order failed
}

// A run starts child runs, and waits for their results.
func ExampleEvent_Run() {
	ctx := context.Background()
	deploy := &distgear.Event[string, string]{
		Name:    "deploy",
		Durable: true,
		On: func(_ context.Context, _ *distgear.Run, region string) (string, error) {
			return "deployed to " + region, nil
		},
	}
	release := &distgear.Event[[]string, []string]{
		Name:    "release",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, regions []string) ([]string, error) {
			var results []string
			for _, region := range regions {
				result, err := deploy.Run(ctx, r, distgear.Any(), region)
				if err != nil {
					return nil, err
				}
				results = append(results, result)
			}
			return results, nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{deploy, release}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := release.Raise(ctx, n, []string{"eu", "us"})
	if err != nil {
		log.Fatal(err)
	}
	results, err := run.Wait(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(strings.Join(results, "\n"))
	// Output:
	// deployed to eu
	// deployed to us
}

// A durable run waits for a signal, which any node can send with TellRun.
func ExampleRun_Receive() {
	ctx := context.Background()
	order := &distgear.Event[string, string]{
		Name:    "order",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, item string) (string, error) {
			m, err := r.Receive(ctx, "paid", "withdrawn")
			if err != nil {
				return "", err // also if the run is only suspended
			}
			if m.Name == "withdrawn" {
				return "no " + item, nil
			}

			var cents int
			if err := m.Decode(&cents); err != nil {
				return "", err
			}
			return fmt.Sprintf("%s for %d cents", item, cents), nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{order}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := order.Raise(ctx, n, "desk")
	if err != nil {
		log.Fatal(err)
	}
	if err := n.TellRun(ctx, run.ID(), distgear.Signal{Name: "paid", Value: 500}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: desk for 500 cents <nil>
}

// AskRun sends a signal and waits for the handler's reply.
func ExampleNode_AskRun() {
	ctx := context.Background()
	offer := &distgear.Event[int, bool]{
		Name:    "offer",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, lowest int) (bool, error) {
			m, err := r.Receive(ctx, "bid")
			if err != nil {
				return false, err
			}
			var bid int
			if err := m.Decode(&bid); err != nil {
				return false, err
			}

			sold := bid >= lowest
			return sold, m.Reply(sold)
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{offer}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := offer.Raise(ctx, n, 100)
	if err != nil {
		log.Fatal(err)
	}
	var accepted bool
	if err := n.AskRun(ctx, run.ID(), distgear.Signal{Name: "bid", Value: 120}, &accepted); err != nil {
		log.Fatal(err)
	}
	fmt.Println("accepted:", accepted)
	// Output: accepted: true
}

// A durable run can sleep for days, and occupies no node meanwhile.
func ExampleRun_Sleep() {
	ctx := context.Background()
	remind := &distgear.Event[time.Duration, string]{
		Name:    "remind",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, after time.Duration) (string, error) {
			if err := r.Sleep(ctx, after); err != nil {
				return "", err // after ErrSuspended, the handler is called again when the time is up
			}
			return "your trial ends today", nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{remind}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := remind.Raise(ctx, n, time.Millisecond)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: your trial ends today <nil>
}

// A run waits for a payment, but only for an hour.
func ExampleRun_First() {
	ctx := context.Background()
	order := &distgear.Event[string, string]{
		Name:    "order",
		Durable: true,
		On: func(ctx context.Context, r *distgear.Run, item string) (string, error) {
			won, err := r.First(ctx,
				func(ctx context.Context) error { _, err := r.Receive(ctx, "paid"); return err },
				func(ctx context.Context) error { return r.Sleep(ctx, time.Hour) },
			)
			if err != nil {
				return "", err
			}
			if won == 1 {
				return "expired", nil
			}
			return "shipped " + item, nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{order}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := order.Raise(ctx, n, "desk")
	if err != nil {
		log.Fatal(err)
	}
	if err := n.TellRun(ctx, run.ID(), distgear.Signal{Name: "paid"}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: shipped desk <nil>
}

// Each round begins with an empty journal, so a long-lived run does not grow.
func ExampleRun_Continue() {
	ctx := context.Background()
	subscription := &distgear.Event[int, string]{
		Name:    "subscription",
		Durable: true,
		On: func(_ context.Context, r *distgear.Run, monthsLeft int) (string, error) {
			if monthsLeft > 1 {
				return "", r.Continue(monthsLeft - 1)
			}
			return fmt.Sprint("ended in round ", r.Round()), nil
		},
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{subscription}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	run, err := subscription.Raise(ctx, n, 3)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(run.Wait(ctx))
	// Output: ended in round 2 <nil>
}

// Labels let a program or an operator find runs without knowing their IDs.
func ExampleNode_SearchRuns() {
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

	for id, customer := range map[string]string{"order-1": "ann", "order-2": "bob"} {
		run, err := order.Raise(ctx, n, "desk", distgear.ID(id), distgear.Label("customer", customer))
		if err != nil {
			log.Fatal(err)
		}
		if _, err := run.Wait(ctx); err != nil {
			log.Fatal(err)
		}
	}

	for r, err := range n.SearchRuns(ctx, record.Query{Labels: map[string]string{"customer": "bob"}}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(r.ID, r.State)
	}
	// Output: order-2 ok
}
