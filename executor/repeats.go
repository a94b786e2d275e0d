package executor

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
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
	what := fmt.Sprintf("task %q of executor %q", id, ex.name)
	recorded, err := nodeapi.ChangeOnce(ctx, "executor.Submit", what, a.Name, []any{ex.name, id, in}, func(ctx context.Context) (_ []byte, err error) {
		if f, err = Submit(ctx, ex, a, in, opts...); err != nil {
			return nil, err
		}
		return ex.numberOf(ctx, id), nil
	})
	if err != nil {
		return nil, err
	}
	if f != nil {
		return f, nil
	}

	// The task may be forgotten by now, which matters only to a handler that waits for it.
	if f, err = Find[Out](ctx, ex, TaskID(id)); err == nil {
		if bytes.Equal(ex.numberOf(ctx, id), recorded) {
			return f, nil
		}
		err = errors.New("it has ended, and a later task may have its ID")
	}
	forgotten := &foundTask[Out]{}
	forgotten.core = ex.core
	forgotten.job.Init(&tasks.Spec{}, id, nil, forgotten)
	forgotten.job.End(fmt.Errorf("%w: task %s was submitted before this replay: %w", distgear.ErrUnknown, id, err))
	return &forgotten.Future, nil
}

// numberOf returns the number that the queue has given the task with an ID, or nil if that is not known.
func (e *Executor) numberOf(ctx context.Context, id string) []byte {
	var source taskSource
	if e.api.Ledger.Alone() {
		source.node = e.node.Name()
	}

	for p, err := range source.pages(ctx, e.node, tasks.Query{What: tasks.Tasks, Executor: e.name, ID: id}) {
		if err == nil && len(p.Page.Tasks) > 0 {
			return binary.AppendUvarint(nil, p.Page.Tasks[0].Number)
		}
	}
	return nil
}
