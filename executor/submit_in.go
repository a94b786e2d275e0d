package executor

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/tasks"
)

// SubmitIn submits a task to a durable executor as part of a transaction, and returns its ID. If the transaction
// commits, the task is submitted once. Otherwise it is never submitted. tx is a *shared.Tx, or what package outbox
// makes of a transaction of an SQL database, and belongs to the executor's node.
//
//	id, err := executor.SubmitIn(ctx, box.Tx(tx), ex, Render, frame)
//
// [Find] finds the task once the executor has it: at the commit of a *shared.Tx, and shortly after that of an SQL
// transaction. A [Delay] counts from this call. SubmitIn never waits for capacity: while the executor is full, a
// *shared.Tx fails with [ErrFull], and the row of an outbox waits.
//
// After an error the task is not part of the transaction, which should then be rolled back.
func SubmitIn[In, Out any](ctx context.Context, tx distgear.Tx, ex *Executor, a *distgear.Action[In, Out], in In, opts ...TaskOption) (TaskID, error) {
	if err := checkAccepting(ctx, ex); err != nil {
		return "", err
	}
	p := prepareAction(ex.core, a)
	if p.err != nil {
		return "", p.err
	}
	o, err := parseOptions(&p.spec, opts, false)
	if err != nil {
		return "", err
	}

	t := &task[In, Out]{}
	if err := t.init(ctx, ex.core, p, in, &o.spec, o.id); err != nil {
		return "", err
	}
	ex.rememberAction(a.Name, a)

	if err := ex.submitInto(ctx, tx, &t.job); err != nil {
		return "", ex.submitError(err)
	}
	return TaskID(t.job.ID()), nil
}

// submitInto adds a job to a transaction, and gives it an ID if it has none.
func (e *core) submitInto(ctx context.Context, tx distgear.Tx, j *tasks.Job) error {
	switch {
	case tx == nil:
		return fmt.Errorf("%w: the transaction is nil", distgear.ErrInvalid)
	case !e.cfg.Durable:
		return fmt.Errorf("%w: SubmitIn is for durable executors: set Config.Durable", distgear.ErrInvalid)
	case tx.Sink().Node() != e.api:
		return fmt.Errorf("%w: the executor belongs to another node than the transaction", distgear.ErrInvalid)
	}

	if err := e.api.BeforeChange(ctx, "executor.SubmitIn", useStep); err != nil {
		return err
	}

	w, err := tasks.Note(e.api, e.queue, e.name, j)
	if err != nil {
		return err
	}
	return tx.Sink().Add(ctx, w)
}

// rememberAction lets a process that is alone run the noted tasks of an action, which name it only.
func (e *core) rememberAction(name string, action any) {
	if e.cfg.Durable && e.api.Ledger.Alone() {
		tasks.NotedQueueOf(e.fast).AddAction(name, action)
	}
}
