// Command worker is the program behind the console's browser tests and pictures. It joins the
// cluster that the environment names, and ends when its standard input does. It raises an import for each argument.
// With -replay FILE, it only checks a recorded journal.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest/replay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
)

var node *distgear.Node

func main() {
	ctx := context.Background()
	handlers := []distgear.Handler{apply, deploy, refund, fanOut, broken, release, lock, transfer, seed, publish, load, imports}

	if len(os.Args) == 3 && os.Args[1] == "-replay" {
		checkJournal(ctx, os.Args[2], handlers)
		return
	}

	var err error
	if node, err = distgear.Join(ctx, distgear.Config{Handlers: handlers}); err != nil {
		log.Fatal(err)
	}
	go func() { log.Print(executor.Config{Durable: true}.New(node, "thumbnails").Work(ctx, 2, apply)) }()

	for _, id := range os.Args[1:] {
		if _, err := imports.Raise(ctx, node, "secret", distgear.ID(id)); err != nil {
			log.Fatal(err)
		}
	}

	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
}

func checkJournal(ctx context.Context, file string, handlers []distgear.Handler) {
	journal, err := replay.Read(file)
	if err == nil {
		err = journal.Check(ctx, handlers...)
	}
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s can be resumed after:\n%s\n", journal.Run, strings.Join(journal.Tells, "\n"))
}

// A behaviour says what a step or task does.
type behaviour struct {
	Gate     string `json:"gate,omitempty"` // waits until the event "release" names it
	Fail     string `json:"fail,omitempty"`
	Panic    string `json:"panic,omitempty"`
	FailUndo string `json:"fail_undo,omitempty"`
}

func work() { time.Sleep(30*time.Millisecond + rand.N(150*time.Millisecond)) }

var apply = &distgear.Action[behaviour, string]{
	Name: "apply", Timeout: time.Hour,
	Do: func(ctx context.Context, b behaviour) (string, error) {
		work()
		switch {
		case b.Gate != "":
			return "done", shared.NewLatch(node, b.Gate, 1).Wait(ctx)
		case b.Fail != "":
			return "", distgear.Clean(errors.New(b.Fail))
		case b.Panic != "":
			panic(b.Panic)
		}
		return "done", nil
	},
	Undo: func(_ context.Context, did distgear.Did[behaviour, string]) error {
		work()
		if did.In.FailUndo != "" {
			return distgear.Permanent(errors.New(did.In.FailUndo))
		}
		return nil
	},
}

func event[In any](name string, durable bool, on func(context.Context, *distgear.Run, In) (any, error)) *distgear.Event[In, any] {
	return &distgear.Event[In, any]{Name: name, Durable: durable, On: on}
}

var deploy = event("deploy", true, func(ctx context.Context, r *distgear.Run, steps map[string]behaviour) (any, error) {
	p := distgear.Plan{Name: "rollout", Rollback: true}
	step := func(name string, after ...distgear.Dep) distgear.Dep {
		return apply.Step(&p, distgear.Any(), steps[name], after...).Named(name)
	}

	image, schema := step("build image"), step("migrate", step("back up"))
	canary := step("canary", image, schema)
	step("switch traffic", step("start eu", canary), step("start us", canary), step("start asia", canary))
	return "deployed", r.Do(ctx, &p)
})

var refund = event("refund", true, func(ctx context.Context, r *distgear.Run, _ any) (any, error) {
	approval, err := r.Approve(ctx, "payout")
	if err != nil || !approval.Approved {
		return approval, err
	}

	var receipt int64
	err = testkit.ReceiveSignal(ctx, r, "paid", &receipt)
	return map[string]any{"approval": approval, "receipt": receipt}, err
})

// load reports its input as its progress, and lasts until it is cancelled.
var load = &distgear.Action[string, any]{
	Name: "load", Timeout: time.Hour, Limits: distgear.Limits{KeyRate: 1.0 / 3600},
	Do: func(ctx context.Context, file string) (any, error) {
		if err := distgear.Progress(ctx, file); err != nil {
			return nil, err
		}
		<-ctx.Done()
		return nil, context.Cause(ctx)
	},
}

// imports loads a file. Without one, it waits for the signal "file", and loads that in its next round.
var imports = event("import", true, func(ctx context.Context, r *distgear.Run, file string) (any, error) {
	if err := r.SetStatus("file: " + file); err != nil {
		return nil, err
	}
	if file == "" {
		if err := testkit.ReceiveSignal(ctx, r, "file", &file); err != nil {
			return nil, err
		}
		return nil, r.Continue(file)
	}

	var p distgear.Plan
	load.Step(&p, distgear.Any(), file)
	return nil, r.Do(ctx, &p)
})

// fanOut has one step for each name, which panics with that name.
var fanOut = event("fan-out", false, func(ctx context.Context, r *distgear.Run, names []string) (any, error) {
	p := distgear.Plan{Name: names[0]}
	for _, name := range names {
		apply.Step(&p, distgear.Any(), behaviour{Panic: name}).Named(name)
	}
	return nil, r.Do(ctx, &p)
})

// broken panics, and so is parked, until a file exists.
var broken = event("broken", true, func(_ context.Context, _ *distgear.Run, path string) (any, error) {
	if _, err := os.Stat(path); err != nil {
		panic(err)
	}
	return "repaired", nil
})

var release = event("release", false, func(ctx context.Context, _ *distgear.Run, gate string) (any, error) {
	return shared.NewLatch(node, gate, 1).CountDown(ctx, gate)
})

// lock takes one lock, meets another caller, and takes a second lock.
var lock = &distgear.Action[[]string, any]{Name: "lock", Timeout: time.Hour, Do: lockBoth}

func lockBoth(ctx context.Context, names []string) (any, error) {
	return nil, shared.NewMutex(node, names[0]).Do(ctx, func(ctx context.Context, _ shared.Token) error {
		if _, _, err := shared.NewBarrier(node, "both locked", 2).Await(ctx); err != nil {
			return err
		}
		return shared.NewMutex(node, names[1]).Do(ctx, func(ctx context.Context, _ shared.Token) error {
			<-ctx.Done()
			return context.Cause(ctx)
		})
	})
}

// transfer has two nodes take two locks each, and keep them until the run is cancelled.
var transfer = event("transfer", false, func(ctx context.Context, r *distgear.Run, locks [2][]string) (any, error) {
	var p distgear.Plan
	lock.Step(&p, distgear.On("worker-1"), locks[0])
	lock.Step(&p, distgear.On("worker-2"), locks[1])
	return nil, r.Do(ctx, &p)
})

// seed creates objects and a schedule that have a text in their names and values.
var seed = event("seed", false, func(ctx context.Context, _ *distgear.Run, text string) (any, error) {
	var errs []error
	for i := range 60 {
		errs = append(errs, shared.NewMap[string, string](node, "map "+text).Store(ctx, fmt.Sprint("key-", i), text))
	}
	errs = append(errs, shared.NewQueue[string](node, "queue "+text, 0).Put(ctx, text))
	errs = append(errs, schedule.EveryWith(ctx, node, strings.Fields(text)[0], "0 3 1 1 *", deploy, nil, schedule.Config{}))
	return nil, errors.Join(errs...)
})

var publish = event("publish", false, func(ctx context.Context, _ *distgear.Run, text string) (any, error) {
	return shared.NewTopic[string](node, "news").Publish(ctx, text)
})
