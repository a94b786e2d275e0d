package work

import (
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// State returns a summary of the executor, in executor time. serves is Ledger.Serves.
func (x *Executor) State(name string, now int64, serves func(kind string, labels []string) bool) proto.ExecutorState {
	st := proto.NewExecutorState(name, x.queue)
	st.Rate = x.rate.perSecond(now, st.Total)
	st.Missing, st.Stuck = x.missingWorkers(), x.stuck
	st.SealedReplies, st.Undeclared = x.sealedReplies(), x.queue.UndeclaredSchedules(now)
	if x.tickets != nil { // its worker is the ledger itself, and a ticket without one shows in Gates
		st.Workers, st.Slots, st.Unserved, st.Backlogs, st.Oldest = 0, 0, nil, nil, 0

		// A node declares nothing for an action without limits, so the old gate stays.
		st.Gates = slices.DeleteFunc(st.Gates, func(g taskqueue.GateStats) bool { return g.Running == 0 && isLifted(g.Kind, serves) })
	}
	if x.archive != nil {
		st.Ended, st.ArchivedBytes = st.Ended+x.archive.Len(), x.table.Bytes()
	}
	st.Untaken = x.markedRuns
	x.completeCounts(&st, now)
	return st
}

// Tasks returns the tasks that match q, or the one named by q.ID, and the After of the next page.
// Times are in executor time.
func (x *Executor) Tasks(q proto.Query, node func(machine.Session) string) (sts []proto.TaskState, next string) {
	defer x.dropCopies()
	if q.ID == "" {
		return x.listTasks(q, node)
	}

	t := x.find(q.ID)
	if t == nil {
		return nil, ""
	}

	st := proto.NewTaskState(t, node)
	st.Paused = x.pauseOf(t)
	st.Val = []byte(x.queue.ValueOf(t))
	if v, ok := t.Failure(); ok {
		st.Failure = []byte(v)
	}
	return []proto.TaskState{st}, ""
}

// listTasks returns a page of the tasks in the queue, and then of those in the archive.
func (x *Executor) listTasks(q proto.Query, node func(machine.Session) string) (sts []proto.TaskState, next string) {
	if !strings.HasPrefix(q.After, proto.ArchiveCursor) {
		filter := q.Filter()
		if q.State == proto.StuckRuns { // such a run is delayed, or ready for its next attempt
			filter.State, filter.Keep = "", func(number uint64) bool { return x.waitsFor(number, runlog.WaitDecision) }
		}
		sts, next = proto.LatestMatching(x.queue, filter, q, node)
		size := 0
		for i := range sts {
			if size > proto.MaxPageBytes { // the waits have filled the page
				return sts[:i], strconv.FormatUint(sts[i-1].Number, 10)
			}
			x.describeRun(&sts[i], x.queue.FindNumber(sts[i].Number)) // a ticket has no ID
			size += sts[i].Size()
		}
	}

	if next != "" || x.archive == nil || stateMark(q.State) == 0 {
		return sts, next
	}
	return x.appendArchived(sts, q, node)
}

// describeRun adds to the description of a task what only its run knows, if it has one.
func (x *Executor) describeRun(st *proto.TaskState, t *task) {
	r := x.runOf(t)
	st.Limit, st.Paused = x.limitOf(t, nil), x.pauseOf(t)
	switch {
	case r == nil:
	case t.State == taskqueue.Ended:
		report, failed := t.Failure()
		if !failed {
			report = t.Value()
		}
		st.Node = runlog.Reporter(report)
	default:
		st.Waits, st.Stuck = slices.Clone(r.Waits()), slices.Contains(r.Waits(), runlog.WaitDecision)
	}
}

// Schedules returns the schedules after q.After, sorted by name, and the After of the next page.
// With q.ID it returns that one schedule in full.
func (x *Executor) Schedules(q proto.Query, now int64) (all []proto.ScheduleState, next string) {
	size := 0
	for _, s := range x.queue.Schedules() {
		if s.Name <= q.After || q.ID != "" && s.Name != q.ID {
			continue
		}
		if len(all) == q.Limit || size > proto.MaxPageBytes {
			return all, next
		}

		st := x.describeSchedule(s, q.ID != "")
		st.Undeclared = s.IsUndeclared(now)
		size += 192 + len(s.Name) + len(s.Timetable) + len(s.Spec.Kind) + len(st.BlockedBy)
		all, next = append(all, st), s.Name
	}
	return all, ""
}

// HasWork reports whether a worker for one of the kinds may get stored work: a task that has not ended, or has failed
// and may be retried, a step that waits for a worker, or the next task of a schedule.
func (x *Executor) HasWork(kinds []string) (found bool) {
	wanted := map[string]bool{}
	for _, kind := range kinds {
		wanted[kind] = true
	}

	x.queue.EachUnfinished(func(t *task) { found = found || wanted[t.Kind()] })
	for wait := range x.needs {
		kind, _, _ := runlog.ParseWaitWorker(wait)
		limited, _ := runlog.ParseWaitLimit(wait)
		found = found || wanted[kind] || wanted[limited]
	}
	for _, s := range x.queue.Schedules() {
		found = found || wanted[s.Spec.Kind]
	}

	hasEnded := func(kind, state string) bool {
		tasks, _ := x.Tasks(proto.Query{Kind: kind, State: state, Limit: 1}, func(machine.Session) string { return "" })
		return len(tasks) > 0
	}
	return found || slices.ContainsFunc(kinds, func(kind string) bool { return hasEnded(kind, "failed") || hasEnded(kind, "late") })
}

// Len returns the number of tasks that have not ended.
func (x *Executor) Len() int { return x.queue.Unfinished() }

// Refers reports whether a task is known, and whether its current value (input or result) is val.
// For a run it reports whether anything kept of the run refers to val.
func (x *Executor) Refers(id, val string) (known, refers bool) {
	defer x.dropCopies()
	t := x.find(id)
	if t == nil {
		t, _ = x.joinedRun(id) // a large input is stored under the ID of its raise
	}
	if t == nil {
		return false, false
	}
	if _, ofStep := wire.ParseStepRef([]byte(val)); ofStep { // a later owner may still claim the outcome that has it
		return true, t.State != taskqueue.Ended
	}
	if r := x.shelf.withJournal(t, x.runOf(t)); r != nil {
		return true, strings.Contains(x.queue.ValueOf(t), val) || r.Refers([]byte(val)) || x.supersededRefer(t, r, val)
	}
	return true, x.queue.ValueOf(t) == val
}

// Footprint estimates how many bytes of memory the tasks take, from a sample.
func (x *Executor) Footprint() int64 {
	const (
		taskFootprint = 400     // beside its ID and values
		sampledTasks  = 1 << 10 // the largest task takes as much as 160 small ones
	)

	var sum, samples int64
	for t := range x.queue.InAnyOrder() {
		sum += taskFootprint + int64(len(t.ID)+len(t.Checkpoint()))
		if !t.IsShelved() {
			sum += int64(len(t.Value()))
		}
		if r := x.runs[t.Number]; r != nil {
			sum += int64(r.Size())
		}
		if samples++; samples == sampledTasks {
			break
		}
	}
	return sum * int64(x.queue.Known()) / max(samples, 1)
}
