package executor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// Task returns a task of an executor, including its history and its input or result. The error is
// [ErrNoExecutor] or [ErrNoTask] if either does not exist, and [distgear.ErrNoNode] if a node that may
// have the task does not respond.
func (o Ops) Task(ctx context.Context, executor string, id TaskID) (TaskInfo, error) {
	infos, incomplete := o.queuesOf(ctx, executor)
	if len(infos) == 0 {
		return TaskInfo{}, incomplete
	}
	if id == "" {
		return TaskInfo{}, fmt.Errorf("%w: the ID of the task is empty", distgear.ErrInvalid)
	}

	for _, in := range infos {
		for p, err := range (taskSource{node: in.Node}).pages(ctx, o.node, tasks.Query{What: tasks.Tasks, Executor: executor, ID: string(id)}) {
			if err != nil {
				return TaskInfo{}, err
			}
			if len(p.Page.Tasks) > 0 {
				return taskInfo(&p.Page.Tasks[0], executor, in.Node, p.Zero), nil
			}
		}
	}

	if incomplete != nil {
		return TaskInfo{}, fmt.Errorf("task %q of executor %q was not found: %w", id, executor, incomplete)
	}

	// Not found: suggest similar IDs.
	var ids []string
	for t, err := range o.Tasks(ctx, executor, TaskFilter{}) {
		if err != nil || len(ids) == 1000 {
			break
		}
		ids = append(ids, string(t.ID))
	}
	return TaskInfo{}, fmt.Errorf("%w: %q of executor %q%s", ErrNoTask, id, executor, didYouMean(string(id), ids))
}

// Cancel cancels a task. A waiting task ends immediately, a running one when its action returns. The
// error is [ErrState] if the task has already ended.
func (o Ops) Cancel(ctx context.Context, executor string, id TaskID) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.Cancel", nodeapi.UseAction); err != nil {
		return err
	}

	return o.changeTask(ctx, executor, id, tasks.CancelTask, "")
}

// Retry runs a parked, failed, cancelled or late task again, as if it were new. The error is
// [ErrState] if the task is in another state, or if it is not durable: then its submitter has
// already received the failure.
func (o Ops) Retry(ctx context.Context, executor string, id TaskID) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.Retry", nodeapi.UseAction); err != nil {
		return err
	}

	return o.changeTask(ctx, executor, id, tasks.RetryTask, "")
}

// Park keeps a task from running until it is retried or cancelled. A running attempt is cancelled.
// The reason is shown to operators and must not be empty. The error is [ErrState] if the task has
// ended or is not durable.
func (o Ops) Park(ctx context.Context, executor string, id TaskID, reason string) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.Park", nodeapi.UseAction); err != nil {
		return err
	}

	if reason == "" {
		return fmt.Errorf("%w: say why task %q is parked", distgear.ErrInvalid, id)
	}
	return o.changeTask(ctx, executor, id, tasks.ParkTask, reason)
}

// changeTask applies verb, which is tasks.CancelTask, RetryTask or ParkTask, to a task.
func (o Ops) changeTask(ctx context.Context, executor string, id TaskID, verb uint64, reason string) error {
	if executor == eventsExecutor {
		return taskIsRunError(id, verb)
	}

	t, err := o.Task(ctx, executor, id)
	if err != nil {
		return err
	}
	if q := o.memoryQueue(executor); q != nil && verb == tasks.RetryTask && t.mayBeRetried() {
		if err = q.RetryEnded(ctx, string(id)); errors.Is(err, taskqueue.ErrNotRetried) {
			err = fmt.Errorf("%w: %w", ErrState, err)
		}
		return err
	}
	if err := t.checkAllowed(verb); err != nil {
		return err
	}

	if t.Class == Fast {
		req := &tasks.NodeRequest{Query: tasks.Query{What: tasks.Tasks, Executor: executor, ID: string(id)}, Do: tasks.DoCancel}
		return o.sendRequest(ctx, t.Queue, req)
	}

	err = o.durableQueue(executor).OperateTask(ctx, string(id), verb, reason)
	if errors.Is(err, taskqueue.ErrEnded) || errors.Is(err, taskqueue.ErrNotRetried) { // the state has just changed
		if t, err := o.Task(ctx, executor, id); err == nil {
			if err := t.checkAllowed(verb); err != nil {
				return err
			}
		}
		return fmt.Errorf("%w: %w", ErrState, err)
	}
	return err
}

// eventsExecutor is the name of the executor whose tasks are the runs of durable events.
const eventsExecutor = "distgear:events"

// taskIsRunError returns the error for an operation on a task that is the run of a durable event.
// Ending or restarting the task directly would abandon the steps that the run has done, whereas
// the operations on runs undo them.
func taskIsRunError(id TaskID, verb uint64) error {
	instead := fmt.Sprintf("`distgear runs cancel %s` (Node.CancelRun) ends it, and undoes what it did as its plans say", id)
	switch verb {
	case tasks.RetryTask:
		instead = fmt.Sprintf("`distgear runs adopt %s` (Node.AdoptRun) resumes a parked run, `distgear runs fork %s STEP` (Node.ForkRun) repeats an ended run from a step", id, id)
	case tasks.ParkTask:
		instead += "; `distgear executors pause " + eventsExecutor + "` keeps all durable events from being started"
	}
	return fmt.Errorf("%w: %q is the run of a durable event, and is operated as a run: %s", ErrState, id, instead)
}

func (t *TaskInfo) hasEnded() bool {
	return slices.Contains([]string{"ok", "failed", "cancelled", "late"}, t.State)
}

func (t *TaskInfo) mayBeRetried() bool { return t.State == "parked" || t.hasEnded() && t.State != "ok" }

// checkAllowed returns ErrState if the task's state or class forbids verb.
func (t *TaskInfo) checkAllowed(verb uint64) error {
	participle, allowed := "cancelled", !t.hasEnded()
	switch verb {
	case tasks.RetryTask:
		participle, allowed = "retried", t.mayBeRetried()
	case tasks.ParkTask:
		participle = "parked"
	}

	if t.Class == Fast && verb != tasks.CancelTask {
		return fmt.Errorf("%w: task %q of executor %q is in the memory of node %s, and cannot be %s: only durable ones can",
			ErrState, t.ID, t.Executor, t.Queue, participle)
	}
	if allowed {
		return nil
	}

	want := "one that has not ended can"
	if verb == tasks.RetryTask {
		want = "one that is parked, failed, cancelled or late can"
	}
	return fmt.Errorf("%w: task %q of executor %q is %s, and cannot be %s: %s", ErrState, t.ID, t.Executor, t.State, participle, want)
}

// durableQueue returns a handle on an executor's queue in the ledger, without changing its limits.
func (o Ops) durableQueue(executor string) *tasks.DurableQueue {
	return tasks.NewDurableQueue(nodeapi.Of(o.node), executor, tasks.Limits{}, false)
}

// memoryQueue returns the queue of a durable executor in a process that is alone and works in memory, or else nil.
func (o Ops) memoryQueue(executor string) *tasks.FastQueue {
	api := nodeapi.Of(o.node)
	if e, ok := api.Existing(coreKey(executor)).(*core); ok && e.cfg.Durable && api.Ledger.Alone() {
		return e.fast
	}
	return nil
}

// sendRequest asks a node to change its in-memory queue, and waits for the answer.
func (o Ops) sendRequest(ctx context.Context, node cluster.NodeName, req *tasks.NodeRequest) error {
	answers, silent, err := tasks.AskNodes(ctx, nodeapi.Of(o.node), string(node), req)
	switch {
	case err != nil:
		return err
	case len(silent) > 0:
		return fmt.Errorf("%w: node %s did not respond", distgear.ErrUnknown, node)
	case len(answers) == 0 || req.ID != "" && len(answers[0].Page.Tasks) == 0:
		return fmt.Errorf("%w: %q of executor %q: it has ended, and is not retained", ErrNoTask, req.ID, req.Executor)
	case answers[0].Error != "":
		return fmt.Errorf("%w: node %s: %s", distgear.ErrRefused, node, answers[0].Error)
	}
	return nil
}

// Pause keeps the tasks of an executor from starting until [Ops.Resume]; running tasks continue.
// It affects the queue in the ledger and the queues that nodes have in memory now. The reason is
// shown to operators; empty means "paused". The error is [ErrNoExecutor] for an unknown executor.
// If a live node does not respond, the other queues are paused, and the error is [distgear.ErrUnknown].
func (o Ops) Pause(ctx context.Context, executor, reason string) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.Pause", nodeapi.UseAction); err != nil {
		return err
	}

	if reason == "" {
		reason = "paused"
	}
	return o.setPaused(ctx, executor, reason)
}

// Resume lets tasks start again after [Ops.Pause]. Its errors are those of Pause.
func (o Ops) Resume(ctx context.Context, executor string) error {
	if err := nodeapi.Of(o.node).RefuseRepeat(ctx, "Ops.Resume", nodeapi.UseAction); err != nil {
		return err
	}

	return o.setPaused(ctx, executor, "")
}

// setPaused pauses all queues of an executor, or resumes them if reason is empty.
func (o Ops) setPaused(ctx context.Context, executor, reason string) error {
	infos, err := o.queuesOf(ctx, executor)
	switch {
	case len(infos) == 0:
		return err
	case executor == eventsExecutor: // no node has a queue of it
		err = nil
	case err != nil:
		err = fmt.Errorf("%w: executor %q is changed only where it was found: %w", distgear.ErrUnknown, executor, err)
	}

	for _, in := range infos {
		if in.Class == Durable {
			err = errors.Join(err, o.durableQueue(executor).Pause(ctx, reason))
			continue
		}

		req := &tasks.NodeRequest{Query: tasks.Query{What: tasks.Tasks, Executor: executor}, Do: tasks.DoPause, Reason: reason}
		if reason == "" {
			req.Do = tasks.DoResume
		}
		req.Limit = 1
		err = errors.Join(err, o.sendRequest(ctx, in.Node, req))
	}
	return err
}

// Named describes a task by the name of its action and a JSON input, so that a program can submit
// it without knowing the action's types.
type Named struct {
	Action     string
	Input      json.RawMessage // nil means null
	Idempotent bool            // as in distgear.Action, like Retries and Backoff
	Retries    int
	Backoff    distgear.Backoff

	// Timeout limits each attempt, whatever the worker's action sets. Zero means 30 s, or for a durable
	// task the Timeout of that action if it is longer.
	Timeout time.Duration

	Options []TaskOption
}

// Submit submits a task to an existing executor: to its queue in the ledger if it has one, or else
// to the queue in this process, provided the executor has workers. If durably is true, the task
// goes to the ledger even if the executor does not exist yet. Submit returns [ErrNoExecutor] and
// the errors of the function [Submit].
func (o Ops) Submit(ctx context.Context, executor string, t Named, durably bool) (*Future[json.RawMessage], error) {
	if err := nodeapi.Of(o.node).CheckPlain(tasks.MemberKind(executor)); err != nil {
		return nil, err
	}

	if err := (Config{}).validate(executor); err != nil {
		return nil, fmt.Errorf("%w: executor %q: %w", distgear.ErrInvalid, executor, err)
	}
	e, err := o.openExecutor(ctx, executor, durably)
	if err != nil {
		return nil, err
	}

	in := t.Input
	if len(in) == 0 {
		in = json.RawMessage("null")
	}
	a := &distgear.Action[json.RawMessage, json.RawMessage]{
		Name: t.Action, Idempotent: t.Idempotent, Retries: t.Retries, Backoff: t.Backoff, Timeout: t.Timeout,
		// Do is called only in a process that is alone and has no worker.
		Do: func(context.Context, json.RawMessage) (json.RawMessage, error) {
			return nil, distgear.Permanent(distgear.Clean(fmt.Errorf("%w: no worker offers %q for executor %q: call Work with it", distgear.ErrNoNode, t.Action, executor)))
		},
	}
	if t.Timeout != 0 {
		t.Options = append(slices.Clip(t.Options), fixedTimeout{})
	}
	return Submit(ctx, e, a, in, t.Options...)
}

// openExecutor returns an Executor for Ops.Submit, which does not know the executor's Config.
func (o Ops) openExecutor(ctx context.Context, executor string, durably bool) (*Executor, error) {
	api := nodeapi.Of(o.node)
	alone := api.Ledger.Alone()
	infos, err := o.queuesOf(ctx, executor)
	durably = durably || slices.ContainsFunc(infos, func(in Info) bool { return in.Class == Durable })
	if len(infos) == 0 {
		notFound := errors.Is(err, ErrNoExecutor) || errors.Is(err, tasks.ErrSilent) // a task never goes to the queue of another node
		hasWorkers := !alone && len(api.MembersHandling(tasks.MemberKind(executor))) > 0
		if !notFound || !durably && !hasWorkers && !alone {
			return nil, err
		}
	}

	if durably && !alone {
		return &Executor{&core{node: o.node, api: api, name: executor, cfg: Config{Durable: true}, queue: o.durableQueue(executor)}}, nil
	}
	for _, v := range api.Values() {
		if e, ok := v.(*core); ok && e.name == executor {
			// A copy, so that the one-off action is not cached for the life of the node.
			e = &core{node: o.node, api: api, name: executor, cfg: e.cfg, configErr: e.configErr, fast: e.fast, queue: e.fast}
			return &Executor{e}, nil
		}
	}
	return New(o.node, executor), nil
}

// didYouMean returns a suffix for an error message that suggests up to three similar names, or ""
// if there are none.
func didYouMean(name string, among []string) string {
	return spelling.Suggest(spelling.Similar(name, among))
}
