package work

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/record"
)

// From proto.LevelStrict on, failed work stays until it is retried or deleted, unless its program has set RetainFailed.
// It moves to the archive as all ended work does, and a hub whose archive is full refuses new work.

// forever is the retention of such work, in ms.
const forever = taskqueue.MaxTime

// retentionOf returns how long a task that has just ended is kept under the retention of its event or executor, in ms.
func (x *Executor) retentionOf(t *task, r runlog.Retention) int64 {
	// A child is kept as long as its parent, which has either handled the failure or has failed too.
	if r.Failed == 0 && x.isUnattended(t) && !x.isChild(t.ID) {
		return forever
	}
	return r.For(t.Outcome)
}

// isUnattended reports whether an ended task has failed, and no caller or operator has asked for its end.
func (x *Executor) isUnattended(t *task) bool {
	if !x.strict || !t.HasFailed() {
		return false
	}
	if x.role == roleRuns && isTerminated(t) && strings.HasPrefix(t.Reason(), runlog.EndedForFork) {
		return true // the fork may never be raised, and then only this run has the steps
	}
	return x.role != roleRuns || !isTerminated(t) && t.Ending().RunState() != string(record.Cancelled)
}

// lasts reports whether an ended task stays until an operator acts.
func (x *Executor) lasts(t *task) bool { return x.queue.Retention(t) >= forever || x.isMarked(t) }

// holdsLastingRun reports whether a run has superseded one that lasts, and that needs its ID for a retry.
func (x *Executor) holdsLastingRun(t *task) bool {
	if r := x.runOf(t); r == nil || r.KeptUntil() == 0 {
		return false
	}

	var ids []string // isLasting reads the table too
	for _, id := range x.entriesOf(keySuperseded, t) {
		ids = append(ids, id)
	}
	return slices.ContainsFunc(ids, x.isLasting)
}

func (x *Executor) isLasting(id string) bool {
	t := x.findStored(id)
	return t != nil && x.lasts(t)
}

// extendSuperseded keeps an entry with keySuperseded while its run lasts, and reports whether it has. An entry that
// expired only with its run would outlive the deletion of that run.
func (x *Executor) extendSuperseded(key string) bool {
	id, ok := x.table.Get(key)
	if !ok || !x.isLasting(id) {
		return false
	}
	x.expireAt(x.queue.Now()+runlog.DefaultRetainFailed, key)
	return true
}
