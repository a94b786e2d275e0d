package shared

import (
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/record"
)

// This file has the findings about work that was accepted and does not advance, or that is refused.

// usualWait is how long work may stand still before that is a finding. A deploy takes about as long.
const usualWait = 30 * time.Second

// checkRoom adds a finding if the hub refuses new runs and tasks.
func (h *Health) checkRoom(executors []tasks.ExecutorInfo) {
	if !slices.ContainsFunc(executors, func(e tasks.ExecutorInfo) bool { return e.NoRoom }) {
		return
	}

	var bytes int64
	for i := range executors {
		bytes += executors[i].ArchivedBytes
	}

	do := "give the hub more disk"
	if h.Ledger.Tier == "memory" || h.Alone {
		do = giveDirectory + ", or more memory"
	}
	h.addFinding("no-room", fmt.Sprintf("new durable runs and tasks are refused: the hub has no space to keep more that have ended; these take %.1f MiB", float64(bytes)/(1<<20)),
		do+"; raise its --retain-bytes if that is set; delete failed ones, which stay unless RetainFailed is set; or wait until old ones expire, and shorten Retain for later ones")
}

// checkStuck adds a finding about stuck runs. The hub counts those that wait for their next attempt, and the
// nodes the others.
func (h *Health) checkStuck(executors []tasks.ExecutorInfo, onNodes int) {
	stuck := onNodes
	for i := range executors {
		stuck += executors[i].Stuck
	}
	if stuck == 0 {
		return
	}

	h.addFinding("stuck", fmt.Sprintf("runs are stuck, because an undo or a step after a pivot keeps failing: %d", stuck),
		"`distgear runs list --state stuck` lists them, `distgear runs show ID` shows why; remove the cause. They are tried again slowly, "+
			"unless the failure is permanent; `distgear runs undo ID STEP retry` retries immediately, and `skip` or `done` gives up")
}

// checkMissingWorkers adds a finding for each action that runs wait for in vain, or a note if the wait is young.
func (h *Health) checkMissingWorkers(e *tasks.ExecutorInfo) {
	for _, m := range e.Missing {
		worker := describeWorker(m.Kind, m.Labels)

		waited := time.Duration(max(e.Now-m.Since, 0)) * time.Millisecond
		since := time.UnixMilli(e.Zero + m.Since).UTC().Format(time.RFC3339)
		what := fmt.Sprintf("durable runs wait for a worker of %s: %d, since %s (%v)", worker, m.Runs, since, waited.Round(time.Second))
		do := "start a node that handles " + worker + ": the runs then resume automatically"

		if waited < usualWait {
			h.addNote("no-worker", what, "nothing, if a deploy is in progress; otherwise "+do)
		} else {
			h.addFinding("no-worker", what, do)
		}
	}
}

// stalledBacklog is a backlog that does not move.
type stalledBacklog struct {
	tasks.Backlog

	still time.Duration // since the last lease
}

// stalledBacklogs returns the backlogs of an executor in the ledger that do not move although they have a worker.
func stalledBacklogs(e *tasks.ExecutorInfo) (stalled []stalledBacklog) {
	if e.Node != "" || e.Workers == 0 {
		return nil
	}

	for _, b := range e.Backlogs {
		if !slices.Contains(e.Unserved, b.Kind) && tasks.Standstill(&e.ExecutorState, &b, e.Now) >= usualWait {
			stalled = append(stalled, stalledBacklog{b, (time.Duration(e.Now-b.Moved) * time.Millisecond).Round(time.Second)})
		}
	}
	return stalled
}

func (h *Health) checkRunBacklogs(e *tasks.ExecutorInfo) {
	for _, b := range stalledBacklogs(e) {
		h.addFinding("backlog", fmt.Sprintf("durable runs of %q do not move: %d are ready, and no node has taken one for %v", b.Kind, b.Ready, b.still),
			"`distgear runs list --state running` shows what occupies the nodes: give a Timeout to steps that hang, or start more nodes that handle the event")
	}
}

func (h *Health) checkTaskBacklogs(e *tasks.ExecutorInfo) {
	for _, b := range stalledBacklogs(e) {
		h.addFinding("backlog", fmt.Sprintf("executor %q has tasks of %q that do not move: %d are ready, and no worker has taken one for %v", e.Name, b.Kind, b.Ready, b.still),
			fmt.Sprintf("`distgear tasks %s --state leased` shows what occupies the workers: cancel tasks that hang, add workers or slots, or raise the limit on running tasks", e.Name))
	}
}

// checkHungTasks adds a finding about attempts that ignore their Timeout. name is that of the executor, for people.
func (h *Health) checkHungTasks(e *tasks.ExecutorInfo, name string) {
	t := e.OldestHung
	if t == nil {
		return
	}

	h.addFinding("hung", fmt.Sprintf("%s has tasks that hang beyond their Timeout, and keep their slots: %d; the oldest is of %q", name, e.Hung, t.Kind),
		fmt.Sprintf("`distgear tasks %s --state leased` shows their nodes: restart those, and make the action return when its context ends", e.Name))
}

// failureNews is how long a durable task that has failed for good is a finding at least, however short its RetainFailed is.
const failureNews = time.Hour

// checkFailedTasks adds a finding about durable tasks that have failed for good, and that no operator has retried or deleted.
// Their submitters may be gone, whereas the submitter of any other task gets its error.
func (h *Health) checkFailedTasks(e *tasks.ExecutorInfo) {
	ago := func(t tasks.Trouble) time.Duration { return time.Duration(max(e.Now-t.At, 0)) * time.Millisecond }
	recent := slices.DeleteFunc(slices.Clone(e.LastFailed), func(t tasks.Trouble) bool { return ago(t) >= failureNews })
	count := max(len(recent), e.States["failed"]+e.States["late"])
	if e.Node != "" && !e.KeepsFailed || count == 0 {
		return
	}

	what := fmt.Sprintf("executor %q has tasks that have failed permanently: %d", e.Name, count)
	if n := len(e.LastFailed); n > 0 {
		last := e.LastFailed[n-1]
		what += fmt.Sprintf("; the latest is %q of %q, %v ago: %q", last.ID, last.Kind, ago(last).Round(time.Second), last.Message)
	}
	h.addFinding("failed", what, fmt.Sprintf(
		"`distgear tasks %s --state failed` lists them, or `--state late`; remove the cause, then `distgear tasks retry %[1]s ID`, or `distgear tasks delete %[1]s ID`", e.Name))
}

// checkEndedRuns adds a finding about signals that runs have ended without, and a note about failed runs. Many a run is
// meant to fail, as an order does that is declined.
func (h *Health) checkEndedRuns(e *tasks.ExecutorInfo) {
	if e.Untaken > 0 {
		h.addFinding("untaken", fmt.Sprintf("durable runs have ended without taking a signal that was accepted for them: %d", e.Untaken),
			"`distgear runs list --label "+runlog.UntakenLabel+"="+runlog.UntakenValue+"` lists them, `distgear runs show ID` shows the signals; "+
				"do what they ask for by hand, then `distgear runs acknowledge ID`")
	}
	if failed, undone := e.RunStates[record.Failed], e.RunStates[record.RolledBack]; failed+undone > 0 {
		h.addNote("failed", fmt.Sprintf("durable runs have failed, and are kept: %d failed, %d rolled back", failed, undone),
			"`distgear runs list --state failed --state rolled-back` lists them; `distgear runs retry` resumes them, and `distgear runs delete` "+
				"or the event's RetainFailed removes them")
	}
}
