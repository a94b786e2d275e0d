package work

import (
	"iter"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// From proto.LevelChecks on, a run that has not succeeded outlives the run that takes its ID (see runlog.SupersededID):
//
//  1. A copy of it becomes an ended task of its own, which is found, listed and archived as any other.
//  2. A retry of that copy puts it into the line of its original ID, which is in the table.
//  3. When no run is open under the ID, the oldest in the line takes the task back, and its copy is forgotten.
//
// From proto.LevelStrict on, a run that has succeeded gets such a copy too if a retry takes its ID, or if it is marked: see
// runs_untaken.go.
//
// The keys in the table begin with the number of the task that has the original ID.
const (
	keySuperseded = "Zs" // + number + number of the copy: the ID of the copy
	keyRetrial    = "Zq" // + number + round of the superseded run: the ID of the copy, the new journal, and the copy
)

func retrialKey(t *task, round uint64) string {
	return keyRetrial + table.NumberKey(t.Number) + table.NumberKey(round)
}

// supersede keeps a copy of an ended run, and returns the copy's ID, or "" if the rules have no such copies yet.
func (x *Executor) supersede(c *Call, t *task, r *runlog.Run) (id string) {
	if !c.Checks || t.Outcome == taskqueue.OK && !c.Strict {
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

	if x.unmark(t) {
		x.mark(c, kept)
	}

	// Beyond this time, holdsLastingRun keeps the ID for as long as the copy is there.
	until := x.keptUntil(kept)
	if until >= forever {
		until = x.queue.Now() + runlog.DefaultRetainFailed
	}

	key := keySuperseded + table.NumberKey(t.Number) + table.NumberKey(kept.Number)
	x.ensureTable(c).Put(key, id)
	x.expireAt(until, key)
	r.KeepUntil(until)
	return id
}

// retrySuperseded is retryRun for the copy of a superseded run.
func (x *Executor) retrySuperseded(c *Call, kept *task, retrial *runlog.Retrial) error {
	t := x.find(runlog.OriginalID(kept.ID))
	if t == nil || t.Number > kept.Number { // only a fork has kept the copy
		return taskqueue.ErrNotRetried
	}
	key := retrialKey(t, x.runOf(kept).Round())
	if _, waits := x.table.Get(key); waits {
		return taskqueue.ErrNotRetried
	}

	// The entry has all of the run, because the time of the copy may be over before its turn comes.
	x.revive(kept)
	x.addNote(c, kept, runlog.RetryVerb, []byte(retrial.Reason))
	entry := binenc.AppendBytes(binenc.AppendBytes(nil, kept.ID), retrial.Journal)
	x.table.Put(key, string(x.appendEnded(entry, kept)))

	if t.State == taskqueue.Ended {
		x.revive(t)
		x.beginRetrial(c, t, x.ensureRun(t))
	}
	return nil
}

// beginRetrial gives the task of an ended run to the first in its line, and reports whether there was one.
func (x *Executor) beginRetrial(c *Call, t *task, r *runlog.Run) bool {
	if r.KeptUntil() == 0 {
		return false
	}
	var key, entry string
	for key, entry = range x.entriesOf(keyRetrial, t) {
		break
	}
	if key == "" {
		return false
	}
	x.table.Delete(key)

	fields := binenc.NewReader([]byte(entry))
	id, journal := fields.Text(), slices.Clone(fields.Bytes())
	old := x.decodeArchived(id, fields.Rest())
	if kept := x.find(id); kept != nil {
		x.forgetEnded(kept)
	}

	x.supersede(c, t, r)
	x.renewTask(t, r, laterRound(t, inputOfEnded(old, x.runOf(old)), old.Key()))
	r.Reinstate(x.runOf(old))
	r.Retry(journal)
	if c.Strict {
		r.DropChoices()
	}
	x.setKeys(t, r, sealed.KeysIn(old.Labels())...)
	return true
}

// entriesOf yields the keys and values that the table has for a task under a prefix.
func (x *Executor) entriesOf(prefix string, t *task) iter.Seq2[string, string] {
	prefix += table.NumberKey(t.Number)
	return func(yield func(string, string) bool) {
		for key, value := range x.table.From(prefix) {
			if !strings.HasPrefix(key, prefix) || !yield(key, value) {
				return
			}
		}
	}
}

// supersededHolds is anyHolder for the superseded run that may have raised a child in an earlier round of parent.
func (x *Executor) supersededHolds(child, parent *task, counts func(holder *task) bool) bool {
	if r := x.runOf(parent); r == nil || r.KeptUntil() == 0 {
		return false
	}

	round := runlog.RoundOf(child.ID, parent.ID)
	if _, waits := x.table.Get(retrialKey(parent, round)); waits {
		return true
	}
	kept := x.find(runlog.SupersededID(parent.ID, round))
	return kept != nil && counts(kept)
}

// supersededRefer reports whether one of the runs that t has superseded refers to a large value.
func (x *Executor) supersededRefer(t *task, r *runlog.Run, ref string) bool {
	if r.KeptUntil() == 0 {
		return false
	}
	for _, entry := range x.entriesOf(keyRetrial, t) {
		if strings.Contains(entry, ref) {
			return true
		}
	}

	var ids []string // find reads the table too
	for _, id := range x.entriesOf(keySuperseded, t) {
		ids = append(ids, id)
	}
	return slices.ContainsFunc(ids, func(id string) bool {
		kept := x.find(id)
		return kept != nil && (strings.Contains(kept.Value(), ref) || x.runOf(kept).Refers([]byte(ref)))
	})
}
