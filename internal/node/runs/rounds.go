package runs

import (
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// Continuation is the error with which a handler ends a round of its durable run.
type Continuation struct {
	Run *Run
	journal.NextRound
}

// Error is seen only if the handler does not return the error, or another run returns it.
func (c *Continuation) Error() string {
	return fmt.Sprintf("distgear: run %s is to continue: its handler must return this error", c.Run.id)
}

// Round returns how many rounds the run has had before this one.
func (r *Run) Round() uint64 {
	if r.durable == nil {
		return 0
	}
	return r.durable.Round
}

// KeyPrefix returns what the keys of the run's steps begin with.
func (r *Run) KeyPrefix() string { return runlog.KeyPrefix(string(r.id), r.Round()) }

// leavesNoEffects reports whether the run has undone all its work. That of an earlier round stands, and that of a
// plan that is left out may. It is called with mu held.
func (r *Run) leavesNoEffects() bool {
	ds := r.durable
	return r.fullyRolledBack() && (ds == nil || !ds.HasContinued() && !slices.ContainsFunc(ds.past.Plans, isLeftOut))
}

// Continue is End for a handler that has returned a Continuation. Its error is fault.ErrSuspended, unless the
// run was cancelled: that ends it.
func (g *Registry) Continue(c *Continuation) ([]byte, error) {
	r := c.Run
	r.mu.Lock()
	ends := r.cancelled || r.durable.Unwind || r.durable.past.Closed != nil || r.durable.rollbackBegun
	r.mu.Unlock()
	if ends {
		return g.End(r, nil, fmt.Errorf("%w: run %s does not continue", fault.ErrCancelled, r.id))
	}

	r.durable.awaitRecordedCalls(nil)
	err := r.durable.checkAllClaimed(nil)
	if err == nil {
		err = r.durable.endRound(&c.NextRound)
	}
	g.drop(r)
	return nil, err
}

// endRound releases the lease with the entry that replaces the journal, and returns stopErr. If a request to
// cancel overtakes the entry, the next round begins cancelled.
func (ds *durableState) endRound(next *journal.NextRound) error {
	ds.run.mu.Lock()
	if ds.stopErr == nil {
		ds.catchUp()
		ds.unit = journal.NewUnit(ds.unitSpace[:]) // the ledger would drop these records at once
		ds.forgetsAtRelease, ds.continued = true, true
		_ = ds.releaseLease(&journal.Release{Reason: journal.Suspended, Next: next})
	}
	ds.run.mu.Unlock()
	return ds.cancelIfStopped()
}
