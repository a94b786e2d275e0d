package situations

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func keeping(e *textEvent) *textEvent     { e.KeepEffects = true; return e }
func rollingBack(e *textEvent) *textEvent { e.Rollback = true; return e }
func inMemory(e *textEvent) *textEvent    { e.Durable = false; return e }

// inFirstRound makes a move, and continues in a second round that leaves it out.
func inFirstRound(m move) move {
	return func(ctx context.Context, r *distgear.Run, in string) error {
		if r.Round() > 0 {
			return nil
		}
		if err := m(ctx, r, in); err != nil {
			return err
		}
		return r.Continue(in)
	}
}

// wantListedAs checks the state of a run in its record and in the list, from which the command and HTTP take it.
func wantListedAs(t *testing.T, n *distgear.Node, id record.RunID, want record.RunState) {
	t.Helper()
	wantState(t, n, id, want)
	for run, err := range n.SearchRuns(t.Context(), record.Query{States: []record.RunState{want}}) {
		if must.OK(t, err); run.ID == id {
			return
		}
	}
	t.Errorf("run %s is not listed as %s", id, want)
}

func TestFailedRun_IsNotRolledBackIfAChildKeepsEffects(t *testing.T) {
	var w world
	charge, reserve := w.action("charge"), w.action("reserve")
	stays, undone, fails := withoutRollback(charge), running(reserve), running(soldOut)
	clean := func(context.Context, *distgear.Run, string) error { return distgear.Clean(errGivenUp) }
	inner, innerInMemory := keeping(sequence("inner", stays, fails)), inMemory(keeping(sequence("inner", stays)))

	for name, events := range map[string][]*textEvent{
		"KeepEffects":               {keeping(sequence("child", undone, stays, fails))},
		"runs keep":                 {sequence("child", undone, stays, fails)},
		"a clean error":             {keeping(sequence("child", undone, stays, clean))},
		"an earlier round":          {sequence("child", inFirstRound(stays), undone)},
		"not durable":               {inMemory(keeping(sequence("child", undone, stays)))},
		"not durable, and failed":   {inMemory(keeping(sequence("child", undone, stays, clean)))},
		"a grandchild":              {sequence("child", undone, running(inner)), inner},
		"a grandchild in memory":    {sequence("child", undone, running(innerInMemory)), innerInMemory},
		"two generations in memory": {inMemory(sequence("child", undone, running(innerInMemory))), innerInMemory},
	} {
		t.Run(name, func(t *testing.T) {
			w = world{}
			handlers := []distgear.Handler{charge, reserve, soldOut}
			parent := rollingBack(sequence("parent", running(events[0]), fails))
			for _, e := range append(events, parent) {
				handlers = append(handlers, e)
			}

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, parent, "x", distgear.ID("p"))
				if settle(); name == "runs keep" {
					must.Equal(t, "kept runs", repairRun(t, n, record.RepairKeep, "p/1/child/do").Done, 1)
					settle()
				}

				wantListedAs(t, n, "p", record.Failed)
				if t.Failed() {
					return
				}
				_, err := f.Wait(t.Context())
				must.Fail(t, err, errGivenUp, "not undone by parent: 1/child")
				wantNoClaimOfRollback(t, err)
				if name == "an earlier round" {
					w.want(t, "charge x", "reserve x", "undo reserve x")
				} else {
					w.want(t, "reserve x", "charge x", "undo reserve x")
				}

				// A retry would replace the child, and charge again.
				must.Fail(t, n.RetryRun(t.Context(), "p"), distgear.ErrInvalid, "force the retry")
			}, handlers...)
		})
	}
}

func TestFailedRun_IsNotRolledBackAfterAnEarlierRound(t *testing.T) {
	var w world
	charge := w.action("charge")
	e := rollingBack(sequence("order", inFirstRound(running(charge)), running(soldOut)))
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "x")
		_, err := f.Wait(t.Context())
		must.Fail(t, err, errGivenUp, "not undone by order: its earlier rounds")
		wantNoClaimOfRollback(t, err)
		wantListedAs(t, n, f.ID(), record.Failed)
	}, charge, soldOut, e)
}

// The node of a nested run forgets it when its parent ends, which may be retried afterwards.
func TestFailedRun_AForgottenNestedRunIsNotCountedAsUndone(t *testing.T) {
	var w world
	charge := w.action("charge")
	nested := inMemory(sequence("nested", running(charge)))
	parent := sequence("parent", running(nested), running(soldOut))

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, parent, "x", distgear.ID("p"))
		wantParkedFor(t, n, "p")
		repairRun(t, n, record.RepairKeep, "p")
		settle()
		must.OK(t, n.RetryRun(t.Context(), "p"))
		wantParkedFor(t, n, "p")

		repairRun(t, n, record.RepairRollback, "p")
		settle()
		wantState(t, n, "p", record.Stuck)
		must.OK(t, n.TerminateRun(t.Context(), "p", "the test ends"))
	}, charge, soldOut, nested, parent)
}

// Each node that joins gets to try the parked runs, and may do so at any moment of an operator's request.
func TestRepair_OfAParkedRunWhileAHandlerJoins(t *testing.T) {
	const latency, adopt = 100 * time.Millisecond, "adopt"
	for _, action := range []record.RepairAction{record.RepairRollback, record.RepairKeep, record.RepairRetry, adopt} {
		for joinAfter := time.Duration(0); joinAfter < 12*latency; joinAfter += 3 * latency / 2 {
			t.Run(fmt.Sprint(action, "/", joinAfter), func(t *testing.T) {
				testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
					var w world
					var changed atomic.Bool
					charge := w.action("charge")
					order := sequence("order", func(ctx context.Context, r *distgear.Run, in string) error {
						testkit.Elapse(5 * latency)
						switch {
						case action == record.RepairRollback, action == record.RepairKeep:
							return running(charge)(ctx, r, in)
						case changed.Load():
							return r.Sleep(ctx, time.Millisecond)
						}
						return r.Sleep(ctx, 5*time.Second)
					}, running(soldOut))

					hub := network.StartHub("hub", time.Minute, charge, soldOut, order)
					operator := network.JoinHub(hub, "operator")
					must.Raise(t, hub, order, "x", distgear.ID("o"))
					time.Sleep(3 * time.Second)
					changed.Store(true)
					wantParkedFor(t, hub, "o")

					network.Delay("operator", latency)
					done := make(chan record.Repaired, 1)
					go func() {
						testkit.Elapse(latency)
						defer close(done)
						if action == adopt {
							if operator.AdoptRun(t.Context(), "o") == nil {
								done <- record.Repaired{Result: record.RepairDone}
							}
							return
						}
						repair := record.Repair{Action: action, IDs: []record.RunID{"o"}, Force: action == record.RepairRetry}
						_, _ = operator.RepairRuns(t.Context(), repair, func(r record.Repaired, _ record.RepairSummary) { done <- r })
					}()
					time.Sleep(joinAfter)
					network.JoinHub(hub, "joiner", order)

					if r := <-done; r.Result != record.RepairDone {
						t.Errorf("the repair has ended as %+v", r)
					}
					settle()
					must.Equal(t, "the run has ended", must.FindRun(t, hub, "o").State.Final(), true)
				})
			})
		}
	}
}

func TestFailedRun_ANestedRunIsLostWithItsNode(t *testing.T) {
	for name, lose := range map[string]func(t *testing.T, network *testcluster.Network, hub, worker *distgear.Node, nested *textEvent){
		"it restarts under its name": func(t *testing.T, network *testcluster.Network, hub, worker *distgear.Node, nested *textEvent) {
			must.OK(t, worker.Leave(t.Context()))
			network.JoinHub(hub, "worker", nested)
		},
		"it is cut off": func(_ *testing.T, network *testcluster.Network, hub, _ *distgear.Node, nested *textEvent) {
			network.Cut("worker")
			network.JoinHub(hub, "other", nested)
		},
		"the event has become durable": func(t *testing.T, network *testcluster.Network, hub, worker *distgear.Node, nested *textEvent) {
			must.OK(t, worker.Leave(t.Context()))
			changed := *nested
			changed.Durable = true
			network.JoinHub(hub, "other", &changed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				var w world
				charge := w.action("charge")
				nested := inMemory(sequence("nested", running(charge)))
				parent := rollingBack(sequence("parent", running(nested), sleepingADay))

				hub := network.StartHub("hub", 10*time.Second, charge, parent)
				worker := network.JoinHub(hub, "worker", nested)
				settle()
				f := must.Raise(t, hub, parent, "x")
				settle()
				lose(t, network, hub, worker, nested)
				time.Sleep(30 * time.Second)

				must.OK(t, hub.CancelRun(t.Context(), f.ID()))
				settle()
				wantState(t, hub, f.ID(), record.Stuck)
				must.OK(t, hub.TerminateRun(t.Context(), f.ID(), "the test ends"))
			})
		})
	}
}

func TestSuperseded_EachRetryKeepsTheResultBeforeIt(t *testing.T) {
	for _, isOpen := range []bool{false, true} {
		var fixed atomic.Bool
		cart := &textEvent{Name: "cart", Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
			if err := errors.Join(signalBranch(r, "add")(ctx), r.Sleep(ctx, time.Minute)); err != nil {
				return "", err
			}
			if in != "good" && !fixed.Load() {
				return "", errGivenUp
			}
			return in, nil
		}}

		inBubble(t, func(t *testing.T, n *distgear.Node) {
			for _, in := range []string{"first", "second", "good"} {
				time.Sleep(2 * time.Minute)
				must.Raise(t, n, cart, in, distgear.ID("c"), distgear.Signal{Name: "add"})
			}
			if settle(); !isOpen {
				time.Sleep(2 * time.Minute)
			}
			fixed.Store(true)
			must.OK(t, errors.Join(n.RetryRun(t.Context(), "c/@0"), n.RetryRun(t.Context(), "c/@1")))
			time.Sleep(time.Hour)

			for id, want := range map[record.RunID]string{"c/@2": `"good"`, "c/@0": `"first"`, "c": `"second"`} {
				must.Equal(t, "the result of "+string(id), string(must.FindRun(t, n, id).Result), want)
			}
		}, cart)
	}
}

func TestFailedRun_DoesNotUndoThePivotOfAChild(t *testing.T) {
	var w world
	charge, reserve, ship, label := w.action("charge"), w.action("reserve"), w.action("send"), w.action("label")
	final := w.action("final")
	final.Undo = nil
	pivot := func(a *textAction) move {
		return func(ctx context.Context, r *distgear.Run, in string) error {
			p := distgear.Plan{Rollback: true}
			a.Step(&p, distgear.Any(), in).Pivot()
			return r.Do(ctx, &p)
		}
	}
	moves := []move{running(reserve), pivot(ship), running(label)}
	effects := []string{"charge x", "reserve x", "send x", "label x", "undo label x", "undo charge x"}
	inner := sequence("inner", moves...)

	for name, c := range map[string]struct {
		child   *textEvent
		effects []string
	}{
		"durable":         {sequence("child", moves...), effects},
		"not durable":     {inMemory(sequence("child", moves...)), effects},
		"it has failed":   {sequence("child", append(moves, running(soldOut))...), effects},
		"a grandchild":    {sequence("child", running(inner)), effects},
		"without an undo": {sequence("child", pivot(final)), []string{"charge x", "final x", "undo charge x"}},
	} {
		t.Run(name, func(t *testing.T) {
			w = world{}
			parent := rollingBack(sequence("parent", running(charge), running(c.child), running(soldOut)))
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				_, err := must.Raise(t, n, parent, "x", distgear.ID("p")).Wait(t.Context())
				w.want(t, c.effects...)
				must.Fail(t, err, errGivenUp, "not undone by parent: 2/child")
				wantNoClaimOfRollback(t, err)
				wantListedAs(t, n, "p", record.Failed)
			}, charge, reserve, ship, label, final, soldOut, inner, c.child, parent)
		})
	}
}

func TestFailedRun_DoesNotNameTheStepsThatItsParentHasUndone(t *testing.T) {
	var w world
	charge := w.action("charge")
	child := keeping(sequence("child", running(charge), running(soldOut)))
	parent := rollingBack(sequence("parent", running(child)))
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		_, err := must.Raise(t, n, parent, "x").Wait(t.Context())
		w.want(t, "charge x", "undo charge x")
		if must.Fail(t, err, errGivenUp, "(rolled back)"); strings.Contains(err.Error(), "not undone") {
			t.Error(err)
		}
	}, charge, soldOut, child, parent)
}

func TestFailedRun_IsRolledBackByAnOperatorWithoutRollback(t *testing.T) {
	var w world
	charge := w.action("charge")
	order := sequence("order", withoutRollback(charge), withoutRollback(soldOut))
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, order, "x", distgear.ID("o"))
		wantParkedFor(t, n, "o")
		must.Fail(t, n.RetryRun(t.Context(), "o"), distgear.ErrInvalid, "was not retried", "`distgear runs keep o`")

		repairRun(t, n, record.RepairRollback, "o")
		settle()
		w.want(t, "charge x", "undo charge x")
		wantListedAs(t, n, "o", record.RolledBack)
	}, charge, soldOut, order)
}

func TestFailedRun_IsRolledBackAroundAStepWithoutAnUndo(t *testing.T) {
	var w world
	charge, look := w.action("charge"), w.action("look")
	look.Undo = nil
	order := rollingBack(sequence("order", running(look), running(charge), running(soldOut)))
	inBubble(t, func(t *testing.T, n *distgear.Node) {
		must.Raise(t, n, order, "x", distgear.ID("o"))
		settle()
		wantListedAs(t, n, "o", record.RolledBack)
	}, charge, look, soldOut, order)
}

func TestFailedRun_HasOneStateInItsRecordAndInLists(t *testing.T) {
	var w world
	charge, look := w.action("charge"), w.action("look")
	look.Undo = nil
	givingUp := func(context.Context, *distgear.Run, string) error { return errGivenUp }
	clean := func(context.Context, *distgear.Run, string) error { return distgear.Clean(errGivenUp) }
	inOnePlan := func(ctx context.Context, r *distgear.Run, in string) error {
		p := distgear.Plan{Rollback: true}
		soldOut.Step(&p, distgear.Any(), in, charge.Step(&p, distgear.Any(), in))
		return r.Do(ctx, &p)
	}

	for name, c := range map[string]struct {
		moves []move
		want  record.RunState
	}{
		"no undo, and a step fails":      {[]move{running(look), running(soldOut)}, record.Failed},
		"no undo, and the handler fails": {[]move{running(look), givingUp}, record.Failed},
		"a plan without Rollback":        {[]move{withoutRollback(look), running(charge), clean}, record.Failed},
		"nothing was done":               {[]move{running(soldOut)}, record.RolledBack},
		"a plan has undone itself":       {[]move{running(look), inOnePlan}, record.RolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				order := rollingBack(sequence("order", c.moves...))
				n := start.Handling(charge, look, soldOut, order)
				_, err := must.Raise(t, n, order, "x", distgear.ID("o")).Wait(t.Context())
				settle()

				wantListedAs(t, n, "o", c.want)
				for run, err := range n.SearchRuns(t.Context(), record.Query{}) {
					must.OK(t, err)
					must.Equal(t, "the state in the whole list", run.State, c.want)
				}
				must.Equal(t, "the error claims a rollback", strings.Contains(err.Error(), "rolled back"), c.want == record.RolledBack)
			})
		})
	}
}

func TestCancel_EndsARunWhoseHandlerPanics(t *testing.T) {
	for name, exit := range map[string]func(){"has panicked: boom": func() { panic("boom") }, "runtime.Goexit": runtime.Goexit} {
		for _, rollback := range []bool{true, false} {
			var w world
			charge := w.action("charge")
			order := sequence("order", running(charge), func(context.Context, *distgear.Run, string) error { exit(); return nil })
			order.Rollback = rollback

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, order, "x", distgear.ID("o"))
				wantParkedFor(t, n, "o", name)
				if err := n.CancelRun(t.Context(), "o"); rollback {
					must.OK(t, err)
				} else {
					wantParkedFor(t, n, "o", "`distgear runs rollback o`", name)
					repairRun(t, n, record.RepairRollback, "o")
				}

				settle()
				wantListedAs(t, n, "o", record.Cancelled)
				w.want(t, "charge x", "undo charge x")
				_, err := f.Wait(t.Context())
				must.Fail(t, err, distgear.ErrCancelled, name)
			}, charge, order)
		}
	}
}
