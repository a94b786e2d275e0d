package core_test

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// operation is an exported operation of a node, by its name.
type operation struct {
	name string
	do   func(ctx context.Context) error
}

// same returns its input.
func same(_ context.Context, in string) (string, error) { return in, nil }

// firstError returns the first error of a sequence.
func firstError[T any](seq iter.Seq2[T, error]) error {
	for _, err := range seq {
		if err != nil {
			return err
		}
	}
	return nil
}

// nodeOperations lists the operations of package distgear. Members, Name, HubURL, Done, Err and CheckInput are not among
// them: they tell what this process knows.
func nodeOperations(n *distgear.Node) []operation {
	here := &action{Name: "here"}
	there := &action{Name: "there"}
	idempotent := &action{Name: "there", Idempotent: true, Retries: 3}
	raised, elsewhere, durable := &event{Name: "raised"}, &event{Name: "elsewhere"}, &event{Name: "lasting", Durable: true}
	call := func(a *action, on distgear.Target) func(context.Context) error {
		return func(ctx context.Context) error { _, err := a.Call(ctx, n, on, ""); return err }
	}
	send := func(a *action, on distgear.Target) func(context.Context) error {
		return func(ctx context.Context) error { return a.Send(ctx, n, on, "") }
	}
	raise := func(e *event, opts ...distgear.RaiseOption) func(context.Context) error {
		return func(ctx context.Context) error {
			f, err := e.Raise(ctx, n, "", opts...)
			if err == nil {
				_, err = f.Wait(ctx)
			}
			return err
		}
	}
	return []operation{
		{"Call", call(here, distgear.Any())},
		{"Call on this node", call(here, distgear.On(n.Name()))},
		{"Call with labels", call(here, distgear.Any("no=such"))},
		{"Call elsewhere", call(there, distgear.Any())},
		{"Call on another node", call(there, distgear.On("other"))},
		{"Call on no node", call(there, distgear.On("nobody"))},
		{"Call with retries", call(idempotent, distgear.Any())},
		{"Call of an unknown kind", call(&action{Name: "unknown"}, distgear.Any())},
		{"Send", send(here, distgear.Any())},
		{"Send to this node", send(here, distgear.On(n.Name()))},
		{"Send elsewhere", send(there, distgear.Any())},
		{"Send to another node", send(there, distgear.On("other"))},
		{"Raise", raise(raised)},
		{"Raise with an ID", raise(raised, distgear.ID("x"))},
		{"Raise later", raise(raised, distgear.Delay(time.Millisecond))},
		{"Raise elsewhere", raise(elsewhere)},
		{"Raise elsewhere with an ID", raise(elsewhere, distgear.ID("x"))},
		{"Raise elsewhere later", raise(elsewhere, distgear.Delay(time.Millisecond))},
		{"Raise of an unknown kind", raise(&event{Name: "unknown"})},
		{"Raise of an unknown kind later", raise(&event{Name: "unknown"}, distgear.Delay(time.Millisecond))},
		{"Raise durably", raise(durable)},
		{"Find", func(ctx context.Context) error { _, err := durable.Find(ctx, n, "x"); return err }},
		{"Handle", func(context.Context) error { return n.Handle(&action{Name: "more", Do: same}) }},
		{"Watch", func(ctx context.Context) error { return firstError(n.Watch(ctx)) }},
		{"Runs", func(ctx context.Context) error { return firstError(n.SearchRuns(ctx, record.Query{})) }},
		{"FindRun", func(ctx context.Context) error { _, err := n.FindRun(ctx, "x"); return err }},
		{"WatchRun", func(ctx context.Context) error { return firstError(n.WatchRun(ctx, "x")) }},
		{"AdoptRun", func(ctx context.Context) error { return n.AdoptRun(ctx, "x") }},
		{"ApproveRun", func(ctx context.Context) error { return n.ApproveRun(ctx, "x", "a", record.Approval{}) }},
		{"CancelRun", func(ctx context.Context) error { return n.CancelRun(ctx, "x") }},
		{"ForkRun", func(ctx context.Context) error { _, err := n.ForkRun(ctx, "x", "", nil); return err }},
		{"ResolveUndo", func(ctx context.Context) error { return n.ResolveUndo(ctx, "x", "p/s", record.Skip, "test") }},
		{"TellRun", func(ctx context.Context) error { return n.TellRun(ctx, "x", distgear.Signal{Name: "s", Value: 1}) }},
		{"TerminateRun", func(ctx context.Context) error { return n.TerminateRun(ctx, "x", "test") }},
	}
}

// executorOperations lists the operations of package executor. Await, Shutdown and ShutdownNow are not among them: they
// wait for the tasks of this process, and there are none any more. An executor in the memory of this process has its Stats
// also then, and never has schedules.
func executorOperations(n *distgear.Node, durable bool) []operation {
	name := "fast"
	if durable {
		name = "durable"
	}
	ex := executor.Config{Durable: durable}.New(n, name)
	a, ops := &action{Name: "here", Do: same}, executor.Operate(n)
	all := []operation{
		{"Submit", func(ctx context.Context) error {
			f, err := executor.Submit(ctx, ex, a, "")
			if err == nil {
				_, err = f.Wait(ctx)
			}
			return err
		}},
		{"Find", func(ctx context.Context) error { _, err := executor.Find[string](ctx, ex, "x"); return err }},
		{"Map", func(ctx context.Context) error {
			return firstError(executor.Map(ctx, ex, a, slices.Values([]string{"a", "b"})))
		}},
		{"InvokeAll", func(ctx context.Context) error { _, err := executor.InvokeAll(ctx, ex, a, "a", "b"); return err }},
		{"InvokeAny", func(ctx context.Context) error { _, err := executor.InvokeAny(ctx, ex, a, "a", "b"); return err }},
		{"Every", func(ctx context.Context) error { return executor.Every(ctx, ex, "s", "@every 1h", a, "") }},
		{"Unschedule", func(ctx context.Context) error { return ex.Unschedule(ctx, "s") }},
		{"PauseSchedule", func(ctx context.Context) error { return ex.PauseSchedule(ctx, "s") }},
		{"ResumeSchedule", func(ctx context.Context) error { return ex.ResumeSchedule(ctx, "s") }},
		{"Schedules", func(ctx context.Context) error { _, err := ex.Schedules(ctx); return err }},
		{"Work", func(ctx context.Context) error { return ex.Work(ctx, 1, a) }},
		{"Pause", func(ctx context.Context) error { return ex.Pause(ctx, "") }},
		{"Resume", func(ctx context.Context) error { return ex.Resume(ctx) }},
		{"Stats", func(ctx context.Context) error { _, err := ex.Stats(ctx); return err }},
		{"AwaitBatch", func(ctx context.Context) error { _, err := ex.AwaitBatch(ctx, "b"); return err }},
		{"Ops.List", func(ctx context.Context) error { return firstError(ops.List(ctx, "")) }},
		{"Ops.Tasks", func(ctx context.Context) error { return firstError(ops.Tasks(ctx, name, executor.TaskFilter{})) }},
		{"Ops.Task", func(ctx context.Context) error { _, err := ops.Task(ctx, name, "x"); return err }},
		{"Ops.Cancel", func(ctx context.Context) error { return ops.Cancel(ctx, name, "x") }},
		{"Ops.Retry", func(ctx context.Context) error { return ops.Retry(ctx, name, "x") }},
		{"Ops.Park", func(ctx context.Context) error { return ops.Park(ctx, name, "x", "test") }},
		{"Ops.Pause", func(ctx context.Context) error { return ops.Pause(ctx, name, "test") }},
		{"Ops.Resume", func(ctx context.Context) error { return ops.Resume(ctx, name) }},
		{"Ops.Schedules", func(ctx context.Context) error { return firstError(ops.Schedules(ctx, "")) }},
		{"Ops.Schedule", func(ctx context.Context) error { _, err := ops.Schedule(ctx, name, "s"); return err }},
		{"Ops.RunSchedule", func(ctx context.Context) error { _, err := ops.RunSchedule(ctx, name, "s"); return err }},
		{"Ops.PauseSchedule", func(ctx context.Context) error { return ops.PauseSchedule(ctx, name, "s") }},
		{"Ops.ResumeSchedule", func(ctx context.Context) error { return ops.ResumeSchedule(ctx, name, "s") }},
		{"Ops.Unschedule", func(ctx context.Context) error { return ops.Unschedule(ctx, name, "s") }},
		{"Ops.Submit", func(ctx context.Context) error {
			_, err := ops.Submit(ctx, name, executor.Named{Action: "here", Input: json.RawMessage(`""`)}, durable)
			return err
		}},
	}
	if durable && n.HubURL() != "" {
		return all
	}
	return slices.DeleteFunc(all, func(o operation) bool {
		return o.name == "Every" || strings.HasSuffix(o.name, "chedule") && !strings.HasPrefix(o.name, "Ops.") || o.name == "Schedules" || o.name == "Stats"
	})
}

// sharedOperations lists the operations of package shared.
func sharedOperations(n *distgear.Node) []operation {
	mutex, rw, sem := shared.NewMutex(n, "mutex"), shared.NewRWMutex(n, "rw"), shared.NewSemaphore(n, "semaphore", 1)
	m, q, counter := shared.NewMap[string, int](n, "map"), shared.NewQueue[int](n, "queue", 1), shared.NewCounter(n, "counter")
	to, topic, once := shared.NewQueue[int](n, "to", 1), shared.NewTopic[int](n, "topic"), shared.NewOnce(n, "once")
	latch, group, barrier := shared.NewLatch(n, "latch", 1), shared.NewWaitGroup(n, "group"), shared.NewBarrier(n, "barrier", 1)
	election := shared.NewElection(n, "election")
	nothing := func(context.Context) error { return nil }
	held := func(context.Context, shared.Token) error { return nil }
	return []operation{
		{"Mutex.Lock", func(ctx context.Context) error { _, err := mutex.Lock(ctx); return err }},
		{"Mutex.TryLock", func(ctx context.Context) error { _, _, err := mutex.TryLock(ctx); return err }},
		{"Mutex.Do", func(ctx context.Context) error { return mutex.Do(ctx, held) }},
		{"Mutex.Destroy", mutex.Destroy},
		{"RWMutex.Lock", func(ctx context.Context) error { _, err := rw.Lock(ctx); return err }},
		{"RWMutex.TryLock", func(ctx context.Context) error { _, _, err := rw.TryLock(ctx); return err }},
		{"RWMutex.RLock", func(ctx context.Context) error { _, err := rw.RLock(ctx); return err }},
		{"RWMutex.TryRLock", func(ctx context.Context) error { _, _, err := rw.TryRLock(ctx); return err }},
		{"RWMutex.Do", func(ctx context.Context) error { return rw.Do(ctx, held) }},
		{"RWMutex.DoRead", func(ctx context.Context) error { return rw.DoRead(ctx, held) }},
		{"RWMutex.Destroy", rw.Destroy},
		{"Semaphore.Acquire", func(ctx context.Context) error { _, err := sem.Acquire(ctx, 1); return err }},
		{"Semaphore.TryAcquire", func(ctx context.Context) error { _, _, err := sem.TryAcquire(ctx, 1); return err }},
		{"Semaphore.Do", func(ctx context.Context) error { return sem.Do(ctx, 1, held) }},
		{"Semaphore.Destroy", sem.Destroy},
		{"Map.All", func(ctx context.Context) error { return firstError(m.All(ctx)) }},
		{"Map.Clear", func(ctx context.Context) error { _, err := m.Clear(ctx); return err }},
		{"Map.CompareAndDelete", func(ctx context.Context) error { _, err := m.CompareAndDelete(ctx, "k", 1); return err }},
		{"Map.CompareAndSwap", func(ctx context.Context) error { _, _, err := m.CompareAndSwap(ctx, "k", 0, 1); return err }},
		{"Map.Compute", func(ctx context.Context) error {
			_, _, err := m.Compute(ctx, "k", func(int, bool) (int, bool) { return 1, true })
			return err
		}},
		{"Map.Delete", func(ctx context.Context) error { _, err := m.Delete(ctx, "k"); return err }},
		{"Map.Len", func(ctx context.Context) error { _, err := m.Len(ctx); return err }},
		{"Map.Load", func(ctx context.Context) error { _, _, err := m.Load(ctx, "k"); return err }},
		{"Map.LoadLatest", func(ctx context.Context) error { _, _, err := m.LoadLatest(ctx, "k"); return err }},
		{"Map.LoadOrStore", func(ctx context.Context) error { _, _, err := m.LoadOrStore(ctx, "k", 1); return err }},
		{"Map.Store", func(ctx context.Context) error { return m.Store(ctx, "k", 1) }},
		{"Map.Swap", func(ctx context.Context) error { _, _, err := m.Swap(ctx, "k", 1); return err }},
		{"Map.TTL", func(ctx context.Context) error { _, _, err := m.TTL(ctx, "k"); return err }},
		{"Map.Key", func(ctx context.Context) error { _, err := m.Key("k").Lock(ctx); return err }},
		{"Map.Watch", func(ctx context.Context) error { return firstError(m.Watch(ctx, "k")) }},
		{"Map.WatchAll", func(ctx context.Context) error { return firstError(m.WatchAll(ctx)) }},
		{"Map.Destroy", m.Destroy},
		{"Queue.Drain", func(ctx context.Context) error { _, err := q.Drain(ctx); return err }},
		{"Queue.Len", func(ctx context.Context) error { _, err := q.Len(ctx); return err }},
		{"Queue.Offer", func(ctx context.Context) error { _, err := q.Offer(ctx, 1); return err }},
		{"Queue.Peek", func(ctx context.Context) error { _, _, err := q.Peek(ctx); return err }},
		{"Queue.Poll", func(ctx context.Context) error { _, _, err := q.Poll(ctx); return err }},
		{"Queue.Put", func(ctx context.Context) error { return q.Put(ctx, 1) }},
		{"Queue.PutAll", func(ctx context.Context) error { _, err := q.PutAll(ctx, 1, 2); return err }},
		{"Queue.Take", func(ctx context.Context) error { _, err := q.Take(ctx); return err }},
		{"Queue.TakeN", func(ctx context.Context) error { _, err := q.TakeN(ctx, 2); return err }},
		{"Queue.Transfer", func(ctx context.Context) error { _, err := q.Transfer(ctx, to); return err }},
		{"Queue.Destroy", q.Destroy},
		{"Counter.Add", func(ctx context.Context) error { _, err := counter.Add(ctx, 1); return err }},
		{"Counter.CompareAndSet", func(ctx context.Context) error { _, err := counter.CompareAndSet(ctx, 0, 1); return err }},
		{"Counter.Load", func(ctx context.Context) error { _, err := counter.Load(ctx); return err }},
		{"Counter.Store", func(ctx context.Context) error { return counter.Store(ctx, 1) }},
		{"Counter.Destroy", counter.Destroy},
		{"Topic.Publish", func(ctx context.Context) error { _, err := topic.Publish(ctx, 1); return err }},
		{"Topic.Subscribe", func(ctx context.Context) error { _, err := topic.Subscribe(ctx, 1); return err }},
		{"Topic.Destroy", topic.Destroy},
		{"Once.Do", func(ctx context.Context) error { return once.Do(ctx, nothing) }},
		{"Once.Done", func(ctx context.Context) error { _, err := once.Done(ctx); return err }},
		{"Once.Destroy", once.Destroy},
		{"Latch.CountDown", func(ctx context.Context) error { _, err := latch.CountDown(ctx, "x"); return err }},
		{"Latch.Missing", func(ctx context.Context) error { _, err := latch.Missing(ctx); return err }},
		{"Latch.Wait", latch.Wait},
		{"Latch.Destroy", latch.Destroy},
		{"WaitGroup.Add", func(ctx context.Context) error { return group.Add(ctx, 1) }},
		{"WaitGroup.Done", group.Done},
		{"WaitGroup.Do", func(ctx context.Context) error { return group.Do(ctx, nothing) }},
		{"WaitGroup.Wait", group.Wait},
		{"WaitGroup.Destroy", group.Destroy},
		{"Barrier.Await", func(ctx context.Context) error { _, _, err := barrier.Await(ctx); return err }},
		{"Barrier.AwaitDo", func(ctx context.Context) error { _, _, err := barrier.AwaitDo(ctx, nothing); return err }},
		{"Barrier.Reset", func(ctx context.Context) error { _, err := barrier.Reset(ctx); return err }},
		{"Barrier.Destroy", barrier.Destroy},
		{"Election.Campaign", func(ctx context.Context) error { _, err := election.Campaign(ctx, "v"); return err }},
		{"Election.TryCampaign", func(ctx context.Context) error { _, _, err := election.TryCampaign(ctx, "v"); return err }},
		{"Election.Do", func(ctx context.Context) error { return election.Do(ctx, "v", held) }},
		{"Election.Leader", func(ctx context.Context) error { _, err := election.Leader(ctx); return err }},
		{"Election.Observe", func(ctx context.Context) error { return firstError(election.Observe(ctx)) }},
		{"Election.Destroy", election.Destroy},
		{"Locks", func(ctx context.Context) error { return firstError(shared.Locks(ctx, n, "")) }},
		{"Objects", func(ctx context.Context) error { return firstError(shared.Objects(ctx, n, "")) }},
		{"Queues", func(ctx context.Context) error { return firstError(shared.Queues(ctx, n, "")) }},
		{"Sessions", func(ctx context.Context) error { return firstError(shared.Sessions(ctx, n)) }},
		{"Cycles", func(ctx context.Context) error { _, err := shared.Cycles(ctx, n); return err }},
		{"Doctor", func(ctx context.Context) error { _, err := shared.Doctor(ctx, n); return err }},
	}
}

// Every operation of a node that has left returns ErrLeft at once, whether the node was alone, the hub's or a member, and
// whether the object was used before.
func TestLeft_EveryOperationSaysSo(t *testing.T) {
	t.Parallel()
	lasting := func() distgear.Handler {
		return &event{Name: "lasting", Durable: true, On: func(context.Context, *distgear.Run, string) (string, error) { return "", nil }}
	}
	handlers := func(*distgear.Node) []distgear.Handler {
		on := func(context.Context, *distgear.Run, string) (string, error) { return "", nil }
		return []distgear.Handler{&action{Name: "here", Do: same}, &event{Name: "raised", On: on}, lasting()}
	}
	join := func(t *testing.T, cfg distgear.Config) *distgear.Node {
		t.Helper()
		cfg.Handlers = append(cfg.Handlers, handlers(nil)...)
		return testcluster.Join(t, cfg)
	}
	others := []distgear.Handler{&action{Name: "there", Do: same}, &event{Name: "elsewhere", On: func(context.Context, *distgear.Run, string) (string, error) { return "", nil }}}
	cases := map[string]func(t *testing.T) *distgear.Node{
		"alone": func(t *testing.T) *distgear.Node { return join(t, distgear.Config{}) },
		"hub":   func(t *testing.T) *distgear.Node { return join(t, distgear.Config{Serve: "127.0.0.1:0"}) },
		"member": func(t *testing.T) *distgear.Node {
			hub := join(t, distgear.Config{Name: "other", Serve: "127.0.0.1:0", Handlers: others})
			return join(t, distgear.Config{Hub: hub.HubURL()})
		},
	}
	for name, start := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := start(t)
			operations := func() []operation {
				return slices.Concat(nodeOperations(n), executorOperations(n, false), executorOperations(n, true), sharedOperations(n))
			}
			used := operations()
			for _, object := range []string{"Map.Load", "Queue.Len", "Counter.Load", "Mutex.Do", "Latch.Missing", "Topic.Publish"} {
				for _, o := range used {
					if o.name == object {
						if err := o.do(t.Context()); err != nil {
							t.Fatal(o.name, err)
						}
					}
				}
			}
			if err := n.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			for when, os := range map[string][]operation{"used": used, "new": operations()} {
				for _, o := range os {
					ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
					if err := o.do(ctx); !errors.Is(err, distgear.ErrLeft) {
						t.Errorf("%s, %s: %v", o.name, when, err)
					}
					cancel()
				}
			}
		})
	}
}
