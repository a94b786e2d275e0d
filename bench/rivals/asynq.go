package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/hibiken/asynq"
)

const (
	// asynqWorkers is how many tasks asynq's server runs at once. The default, the number of
	// processors, is slower when Redis syncs.
	asynqWorkers = 256

	// asynqSubmitters is how many goroutines submit tasks, since asynq has no batch call. Redis
	// syncs once for all writes that arrive together.
	asynqSubmitters = 64
)

// asynqCaller runs asynq's client and server in one process, with their defaults except for the
// constants above. The end of a task's function counts as its result: asynq keeps results in Redis,
// where only polling finds them.
//
// A worker's death is not measured. asynq reclaims a task when its lease of 30 s has expired and
// checks once a minute, so it needs about 90 s.
func asynqCaller(sp proc.Spec) (*proc.Role, error) {
	at := asynq.RedisClientOpt{Addr: sp.URL, PoolSize: asynqSubmitters + asynqWorkers}
	client, inspector := asynq.NewClient(at), asynq.NewInspector(at)
	server := asynq.NewServer(at, asynq.Config{Concurrency: asynqWorkers, LogLevel: asynq.ErrorLevel})

	var (
		tally atomic.Pointer[proc.Tally]
		ended = make(chan int, asynqWorkers) // as many as run at once
	)
	handler := asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		i := int(binary.BigEndian.Uint64(task.Payload()))
		tally.Load().Ran(i)
		ended <- i
		return nil
	})
	if err := server.Start(handler); err != nil {
		return nil, err
	}

	submit := func(i int) error {
		_, err := client.Enqueue(asynq.NewTask("none", binary.BigEndian.AppendUint64(nil, uint64(i))))
		return err
	}
	stop := func() {
		server.Shutdown()
		client.Close()
		inspector.Close()
	}

	if sp.Row == "exec-durable-latency" {
		return runRole(func() (proc.Reply, error) {
			return proc.Sequence(sp, 1, func(t proc.Tally) { tally.Store(&t) }, func(i int) error {
				if err := submit(i); err != nil {
					return err
				}
				if got := <-ended; got != i {
					return fmt.Errorf("task %d ended, not %d", got, i)
				}
				return nil
			})
		}, stop), nil
	}

	return runRole(func() (proc.Reply, error) {
		return proc.BurnDown(sp, func(t proc.Tally) error {
			tally.Store(&t)
			return forEachParallel(asynqSubmitters, sp.Count, submit)
		}, func(ctx context.Context) error {
			for range sp.Count {
				select {
				case <-ended:
				case <-ctx.Done():
					return ctx.Err()
				}
			}

			for { // until Redis has recorded all completions
				q, err := inspector.GetQueueInfo("default")
				if err != nil || q.Size == 0 {
					return err
				}
				if q.Retry+q.Archived > 0 {
					return errors.New("tasks failed")
				}
				time.Sleep(time.Millisecond)
			}
		})
	}, stop), nil
}

// forEachParallel calls do with 0 … n-1 from several goroutines.
func forEachParallel(goroutines, n int, do func(i int) error) error {
	var next atomic.Int64
	errs := make([]error, goroutines)
	var wg sync.WaitGroup
	for g := range goroutines {
		wg.Go(func() {
			for errs[g] == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				errs[g] = do(i)
			}
		})
	}

	wg.Wait()
	return errors.Join(errs...)
}
