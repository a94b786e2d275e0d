package demo

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

// masters are the nodes that handle the durable event, and nothing else.
var masters = [...]cluster.NodeName{"m1", "m2"}

func isMaster(name cluster.NodeName) bool { return slices.Contains(masters[:], name) }

// orderSteps returns the steps of an order. Each depends on the previous one.
func orderSteps() []string { return []string{"reserve", "pay", "pack", "label", "ship", "notify"} }

const (
	orderStepTime = 150 * time.Millisecond // duration of an ordinary step

	// killStepTime is the duration of the step during which the master is killed. It is long
	// because the demo sees the step's state about 100 ms late.
	killStepTime = 1200 * time.Millisecond
	killStep     = 3 // index of that step
)

// orderEvent returns the durable event.
func (k *actions) orderEvent() *distgear.Event[deployment, string] {
	return &distgear.Event[deployment, string]{Name: "order", Durable: true, On: k.onOrder}
}

func (k *actions) onOrder(ctx context.Context, r *distgear.Run, in deployment) (string, error) {
	p := distgear.Plan{Name: "order", Rollback: true}
	var deps []distgear.Dep
	for i, name := range orderSteps() {
		w := Work{Release: in.Release, Step: name, Takes: orderStepTime, Undo: orderStepTime}
		switch {
		case in.Broken && i == killStep:
			w.Undo = killStepTime
		case i == killStep:
			w.Takes = killStepTime
		case in.Broken && i == len(k.OrderSteps)-1:
			w.Broken = true
		}
		deps = []distgear.Dep{k.OrderSteps[i].Step(&p, distgear.Any(), w, deps...).Named(name)}
	}

	if err := r.Do(ctx, &p); err != nil {
		return "", err
	}
	return in.Release + " is on its way", nil
}

func (d *demo) phaseStartMasters(ctx context.Context) error {
	d.screen.heading(0, "A hub, two workers, two masters", "m1 and m2 handle the durable event order; w1 and w2 do its six steps. All are separate processes; the hub keeps the journal.")
	return d.startNodes(ctx, workers[0], workers[1], masters[0], masters[1])
}

func (d *demo) phaseKillMaster(ctx context.Context) error {
	d.screen.heading(1, "kill -9 of the master, in the middle of the plan", "Three steps are done and the fourth runs. The other master calls the handler again: what is in the journal is not done twice.")
	t, err := d.raiseAndKillOwner(ctx, deployment{Release: "o1"}, "running")
	if err != nil {
		return err
	}

	d.screen.note(fmt.Sprintf("%s resumed the run: %d steps kept, %d run", t.successor, t.kept, t.ran))
	d.screen.note("what `distgear runs show` would print:\n" + show.Timeline(t.rec.Journal, show.Plain))
	d.reportChecks(checkKept(t))

	d.screen.note("starting " + string(t.victim) + " again")
	return d.startNodes(ctx, t.victim)
}

func (d *demo) phaseKillMasterInRollback(ctx context.Context) error {
	d.screen.heading(2, "The last step fails, and the master is killed during the rollback", "Two steps are undone and the third is being undone. The other master undoes the rest, in the same order.")
	t, err := d.raiseAndKillOwner(ctx, deployment{Release: "o2", Broken: true}, "undoing")
	if err != nil {
		return err
	}

	d.screen.note(fmt.Sprintf("%s resumed the run: %d undos kept, %d run, in this order: %s", t.successor, t.kept, t.ran, t.undoOrder()))
	d.reportChecks(checkUndoneOnce(t))
	return nil
}

// takeover is the evidence of a run that another master took over.
type takeover struct {
	*evidence

	victim, successor cluster.NodeName
	kept, ran         int // steps done (or undone) before and after the owner was killed
}

// raiseAndKillOwner raises an order, kills the run's owner when step killStep reaches the given
// state, and displays the run until it ends.
func (d *demo) raiseAndKillOwner(ctx context.Context, in deployment, state record.StepState) (*takeover, error) {
	f, err := d.actions.orderEvent().Raise(ctx, d.node, in)
	if err != nil {
		return nil, err
	}

	t := &takeover{}
	var killedAt time.Time
	finalState := record.StepState("ok")
	if state == "undoing" {
		finalState = "undone"
	}

	var failed error
	rec, err := d.showRun(ctx, f.ID(), func(rec record.Run) {
		switch {
		case failed != nil || t.successor != "":
		case t.victim != "" && rec.Node != "" && rec.Node != t.victim:
			t.successor = rec.Node
			d.screen.note(fmt.Sprintf("%s owns the run, %.1f s after", t.successor, time.Since(killedAt).Seconds()))
		case t.victim == "" && rec.Node != "":
			now := evidence{rec: rec}
			if now.step(orderSteps()[killStep]).State != state {
				return
			}

			t.victim = rec.Node
			if failed = d.fleet.kill(t.victim); failed != nil {
				return
			}
			killedAt = time.Now()
			d.screen.note(fmt.Sprintf("kill -9 %s, which owns the run: %s is %s", t.victim, orderSteps()[killStep], state))
			if rec, failed = d.node.FindRun(ctx, rec.ID); failed == nil {
				t.kept = countSteps(rec, finalState)
			}
		}
	})
	if err == nil {
		err = failed
	}
	if err != nil {
		return nil, err
	}

	t.ran = countSteps(rec, finalState) - t.kept
	t.evidence, err = d.collectEvidence(in.Release, rec)
	return t, err
}

// countSteps returns the number of steps in the given state.
func countSteps(rec record.Run, state record.StepState) (n int) {
	for _, s := range (&evidence{rec: rec}).steps() {
		if s.State == state {
			n++
		}
	}
	return n
}

// wantEntryCount verifies that the workers' journal has exactly n entries of kind what for each
// of the steps.
func (t *takeover) wantEntryCount(what string, n int, steps ...string) string {
	var bad []string
	for _, s := range steps {
		was := 0
		for _, e := range t.journal {
			if e.Step == t.release+"."+s && e.What == what {
				was++
			}
		}
		if was != n {
			bad = append(bad, fmt.Sprintf("%s: %q %d times, not %d", s, what, was, n))
		}
	}
	return strings.Join(bad, "; ")
}

// wantFileCount verifies that n files of the release are on disk.
func (t *takeover) wantFileCount(n int) string {
	was := 0
	for name := range t.files {
		if strings.Contains(name, "/"+t.release+".") {
			was++
		}
	}
	return want(was == n, "there are %d files, not %d", was, n)
}

// wantMinDuration verifies in the run's record that each step took at least d.
func (t *takeover) wantMinDuration(d time.Duration) string {
	var bad []string
	for _, s := range t.steps() {
		if took := s.Ended.Sub(s.Started); took < d {
			bad = append(bad, fmt.Sprintf("%s took %v", s.Name, took))
		}
	}
	return strings.Join(bad, "; ")
}

// checkTakeover checks that the other master continued the run. The demo shows how long that took,
// and does not judge it: that depends on the machine.
func (t *takeover) checkTakeover() Check {
	return newCheck("the other master took the run over",
		want(isMaster(t.victim) && isMaster(t.successor) && t.successor != t.victim, "%q was killed, and %q resumed the run", t.victim, t.successor))
}

// checkKept checks an order whose master was killed in the middle of the plan.
func checkKept(t *takeover) []Check {
	return []Check{
		t.checkTakeover(),
		newCheck("the run and its six steps are ok, and three of them were kept", t.wantRunState(record.OK), t.wantStepStates("ok", orderSteps()...),
			want(t.kept == killStep && t.ran == len(orderSteps())-killStep, "%d kept, %d run", t.kept, t.ran)),
		newCheck("by the workers' journal each step was done once, and nothing was undone",
			t.wantEntryCount("do", 1, orderSteps()...), t.wantEntryCount("done", 1, orderSteps()...), t.wantEntryCount("undo", 0, orderSteps()...)),
		newCheck("each waited for the one before it, across the failover, and the record shows how long it took", t.wantDependencyOrder(), t.wantMinDuration(orderStepTime)),
		newCheck("there is one file of each step", t.wantFileCount(len(orderSteps()))),
	}
}

// checkUndoneOnce checks an order whose master was killed during the rollback.
func checkUndoneOnce(t *takeover) []Check {
	all := orderSteps()
	last := len(all) - 1
	return []Check{
		t.checkTakeover(),
		newCheck("the run is rolled back, and says why", t.wantRunState(record.RolledBack), t.wantStepStates("undone", all...),
			want(strings.Contains(t.rec.Error, "port 8080 is taken"), "its error is %q", t.rec.Error), want(t.kept == last-killStep, "%d undone before the kill", t.kept)),
		newCheck("by the workers' journal each step was done once and undone once",
			t.wantEntryCount("do", 1, all...), t.wantEntryCount("done", 1, all[:last]...), t.wantEntryCount("undo", 1, all...), t.wantEntryCount("undone", 1, all...)),
		newCheck("undone in reverse order, across the failover", t.wantReverseUndoInRecord(), t.wantReverseUndoInJournal()),
		newCheck("none of its files is left", t.wantNoFiles()),
	}
}
