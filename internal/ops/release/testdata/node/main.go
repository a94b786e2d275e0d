// Node is the program that TestUpgrade builds with both releases. It works for the other nodes,
// and loads them until SIGTERM.
//
// All nodes append lines of the form "what key node" to the file that the argument names.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/shared"
)

type program struct {
	name    string
	history *os.File
	node    *distgear.Node
	tasks   *executor.Executor

	command, task, first, second *distgear.Action[string, string]
	short, long                  *distgear.Event[string, string]
}

func main() {
	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	ctx := context.Background()

	history, err := os.OpenFile(os.Args[1], os.O_WRONLY|os.O_APPEND, 0)
	check("history", err)
	p := &program{name: os.Getenv("DISTGEAR_NAME"), history: history}
	p.command, p.task, p.first, p.second = p.newAction("command"), p.newAction("task"), p.newAction("first"), p.newAction("second")
	p.short, p.long = p.newEvent("short"), p.newEvent("long")

	p.node, err = distgear.Join(ctx, distgear.Config{
		Labels:   map[string]string{"load": "yes"},
		Handlers: []distgear.Handler{p.command, p.first, p.second, p.short, p.long},
	})
	check("join", err)
	p.tasks = executor.Config{Durable: true}.New(p.node, "tasks")

	for i := range 4 {
		id := fmt.Sprintf("%s.long%d", p.name, i)
		_, err := p.long.Raise(ctx, p.node, id, distgear.ID(id))
		check("long", err)
		p.record("long", id)
	}

	var loads, worker sync.WaitGroup
	working, stopWork := context.WithCancel(ctx)
	worker.Go(func() { check("work", p.tasks.Work(working, 4, p.task)) })
	for what, operation := range map[string]func(context.Context, string) error{
		"command": p.call, "lock": p.incrementUnderLock, "map": p.store, "task": p.submit, "run": p.raise,
	} {
		loads.Go(func() {
			pace := time.Tick(20 * time.Millisecond)
			for i := 0; stopping.Err() == nil; i++ {
				id := fmt.Sprintf("%s.%d", p.name, i)
				check(what+" "+id, operation(ctx, id))
				p.record(what, id)
				<-pace
			}
		})
	}

	loads.Wait()
	if p.isOld() { // or a task that is on its way here would be parked
		check("pause", p.tasks.Pause(ctx, "upgrade"))
	}
	stopWork()
	worker.Wait()
	if p.isOld() {
		check("resume", p.tasks.Resume(ctx))
	}
	check("leave", p.node.Leave(ctx))
}

func check(what string, err error) {
	if err != nil {
		log.Fatalf("%s: %v", what, err)
	}
}

func (p *program) isOld() bool { return strings.HasPrefix(p.name, "old") }

func (p *program) record(what string, key any) {
	_, err := fmt.Fprintln(p.history, what, key, p.name)
	check("history", err)
}

// newAction returns an action that must not run twice.
func (p *program) newAction(name string) *distgear.Action[string, string] {
	// The old release needs Retries to send a command again that was lost when a hub stopped.
	retries := 0
	if p.isOld() {
		retries = 1
	}

	return &distgear.Action[string, string]{Name: name, QueueTimeout: time.Minute, Retries: retries, Do: func(_ context.Context, id string) (string, error) {
		p.record(name+"-ran", id)
		return id, nil
	}}
}

// newEvent returns an event of two plans. Between them, a long run stays with its owner until the
// test creates a file.
func (p *program) newEvent(name string) *distgear.Event[string, string] {
	return &distgear.Event[string, string]{Name: name, Durable: true, On: func(ctx context.Context, r *distgear.Run, id string) (string, error) {
		var before, after distgear.Plan
		first := p.first.Step(&before, distgear.Any(), id)
		if err := r.Do(ctx, &before); err != nil {
			return "", err
		}

		if name == "long" {
			p.record("owned", id)
			awaitFile(ctx, p.history.Name()+".finish")
		}

		second := p.second.StepFunc(&after, distgear.Any(), first.Result)
		if err := r.Do(ctx, &after); err != nil {
			return "", err
		}
		return second.Result()
	}}
}

func awaitFile(ctx context.Context, name string) {
	for range time.Tick(50 * time.Millisecond) {
		if _, err := os.Stat(name); err == nil || ctx.Err() != nil {
			return
		}
	}
}

// call calls a random node, and another one if that node is leaving. A call waits for seconds for a
// node that has left, so the test names nodes to avoid.
func (p *program) call(ctx context.Context, id string) error {
	for {
		var members []cluster.Member
		for m, err := range p.node.Members(ctx) {
			if err != nil {
				return err
			}
			_, err = os.Stat(p.history.Name() + ".avoid." + string(m.Name))
			if m.Name == p.node.Name() || m.State == cluster.Alive && m.Labels["load"] != "" && err != nil {
				members = append(members, m)
			}
		}

		m := members[rand.N(len(members))]
		out, err := p.command.Call(ctx, p.node, distgear.On(m.Name), id)
		if distgear.OutcomeOf(err) != distgear.NeverRan {
			return checkResult(id, out, err)
		}
		log.Print(err)
		p.record("refused", m.Name)
	}
}

func (p *program) incrementUnderLock(ctx context.Context, _ string) error {
	values := shared.NewMap[string, int](p.node, "guarded")
	return shared.NewMutex(p.node, "lock").Do(ctx, func(ctx context.Context, _ shared.Token) error {
		value, _, err := values.LoadLatest(ctx, "value")
		if err != nil {
			return err
		}
		p.record("guarded", value)
		return values.Store(ctx, "value", value+1)
	})
}

func (p *program) store(ctx context.Context, id string) error {
	_, had, err := shared.NewMap[string, string](p.node, "entries").Swap(ctx, id, id)
	if had {
		return fmt.Errorf("%s was stored twice", id)
	}
	return err
}

func (p *program) submit(ctx context.Context, id string) error {
	future, err := executor.Submit(ctx, p.tasks, p.task, id)
	if err != nil {
		return err
	}
	out, err := future.Wait(ctx)
	return checkResult(id, out, err)
}

func (p *program) raise(ctx context.Context, id string) error {
	future, err := p.short.Raise(ctx, p.node, id)
	if err != nil {
		return err
	}
	out, err := future.Wait(ctx)
	return checkResult(id, out, err)
}

func checkResult(want, got string, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("the result is %q", got)
	}
	return err
}
