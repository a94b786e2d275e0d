package work

import (
	"strings"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/archive"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A run has its labels from its raise, from its parent and from its owner. The label of a schedule follows from
// the run's ID instead, so that a schedule stores nothing, and its runs of earlier releases have it too.

// labelsOf returns the labels of a task that find has returned.
func (x *Executor) labelsOf(t *task) (labels string) {
	if r := x.runOf(t); r != nil {
		labels = r.Labels()
	}
	if x.isMarked(t) {
		labels = runlog.ChangeLabels(labels, runlog.UntakenLabel+"="+runlog.UntakenValue)
	}
	if name := t.Schedule(); name != "" {
		return runlog.ChangeLabels(runlog.ScheduleLabel+"="+name, labels)
	}
	return labels
}

// labelNewRun gives a run that was just raised the labels of its parent and of its raise.
func (x *Executor) labelNewRun(c *Call, t *task, r *runlog.Run) {
	if !c.Workflows || !x.keepsRuns() {
		return
	}

	inherited := ""
	if parent := x.nearestAncestor(t.ID); parent != nil {
		inherited = x.labelsOf(parent)
		if x.isMarked(parent) {
			inherited = runlog.ChangeLabels(inherited, runlog.UntakenLabel+"=")
		}
	}
	r.SetLabels(runlog.ChangeLabels(inherited, x.raising.Labels))
}

// changeLabels handles proto.RunsLabel.
func (x *Executor) changeLabels(c *Call) {
	leases, err := taskqueue.ParseLeases(c.Op.Key)
	if err != nil || len(leases) != 1 || !c.Workflows {
		x.invalid(c)
		return
	}

	t := x.queue.FindLeased(c.By, leases[0])
	if t == nil {
		x.reply(c, machine.Stale, 0, 0)
		return
	}
	r := x.ensureRun(t)
	r.SetLabels(runlog.ChangeLabels(r.Labels(), string(c.Op.Val)))
	x.answer(c, nil)
}

// The first bytes of the archive's terms, before a label. The runs that have failed are few and are searched
// for most, so they have terms of their own.
const (
	termOK    = "o"
	termNotOK = "n"
)

// fileForSearch sets the fields by which the archive finds a run by its labels and its time. Hubs below
// proto.LevelWorkflows could not read a block that has them.
func (x *Executor) fileForSearch(record *archive.Record, t *task) {
	if !x.keepsRuns() {
		return
	}
	if r := x.runOf(t); !x.datesRuns && (r == nil || r.Labels() == "") {
		return
	}

	record.At, record.Terms = max(t.Submitted, 1), nil
	for label := range runlog.EachLabel(x.labelsOf(t)) {
		if t.Outcome == taskqueue.OK {
			record.Terms = append(record.Terms, termOK+label)
		}
		if t.IsNotOK() {
			record.Terms = append(record.Terms, termNotOK+label)
		}
	}
}

// selectLabels makes a selection one of the runs that have labels, in a state of taskqueue.Filter.
func selectLabels(s *archive.Selection, labels, state string) {
	for label := range runlog.EachLabel(labels) {
		switch state {
		case "ok":
			s.Terms = append(s.Terms, []string{termOK + label})
		case "", "ended":
			s.Terms = append(s.Terms, []string{termOK + label, termNotOK + label})
		default:
			s.Terms = append(s.Terms, []string{termNotOK + label})
		}
	}

	// Runs that were archived below proto.LevelWorkflows have no terms, and no label but that of a schedule.
	s.OrUndated = len(s.Terms) == 1 && strings.HasPrefix(labels, runlog.ScheduleLabel+"=")
}
