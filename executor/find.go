package executor

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/tasks"
)

// foundTask is the tasks.Body behind a future from Find. It has no input and only receives a result.
type foundTask[Out any] struct{ Future[Out] }

// Do implements tasks.Body. A task is never run through a foundTask.
func (f *foundTask[Out]) Do(context.Context) error { return distgear.ErrNoNode }

// ReturnsReliably implements tasks.Body.
func (f *foundTask[Out]) ReturnsReliably() bool { return false }

// AppendInput implements tasks.Body.
func (f *foundTask[Out]) AppendInput(b []byte) ([]byte, error) { return b, nil }

// SetResult implements tasks.Body.
func (f *foundTask[Out]) SetResult(b []byte) error { return f.decodeResult(b) }

// CopyResult implements tasks.Body.
func (f *foundTask[Out]) CopyResult(from tasks.Body) error { return f.copyResult(from) }

// Find returns a future for a task that was submitted with an [ID]: by any process if the executor
// is durable, otherwise by this process. Out must be the result type of the task's action. The
// error is [ErrNoTask] if the task is unknown or no longer retained.
func Find[Out any](ctx context.Context, ex *Executor, id TaskID) (*Future[Out], error) {
	if err := checkUsable(ctx, ex); err != nil {
		return nil, err
	}

	f := &foundTask[Out]{}
	f.core = ex.core
	f.job.Init(&tasks.Spec{}, string(id), nil, f)
	if err := ex.queue.Find(ctx, &f.job); err != nil {
		return nil, fmt.Errorf("find in %q: %w", ex.name, err)
	}
	return &f.Future, nil
}
