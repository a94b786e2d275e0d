package tasks

import (
	"cmp"
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// No failure in a FastQueue ends unseen. If the queue stands in for a durable one, it keeps a failed task until that
// is retried or deleted. Otherwise the future has the error, and Leave reports those errors that no caller has read.

// lifetime is a retention that outlasts any process, in ms.
const lifetime = 100 * 366 * 86_400_000

// KeepFailed makes the queue keep its failed tasks for retain, in ms; 0: until they are retried or deleted.
func (f *FastQueue) KeepFailed(retain int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keepsFailed = true
	stateOf(f).SetIDRules(taskqueue.IDRules{Strict: true, RetainFailed: cmp.Or(retain, lifetime)})
}

// RetryEnded runs a task again that has ended and is not OK. Its earlier futures keep their error.
func (f *FastQueue) RetryEnded(ctx context.Context, id string) error {
	f.mu.Lock()
	defer f.unlock()
	t, err := f.findEnded(id)
	if err != nil {
		return err
	}
	if t.Outcome == taskqueue.OK {
		return taskqueue.ErrNotRetried
	}
	if _, err := f.admit(callerOf(ctx), nesting{}); err != nil {
		return err
	}

	// A job ends only once, so the task gets another.
	old, again := t.Value(), &notedTask{}
	if again.input, err = old.AppendInput(nil); err != nil {
		return fmt.Errorf("the input of task %s: %w", id, err)
	}
	j := &again.job
	j.Init(old.spec, old.id, old.handler, again)
	j.checkpoint.Store(old.checkpoint.Load())
	j.entry = old.entry
	j.counted, j.finished, j.cause = false, false, nil
	t.SetValue(j)

	f.markAccepted(j)
	stateOf(f).Advance(f.now())
	err = stateOf(f).Retry(&f.out, t)
	stateOf(f).Watch(&f.out, submitterSession, t)
	return err
}

// DeleteEnded forgets a task that has ended.
func (f *FastQueue) DeleteEnded(id string) error {
	f.mu.Lock()
	defer f.unlock()
	t, err := f.findEnded(id)
	if err == nil {
		stateOf(f).ForgetFailure(t)
		stateOf(f).ForgetEnded(t)
	}
	return err
}

// findEnded returns the task with an ID or generated name, if its job has ended.
func (f *FastQueue) findEnded(id string) (*taskqueue.Task[*Job], error) {
	f.closeBypass()
	switch t := f.findTask(id); {
	case t == nil:
		return nil, fmt.Errorf("%w: %q", ErrNoTask, id)
	case !t.Value().HasEnded():
		return nil, taskqueue.ErrNotRetried
	default:
		return t, nil
	}
}

// noteFailure counts the failure of a job that is about to end, until a caller reads it. A batch counts its own.
func (f *FastQueue) noteFailure(j *Job) {
	j.mu.Lock()
	isAwaited := j.isAwaited
	j.mu.Unlock()

	if !isAwaited && !f.keepsFailed && j.task.Batch() == "" {
		f.unreadFailures.Add(1)
		j.unreadIn.Store(f)
	}
}

// noteRead is called when a caller gets the error of a job.
func (j *Job) noteRead() {
	if j.entry == nil {
		return
	}
	if f := j.unreadIn.Swap(nil); f != nil {
		f.unreadFailures.Add(-1)
	}
}

// reportFailures records the failures that are lost when the node has left.
func (f *FastQueue) reportFailures() {
	f.node.Drops().Add(int(f.unreadFailures.Load()), fmt.Sprintf("errors of tasks of executor %q that no caller has read from their futures", f.name))
	if f.keepsFailed {
		states := stateOf(f).CountStates()
		f.node.Drops().Add(states["failed"]+states["late"], fmt.Sprintf("failed tasks of executor %q in memory", f.name))
	}
}
