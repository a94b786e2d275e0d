package situations

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// This file has the rules for a run that fails while one of its steps could still be undone.

type (
	textEvent  = distgear.Event[string, string]
	textAction = distgear.Action[string, string]

	// A move is one call of a handler.
	move func(ctx context.Context, r *distgear.Run, in string) error
)

var soldOut = &textAction{Name: "ship", Do: func(context.Context, string) (string, error) { return "", distgear.Clean(errGivenUp) }}

// sequence returns a durable event that makes the moves until one fails.
func sequence(name string, moves ...move) *textEvent {
	return &textEvent{Name: name, Durable: true, On: func(ctx context.Context, r *distgear.Run, in string) (string, error) {
		for _, m := range moves {
			if err := m(ctx, r, in); err != nil {
				return "", err
			}
		}
		return in, nil
	}}
}

// A steppable is an action or an event.
type steppable interface {
	Run(ctx context.Context, r *distgear.Run, on distgear.Target, in string) (string, error)
	Step(p *distgear.Plan, on distgear.Target, in string, after ...distgear.Dep) *distgear.Step[string]
}

func running(s steppable) move {
	return func(ctx context.Context, r *distgear.Run, in string) error {
		_, err := s.Run(ctx, r, distgear.Any(), in)
		return err
	}
}

func withoutRollback(s steppable) move {
	return func(ctx context.Context, r *distgear.Run, in string) error {
		var p distgear.Plan
		s.Step(&p, distgear.Any(), in)
		return r.Do(ctx, &p)
	}
}

func sleepingADay(ctx context.Context, r *distgear.Run, _ string) error {
	return r.Sleep(ctx, 24*time.Hour)
}

// settle lets the runs of a bubble do what they can without a timer.
func settle() { testkit.Elapse(10 * time.Second) }

func repairRun(t *testing.T, n *distgear.Node, action record.RepairAction, id record.RunID) record.RepairSummary {
	t.Helper()
	sum, err := n.RepairRuns(t.Context(), record.Repair{Action: action, IDs: []record.RunID{id}}, nil)
	must.OK(t, err)
	return sum
}

func wantParkedFor(t *testing.T, n *distgear.Node, id record.RunID, texts ...string) {
	t.Helper()
	settle()
	wantState(t, n, id, record.Parked)
	reason := must.FindRun(t, n, id).Error
	for _, text := range texts {
		if !strings.Contains(reason, text) {
			t.Errorf("the reason lacks %q: %s", text, reason)
		}
	}
}

func wantNoClaimOfRollback(t *testing.T, err error) {
	t.Helper()
	if err == nil || strings.Contains(err.Error(), "rolled back") || distgear.OutcomeOf(err) != distgear.FailedDirty {
		t.Errorf("the run has left effects, and ended as %v: %v", distgear.OutcomeOf(err), err)
	}
}

func TestFailedRun_IsParkedUntilAnOperatorChooses(t *testing.T) {
	clean := func(context.Context, *distgear.Run, string) error { return distgear.Clean(errGivenUp) }
	for name, c := range map[string]struct {
		charging func(steppable) move
		then     move
		change   func(*textEvent)
		cancels  bool
		want     error
	}{
		"a step fails":            {charging: running, then: running(soldOut), want: errGivenUp},
		"a clean error":           {charging: running, then: clean, want: errGivenUp},
		"a timeout":               {charging: running, then: sleepingADay, change: func(e *textEvent) { e.Timeout = time.Second }, want: distgear.ErrTimeout},
		"a cancellation":          {charging: running, then: sleepingADay, cancels: true, want: distgear.ErrCancelled},
		"a plan without Rollback": {charging: withoutRollback, then: running(soldOut), change: func(e *textEvent) { e.Rollback = true }, want: errGivenUp},
	} {
		for _, action := range []record.RepairAction{record.RepairRollback, record.RepairKeep} {
			t.Run(name+"/"+string(action), func(t *testing.T) {
				var w world
				charge := w.action("charge")
				order := sequence("order", c.charging(charge), c.then)
				if c.change != nil {
					c.change(order)
				}

				inBubble(t, func(t *testing.T, n *distgear.Node) {
					f := must.Raise(t, n, order, "x")
					if c.cancels {
						settle()
						must.OK(t, n.CancelRun(t.Context(), f.ID()))
					}
					wantParkedFor(t, n, f.ID(), "1/charge", "`Rollback: true`", "`KeepEffects: true`", "distgear runs rollback")
					w.want(t, "charge x")

					must.Equal(t, "repaired runs", repairRun(t, n, action, f.ID()).Done, 1)
					_, err := f.Wait(t.Context())
					if action == record.RepairRollback {
						must.Fail(t, err, c.want)
						w.want(t, "charge x", "undo charge x")
					} else {
						must.Fail(t, err, c.want, "not undone by order: 1/charge")
						wantNoClaimOfRollback(t, err)
						w.want(t, "charge x")
					}
					must.Equal(t, "skipped runs", repairRun(t, n, action, f.ID()).Skipped, 1)
				}, charge, soldOut, order)
			})
		}
	}
}

func TestFailedRun_EndsIfItsEffectsWereChosen(t *testing.T) {
	var w world
	charge := w.action("charge")
	look := &textAction{Name: "look", Do: func(context.Context, string) (string, error) { return "", nil }}
	looking, local := sequence("looking", running(look)), sequence("local", running(look))
	local.Durable = false
	pivot := func(ctx context.Context, r *distgear.Run, in string) error {
		p := distgear.Plan{Rollback: true}
		look.Step(&p, distgear.Any(), in).Pivot()
		return r.Do(ctx, &p)
	}
	firstRound := func(ctx context.Context, r *distgear.Run, in string) error {
		if r.Round() > 0 {
			return nil
		}
		return errors.Join(running(charge)(ctx, r, in), r.Continue(in))
	}

	keeps, volatile := sequence("keeps", running(charge), running(soldOut)), sequence("volatile", running(charge), running(soldOut))
	keeps.KeepEffects, volatile.Durable = true, false
	for e, text := range map[*textEvent]string{
		keeps:    "not undone by keeps: 1/charge",
		volatile: "not undone by volatile: 1/charge",
		sequence("pivots", running(charge), pivot, running(soldOut)):                             "not undone by pivots: 1/charge",
		sequence("continues", firstRound, running(soldOut)):                                      "",
		sequence("hasNoUndo", running(look), running(looking), running(local), running(soldOut)): "",
	} {
		inBubble(t, func(t *testing.T, n *distgear.Node) {
			_, err := must.Raise(t, n, e, "x").Wait(t.Context())
			must.Fail(t, err, errGivenUp, text)
			wantNoClaimOfRollback(t, err)
		}, charge, look, soldOut, looking, local, e)
	}
}

func TestFailedRun_Children(t *testing.T) {
	ignoring := func(m move) move {
		return func(ctx context.Context, r *distgear.Run, in string) error {
			if err := m(ctx, r, in); errors.Is(err, distgear.ErrSuspended) {
				return err
			}
			return nil
		}
	}

	for name, c := range map[string]struct {
		child  func(charge *textAction) []move
		parent func(child *textEvent) []move
		parked record.RunID
	}{
		"the parent undoes its failed child": {
			child:  func(charge *textAction) []move { return []move{running(charge), running(soldOut)} },
			parent: func(child *textEvent) []move { return []move{running(child)} },
		},
		"the parent would ignore the failure": {
			child:  func(charge *textAction) []move { return []move{running(charge), running(soldOut)} },
			parent: func(child *textEvent) []move { return []move{ignoring(withoutRollback(child))} },
			parked: "p/1/child/do",
		},
		"no parent undoes the plan": {
			child:  func(charge *textAction) []move { return []move{withoutRollback(charge), running(soldOut)} },
			parent: func(child *textEvent) []move { return []move{running(child)} },
			parked: "p/1/child/do",
		},
		"the parent fails after its child": {
			child:  func(charge *textAction) []move { return []move{running(charge)} },
			parent: func(child *textEvent) []move { return []move{running(child), running(soldOut)} },
			parked: "p",
		},
	} {
		t.Run(name, func(t *testing.T) {
			var w world
			charge := w.action("charge")
			child := sequence("child", c.child(charge)...)
			parent := sequence("parent", c.parent(child)...)

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, parent, "x", distgear.ID("p"))
				if c.parked != "" {
					wantParkedFor(t, n, c.parked)
					repairRun(t, n, record.RepairRollback, c.parked)
				}
				_, _ = f.Wait(t.Context())
				w.want(t, "charge x", "undo charge x")
			}, charge, soldOut, child, parent)
		})
	}
}

func TestFailedRun_ADeployWithTheChoiceEndsIt(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		var w world
		charge := w.action("charge")
		old, fixed := sequence("order", running(charge), running(soldOut)), sequence("order", running(charge), running(soldOut))
		fixed.Rollback = true

		hub := network.StartHub("hub", time.Minute, charge, soldOut)
		first := network.JoinHub(hub, "first", old)
		settle()
		f := must.Raise(t, hub, old, "x")
		wantParkedFor(t, hub, f.ID())

		must.OK(t, first.Leave(t.Context()))
		network.JoinHub(hub, "second", fixed)
		_, err := f.Wait(t.Context())
		must.Fail(t, err, errGivenUp, "(rolled back)")
		w.want(t, "charge x", "undo charge x")
	})
}

// A nested run that is not durable cannot be undone after its node has stopped, or in a plan without Rollback.
func TestFailedRun_ANestedRunThatStandsIsNotCountedAsUndone(t *testing.T) {
	for _, restarts := range []bool{true, false} {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			var w world
			charge := w.action("charge")
			nested := sequence("nested", withoutRollback(charge))
			if restarts {
				nested = sequence("nested", running(charge))
			}
			parent := sequence("parent", running(nested), func(ctx context.Context, r *distgear.Run, _ string) error {
				return r.Sleep(ctx, time.Minute)
			}, running(soldOut))
			nested.Durable, parent.Rollback = false, true

			hub := network.StartHub("hub", time.Minute, charge, soldOut, parent)
			worker := network.JoinHub(hub, "first", nested)
			settle()
			f := must.Raise(t, hub, parent, "x")
			settle()
			if restarts {
				must.OK(t, worker.Leave(t.Context()))
				network.JoinHub(hub, "second", nested)
			}

			time.Sleep(2 * time.Minute)
			wantState(t, hub, f.ID(), record.Stuck)
			must.OK(t, hub.ResolveUndo(t.Context(), f.ID(), "nested", record.Skip, "it stays"))
			_, err := f.Wait(t.Context())
			wantNoClaimOfRollback(t, err)
		})
	}
}
