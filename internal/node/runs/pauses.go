package runs

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/plan"
)

// A paused step of a durable run waits as it does for a worker: no attempt is made, nothing is journaled, and the run
// may be suspended. The ledger then wakes the run when the pause ends.

// pauseRetry is how often a paused step looks whether it may start, while its run is on a node.
const pauseRetry = 250 * time.Millisecond

// awaitResume reports whether a pause holds back the next attempt of a step, or of its undo. The step then waits, or
// has ended.
func (d *drive) awaitResume(i int, undo bool) bool {
	s, t := d.plan.Steps[i], &d.steps[i]
	pause, paused := d.pauseOf(s)
	if t.paused = paused; !paused {
		return false
	}
	if undo {
		d.retryAfter(i, pauseRetry, d.dispatchUndo)
		t.lacksWorker = true
		return true
	}

	cause := fmt.Errorf("%s is paused", pause)
	err := d.queueError(i, cause)
	if d.machine.Phase() != plan.Forward {
		err = fmt.Errorf("%w while %w", errPlanStopped, cause)
	}
	if err == nil || t.stuck {
		d.retryAfter(i, pauseRetry, d.dispatch)
		t.lacksWorker = true
		return true
	}

	err = fault.Marked(err, fault.Mark{NeverRan: true})
	d.journalNotSent(i, false, err)
	d.finishStep(i, plan.NeverRan, true, err)
	return true
}

// pauseOf returns the pause that holds back a step, and reports whether there is one.
func (d *drive) pauseOf(s *Step) (runlog.PauseTarget, bool) {
	r := d.run
	if d.durable == nil || r.host.Pauses == nil {
		return runlog.PauseTarget{}, false
	}
	if pauses := r.host.Pauses(); pauses != nil {
		return pauses.OfStep(r.event, r.key, s.Kind, d.keyOf(s))
	}
	return runlog.PauseTarget{}, false
}

// AskAboutName returns what the live nodes know of a name. Nodes of earlier releases and silent ones add nothing.
func (g *Registry) AskAboutName(ctx context.Context, name string) (all nodeapi.NameUse) {
	for _, rep := range g.askAll(ctx, kindName, []byte(name)) {
		var use nodeapi.NameUse
		if rep.Outcome == wire.OK && json.Unmarshal(rep.Payload, &use) == nil {
			all.Add(use)
		}
	}
	return all
}

func (g *Registry) serveName(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	var use nodeapi.NameUse
	if g.host.Names != nil {
		use = g.host.Names.Use(string(c.Input))
	}
	return json.Marshal(use)
}
