package work

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// From proto.LevelChecks on, a run that has not succeeded outlives the run that takes its ID (see runlog.SupersededID).
// A copy of it becomes an ended task of its own, which is found, listed, forked and archived as any other.

// keySuperseded, the number of the task that has the original ID, and the number of a copy are the table's key for the
// ID of that copy.
const keySuperseded = "Zs"

// supersede keeps a copy of an ended run that has not succeeded, and returns the copy's ID. Otherwise it returns "".
func (x *Executor) supersede(c *Call, t *task, r *runlog.Run) (id string) {
	if !c.Checks || t.Outcome == taskqueue.OK {
		return ""
	}

	id = runlog.SupersededID(t.ID, r.Round())
	if earlier := x.find(id); earlier != nil { // a fork has kept it beyond the reuse of the ID
		x.forgetEnded(earlier)
	}

	kept := x.decodeArchived(id, x.appendEnded(nil, t))
	run := x.copies[kept]
	delete(x.copies, kept)
	run.Supersede()

	// The queue weighs a task together with its run, so the run comes first.
	x.runs[x.queue.LastNumber()+1] = run
	x.queue.AddEnded(kept)

	key := keySuperseded + table.NumberKey(t.Number) + table.NumberKey(kept.Number)
	x.ensureTable(c).Put(key, id)
	x.expireAt(x.keptUntil(kept), key)
	r.KeepUntil(x.keptUntil(kept))
	return id
}

// supersededHolds is anyHolder for the superseded run that may have raised a child in an earlier round of parent.
func (x *Executor) supersededHolds(child, parent *task, counts func(holder *task) bool) bool {
	if r := x.runOf(parent); r == nil || r.KeptUntil() == 0 {
		return false
	}

	kept := x.find(runlog.SupersededID(parent.ID, runlog.RoundOf(child.ID, parent.ID)))
	return kept != nil && counts(kept)
}

// supersededRefer reports whether one of the runs that t has superseded refers to a large value.
func (x *Executor) supersededRefer(t *task, r *runlog.Run, ref string) bool {
	if r.KeptUntil() == 0 {
		return false
	}

	var ids []string // find reads the table too
	prefix := keySuperseded + table.NumberKey(t.Number)
	for key, id := range x.table.From(prefix) {
		if !strings.HasPrefix(key, prefix) {
			break
		}
		ids = append(ids, id)
	}
	return slices.ContainsFunc(ids, func(id string) bool {
		kept := x.find(id)
		return kept != nil && (strings.Contains(kept.Val, ref) || x.runOf(kept).Refers([]byte(ref)))
	})
}
