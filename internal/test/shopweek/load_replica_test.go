package shopweek

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/shared"
)

const (
	childCount = 3
	longTask   = 80 * time.Millisecond // one child of every other parent takes so long
	holdTime   = 5 * time.Millisecond

	// windDown is how long a cancelled function needs to stop. It is longer than a grant to the next node takes.
	windDown = 30 * time.Millisecond
)

// contended lists the objects in whose Do the replicas contend.
var contended = []string{"mutex", "election", "semaphore", "once"}

// A replica is a node of TestDeploys_UnderLoad with its goroutines.
type replica struct {
	*load
	name       cluster.NodeName
	node       *distgear.Node
	cancel     context.CancelFunc // ends the context of the goroutines
	goroutines sync.WaitGroup

	tookItem, tookEntry, ranTask atomic.Bool
	leaving                      atomic.Bool

	pinsObjects, pinsTasks atomic.Bool // holders, or children, go on until they are cancelled
	pinned                 tally       // those that do so, by object
}

func (l *load) startReplica(name cluster.NodeName) *replica {
	r := &replica{load: l, name: name}
	tasks := r.newTasks()
	n, err := distgear.Join(l.t.Context(), distgear.Config{Hub: l.hubURL, Name: name, Logger: l.logger, Handlers: []distgear.Handler{tasks.report}})
	if err != nil {
		l.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(l.t.Context())
	r.node, r.cancel = n, cancel

	r.repeat(ctx, 1, "Work", func() error {
		return loadExecutor(n).Work(ctx, 4, tasks.parent, tasks.child, tasks.followUp)
	})
	r.take(ctx)
	r.contend(ctx)
	return r
}

// stop makes the node leave, and waits for its goroutines.
func (r *replica) stop(style deployStyle, deadline time.Duration) {
	defer r.goroutines.Wait()
	defer r.cancel()
	if !style.deadline {
		deadline = testkit.Patience
	}
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()

	r.leaving.Store(true)
	if style.cancelFirst {
		r.cancel()
	}
	if err := r.node.Leave(ctx); err != nil && (!style.deadline || !errors.Is(err, context.DeadlineExceeded)) {
		r.t.Errorf("%s has left with %v", r.name, err)
	}
}

// repeat calls f again and again in some goroutines, until the replica stops.
func (r *replica) repeat(ctx context.Context, goroutines int, what string, f func() error) {
	for range goroutines {
		r.goroutines.Go(func() {
			var err error
			for err == nil && ctx.Err() == nil {
				err = f()
			}

			// The caller's own context may cut a wait for the hub's answer short. Leave never does.
			cancelled := ctx.Err() != nil && errors.Is(err, context.Canceled)
			left := r.leaving.Load() && errors.Is(err, distgear.ErrLeft) && !errors.Is(err, distgear.ErrUnknown)
			if err != nil && !cancelled && !left {
				r.t.Errorf("%s on %s: %v", what, r.name, err)
			}
		})
	}
}

func (r *replica) take(ctx context.Context) {
	queue, entries := loadQueue(r.node), loadSpace(r.node)
	r.repeat(ctx, 16, "Queue.Take", func() error {
		number, err := queue.Take(ctx)
		if err == nil {
			r.queue.recordTake(number)
			r.tookItem.Store(true)
		}
		return err
	})
	r.repeat(ctx, 4, "Space.Take", func() error {
		entry, err := entries.Take(ctx)
		if err == nil {
			r.space.recordTake(entry.Number)
			r.tookEntry.Store(true)
		}
		return err
	})
}

func (r *replica) contend(ctx context.Context) {
	mutex, election := shared.NewMutex(r.node, "mutex"), shared.NewElection(r.node, "election")
	r.repeat(ctx, 2, "Mutex.Do", func() error {
		return mutex.Do(ctx, func(ctx context.Context, token shared.Token) error {
			return r.hold(ctx, holding{Object: "mutex", Size: 1, Token: token})
		})
	})
	r.repeat(ctx, 1, "Election.Do", func() error {
		return election.Do(ctx, string(r.name), func(ctx context.Context, token shared.Token) error {
			return r.hold(ctx, holding{Object: "election", Size: 1, Token: token})
		})
	})

	const permits = 2
	semaphore := shared.NewSemaphore(r.node, "semaphore", permits)
	r.repeat(ctx, 2, "Semaphore.Do", func() error {
		return semaphore.Do(ctx, 1, func(ctx context.Context, _ shared.Token) error {
			return r.hold(ctx, holding{Object: "semaphore", Size: permits})
		})
	})

	// The replicas go on to the next Once when one is done, so all of these together have one holder.
	r.repeat(ctx, 1, "Once.Do", func() error {
		poll(ctx, time.Millisecond, func() bool { return !r.onceReserved.Load() || r.pinsObjects.Load() || r.leaving.Load() })
		number := r.currentOnce.Load()
		name := fmt.Sprint("once-", number)
		ran := false
		err := shared.NewOnce(r.node, name).Do(ctx, func(ctx context.Context) error {
			ran = true

			// Every other function finishes its action although it was cancelled.
			if err := r.hold(ctx, holding{Object: "once", Size: 1}); err != nil && number%2 == 0 {
				return err
			}
			if r.onces.of(name).Add(1) > 1 {
				r.t.Errorf("%s was done again, by %s", name, r.name)
			}
			return nil
		})
		if err != nil {
			return err
		}

		if r.onces.of(name).Load() == 0 {
			r.t.Errorf("%s counts as done on %s, but no function has succeeded", name, r.name)
		}
		r.currentOnce.CompareAndSwap(number, number+1)
		if ran {
			pause(ctx, holdTime) // or this node, which knows the result first, would win every Once
		}
		return nil
	})
}

// hold is the function in a Do.
func (r *replica) hold(ctx context.Context, h holding) error {
	h.Node = r.name
	r.holders.record(h)
	err := r.work(ctx, holdTime, h.Object, r.pinsObjects.Load())
	h.Ended, h.Cancelled = true, err != nil
	r.holders.record(h)
	return err
}

// work takes some time or, with pin, goes on until ctx ends. If ctx ends, it needs a moment to stop.
func (r *replica) work(ctx context.Context, d time.Duration, what string, pin bool) error {
	if pin {
		r.pinned.of(what).Add(1)
		<-ctx.Done()
	} else if pause(ctx, d) {
		return nil
	}

	testkit.Elapse(windDown)
	return ctx.Err()
}

// familyTasks are the actions and the event of a replica. None has Retries, so a task fails if a deploy
// costs it an attempt.
type familyTasks struct {
	parent, followUp *distgear.Action[int, int]
	child            *distgear.Action[childInput, int]
	report           *distgear.Event[int, int]
}

type childInput struct {
	Number int
	Takes  time.Duration
}

func (r *replica) newTasks() *familyTasks {
	tasks := &familyTasks{}
	tasks.parent = &distgear.Action[int, int]{Name: "parent", Idempotent: true, Do: func(ctx context.Context, number int) (int, error) {
		return r.runParent(ctx, tasks, number)
	}}

	tasks.child = &distgear.Action[childInput, int]{Name: "child", Idempotent: true, Do: func(ctx context.Context, in childInput) (int, error) {
		r.ranTask.Store(true)
		err := r.work(ctx, in.Takes, "task", r.pinsTasks.Load())
		if err != nil {
			r.cutTasks.Add(1)
		}
		return in.Number, err
	}}

	// A follow-up is not idempotent. It takes no time, so no deadline can leave its outcome open.
	tasks.followUp = &distgear.Action[int, int]{Name: "follow-up", Do: func(_ context.Context, number int) (int, error) {
		r.followUps.of(familyID(number)).Add(1)
		return number, nil
	}}

	tasks.report = &distgear.Event[int, int]{Name: "report", Durable: true, On: func(_ context.Context, _ *distgear.Run, number int) (int, error) {
		r.reports.of(familyID(number)).Add(1)
		return number, nil
	}}
	return tasks
}

// runParent waits for children, and then submits a follow-up and raises an event, for which it does not wait.
func (r *replica) runParent(ctx context.Context, tasks *familyTasks, number int) (sum int, err error) {
	ex := loadExecutor(r.node)
	inputs := func(yield func(childInput) bool) {
		for i := range childCount {
			in := childInput{Number: number, Takes: time.Millisecond}
			if i == 0 && number%2 == 0 {
				in.Takes = longTask
			}
			if !yield(in) {
				return
			}
		}
	}
	for result, err := range executor.Map(ctx, ex, tasks.child, inputs) {
		if err != nil {
			return 0, fmt.Errorf("a child, on %s: %w", r.name, err)
		}
		sum += result
	}

	leaving := r.leaving.Load()
	if _, err := executor.Submit(ctx, ex, tasks.followUp, number, executor.ID(familyID(number))); err != nil {
		return 0, fmt.Errorf("submitting the follow-up on %s: %w", r.name, err)
	}
	if _, err := tasks.report.Raise(ctx, r.node, number, distgear.ID(familyID(number))); err != nil {
		return 0, fmt.Errorf("raising the event on %s: %w", r.name, err)
	}
	if leaving {
		r.startedInLeave.Add(1)
	}
	return sum, nil
}
