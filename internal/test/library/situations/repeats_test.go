package situations

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/txwork"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/outbox"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// This file is about the changes that a durable handler makes with its context, and without its run.

// lastOf returns the error among the results of a call.
func lastOf(results ...any) error {
	err, _ := results[len(results)-1].(error)
	return err
}

// refusal is in the message for each change that a durable handler is refused.
const refusal = "pass `distgear.Repeatable(ctx)`"

// wantRefusal waits for a run, which must be parked for a change of its handler.
func wantRefusal(t *testing.T, f *distgear.Future[string], what string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if _, err := f.Wait(ctx); !errors.Is(err, distgear.ErrUnknown) || !strings.Contains(err.Error(), refusal) {
		t.Errorf("after %s, Wait returns %v", what, err)
	}
}

// harmlessCalls has the functions of api.txt that a durable handler may call with its context, by the reason.
var harmlessCalls = map[string]string{
	"the run journals it": `distgear.Action.Run distgear.Event.Run distgear.Event.RaiseFrom distgear.Run.* distgear.Node.CancelRun distgear.Node.TerminateRun shared.Once.Do`,
	"it only reads or waits": `distgear.Event.Find distgear.Future.Wait distgear.Node.CheckInput distgear.Node.CheckSignal distgear.Node.EncryptionKeys
		distgear.Node.FindRun distgear.Node.Members distgear.Node.Pauses distgear.Node.Ready distgear.Node.SearchRuns distgear.Node.Watch distgear.Node.WatchRun
		blackboard.Board.Snapshot blackboard.Board.Trace blackboard.Board.View blackboard.Board.Wait blackboard.Board.Why blackboard.List
		executor.Executor.Await executor.Executor.AwaitBatch executor.Executor.Schedules executor.Executor.Stats executor.Future.Wait executor.Ops.List
		executor.Ops.Schedule executor.Ops.Schedules executor.Ops.Task executor.Ops.Tasks executor.AsCompleted executor.Find lifecycle.*
		outbox.Outbox.Refused outbox.Outbox.Status schedule.Find schedule.List
		shared.*.Load shared.*.LoadLatest shared.*.All shared.*.Len shared.*.Wait shared.*.Watch* shared.Map.TTL shared.Queue.Peek shared.Latch.Missing
		shared.Once.Done shared.Election.Leader shared.Election.Observe shared.Subscription.Next shared.Topic.Subscribe shared.Cycles shared.Doctor
		shared.Locks shared.Messages shared.Objects shared.Quarantines shared.Queues shared.SearchKeys shared.Sessions shared.Values
		space.Space.Count space.Space.First space.Space.List space.Space.*Read space.Space.Watch space.Spaces`,
	"it concerns only the context": `distgear.*IdempotencyKey distgear.*Progress distgear.Logger distgear.Repeatable distgear.WithKey audit.*
		executor.CurrentID executor.Progress`,
	"the handler holds it only until it returns": `shared.*.Do shared.RWMutex.DoRead shared.*.*Lock shared.Semaphore.*Acquire shared.Election.*Campaign`,
	"a repetition changes nothing":               `shared.Latch.CountDown distgear.Node.ResealRuns`,
	"the claim itself is refused":                `shared.Claim.* space.Claim.*`,
	"it starts or stops a part of the process": `distgear.Join distgear.Node.Leave distgear.*.Serve executor.Executor.Work outbox.Open outbox.Config.Open
		outbox.Outbox.Close gateway.* hub.* geartest.* replay.*`,
}

// functionsWithContext returns the functions of api.txt that take a context, as PACKAGE.NAME or PACKAGE.TYPE.NAME.
func functionsWithContext(t *testing.T) (names []string) {
	api, err := os.ReadFile("../../../../api.txt")
	must.OK(t, err)
	declaration := regexp.MustCompile(`(?m)^pkg (\w+), func (?:\(\w+ \*?(\w+)[^)]*\) )?(\w+)(?:\[[^(]*\])?\(ctx context`)
	for _, m := range declaration.FindAllStringSubmatch(string(api), -1) {
		names = append(names, strings.ReplaceAll(strings.Join(m[1:], "."), "..", "."))
	}
	return names
}

func isHarmless(function string) bool {
	for _, patterns := range harmlessCalls {
		for pattern := range strings.FieldsSeq(patterns) {
			if ok, _ := path.Match(pattern, function); ok {
				return true
			}
		}
	}
	return false
}

// callWithZeros calls a method with ctx, and with zero values for its other parameters.
func callWithZeros(ctx context.Context, method reflect.Value) {
	args := []reflect.Value{reflect.ValueOf(ctx)}
	for i := 1; i < method.Type().NumIn(); i++ {
		if i < method.Type().NumIn()-1 || !method.Type().IsVariadic() {
			args = append(args, reflect.Zero(method.Type().In(i)))
		}
	}
	method.Call(args)
}

// anySink stands for an SQL transaction, whose commit DistGear does not see.
type anySink struct {
	txwork.Sink
	node *nodeapi.Node
}

func (s anySink) Node() *nodeapi.Node { return s.node }

type sqlTx struct{ sink anySink }

func (tx sqlTx) Sink() txwork.Sink { return tx.sink }

// The objects belong to a second node, which has no durable event.
func TestRepeats_AChangeOutsideTheRunIsRefused(t *testing.T) {
	type entry struct{ N int }

	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		var w world
		owner, n := start(geartest.Nodes{}), start(geartest.Nodes{})
		note, act := noting(&w), w.action("act")
		plain := &distgear.Event[string, string]{Name: "plain", On: note.On}
		jobs, volatile := executor.Config{Durable: true}.New(n, "jobs"), executor.Config{}.New(n, "volatile")
		m, q, s := shared.NewMap[string, int](n, "m"), shared.NewQueue[int](n, "q", 0), space.New[entry](n, "s")
		tx, board := sqlTx{anySink{node: nodeapi.Of(n)}}, blackboard.New(n, "b")
		store := func(tx *shared.Tx) { m.In(tx).Store("k", 3) }

		// These have no receiver, or check their arguments first. The text after a space names a variant.
		changes := map[string]func(ctx context.Context) any{
			"distgear.Action.Call":             func(ctx context.Context) any { return lastOf(act.Call(ctx, n, distgear.Any(), "x")) },
			"distgear.Action.Send":             func(ctx context.Context) any { return act.Send(ctx, n, distgear.Any(), "x") },
			"distgear.Event.Raise":             func(ctx context.Context) any { return lastOf(note.Raise(ctx, n, "x")) },
			"distgear.Event.Raise not durable": func(ctx context.Context) any { return lastOf(plain.Raise(ctx, n, "x", distgear.ID("p"))) },
			"distgear.Event.Raise signal": func(ctx context.Context) any {
				return lastOf(note.Raise(ctx, n, "x", distgear.ID("s"), distgear.Signal{Name: "s"}))
			},
			"distgear.Event.RaiseIn": func(ctx context.Context) any { return lastOf(note.RaiseIn(ctx, tx, "x")) },
			"distgear.Node.TellRun":  func(ctx context.Context) any { return n.TellRun(ctx, "other", distgear.Signal{Name: "s"}) },
			"distgear.Node.AskRun":   func(ctx context.Context) any { return n.AskRun(ctx, "other", distgear.Signal{Name: "s"}, nil) },
			"executor.Submit":        func(ctx context.Context) any { return lastOf(executor.Submit(ctx, jobs, act, "x")) },
			"executor.Submit not durable": func(ctx context.Context) any {
				return lastOf(executor.Submit(ctx, volatile, act, "x", executor.ID("v")))
			},
			"executor.SubmitIn":  func(ctx context.Context) any { return lastOf(executor.SubmitIn(ctx, tx, jobs, act, "x")) },
			"executor.InvokeAll": func(ctx context.Context) any { return lastOf(executor.InvokeAll(ctx, jobs, act, "x")) },
			"executor.InvokeAny": func(ctx context.Context) any { return lastOf(executor.InvokeAny(ctx, jobs, act, "x")) },
			"executor.Map": func(ctx context.Context) any {
				return maps.Collect(executor.Map(ctx, jobs, act, slices.Values([]string{"x"})))
			},
			"executor.Every": func(ctx context.Context) any { return executor.Every(ctx, jobs, "s", "@daily", act, "x") },
			"executor.Ops.Submit": func(ctx context.Context) any {
				return lastOf(executor.Operate(n).Submit(ctx, "jobs", executor.Named{Action: "act"}, true))
			},
			"schedule.EveryWith": func(ctx context.Context) any {
				return schedule.EveryWith(ctx, n, "s", "@daily", note, "x", schedule.Config{})
			},
			"schedule.Pause":  func(ctx context.Context) any { return schedule.Pause(ctx, n, "s") },
			"schedule.Resume": func(ctx context.Context) any { return schedule.Resume(ctx, n, "s") },
			"schedule.Remove": func(ctx context.Context) any { return schedule.Remove(ctx, n, "s") },
			"schedule.Run":    func(ctx context.Context) any { return lastOf(schedule.Run(ctx, n, "s")) },
			"shared.Atomically": func(ctx context.Context) any {
				return shared.Atomically(ctx, n, func(tx *shared.Tx) error { store(tx); return nil })
			},
			"shared.Commit": func(ctx context.Context) any { return shared.Commit(ctx, n, store) },
			"shared.CommitJSON": func(ctx context.Context) any {
				return lastOf(shared.CommitJSON(ctx, n, []byte(`{"then": [{"do": "store", "map": "m", "key": "k", "value": 1}]}`)))
			},
			"shared.LiftQuarantine":   func(ctx context.Context) any { return shared.LiftQuarantine(ctx, n, 1) },
			"shared.PurgeQueue":       func(ctx context.Context) any { return lastOf(shared.PurgeQueue(ctx, n, "q", shared.Purge{}, nil)) },
			"blackboard.Board.Update": func(ctx context.Context) any { return board.Update(ctx, func(*blackboard.Tx) error { return nil }) },
		}
		receivers := map[string]any{
			"distgear.Node": n, "executor.Executor": jobs, "executor.Ops": executor.Operate(n), "blackboard.Board": board, "outbox.Outbox": new(outbox.Outbox),
			"shared.Map": m, "shared.Queue": q, "space.Space": s, "shared.Counter": shared.NewCounter(n, "c"), "shared.Topic": shared.NewTopic[int](n, "t"),
			"shared.Barrier": shared.NewBarrier(n, "barrier", 2), "shared.Election": shared.NewElection(n, "e"), "shared.WaitGroup": shared.NewWaitGroup(n, "g"),
			"shared.Latch": shared.NewLatch(n, "l", 2), "shared.Mutex": shared.NewMutex(n, "lock"), "shared.RWMutex": shared.NewRWMutex(n, "rw"),
			"shared.Once": shared.NewOnce(n, "o"), "shared.Semaphore": shared.NewSemaphore(n, "permits", 1),
		}
		for _, name := range functionsWithContext(t) {
			dot := strings.LastIndex(name, ".")
			switch receiver := receivers[name[:dot]]; {
			case changes[name] != nil, isHarmless(name):
			case receiver == nil:
				t.Errorf("%s takes a context: add it to harmlessCalls, or call it here", name)
			default:
				if method := reflect.ValueOf(receiver).MethodByName(name[dot+1:]); method.IsValid() {
					changes[name] = func(ctx context.Context) any { callWithZeros(ctx, method); return nil }
				}
			}
		}

		e := &distgear.Event[string, string]{Name: "careless", Durable: true, On: func(ctx context.Context, _ *distgear.Run, name string) (string, error) {
			derived, cancel := context.WithCancel(ctx)
			defer cancel()
			changes[name](derived)
			return "done", nil
		}}
		must.OK(t, errors.Join(owner.Handle(e), n.Handle(plain, act)))
		for name := range changes {
			f := must.Raise(t, owner, e, name)
			wantRefusal(t, f, name)
			wantParked(t, owner, f.ID(), refusal)
			if name == "distgear.Event.Raise not durable" {
				wantParked(t, owner, f.ID(), "resumes: write `out, err := event.Run(")
			}
		}
		w.want(t)
	})
}

func TestRepeats_HarmlessCallsPass(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		var w world
		n, act := start(geartest.Nodes{}), w.action("act")
		m, c := shared.NewMap[string, int](n, "m"), shared.NewCounter(n, "c")
		step := &distgear.Action[string, string]{Name: "step", Do: func(ctx context.Context, in string) (string, error) { return act.Call(ctx, n, distgear.Any(), in) }}

		e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
			return "done", errors.Join(
				lastOf(m.Load(ctx, "k")), lastOf(shared.NewQueue[int](n, "q", 0).Peek(ctx)), lastOf(c.Load(ctx)),
				lastOf(space.New[struct{ N int }](n, "s").TryRead(ctx)),
				shared.Atomically(ctx, n, func(tx *shared.Tx) error { return lastOf(m.In(tx).Load("k")) }),
				shared.NewMutex(n, "lock").Do(ctx, func(context.Context, shared.Token) error { return nil }),
				shared.NewWaitGroup(n, "group").Do(ctx, func(context.Context) error { return nil }),
				lastOf(shared.NewLatch(n, "latch", 2).CountDown(ctx, "me")),
				shared.NewOnce(n, "once").Do(ctx, func(ctx context.Context) error { return lastOf(c.Add(ctx, 1)) }),
				m.Store(distgear.Repeatable(ctx), "seen", 1),
				blackboard.New(n, "b").View(ctx, func(*blackboard.Tx) error { return nil }),
				lastOf(step.Run(ctx, r, distgear.Any(), "in a step")),
				r.Sleep(ctx, 5*time.Second),
			)
		})
		must.OK(t, n.Handle(act, step, e))
		wantResult(t, must.Raise(t, n, e, ""), "done")

		w.want(t, "act in a step")
		count, _ := c.Load(t.Context())
		must.Equal(t, "the count", count, 1)
	})
}

func TestRepeats_ARefusedRunIsNotRolledBackAndResumesAfterADeploy(t *testing.T) {
	for name, effects := range map[string][]string{"at its first call": {"ship x"}, "after a step": {"pay x", "ship x"}} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				var w world
				pay, ship := w.action("pay"), w.action("ship")
				release := func(isFixed bool) *distgear.Event[string, string] {
					e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
						if len(effects) > 1 {
							if _, err := pay.Run(ctx, r, distgear.Any(), "x"); err != nil {
								return "", err
							}
						}
						if isFixed {
							return ship.Run(ctx, r, distgear.Any(), "x")
						}
						return ship.Call(ctx, r.Node(), distgear.Any(), "x")
					})
					e.Rollback = true
					return e
				}

				caller := network.StartHub("hub", 0)
				network.JoinHub(caller, "old", pay, ship, release(false))
				f := must.Raise(t, caller, release(false), "")
				wantRefusal(t, f, "Call")
				w.want(t, effects[:len(effects)-1]...)

				network.JoinHub(caller, "new", pay, ship, release(true))
				time.Sleep(time.Minute)
				wantState(t, caller, f.ID(), record.OK)
				w.want(t, effects...)
			})
		})
	}
}

func TestRepeats_ARefusedChildKeepsItsParentWaiting(t *testing.T) {
	var w world
	act := w.action("act")
	child := &distgear.Event[string, string]{Name: "child", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		return act.Call(ctx, r.Node(), distgear.Any(), in)
	}}
	stepping := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		return child.Run(ctx, r, distgear.Any(), "x")
	})
	raising := raiser(func(ctx context.Context, r *distgear.Run) error {
		f, err := child.Raise(ctx, r.Node(), "x", distgear.ID("raised"))
		if err != nil {
			return err
		}
		return lastOf(f.Wait(ctx))
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f, other := must.Raise(t, n, stepping, ""), must.Raise(t, n, raising, "")
		wantRefusal(t, f, "Call in a child")
		time.Sleep(time.Minute)
		wantState(t, n, f.ID(), record.Waiting)
		wantState(t, n, other.ID(), record.Running)
		must.OK(t, n.TerminateRun(t.Context(), "raised", "the test ends"))
	}, act, child, stepping, raising)
}

func TestRepeats_ACancelledRunNamesTheRefusedChange(t *testing.T) {
	var w world
	free := w.action("free")
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		if err := r.Sleep(ctx, time.Hour); errors.Is(err, distgear.ErrSuspended) {
			return "", err
		}
		_, _ = free.Call(context.WithoutCancel(ctx), r.Node(), distgear.Any(), "x")
		return "freed", nil
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(time.Minute)
		must.OK(t, n.CancelRun(t.Context(), f.ID()))
		if _, err := f.Wait(t.Context()); !errors.Is(err, distgear.ErrCancelled) || !strings.Contains(err.Error(), refusal) {
			t.Errorf("the run ends with %v", err)
		}
	}, free, e)
}

// The hub forgets each ID within a minute, and the handler is called again after a day.
func TestRepeats_AChangeWithAnIDHappensOnce(t *testing.T) {
	var w world
	note, act := noting(&w), w.action("act")
	desk := &distgear.Event[string, string]{Name: "desk", Durable: true, Retain: time.Minute, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
		m, err := r.Receive(ctx, "told", "asked", "refused")
		if err != nil {
			return "", err
		}
		w.apply(context.Background(), m.Name)
		if m.Name == "refused" {
			return "", errors.Join(m.Fail(errGivenUp), r.Continue(""))
		}
		return "", errors.Join(m.Reply("reply"), r.Continue(""))
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		jobs := executor.Config{Durable: true, Retain: time.Minute}.New(n, "jobs")
		e := raiser(func(ctx context.Context, _ *distgear.Run) error {
			var reply string
			err := errors.Join(
				lastOf(note.Raise(ctx, n, "raised", distgear.ID("note"))),
				lastOf(executor.Submit(ctx, jobs, act, "submitted", executor.ID("task"))),
				n.TellRun(ctx, "desk", distgear.Signal{Name: "told", ID: "1"}),
				n.AskRun(ctx, "desk", distgear.Signal{Name: "asked", ID: "2"}, &reply),
			)
			must.Equal(t, "the reply", reply, "reply")
			must.Fail(t, n.AskRun(ctx, "desk", distgear.Signal{Name: "refused", ID: "3"}, nil), errGivenUp)

			// A run with this ID begins later, and no replay must cancel it.
			if err := n.CancelRun(ctx, "late"); !errors.Is(err, distgear.ErrNoRun) {
				t.Errorf("CancelRun returns %v", err)
			}
			return err
		})
		must.OK(t, n.Handle(e))
		must.Raise(t, n, desk, "", distgear.ID("desk"))
		f := must.Raise(t, n, e, "x")
		time.Sleep(time.Hour)
		must.Raise(t, n, desk, "", distgear.ID("late"))

		wantResult(t, f, "x")
		w.sortEffects()
		w.want(t, "act submitted", "asked", "raised", "refused", "told")
		if state := must.FindRun(t, n, "late").State; state.Final() {
			t.Errorf("the later run is %s", state)
		}
	}, note, desk)
}

func TestRepeats_AnIDThatVariesParksTheRun(t *testing.T) {
	var w world
	var calls atomic.Int64
	note := noting(&w)
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		return lastOf(note.Raise(ctx, r.Node(), "x", distgear.ID(fmt.Sprint("note-", calls.Add(1)))))
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(72 * time.Hour)
		wantState(t, n, f.ID(), record.Parked)
		w.want(t, "x")
	}, note, e)
}

func TestRepeats_ANewChangeWithAnIDWaitsForTheReplay(t *testing.T) {
	for _, c := range []struct{ before, after, reason string }{
		{"note:a wait", "id:a wait", "it has raised note, and the handler may repeat that"},
		{"charge:a wait", "submit:a wait", `it asks for the task "id-a" of executor "jobs"`},
		{"charge:a wait", "id:x charge:a wait", `it asks for the raise of note with the ID "id-x"`},
		{"charge:a wait", "charge:a submit:x wait", `it asks for the task "id-x" of executor "jobs"`},
		{"id:a wait", "note:a wait", `repeat it in another way: the raise of note with the ID "id-a"`},
		{"submit:a wait", "charge:a wait", `repeat it in another way: the task "id-a" of executor "jobs"`},
		{"id:a wait", "wait note:a", `repeat it in another way: the raise of note with the ID "id-a"`},
		{"id:a wait", "wait child:a", `repeat it in another way: the raise of note with the ID "id-a"`},
		{"submit:a wait", "wait charge:a", `repeat it in another way: the task "id-a" of executor "jobs"`},
		{"submit:a verify:b wait", "charge:a verify:b wait", `repeat it in another way: the task "id-a" of executor "jobs"`},
	} {
		t.Run(c.before+" to "+c.after, func(t *testing.T) {
			deployed(t, c.before, func(d *deploy) {
				effects := d.list()
				d.resume(c.after)
				wantParked(d.t, d.n, "r", c.reason)
				d.want(d.t, effects...)
				if strings.Contains(c.after, "submit") {
					_, err := executor.Find[string](d.t.Context(), executor.Config{Durable: true}.New(d.n, "jobs"), "id-x")
					must.Equal(d.t, "the task is found", err == nil, false)
				}
			})
		})
	}
}

// An owner of release 0.5.0 records no changes, as if their context were Repeatable, and announces no traits.
func TestRepeats_AChangeThatAnEarlierReleaseHasMadeParksNothing(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var w world
		var isUpgraded atomic.Bool
		note := noting(&w)
		note.Retain = 0
		e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
			change := ctx
			if !isUpgraded.Load() {
				change = distgear.Repeatable(ctx)
			}
			if _, err := note.Raise(change, r.Node(), "x", distgear.ID("x")); err != nil {
				return "", err
			}
			return "done", r.Sleep(ctx, time.Minute)
		})

		n := network.StartHub("hub", 0)
		network.JoinHub(n, "new", note, e)
		old := network.JoinHub(n, "old")
		nodeapi.Of(old).AddOffer(e.Name)
		nodeapi.Of(old).AnnounceKinds()
		time.Sleep(10 * time.Second)
		f := must.Raise(t, n, e, "")
		time.Sleep(10 * time.Second)
		must.OK(t, old.Leave(t.Context()))
		isUpgraded.Store(true)
		time.Sleep(2 * time.Minute)

		wantState(t, n, f.ID(), record.OK)
		w.want(t, "x")
	})
}

func TestRepeats_AnAdoptionMakesANewChangeOnce(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.resume("id:x charge:a wait wait")
		d.adopt("r", differs)
		d.resume("id:x charge:a wait wait")
		d.wantEnd("r", "a", "charge a", "x")
	})
}

func TestRepeats_OtherWorkMayFollowASkippedChange(t *testing.T) {
	t.Run("other work", func(t *testing.T) {
		deployed(t, "id:a wait", func(d *deploy) {
			d.resume("wait verify:b")
			d.wantEnd("r", "b", "a", "verify b")
		})
	})
	t.Run("the same event, after one adoption", func(t *testing.T) {
		deployed(t, "id:a wait", func(d *deploy) {
			d.resume("wait child:b wait child:c")
			d.adopt("r", differs)
			d.resume("wait child:b wait child:c")
			d.wantEnd("r", "b c", "a", "b", "c")
		})
	})
}

// The hub forgets the ID, and other work gets it before the handler is called again.
func TestRepeats_AReplayDoesNotWaitForOtherWorkWithTheID(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		var w world
		n, note, act := start(geartest.Nodes{}), noting(&w), w.action("act")
		jobs := executor.Config{Durable: true, Retain: time.Minute}.New(n, "jobs")
		change := func(ctx context.Context, in string) string {
			run, err := note.Raise(ctx, n, in, distgear.ID("x"))
			must.OK(t, err)
			task, err := executor.Submit(ctx, jobs, act, in, executor.ID("x"))
			must.OK(t, err)

			raised, runErr := run.Wait(ctx)
			submitted, taskErr := task.Wait(ctx)
			return fmt.Sprintf("%q %v %q %v", raised, errors.Is(runErr, distgear.ErrUnknown), submitted, errors.Is(taskErr, distgear.ErrUnknown))
		}
		e := &distgear.Event[time.Duration, string]{Name: "waiter", Durable: true, On: func(ctx context.Context, r *distgear.Run, d time.Duration) (string, error) {
			return change(ctx, "mine"), r.Sleep(ctx, d)
		}}
		must.OK(t, n.Handle(note, act, e))
		ctx, stop := context.WithCancel(t.Context())
		var worker sync.WaitGroup
		worker.Go(func() { _ = jobs.Work(ctx, 1, act) })
		defer worker.Wait()
		defer stop()

		wantResult(t, must.Raise(t, n, e, 10*time.Second), `"mine" false "mine" false`)
		f := must.Raise(t, n, e, 5*time.Minute)
		time.Sleep(5*time.Minute - 10*time.Second)
		change(t.Context(), "another")
		wantResult(t, f, `"" true "" true`)
	})
}

// These runs have other inputs than their raises, so an input does not tell whether a run is the raised one.
func TestRepeats_AReplayWaitsOnlyForTheRunThatItsRaiseHasReached(t *testing.T) {
	counter := &distgear.Event[string, string]{Name: "counter", Durable: true, Retain: time.Minute, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		if rest, ok := strings.CutPrefix(in, "continued "); ok {
			return "", r.Continue(rest)
		}
		_, _, err := r.ReceiveWithin(ctx, 0, "add")
		return in, err
	}}
	signal := func(in string) distgear.RaiseOption { return distgear.Signal{Name: "add", ID: in} }

	for name, c := range map[string]struct {
		prefix string
		option func(in string) distgear.RaiseOption
		other  time.Duration // when other work gets the ID
	}{
		"a signal":                  {"", signal, 290 * time.Second},
		"a signal to the ended run": {"", signal, 20 * time.Second},
		"a debounce":                {"", func(string) distgear.RaiseOption { return distgear.Debounce{Key: "k", Quiet: time.Millisecond} }, 290 * time.Second},
		"a run that has continued":  {"continued ", func(string) distgear.RaiseOption { return distgear.Key("k") }, 290 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			raise := func(ctx context.Context, n *distgear.Node, in string) string {
				f, err := counter.Raise(ctx, n, c.prefix+in, distgear.ID("x"), c.option(in))
				if err != nil {
					return err.Error()
				}
				out, err := f.Wait(ctx)
				return fmt.Sprintf("%q %v", out, errors.Is(err, distgear.ErrUnknown))
			}
			e := &distgear.Event[time.Duration, string]{Name: "waiter", Durable: true, On: func(ctx context.Context, r *distgear.Run, d time.Duration) (string, error) {
				return raise(ctx, r.Node(), "mine"), r.Sleep(ctx, d)
			}}

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				wantResult(t, must.Raise(t, n, e, 10*time.Second), `"mine" false`)
				f := must.Raise(t, n, e, c.other+10*time.Second)
				time.Sleep(c.other)
				must.Equal(t, "the other run", raise(t.Context(), n, "another"), `"another" false`)
				wantResult(t, f, `"" true`)
			}, counter, e)
		})
	}
}

func TestRepeats_ARetryRepeatsNoChangeAfterTheFailure(t *testing.T) {
	var w world
	note := noting(&w)
	broken := &distgear.Action[string, string]{Name: "broken", Do: func(context.Context, string) (string, error) { return "", distgear.Clean(errGivenUp) }}
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		_, err := broken.Run(ctx, r, distgear.Any(), "")
		return "", errors.Join(err, lastOf(note.Raise(ctx, r.Node(), "sorry", distgear.ID("note"))))
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		time.Sleep(10 * time.Minute)
		w.mu.Lock()
		w.keys = nil // the service has forgotten its keys too
		w.mu.Unlock()
		must.OK(t, n.RetryRun(t.Context(), f.ID()))
		time.Sleep(time.Minute)
		w.want(t, "sorry")
	}, note, broken, e)
}

func TestRepeats_AFailedOnceIsNotRepeated(t *testing.T) {
	var w world
	charge := w.action("charge")
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		err := shared.NewOnce(r.Node(), "welcome").Do(ctx, func(ctx context.Context) error {
			return errors.Join(lastOf(charge.Call(ctx, r.Node(), distgear.Any(), "x")), errGivenUp)
		})
		must.Fail(t, err, errGivenUp)
		return nil
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, e, "x"), "x")
		w.want(t, "charge x")
	}, charge, e)
}

func TestRepeats_ARetryCallsAFailedOnceAgain(t *testing.T) {
	var isFixed atomic.Bool
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		return "done", shared.NewOnce(r.Node(), "schema").Do(ctx, func(context.Context) error {
			if !isFixed.Load() {
				return errGivenUp
			}
			return nil
		})
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		must.Fail(t, lastOf(f.Wait(t.Context())), errGivenUp)
		isFixed.Store(true)
		must.OK(t, n.RetryRun(t.Context(), f.ID()))
		settle()
		wantState(t, n, f.ID(), record.OK)
	}, e)
}

func TestRepeats_ACallOfTheRunWithinAOnceIsRefused(t *testing.T) {
	var w world
	charge := w.action("charge")
	e := &distgear.Event[string, string]{Name: "careless", Durable: true, On: func(outer context.Context, r *distgear.Run, call string) (string, error) {
		return "done", shared.NewOnce(r.Node(), call).Do(outer, func(ctx context.Context) error {
			switch call {
			case "a step":
				return lastOf(charge.Run(ctx, r, distgear.Any(), "x"))
			case "a sleep with the handler's context":
				return r.Sleep(outer, time.Second)
			case "a wait in another goroutine":
				return lastOf(r.First(ctx, func(ctx context.Context) error { return lastOf(r.Receive(ctx, "go")) }))
			}
			r.Now()
			return ctx.Err()
		})
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		for _, call := range []string{"a step", "a sleep with the handler's context", "a wait in another goroutine", "the time"} {
			wantParkedFor(t, n, must.Raise(t, n, e, call).ID(), "the function of Once.Do calls its Run", "action.Call(")
		}
		w.want(t)
	}, charge, e)
}

func TestRepeats_AStepMayRunBesideAOnce(t *testing.T) {
	e := raiser(func(ctx context.Context, r *distgear.Run) error {
		once := make(chan error, 1) // the goroutine never blocks
		go func() {
			once <- shared.NewOnce(r.Node(), "schema").Do(ctx, func(ctx context.Context) error { return work(ctx, 5*time.Second) })
		}()
		return errors.Join(lastOf(slow.Run(ctx, r, distgear.Any(), "1s")), lastOf(slow.Run(ctx, r, distgear.Any(), "2s")), <-once)
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) { wantResult(t, must.Raise(t, n, e, "x"), "x") }, slow, e)
}
