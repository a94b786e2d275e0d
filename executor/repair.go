package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/repair"
	"github.com/distgear/distgear/internal/node/tasks"
	"github.com/distgear/distgear/record"
)

// A Repair is one decision of an operator about many tasks of an executor. See [Ops.Repair].
type Repair struct {
	// Action is record.RepairRetry, record.RepairCancel or record.RepairDelete.
	Action record.RepairAction

	// The tasks are those that match Filter and were submitted at or after Since and before Until, or those with the
	// IDs, or with All every task. Exactly one of the three ways is used. Filter.After must be empty.
	Filter       TaskFilter
	Since, Until time.Time
	IDs          []TaskID
	All          bool

	// Reason goes into the node's log. Only a dry run, and a retry or cancellation by IDs, need none.
	Reason string

	// DryRun changes nothing, and reports what would be done.
	DryRun bool
}

// Repair retries, cancels or deletes many tasks, as [distgear.Node.RepairRuns] does with runs. It first finds all that
// match, at most a million. Then it calls progress, which may be nil, with the ID and the former state of each task.
// It skips the tasks whose state does not allow the action, and does not wait for tasks to end. Retried tasks of one key
// keep their order.
//
// Only durable tasks that have ended can be deleted, which needs feature level 11. The ID of a deleted task can be
// submitted again, and then runs again.
//
// A nil error means that each task was repaired or skipped; check Matched. After any other, repeat the call. A task
// keeps no note of a repair, so a repeated retry also takes the tasks that have failed again. The error is
// [ErrNoExecutor] for an unknown executor, and [distgear.ErrInvalid] for an action that the cluster does not know.
func (o Ops) Repair(ctx context.Context, executor string, r Repair, progress func(record.Repaired, record.RepairSummary)) (sum record.RepairSummary, err error) {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.Repair", nodeapi.UseAction); err != nil {
		return sum, err
	}

	if err := r.check(executor); err != nil {
		return sum, err
	}

	job := taskRepair{Ops: o, spec: r, executor: executor, found: map[string]matchedTask{}}
	if err := job.prepare(ctx); err != nil {
		return sum, fmt.Errorf("no task was changed: %w", err)
	}

	atOnce := repair.ChangesAtOnce
	if job.deleter != nil {
		atOnce = repair.DeletionsAtOnce
	}
	sum, err = repair.Run(ctx, "tasks", len(job.ids), repair.Each(atOnce, job.repairTask, job.stages()...), progress)
	if job.deleter != nil {
		sum.Warning = repair.WarnOfRemains(ctx, nodeapi.Of(o.node))
	}
	if !r.DryRun {
		repair.Log(ctx, nodeapi.Of(o.node), fmt.Sprintf("%s tasks of executor %q", r.Action, executor), r.Reason, sum)
	}
	return sum, err
}

// check returns all faults of a repair as one error.
func (r *Repair) check(executor string) error {
	hasFilter := r.Filter != TaskFilter{} || !r.Since.IsZero() || !r.Until.IsZero()
	faults := []error{repair.CheckSelection("task", "Filter", hasFilter, r.IDs, r.All)}
	add := func(wrong bool, text string) {
		if wrong {
			faults = append(faults, errors.New(text))
		}
	}

	add(executor == eventsExecutor || executor == proto.LimitsExecutor, "the executor has no tasks of its own: repair the runs instead")
	add(r.Action != record.RepairRetry && r.Action != record.RepairCancel && r.Action != record.RepairDelete, "field Action is not retry, cancel or delete")
	add(r.Filter.State != "" && !slices.Contains(TaskStates(), r.Filter.State), "field Filter.State is not one of "+strings.Join(TaskStates(), ", "))
	add(r.Filter.After != "", "field Filter.After is only for lists")
	add(!r.Until.IsZero() && r.Until.Before(r.Since), "field Until is earlier than Since")
	add(r.Reason == "" && !r.DryRun && (len(r.IDs) == 0 || r.Action == record.RepairDelete), "field Reason is empty")

	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("%w: repair: %w", distgear.ErrInvalid, err)
	}
	return nil
}

// taskRepair is one call of Ops.Repair. Only prepare changes it.
type taskRepair struct {
	Ops

	spec     Repair
	executor string
	queue    *tasks.DurableQueue // nil if the ledger has no queue of the executor
	deleter  *repair.Deleter     // nil unless the repair deletes

	ids   []string // the oldest first
	found map[string]matchedTask
}

// matchedTask is what the search has seen of a task. It is zero for one that the caller has named.
type matchedTask struct {
	key    string
	number uint64
	isFast bool

	isReplaced bool // only an expired task matches, and its ID names a later one
}

// prepare finds all tasks. A repair that acted while it searched would meet its own tasks again.
func (r *taskRepair) prepare(ctx context.Context) error {
	api := nodeapi.Of(r.node)
	sources, err := r.sourcesFrom(ctx, r.executor, "")
	if err != nil {
		return err
	}
	if sources[0].node == "" {
		r.queue = r.durableQueue(r.executor)
	}
	if r.spec.Action == record.RepairDelete && r.memoryQueue(r.executor) == nil {
		if r.queue == nil {
			return fmt.Errorf("%w: executor %q is not durable, so the hubs have none of its tasks", distgear.ErrInvalid, r.executor)
		}
		r.deleter = repair.NewDeleter(r.queue.Object(), r.spec.DryRun)
	}

	for _, id := range r.spec.IDs {
		r.add(string(id), matchedTask{})
	}
	for i := 0; i < len(sources) && len(r.spec.IDs) == 0; i++ {
		if err := r.search(ctx, sources[i]); err != nil {
			return err
		}
	}
	slices.SortStableFunc(r.ids, func(a, b string) int { return cmp.Compare(r.found[a].number, r.found[b].number) })

	if action := r.spec.Filter.Action; len(r.ids) == 0 && action != "" && r.queue != nil {
		if err := repair.CheckName(ctx, api, runlog.PauseTarget{Action: action}); err != nil {
			return err
		}
	}
	if r.deleter != nil && !r.spec.DryRun {
		return repair.Erase(ctx, r.queue.Object())
	}
	return nil
}

func (r *taskRepair) add(id string, t matchedTask) {
	switch known, seen := r.found[id]; {
	case !seen:
		r.found[id], r.ids = t, append(r.ids, id)
	case known.isReplaced:
		r.found[id] = t
	}
}

// search adds the matching tasks of one queue.
func (r *taskRepair) search(ctx context.Context, s taskSource) error {
	f := &r.spec.Filter
	q := tasks.Query{What: tasks.Tasks, Executor: r.executor, State: f.State, Kind: f.Action, Key: f.Key, Prefix: f.Prefix, Limit: 1000}
	if r.deleter != nil && s.node == "" {
		q.Runs = &proto.RunQuery{Stored: true}
	}

	for p, err := range s.pages(ctx, r.node, q) {
		if err != nil {
			return err
		}
		if p.Page.Searched {
			p.Zero = 0
		}

		for i := range p.Page.Tasks {
			t := &p.Page.Tasks[i]
			submitted := timeAt(p.Zero, t.Submitted)
			if submitted.Before(r.spec.Since.Truncate(time.Millisecond)) || !r.spec.Until.IsZero() && !submitted.Before(r.spec.Until) {
				continue
			}
			if t.ID == "" {
				return fmt.Errorf("%w: node %s has matching tasks without IDs, which only their submitter can cancel", distgear.ErrInvalid, s.node)
			}
			r.add(t.ID, matchedTask{t.Key, t.Number, s.node != "", t.Replaced})
		}
		if err := repair.CheckCount("tasks", len(r.ids)); err != nil {
			return err
		}
	}
	return nil
}

// stages returns the IDs in the stages of repair.Each. A retry takes one task of a key in each, which keeps their order.
func (r *taskRepair) stages() [][]string {
	if r.spec.Action != record.RepairRetry {
		return [][]string{r.ids}
	}

	var stages [][]string
	taken := map[string]int{} // by key
	for _, id := range r.ids {
		key := r.found[id].key
		stage := taken[key]
		if key != "" || len(r.spec.IDs) > 0 { // the keys of named tasks are not known
			taken[key]++
		}

		if stage == len(stages) {
			stages = append(stages, nil)
		}
		stages[stage] = append(stages[stage], id)
	}
	return stages
}

// repairTask repairs one task.
func (r *taskRepair) repairTask(ctx context.Context, id string) (o repair.Outcome) {
	if r.found[id].isReplaced {
		return repair.Outcome{Err: repair.ErrReplaced}
	}

	t, err := r.readTask(ctx, id)
	o.State = t.State
	if r.deleter != nil && errors.Is(err, ErrNoTask) { // the archive may have it past its time
		if found, deleteErr := r.deleter.Delete(ctx, id, repair.Descendants{}, nil); found || deleteErr != nil {
			o.Err = deleteErr
			return o
		}
	}
	if err == nil {
		err = r.apply(ctx, &t)
	}

	switch o.Err = err; {
	case errors.Is(err, ErrNoTask) && len(r.spec.IDs) == 0:
		o.Err = repair.ErrNotKept
	case errors.Is(err, ErrState), errors.Is(err, taskqueue.ErrEnded), errors.Is(err, taskqueue.ErrNotRetried):
		o.Err = repair.Skip("its state has just changed")
	}
	return o
}

// readTask returns the ID, the class and the present state of a task.
func (r *taskRepair) readTask(ctx context.Context, id string) (TaskInfo, error) {
	if r.queue != nil && !r.found[id].isFast {
		state, err := r.queue.TaskState(ctx, id)
		if !errors.Is(err, ErrNoTask) || len(r.spec.IDs) == 0 {
			return TaskInfo{ID: TaskID(id), Class: Durable, State: state}, err
		}
	}
	return r.Task(ctx, r.executor, TaskID(id))
}

// apply applies the action to a task that was just read, unless this is a dry run. The error may be a repair.Skip.
func (r *taskRepair) apply(ctx context.Context, t *TaskInfo) error {
	isWaiting := func(state string) bool { return state == "delayed" || state == "ready" }
	wanted, cancels := r.spec.Filter.State, r.spec.Action == record.RepairCancel
	deletes, inMemory := r.spec.Action == record.RepairDelete, r.memoryQueue(r.executor)
	switch ended := t.hasEnded(); {
	case wanted != "" && wanted != t.State && !(wanted == "ended" && ended) && !(isWaiting(wanted) && isWaiting(t.State)):
		return repair.ErrNoMatch
	case cancels && ended:
		return repair.Skip("it has ended")
	case !cancels && t.Class == Fast && inMemory == nil:
		return repair.Skip("it is not durable")
	case deletes && !ended:
		return repair.Skip("it has not ended: cancel it first")
	case r.deleter != nil:
		_, err := r.deleter.Delete(ctx, string(t.ID), repair.Descendants{}, nil)
		return err
	case !cancels && !deletes && !t.mayBeRetried():
		return repair.Skip("it is " + t.State)
	case r.spec.DryRun:
		return nil
	case deletes:
		return inMemory.DeleteEnded(string(t.ID))
	case !cancels && inMemory != nil:
		return inMemory.RetryEnded(ctx, string(t.ID))
	case t.Class == Fast:
		return r.Cancel(ctx, r.executor, t.ID)
	case cancels:
		return r.queue.OperateTask(ctx, string(t.ID), tasks.CancelTask, "")
	}
	return r.queue.OperateTask(ctx, string(t.ID), tasks.RetryTask, "")
}
