package sides

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
)

// execSlots is how many tasks a worker runs at once.
const execSlots = 256

// execSide is the state of a DistGear process in a row about executors.
type execSide struct {
	sp   spec
	node *distgear.Node
	ex   *executor.Executor
	noop *distgear.Action[int64, int64] // returns its input
	hold *distgear.Action[int64, int64] // blocks for good on worker 1
	busy *distgear.Action[int64, int64] // computes for 1 ms
	runs *distgear.Action[struct{}, int64]
	held []*executor.Future[int64]
	stop context.CancelFunc // ends a worker's Work
	work sync.WaitGroup

	submitted int64 // tasks submitted to workers in other processes

	mu    sync.Mutex
	tally proc.Tally // set if the process is alone or measures latency
	ran   int64
}

// execRole returns a DistGear process for a row about executors.
func execRole(sp spec) (*role, error) {
	if sp.Role == "hub" {
		return sharedHub(sp)
	}

	cfg := gearConfig(cluster.NodeName(fmt.Sprint(sp.Role, sp.Node)))
	cfg.Hub = sp.URL // empty means alone

	x := &execSide{sp: sp}
	x.noop = &distgear.Action[int64, int64]{Name: "none", Idempotent: true, Do: func(_ context.Context, i int64) (int64, error) {
		x.countRun(i)
		return i, nil
	}}
	x.hold = &distgear.Action[int64, int64]{Name: "hold", Idempotent: true, Timeout: time.Hour, Do: func(ctx context.Context, i int64) (int64, error) {
		if sp.Role == "worker" && sp.Node == 1 {
			<-ctx.Done()
		}
		return i, nil
	}}
	x.busy = &distgear.Action[int64, int64]{Name: "busy", Idempotent: true, Do: func(_ context.Context, i int64) (int64, error) {
		x.countRun(i)
		return i, burnCPU(time.Millisecond)
	}}
	x.runs = &distgear.Action[struct{}, int64]{Name: "runs", Do: x.totalRuns}

	var err error
	if x.node, err = distgear.Join(context.Background(), cfg); err != nil {
		return nil, err
	}
	x.ex = executor.Config{Durable: strings.HasPrefix(sp.Row, "exec-durable")}.New(x.node, "bench")

	rl := &role{Answers: map[string]func(string) (reply, error){}, Stop: x.leave}
	switch {
	case sp.Role == "worker":
		ctx, stop := context.WithCancel(context.Background())
		x.stop = stop
		x.work.Go(func() {
			slots := execSlots
			switch sp.Row {
			case "exec-durable-cpu":
				slots = 1
			case "exec-durable-recovery":
				slots = 64
			}
			_ = x.ex.Work(ctx, slots, x.noop, x.hold, x.busy) // a failure shows in the figures
		})
		return rl, x.node.Handle(x.runs)
	case sp.URL == "":
		rl.Answers["run"] = func(string) (reply, error) { return proc.Tasks(sp, x.runBatch) }
	case sp.Row == "exec-durable-latency":
		rl.Answers["run"] = func(string) (reply, error) { return x.checkRuns(proc.Sequence(sp, 1, x.setTally, x.runRemote)) }
	case sp.Row == "exec-durable-retained":
		rl.Answers["run"] = func(string) (reply, error) { return x.checkRuns(x.burnDownRetained()) }
	case sp.Row == "exec-durable-recovery":
		rl.Answers["stick"] = func(string) (reply, error) { return reply{}, x.submitHeld() }
		rl.Answers["ended"] = func(string) (reply, error) { return reply{}, x.awaitHeld() }
	case sp.Row == "exec-durable-queued":
		rl.Answers["fill"] = func(string) (reply, error) { return reply{}, x.fill() }
		rl.Answers["all"] = func(string) (reply, error) { return reply{}, x.awaitQueued(sp.Count) }
	case sp.Row == "exec-durable-cpu":
		rl.Answers["warm"] = func(string) (reply, error) { return reply{}, x.runBusy(0, 100) }
		rl.Answers["run"] = func(string) (reply, error) { return x.checkRuns(reply{}, x.runBusy(100, sp.Count)) }
	default:
		rl.Answers["run"] = func(string) (reply, error) { return x.checkRuns(x.burnDown()) }
	}
	return rl, nil
}

func (x *execSide) leave() {
	if x.stop != nil {
		x.stop()
	}

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	x.node.Leave(ctx) // best effort: the parent already has its figures
	x.work.Wait()
}

// countRun records one run of task i: in the tally if there is one, otherwise for totalRuns.
func (x *execSide) countRun(i int64) {
	if x.tally != nil {
		x.tally.Ran(int(i))
		return
	}

	x.mu.Lock()
	x.ran++
	x.mu.Unlock()
}

// totalRuns returns how many tasks have run in this process.
func (x *execSide) totalRuns(context.Context, struct{}) (int64, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.ran, nil
}

// checkRuns passes a measurement on after comparing the workers' run counts with the number of
// submitted tasks. Every task has a result by now, so a surplus means that a task ran twice.
func (x *execSide) checkRuns(r reply, err error) (reply, error) {
	if err != nil {
		return r, err
	}

	ctx := context.Background()
	var ran int64
	for m, err := range x.node.Members(ctx) {
		if err != nil {
			return r, err
		}
		if !slices.Contains(m.Kinds, x.runs.Name) {
			continue
		}

		n, err := x.runs.Call(ctx, x.node, distgear.On(m.Name), struct{}{})
		if err != nil {
			return r, err
		}
		ran += n
	}

	if ran != x.submitted {
		err = fmt.Errorf("%d tasks were run %d times", x.submitted, ran)
	}
	return r, err
}

// runBatch runs the tasks first … first+n-1 in a process that is alone.
func (x *execSide) runBatch(t proc.Tally, first, n int) error {
	x.tally = t
	ctx := context.Background()
	if n == 1 {
		f, err := executor.Submit(ctx, x.ex, x.noop, int64(first))
		if err != nil {
			return err
		}
		return awaitTask(f, int64(first))
	}

	fs, err := x.submit(ctx, first, n)
	if err != nil {
		return err
	}
	for i, f := range fs {
		if err := awaitTask(f, int64(first+i)); err != nil {
			return err
		}
	}
	return nil
}

// submit submits n tasks, one by one or as a group, depending on the row.
func (x *execSide) submit(ctx context.Context, first, n int) (fs []*executor.Future[int64], err error) {
	if x.sp.Row != "exec-alone-group" {
		fs = make([]*executor.Future[int64], n)
		for i := range fs {
			if fs[i], err = executor.Submit(ctx, x.ex, x.noop, int64(first+i)); err != nil {
				return nil, err
			}
		}
		return fs, nil
	}

	ins := make([]int64, n)
	for i := range ins {
		ins[i] = int64(first + i)
	}
	return executor.InvokeAll(ctx, x.ex, x.noop, ins...)
}

// awaitTask waits for a task and checks that its result is its number.
func awaitTask(f *executor.Future[int64], want int64) error {
	got, err := f.Wait(context.Background())
	if err == nil && got != want {
		err = fmt.Errorf("task %d has the result of %d", want, got)
	}
	return err
}

// awaitStats polls the executor's statistics until done accepts them, for at most a minute. what
// begins the error text.
func (x *execSide) awaitStats(what string, done func(s executor.Stats) bool) (err error) {
	var s executor.Stats
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second) // a hub that was killed answers nothing
		s, err = x.ex.Stats(ctx)
		cancel()
		if err == nil && done(s) {
			return nil
		}
	}
	return fmt.Errorf("%s: %+v, %w", what, s, err)
}

// awaitWorkers waits until the row's workers offer their slots.
func (x *execSide) awaitWorkers() error {
	slots := execSlots
	if x.sp.Row == "exec-fast" {
		slots *= 2
	}
	return x.awaitStats("nobody works", func(s executor.Stats) bool { return s.Slots >= slots })
}

func (x *execSide) awaitQueued(n int) error {
	return x.awaitStats("tasks are lost", func(s executor.Stats) bool { return s.Waiting == n })
}

// fill queues sp.Count tasks for which there is no worker.
func (x *execSide) fill() error {
	const part = 20_000
	for first := 0; first < x.sp.Count; first += part {
		ins := make([]int64, min(part, x.sp.Count-first))
		for i := range ins {
			ins[i] = 1e14 + int64(first+i) // 16 bytes, encoded
		}
		if _, err := executor.InvokeAll(context.Background(), x.ex, x.noop, ins...); err != nil {
			return err
		}
	}
	return x.awaitQueued(x.sp.Count)
}

// submitHeld submits tasks and waits until only those that block on worker 1 remain.
func (x *execSide) submitHeld() (err error) {
	if err := x.awaitStats("two work", func(s executor.Stats) bool { return s.Slots == 128 }); err != nil {
		return err
	}

	ins := make([]int64, x.sp.Count)
	for i := range ins {
		ins[i] = int64(i)
	}
	if x.held, err = executor.InvokeAll(context.Background(), x.ex, x.hold, ins...); err != nil {
		return err
	}
	return x.awaitStats("half of them are held", func(s executor.Stats) bool { return s.Leased == 64 && s.Waiting == 0 })
}

func (x *execSide) awaitHeld() error {
	for i, f := range x.held {
		if err := awaitTask(f, int64(i)); err != nil {
			return err
		}
	}
	return nil
}

// runBusy runs n CPU-bound tasks and checks their results.
func (x *execSide) runBusy(first, n int) error {
	if err := x.awaitStats("two work", func(s executor.Stats) bool { return s.Slots == 2 }); err != nil {
		return err
	}

	ins := make([]int64, n)
	for i := range ins {
		ins[i] = int64(first + i)
	}
	x.submitted += int64(n)
	fs, err := executor.InvokeAll(context.Background(), x.ex, x.busy, ins...)
	if err != nil {
		return err
	}

	for i, f := range fs {
		if err := awaitTask(f, ins[i]); err != nil {
			return err
		}
	}
	return nil
}

// burnCPU spins until the thread has used d of CPU time.
func burnCPU(d time.Duration) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	used := func() (time.Duration, error) {
		var now syscall.Timespec
		if _, _, err := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, threadClock, uintptr(unsafe.Pointer(&now)), 0); err != 0 {
			return 0, err
		}
		return time.Duration(now.Nano()), nil
	}

	began, err := used()
	for now := began; err == nil && now-began < d; now, err = used() {
	}
	return err
}

// threadClock is CLOCK_THREAD_CPUTIME_ID of Linux.
const threadClock = 3

func (x *execSide) setTally(t proc.Tally) { x.tally = t }

// runRemote runs one task on a worker, and counts the result as a run.
func (x *execSide) runRemote(i int) error {
	if i == 0 {
		if err := x.awaitWorkers(); err != nil {
			return err
		}
	}

	x.submitted++
	f, err := executor.Submit(context.Background(), x.ex, x.noop, int64(i))
	if err != nil {
		return err
	}

	if err := awaitTask(f, int64(i)); err != nil {
		return err
	}
	x.tally.Ran(i)
	return nil
}

// burnDown submits all tasks and collects their results concurrently.
func (x *execSide) burnDown() (reply, error) {
	if err := x.awaitWorkers(); err != nil {
		return reply{}, err
	}
	x.submitted += int64(x.sp.Count)

	const part = 10_000
	type futures struct {
		fs    []*executor.Future[int64]
		first int64
	}
	parts := make(chan futures, x.sp.Count/part+1) // holds all parts: the submitter never blocks
	var tally proc.Tally

	return proc.BurnDown(x.sp, func(t proc.Tally) error {
		tally = t
		defer close(parts)
		for first := 0; first < x.sp.Count; first += part {
			ins := make([]int64, min(part, x.sp.Count-first))
			for i := range ins {
				ins[i] = int64(first + i)
			}
			fs, err := executor.InvokeAll(context.Background(), x.ex, x.noop, ins...)
			if err != nil {
				return err
			}
			parts <- futures{fs, int64(first)}
		}
		return nil
	}, func(ctx context.Context) error {
		for p := range parts {
			for i, f := range p.fs {
				if err := awaitTask(f, p.first+int64(i)); err != nil {
					return err
				}
				tally.Ran(int(p.first) + i)
			}
		}
		return ctx.Err()
	})
}

// submitters is how many goroutines submit tasks with IDs. Each Submit waits for the hub's disk.
const submitters = 4096

// retainedID returns the ID of task i. The IDs have no order, and no two are equal: the factor is odd.
func retainedID(i int) string { return fmt.Sprintf("task-%016x", uint64(i)*0x9e3779b97f4a7c15) }

// burnDownRetained is burnDown for tasks with IDs. The hub must look each of them up.
func (x *execSide) burnDownRetained() (reply, error) {
	if err := x.awaitWorkers(); err != nil {
		return reply{}, err
	}
	x.submitted += int64(x.sp.Count)

	type future struct {
		f    *executor.Future[int64]
		task int
	}
	futures := make(chan future, x.sp.Count) // holds all futures: no submitter blocks
	var tally proc.Tally

	r, err := proc.BurnDown(x.sp, func(t proc.Tally) error {
		tally = t
		defer close(futures)

		var next atomic.Int64
		var wg sync.WaitGroup
		failed := make(chan error, submitters) // one for each
		for range submitters {
			wg.Go(func() {
				for i := int(next.Add(1)) - 1; i < x.sp.Count; i = int(next.Add(1)) - 1 {
					f, err := executor.Submit(context.Background(), x.ex, x.noop, int64(i), executor.ID(retainedID(i)))
					if err != nil {
						failed <- err
						return
					}
					futures <- future{f, i}
				}
			})
		}
		wg.Wait()
		close(failed)
		return <-failed
	}, func(ctx context.Context) error {
		for f := range futures {
			if err := awaitTask(f.f, int64(f.task)); err != nil {
				return err
			}
			tally.Ran(f.task)
		}
		return ctx.Err()
	})
	if err != nil {
		return r, err
	}
	return r, x.findRetained()
}

// findRetained checks that a new node finds a sample of the results at the hub.
func (x *execSide) findRetained() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	cfg := gearConfig("finder")
	cfg.Hub = x.sp.URL
	n, err := distgear.Join(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Leave(ctx)) }()

	ex := executor.Config{Durable: true}.New(n, "bench")
	for i := 0; i < x.sp.Count; i += max(x.sp.Count/100, 1) {
		f, err := executor.Find[int64](ctx, ex, executor.TaskID(retainedID(i)))
		if err == nil {
			err = awaitTask(f, int64(i))
		}
		if err != nil {
			return fmt.Errorf("the result of task %d is not kept: %w", i, err)
		}
	}
	return nil
}
