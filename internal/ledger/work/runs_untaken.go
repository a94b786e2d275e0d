package work

import (
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A signal is accepted before any handler has seen it, so a run may end without taking it. From proto.LevelStrict on, such
// a run is marked until an operator acknowledges that, or retries or deletes the run. A marked run is counted for doctor,
// has runlog.UntakenLabel for searches, and is kept beyond its retention and the reuse of its ID.

// keyUntaken is followed by the number of a marked run. The value is empty.
const keyUntaken = "Zu"

// untakenState is the part of an Executor that concerns the marked runs.
type untakenState struct {
	markedRuns int     // keys with keyUntaken
	toMark     []*task // the runs that have ended with untaken signals in this call
}

func untakenKey(t *task) string { return keyUntaken + table.NumberKey(t.Number) }

func (x *Executor) countMarkedRuns() {
	x.markedRuns = 0
	for key := range x.table.From(keyUntaken) {
		if !strings.HasPrefix(key, keyUntaken) {
			return
		}
		x.markedRuns++
	}
}

// isMarked reports whether a run has ended with signals that no operator has acknowledged.
func (x *Executor) isMarked(t *task) bool {
	if x.markedRuns == 0 {
		return false
	}
	if r := x.runOf(t); r == nil || len(r.Signals()) == 0 { // this spares most runs a lookup on disk
		return false
	}
	_, marked := x.table.Get(untakenKey(t))
	return marked
}

// markEndedRuns marks the runs in toMark. They end in the middle of an operation of the queue, which has no table at hand.
func (x *Executor) markEndedRuns(c *Call) {
	for _, t := range x.toMark {
		x.mark(c, t)
	}
	x.toMark = nil
}

func (x *Executor) mark(c *Call, t *task) {
	if _, marked := x.ensureTable(c).Get(untakenKey(t)); !marked {
		x.table.Put(untakenKey(t), "")
		x.markedRuns++
	}
}

// unmark removes the mark of a run, and reports whether it had one.
func (x *Executor) unmark(t *task) bool {
	if x.markedRuns == 0 {
		return false
	}

	_, marked := x.table.Get(untakenKey(t))
	if marked {
		x.table.Delete(untakenKey(t))
		x.markedRuns--
	}
	return marked
}

// acknowledge handles proto.RunAcknowledge.
func (x *Executor) acknowledge(c *Call, t *task) {
	if !c.Strict {
		x.invalid(c)
		return
	}
	if !x.isMarked(t) {
		x.answer(c, taskqueue.ErrNotRetried)
		return
	}

	_, why := SplitOperator(&c.Op)
	x.revive(t)
	x.unmark(t)
	x.addNote(c, t, runlog.AcknowledgeVerb, why)
	x.answer(c, nil)
}
