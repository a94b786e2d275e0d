package executor

import (
	"context"
	"fmt"
	"slices"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/tasks"
)

// TaskID identifies a task. It is the value of the [ID] option, or else a generated unique name.
// [Find] does not know generated names.
type TaskID string

// CurrentID returns the ID of the task that runs with ctx, or "" outside of tasks. To make an action
// idempotent, use [distgear.IdempotencyKey]: an ID may stand for other work once it is forgotten.
func CurrentID(ctx context.Context) TaskID {
	a := tasks.AttemptOf(ctx)
	if a == nil {
		return ""
	}
	return TaskID(ids.Unmarked(distgear.IdempotencyKey(a)))
}

// Future is a handle on the result of a task. It is safe for concurrent use.
type Future[Out any] struct {
	job  tasks.Job
	core *core
	out  Out
}

// ID returns the task's ID.
func (f *Future[Out]) ID() TaskID { return TaskID(f.job.ID()) }

// Wait waits for the task to end and returns its result. If ctx ends first, the error wraps ctx's
// cause and the task continues.
//
// A task that calls Wait with its own context lends its slot and its share of the limits
// meanwhile, and its children of this action go before new parents.
func (f *Future[Out]) Wait(ctx context.Context) (Out, error) {
	if err := f.job.Wait(ctx, f.core.queue, &f.core.waiters); err != nil {
		var none Out
		return none, f.waitError(err)
	}
	return f.out, runner.WatchError(ctx, f.job.Err())
}

// waitError returns the error of a Wait whose context ended with err.
func (f *Future[Out]) waitError(err error) error {
	return f.core.waitError(fmt.Sprintf("stopped waiting for task %s of executor %q", f.job.ID(), f.core.name), f.job.Kind(), err)
}

// waitError wraps err, which ended a wait for tasks of the action kind. If no worker offers that
// action to the queue in this process, the message says so.
func (e *core) waitError(what, kind string, err error) error {
	if fast, ok := e.queue.(*tasks.FastQueue); ok {
		if s, bad := fast.Stats(context.Background()); bad == nil && slices.Contains(s.Unserved, kind) {
			return fmt.Errorf("%s: no worker of executor %q offers %q: call Work with it on some node: %w", what, e.name, kind, err)
		}
	}
	return fmt.Errorf("%s: %w", what, err)
}

// Done returns a channel that is closed when the task has ended.
func (f *Future[Out]) Done() <-chan struct{} {
	tasks.ExpectUnseen(f.core.queue, &f.job)
	return f.job.Done()
}

// Cancel cancels the task without waiting for it. A task that has not started ends immediately with
// [distgear.ErrCancelled]. A running task has its context cancelled, and ends when its action
// returns. Cancel has no effect on a task that has ended.
func (f *Future[Out]) Cancel() { f.core.queue.Cancel(&f.job) }

// Progress returns the values that the action last passed to the function [Progress], or zeros
// before the first report. A future from [Find] has them immediately. A future from [Submit] with the
// ID of another process's task has them from the next report on.
func (f *Future[Out]) Progress() (done, total int64) { return f.job.Progress() }

// decodeResult decodes b into f.out.
func (f *Future[Out]) decodeResult(b []byte) error {
	out, change := codec.Of[Out]{}.Read(b)
	if err := change.Refusal(); err != nil {
		return fmt.Errorf("%w: result of %s: %w", distgear.ErrInvalid, f.job.Label(), err)
	}
	f.out = out
	return nil
}

// future gives access to the Future in a tasks.Body whose input type is not known.
func (f *Future[Out]) future() *Future[Out] { return f }

// futureOf returns the future of j, whose result must have the type Out.
func futureOf[Out any](j *tasks.Job) *Future[Out] {
	return j.Body().(interface{ future() *Future[Out] }).future() //nolint:forcetypeassert // of tasks with that result only
}

// copyResult copies the result from another handle on the same task.
func (f *Future[Out]) copyResult(from tasks.Body) error {
	if result, encoded := tasks.EncodedResult(from); encoded {
		return f.decodeResult(result)
	}

	o, ok := from.(interface{ future() *Future[Out] })
	if !ok {
		return fmt.Errorf("%w: the result of task %s has another type", distgear.ErrConflict, f.job.ID())
	}
	f.out = o.future().out
	return nil
}
