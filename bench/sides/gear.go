package sides

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/metrics"
)

const (
	callerName = cluster.NodeName("caller")
	workerName = cluster.NodeName("worker")
)

// gear is the state of a DistGear process: its actions and events, and their counters.
type gear struct {
	sp    spec
	node  *distgear.Node
	runs  atomic.Uint64
	undos atomic.Uint64
	gate  *gate
	sink  sink

	text  *distgear.Action[string, string]
	order *distgear.Action[order, order]
	step  *distgear.Action[int64, int64]
	wait  *distgear.Action[int64, int64]
	tick  *distgear.Action[int64, struct{}]
	plan  *distgear.Event[int64, int64]
	hold  *distgear.Event[int64, int64]
}

func newGear(sp spec) *gear {
	g := &gear{sp: sp, gate: newGate()}
	g.text = &distgear.Action[string, string]{Name: "text", Do: func(_ context.Context, in string) (string, error) {
		g.runs.Add(1)
		return in, nil
	}}
	g.order = &distgear.Action[order, order]{Name: "order", Do: func(_ context.Context, in order) (order, error) {
		g.runs.Add(1)
		return in, nil
	}}
	g.step = &distgear.Action[int64, int64]{Name: "step",
		Do: func(_ context.Context, in int64) (int64, error) {
			g.runs.Add(1)
			return in + 1, nil
		},
		Undo: func(context.Context, distgear.Did[int64, int64]) error {
			g.undos.Add(1)
			return nil
		}}
	g.wait = &distgear.Action[int64, int64]{Name: "gate", Timeout: time.Hour, Do: func(ctx context.Context, in int64) (int64, error) {
		return in, g.gate.wait(ctx)
	}}
	g.tick = &distgear.Action[int64, struct{}]{Name: "tick", Do: func(_ context.Context, in int64) (struct{}, error) {
		g.sink.receive(in)
		return struct{}{}, nil
	}}

	g.plan = &distgear.Event[int64, int64]{Name: "plan", On: g.onPlan}
	g.hold = &distgear.Event[int64, int64]{Name: "hold", On: func(ctx context.Context, r *distgear.Run, in int64) (int64, error) {
		g.runs.Add(1)
		return g.wait.Call(ctx, r.Node(), distgear.On(callerName), in)
	}}
	return g
}

// onPlan is the plan row's handler: a, b → c → d; d, e → f.
func (g *gear) onPlan(ctx context.Context, r *distgear.Run, x int64) (int64, error) {
	p := distgear.Plan{Rollback: true}
	on := distgear.On(workerName)
	a := g.step.Step(&p, on, x)
	b := g.step.Step(&p, on, x)
	c := g.step.StepFunc(&p, on, func() (int64, error) { return sum(a, b) }, a, b)
	d := g.step.StepFunc(&p, on, c.Result, c)
	e := g.step.Step(&p, on, x)
	f := g.step.StepFunc(&p, on, func() (int64, error) { return sum(d, e) }, d, e)

	if err := r.Do(ctx, &p); err != nil {
		return 0, err
	}
	return f.Result()
}

func sum(a, b *distgear.Step[int64]) (int64, error) {
	x, err := a.Result()
	if err != nil {
		return 0, err
	}
	y, err := b.Result()
	return x + y, err
}

func gearConfig(name cluster.NodeName) distgear.Config {
	return distgear.Config{Name: name, Dir: distgear.InMemory, Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))}
}

// gearRole returns a DistGear process for a row about commands, plans or memory.
func gearRole(sp spec) (*role, error) {
	ctx := context.Background()
	rl := &role{Answers: map[string]func(string) (reply, error){}}
	g := newGear(sp)

	cfg := gearConfig(cluster.NodeName(sp.Role))
	cfg.Hub, cfg.TLS, cfg.Rights, cfg.NoDirect = sp.URL, sp.TLS, sp.Rights, sp.NoDirect
	if sp.Role == "hub" || sp.Host || sp.Row == "one-way" {
		cfg.Hub, cfg.Serve = "", "127.0.0.1:0"
	}
	var err error
	if g.node, err = distgear.Join(ctx, cfg); err != nil {
		return nil, err
	}

	if sp.Observed { // an unused tracer is nil, as in cfg
		metrics.Handler(g.node, metrics.Config{})
	}

	rl.Ready.URL = g.node.HubURL()
	rl.Stop = func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		g.node.Leave(ctx) // best effort: the parent already has its figures
	}

	switch {
	case sp.Role == "hub":
	case sp.Row == "one-way":
		return rl, g.setUpOneWay(ctx, rl)
	case sp.Row == "same-node" || sp.Row == "same-node-struct":
		return rl, g.setUpSameNode(ctx, rl)
	case sp.Role == "worker":
		rl.Answers["count"] = func(string) (reply, error) {
			if n := g.undos.Load(); n > 0 {
				return reply{}, fmt.Errorf("%d steps were undone", n)
			}
			return reply{Runs: g.runs.Load()}, nil
		}
		rl.Answers["rss"] = rssAnswer(sp)
		return rl, g.node.Handle(g.text, g.order, g.step, g.hold)
	case sp.Role == "caller":
		return rl, g.setUpCaller(ctx, rl)
	}
	return rl, nil
}

// contactAnswer returns an answer that retries call for up to 10 s: the caller's view of the
// members may not include the worker yet.
func contactAnswer(call func() error) func(string) (reply, error) {
	return func(string) (reply, error) {
		var err error
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
			if err = call(); err == nil {
				break
			}
		}
		return reply{}, err
	}
}

// setUpCaller registers the caller's answers and handlers for the row.
func (g *gear) setUpCaller(ctx context.Context, rl *role) error {
	on := distgear.On(workerName)
	text := func(caller int) func(int) error {
		in := payloadRing(caller)
		return func(k int) error {
			out, err := g.text.Call(ctx, g.node, on, in[k%ringSize])
			if err == nil && out != in[k%ringSize] {
				err = errWrongAnswer(caller, k)
			}
			return err
		}
	}

	orders := func(caller int) func(int) error {
		var in [ringSize]order
		for i := range in {
			in[i] = orderOf(caller, i)
		}
		return func(k int) error {
			out, err := g.order.Call(ctx, g.node, on, in[k%ringSize])
			if err == nil && out != in[k%ringSize] {
				err = errWrongAnswer(caller, k)
			}
			return err
		}
	}

	plans := func(caller int) func(int) error {
		return func(k int) error {
			x := int64(caller)<<32 | int64(k)
			f, err := g.plan.Raise(ctx, g.node, x)
			if err != nil {
				return err
			}
			v, err := f.Wait(ctx)
			if err == nil && v != planResult(x) {
				err = errWrongAnswer(caller, k)
			}
			return err
		}
	}

	rl.Answers["contact"] = contactAnswer(func() error {
		_, err := g.text.Call(ctx, g.node, on, "contact")
		return err
	})
	switch g.sp.Row {
	case "call":
		rl.Answers["run"] = func(string) (reply, error) { return measureLatency(g.sp, text) }
	case "commands-string":
		rl.Answers["run"] = func(string) (reply, error) { return measureThroughput(g.sp, text) }
	case "commands-struct":
		rl.Answers["run"] = func(string) (reply, error) { return measureThroughput(g.sp, orders) }
	case "plan":
		rl.Answers["run"] = func(string) (reply, error) { return measureThroughput(g.sp, plans) }
		return g.node.Handle(g.plan)
	case "plan-latency":
		rl.Answers["run"] = func(string) (reply, error) { return measureLatency(g.sp, plans) }
		return g.node.Handle(g.plan)
	case "memory":
		memoryAnswers(g.sp, rl, g.gate, func(x int64) func() (int64, error) {
			f, err := g.hold.Raise(ctx, g.node, x)
			return func() (int64, error) {
				if err != nil {
					return 0, err
				}
				return f.Wait(ctx)
			}
		})
		return g.node.Handle(g.wait)
	default:
		return fmt.Errorf("distgear has no row %q", g.sp.Row)
	}
	return nil
}

// setUpOneWay starts the receiver: a second node in this process, joined over loopback.
func (g *gear) setUpOneWay(ctx context.Context, rl *role) error {
	cfg := gearConfig(workerName)
	cfg.Hub = g.node.HubURL()
	b, err := distgear.Join(ctx, cfg)
	if err != nil {
		return err
	}

	stop := rl.Stop
	rl.Stop = func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		b.Leave(ctx)
		stop()
	}

	if err := b.Handle(g.tick, g.text); err != nil {
		return err
	}
	on := distgear.On(workerName)
	if _, err := contactAnswer(func() error { _, err := g.text.Call(ctx, g.node, on, "contact"); return err })(""); err != nil {
		return err
	}

	rl.Answers["run"] = func(string) (reply, error) {
		full := 0
		r, err := measureOneWay(g.sp, &g.sink, func(v int64) error {
			for {
				err := g.tick.Send(ctx, g.node, on, v)
				if !errors.Is(err, distgear.ErrOverloaded) {
					return err
				}
				full++ // no credit: nothing was sent
				runtime.Gosched()
			}
		}, func() error { return nil })
		if err == nil {
			r.Values["full"] = float64(full)
		}
		return r, err
	}
	return nil
}

// setUpSameNode prepares the rows in which a node calls itself.
func (g *gear) setUpSameNode(ctx context.Context, rl *role) error {
	if err := g.node.Handle(g.text, g.order); err != nil {
		return err
	}

	on := distgear.On(g.node.Name())
	rl.Answers["run"] = func(string) (reply, error) {
		in, o := payloadRing(0)[0], orderOf(0, 0)
		if g.sp.Row == "same-node-struct" {
			return measureLocal(g.sp, func(k int) error {
				out, err := g.order.Call(ctx, g.node, on, o)
				if err == nil && out != o {
					err = errWrongAnswer(0, k)
				}
				return err
			})
		}
		return measureLocal(g.sp, func(k int) error {
			out, err := g.text.Call(ctx, g.node, on, in)
			if err == nil && out != in {
				err = errWrongAnswer(0, k)
			}
			return err
		})
	}
	return nil
}
