package tasks

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// Object returns the node's handle of the executor.
func (d *DurableQueue) Object() *ledger.Object { return d.q.exec.Object() }

// TaskState returns the state of a task, as taskqueue.Task.StateName does, or ErrNoTask. Unlike a query, many such
// reads share one round of the ledger.
func (d *DurableQueue) TaskState(ctx context.Context, id string) (string, error) {
	what := fmt.Sprintf("task %q", id)
	a, err := d.Object().Do(ctx, proto.Op{Verb: proto.VerbTaskWatch, A: proto.ReadTask, Key: []byte(id)}, true)
	if err != nil {
		return "", d.q.userError(what, err)
	}
	if a.Code != machine.OK {
		return "", fmt.Errorf("%w: %s of executor %q", ErrNoTask, what, d.q.name)
	}

	t := taskqueue.Task[string]{State: taskqueue.State(a.Aux)}
	if t.State == taskqueue.Ended {
		end, err := taskqueue.ParseEndNotice(a.Val)
		if err != nil {
			return "", fmt.Errorf("%s of executor %q: %w", what, d.q.name, err)
		}
		t.Outcome, t.Cause = end.Outcome, end.Cause
	}
	return t.StateName(), nil
}
