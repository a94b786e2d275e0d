package executor

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/tasks"
)

// useStep is what a durable handler writes in place of a submission that its journal cannot record.
const useStep = "write `out, err := action.Run(ctx, r, distgear.Any(), in)`, or call Submit of a durable executor with `executor.ID(id)`"

// submitOnce is Submit of a durable task with an ID, and with the context of a durable handler.
func submitOnce[In, Out any](ctx context.Context, ex *Executor, a *distgear.Action[In, Out], in In, id string, opts []TaskOption) (*Future[Out], error) {
	var f *Future[Out]
	_, err := nodeapi.ChangeOnce(ctx, "executor.Submit", []any{ex.name, id, in}, func(ctx context.Context) (_ []byte, err error) {
		f, err = Submit(ctx, ex, a, in, opts...)
		return nil, err
	})
	if err != nil {
		return nil, err
	}
	if f != nil {
		return f, nil
	}

	// The task may be forgotten by now, which matters only to a handler that waits for it.
	if f, err = Find[Out](ctx, ex, TaskID(id)); err == nil {
		return f, nil
	}
	forgotten := &foundTask[Out]{}
	forgotten.core = ex.core
	forgotten.job.Init(&tasks.Spec{}, id, nil, forgotten)
	forgotten.job.End(fmt.Errorf("%w: task %s was submitted before this replay: %w", distgear.ErrUnknown, id, err))
	return &forgotten.Future, nil
}
