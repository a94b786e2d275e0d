package situations

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// This file is about handlers that gain or lose a call before the point that a run has reached.

// A deploy is a durable event whose handler changes. The handler makes the calls of a script, in which "wait" takes
// the signal "go", and "fail" fails the run. It returns the results of the other calls. If the first script begins
// with "saga", the event has Rollback.
type deploy struct {
	world

	t      *testing.T
	n      *distgear.Node
	event  *distgear.Event[string, string]
	script atomic.Value
}

// deployed raises the run "r" with a script, and calls body when that run waits or has ended.
func deployed(t *testing.T, script string, body func(d *deploy)) {
	play := func(t *testing.T, start testcluster.Starter) { body(newDeploy(t, start, script)) }
	t.Run("alone", func(t *testing.T) { testcluster.AloneInBubble(t, play) })
	t.Run("cluster", func(t *testing.T) {
		testkit.Long(t, "it starts a cluster for each of many scripts")
		testcluster.ClusterInBubble(t, play)
	})
}

func newDeploy(t *testing.T, start testcluster.Starter, script string) *deploy {
	d := &deploy{t: t, n: start(geartest.Nodes{EncodeAll: true})}
	d.script.Store(script)
	note, charge, verify := noting(&d.world), d.action("charge"), d.action("verify")
	note.Retain = 0
	jobs := executor.Config{Durable: true}.New(d.n, "jobs")

	// The bank has charged, but the answer is lost.
	var answers atomic.Bool
	bank := &distgear.Action[string, string]{Name: "bank", Do: func(ctx context.Context, in string) (string, error) {
		if d.apply(ctx, "bank "+in); !answers.Swap(true) {
			return "", errGivenUp
		}
		return in, nil
	}}

	call := func(ctx context.Context, r *distgear.Run, verb, in string) (string, error) {
		switch verb {
		case "raise":
			id, err := note.RaiseFrom(ctx, r, in, distgear.ID(in))
			return string(id), err
		case "note":
			_, err := note.RaiseFrom(ctx, r, in)
			return "", err
		case "id":
			return "", lastOf(note.Raise(ctx, d.n, in, distgear.ID("id-"+in)))
		case "submit":
			return "", lastOf(executor.Submit(ctx, jobs, charge, in, executor.ID("id-"+in)))
		case "child":
			return note.Run(ctx, r, distgear.Any(), in)
		case "charge":
			return charge.Run(ctx, r, distgear.Any(), in)
		case "verify":
			return verify.Run(ctx, r, distgear.Any(), in)
		case "bank":
			return bank.Run(ctx, r, distgear.Any(), in)
		case "label":
			return "", r.Label("stage", in)
		case "status":
			return "", r.SetStatus(in)
		case "receive":
			m, err := r.Receive(ctx, in)
			if err == nil {
				err = m.Decode(&in)
			}
			return in, err
		case "continue":
			d.script.Store(in)
			return "", r.Continue("")
		case "saga":
			return "", nil
		case "wait":
			return "", testkit.ReceiveSignal(ctx, r, "go", nil)
		}
		return "", errGivenUp
	}

	d.event = &distgear.Event[string, string]{Name: "changing", Durable: true, KeepEffects: true, On: func(ctx context.Context, r *distgear.Run, _ string) (string, error) {
		var results []string
		for word := range strings.FieldsSeq(fmt.Sprint(d.script.Load())) {
			verb, in, _ := strings.Cut(word, ":")
			result, err := call(ctx, r, verb, in)
			if err != nil {
				return "", err
			}
			results = append(results, strings.Fields(result)...)
		}
		return strings.Join(results, " "), nil
	}}
	d.event.Rollback = strings.HasPrefix(script, "saga")

	must.OK(t, d.n.Handle(note, charge, verify, bank, d.event))
	must.Raise(t, d.n, d.event, "", distgear.ID("r"))
	d.settle()
	return d
}

// settle lets a minute of the bubble pass.
func (d *deploy) settle() { must.OK(d.t, work(d.t.Context(), time.Minute)) }

// resume changes the handler, and ends the wait of the run.
func (d *deploy) resume(script string) {
	d.script.Store(script)
	must.OK(d.t, d.n.TellRun(d.t.Context(), "r", distgear.Signal{Name: "go"}))
	d.settle()
}

// retry changes the handler, and retries the run.
func (d *deploy) retry(script string) {
	d.script.Store(script)
	must.OK(d.t, d.n.RetryRun(d.t.Context(), "r"))
	d.settle()
}

func (d *deploy) cancel() {
	must.OK(d.t, d.n.CancelRun(d.t.Context(), "r"))
	d.settle()
}

func (d *deploy) find(id distgear.RunID) record.Run {
	rec, err := d.n.FindRun(d.t.Context(), id)
	must.OK(d.t, err)
	return rec
}

// adopt adopts a run, which must be parked for a reason that has the words.
func (d *deploy) adopt(id distgear.RunID, words string) {
	d.t.Helper()
	if rec := d.find(id); rec.State != record.Parked || !strings.Contains(rec.Error, words) {
		d.t.Fatalf("the run is %s (%s) after %q, want it parked with %q", rec.State, rec.Error, d.effects, words)
	}
	if err := d.n.AdoptRun(d.t.Context(), id); err != nil && !strings.Contains(err.Error(), mispaired) {
		d.t.Fatal(err)
	}
	d.settle()
}

func (d *deploy) wantEnd(id distgear.RunID, result string, effects ...string) {
	d.t.Helper()
	wantState(d.t, d.n, id, record.OK)
	f, err := (&distgear.Event[string, string]{Name: "changing", Durable: true}).Find(d.t.Context(), d.n, id)
	must.OK(d.t, err)
	wantResult(d.t, f, result)
	d.want(d.t, effects...)
}

// The reasons for which a run is parked.
const (
	differs   = "another shape"
	mispaired = "for a change of"
)

func TestAdoption_AnInsertedCallIsMadeAndNoneIsRepeated(t *testing.T) {
	for _, c := range []struct {
		name, before, after string
		parks               []string
		result              string
		effects             []string
	}{
		{"a raise", "raise:a wait", "raise:x raise:a wait", []string{differs, mispaired}, "x a", []string{"a", "x"}},
		{"a raise without an ID", "note:a note:b wait", "note:x note:a note:b wait", []string{differs, mispaired}, "", []string{"a", "b", "x"}},
		{"two raises", "raise:a raise:b wait", "raise:x raise:y raise:a raise:b wait", []string{differs, mispaired, mispaired}, "x y a b", []string{"a", "b", "x", "y"}},
		{"the same action", "charge:a wait", "charge:x charge:a wait", []string{differs, mispaired}, "x a", []string{"charge a", "charge x"}},
		{"the same child", "child:a wait", "child:x child:a wait", []string{differs, mispaired}, "x a", []string{"a", "x"}},
		{"another action", "charge:a wait", "verify:x charge:a wait", []string{differs}, "x a", []string{"charge a", "verify x"}},
		{"a child and an action", "charge:a charge:b wait", "child:x verify:y charge:a charge:b wait", []string{differs}, "x y a b", []string{"charge a", "charge b", "x", "verify y"}},
		{"in place of another action", "charge:a wait", "verify:x wait", []string{differs}, "x", []string{"charge a", "verify x"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			deployed(t, c.before, func(d *deploy) {
				d.resume(c.after + " wait")
				for _, reason := range c.parks {
					d.adopt("r", reason)
				}

				// The adoption is over, and the journal alone must do.
				d.resume(c.after + " wait verify:z")
				effects := slices.Concat(c.effects, []string{"verify z"})
				slices.Sort(effects)
				d.sortEffects() // the raised runs are on their own
				d.wantEnd("r", strings.TrimSpace(c.result+" z"), effects...)
			})
		})
	}
}

func TestAdoption_AWrongPairOfRaisesIsFoundByALaterOwner(t *testing.T) {
	deployed(t, "raise:a wait", func(d *deploy) {
		d.resume("raise:x wait wait raise:a")
		d.adopt("r", differs)
		d.resume("raise:x wait wait raise:a")
		d.adopt("r", mispaired)
		d.wantEnd("r", "x a", "a", "x")
	})
}

func TestAdoption_APlanThatWasReachedAgainMustNotChange(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.resume("verify:x charge:a wait wait")
		d.adopt("r", differs)
		d.resume("verify:x charge:b wait wait")
		wantState(d.t, d.n, "r", record.Parked)
		d.want(d.t, "charge a", "verify x")
	})
}

// The journal has a record for the inserted plan, which has not begun.
func TestAdoption_ACancellationBeginsNoInsertedPlan(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.resume("charge:x charge:a wait")
		d.adopt("r", differs)
		d.script.Store("fail")
		d.cancel()
		d.want(d.t, "charge a", "undo charge a")
		must.Equal(d.t, "attempts of the inserted step", len(d.find("r").Plans[1].Steps[0].Attempts), 0)
	})
}

// A fork adopts without being asked.
func TestAdoption_InAFork(t *testing.T) {
	deployed(t, "raise:a charge:a verify:v fail", func(d *deploy) {
		d.script.Store("raise:x raise:a child:y charge:a verify:v")
		id, err := d.n.ForkRun(d.t.Context(), "r", "verify", nil)
		must.OK(d.t, err)
		d.settle()
		d.adopt(id, mispaired)
		d.sortEffects() // the raised runs are on their own
		d.wantEnd(id, "x a y a v", "a", "charge a", "verify v", "verify v", "x", "y")
	})
}

func TestAdoption_ARetriedStepKeepsItsKey(t *testing.T) {
	deployed(t, "bank:a", func(d *deploy) {
		d.retry("verify:x bank:a")
		d.adopt("r", differs)
		d.wantEnd("r", "x a", "bank a", "verify x")
	})

	// The inserted call has got the key, because a retry may change the input of the step that failed.
	deployed(t, "bank:a", func(d *deploy) {
		d.retry("bank:x bank:a")
		wantState(d.t, d.n, "r", record.Parked)
		d.want(d.t, "bank a")
	})
}

func TestChangedHandler_TheLastLabelAndStatusCount(t *testing.T) {
	const before = "label:a status:a label:b status:b label:c status:c wait"
	for _, after := range []string{
		"label:x status:x " + before + " label:z status:z",
		"label:c status:c wait label:z status:z",
		"label:b status:b label:c status:c wait label:z status:z",
	} {
		for _, end := range []string{"", " wait", " continue:wait"} {
			t.Run(after+end, func(t *testing.T) {
				deployed(t, before, func(d *deploy) {
					d.resume(after + end)
					if rec := d.find("r"); rec.Labels["stage"] != "z" || string(rec.Status) != `"z"` {
						d.t.Errorf("the run has the labels %v and the status %s", rec.Labels, rec.Status)
					}
				})
			})
		}
	}
}

func TestFork_SetsBackALabelThatChangedAfterItsStep(t *testing.T) {
	deployed(t, "label:paying charge:a label:failed fail", func(d *deploy) {
		d.script.Store("label:paying charge:a")
		id, err := d.n.ForkRun(d.t.Context(), "r", "charge", nil)
		must.OK(d.t, err)
		d.settle()
		if stage := d.find(id).Labels["stage"]; stage != "paying" {
			d.t.Errorf("the fork has the label %q", stage)
		}
	})
}

func TestChangedHandler_AnInsertedReceiveLeavesOtherMessages(t *testing.T) {
	deployed(t, "receive:old wait", func(d *deploy) {
		must.OK(d.t, d.n.TellRun(d.t.Context(), "r", distgear.Signal{Name: "old", Value: "a"}))
		d.settle()
		d.resume("receive:new receive:old wait")
		d.adopt("r", differs)
		must.OK(d.t, d.n.TellRun(d.t.Context(), "r", distgear.Signal{Name: "new", Value: "x"}))
		d.settle()
		d.wantEnd("r", "x a")
	})
}

func TestChangedHandler_AnInsertedContinueForgetsNoPlan(t *testing.T) {
	deployed(t, "charge:a wait", func(d *deploy) {
		d.resume("continue:charge:a charge:a wait")
		wantState(d.t, d.n, "r", record.Parked)
		d.want(d.t, "charge a")
	})
}
