package situations

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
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

func TestRepeats_AChangeOutsideTheRunIsRefused(t *testing.T) {
	type entry struct{ N int }

	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		var w world
		n := start(geartest.Nodes{})
		note, act := noting(&w), w.action("act")
		plain := &distgear.Event[string, string]{Name: "plain", On: note.On}
		jobs, volatile := executor.Config{Durable: true}.New(n, "jobs"), executor.Config{}.New(n, "volatile")
		m, q, c := shared.NewMap[string, int](n, "m"), shared.NewQueue[int](n, "q", 0), shared.NewCounter(n, "c")
		s, topic := space.New[entry](n, "s"), shared.NewTopic[int](n, "t")
		must.OK(t, errors.Join(m.Store(t.Context(), "k", 1), q.Put(t.Context(), 1), lastOf(s.Write(t.Context(), entry{1}))))

		changes := func(ctx context.Context) map[string]error {
			return map[string]error{
				"Call":                       lastOf(act.Call(ctx, n, distgear.Any(), "x")),
				"Send":                       act.Send(ctx, n, distgear.Any(), "x"),
				"Raise":                      lastOf(note.Raise(ctx, n, "x")),
				"Raise that is not durable":  lastOf(plain.Raise(ctx, n, "x", distgear.ID("p"))),
				"Raise with a signal":        lastOf(note.Raise(ctx, n, "x", distgear.ID("s"), distgear.Signal{Name: "s"})),
				"Submit":                     lastOf(executor.Submit(ctx, jobs, act, "x")),
				"Submit that is not durable": lastOf(executor.Submit(ctx, volatile, act, "x", executor.ID("v"))),
				"InvokeAll":                  lastOf(executor.InvokeAll(ctx, jobs, act, "x")),
				"TellRun":                    n.TellRun(ctx, "other", distgear.Signal{Name: "s"}),
				"AskRun":                     n.AskRun(ctx, "other", distgear.Signal{Name: "s"}, nil),
				"RetryRun":                   n.RetryRun(ctx, "other"),
				"ForkRun":                    lastOf(n.ForkRun(ctx, "other", "", nil)),
				"Store":                      m.Store(ctx, "k", 2),
				"Compute":                    lastOf(m.Compute(ctx, "k", func(old int, _ bool) (int, bool) { return old + 1, true })),
				"Delete":                     lastOf(m.Delete(ctx, "k")),
				"Destroy":                    m.Destroy(ctx),
				"Add":                        lastOf(c.Add(ctx, 1)),
				"Put":                        q.Put(ctx, 2),
				"Take":                       lastOf(q.Take(ctx)),
				"Publish":                    lastOf(topic.Publish(ctx, 1)),
				"Write":                      lastOf(s.Write(ctx, entry{2})),
				"TryTake":                    lastOf(s.TryTake(ctx)),
				"Claim":                      lastOf(s.Claim(ctx, time.Minute)),
				"Atomically":                 shared.Atomically(ctx, n, func(tx *shared.Tx) error { m.In(tx).Store("k", 3); return nil }),
				"Update":                     blackboard.New(n, "b").Update(ctx, func(*blackboard.Tx) error { return nil }),
				"Remove":                     schedule.Remove(ctx, n, "daily"),
				"Pause":                      jobs.Pause(ctx, ""),
			}
		}
		harmless := func(ctx context.Context) error {
			add := func(ctx context.Context) error { return lastOf(c.Add(ctx, 1)) }
			return errors.Join(
				lastOf(m.Load(ctx, "k")), lastOf(q.Peek(ctx)), lastOf(s.TryRead(ctx)), lastOf(c.Load(ctx)),
				shared.Atomically(ctx, n, func(tx *shared.Tx) error { return lastOf(m.In(tx).Load("k")) }),
				shared.NewMutex(n, "lock").Do(ctx, func(context.Context, shared.Token) error { return nil }),
				shared.NewWaitGroup(n, "group").Do(ctx, func(context.Context) error { return nil }),
				lastOf(shared.NewLatch(n, "latch", 2).CountDown(ctx, "me")),
				shared.NewOnce(n, "once").Do(ctx, add),
				m.Store(distgear.Repeatable(ctx), "seen", 1),
			)
		}
		step := &distgear.Action[string, string]{Name: "step", Do: func(ctx context.Context, in string) (string, error) { return act.Call(ctx, n, distgear.Any(), in) }}

		e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
			derived, cancel := context.WithCancel(ctx)
			defer cancel()
			for name, err := range changes(derived) {
				if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), "distgear.Repeatable(ctx)") {
					t.Errorf("%s returns %v", name, err)
				}
			}
			if err := errors.Join(harmless(derived), lastOf(step.Run(ctx, r, distgear.Any(), "in a step"))); err != nil {
				return "", err
			}
			return "done", r.Sleep(ctx, 5*time.Second)
		})
		must.OK(t, n.Handle(note, plain, act, step, e))
		wantResult(t, must.Raise(t, n, e, ""), "done")

		w.want(t, "act in a step")
		stored, _, _ := m.Load(t.Context(), "k")
		count, _ := c.Load(t.Context())
		items, _ := q.Len(t.Context())
		entries, _ := s.Count(t.Context())
		must.Equal(t, "the value, the count, the items and the entries", fmt.Sprint(stored, count, items, entries), "1 1 1 1")
	})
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
