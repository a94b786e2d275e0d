package outbox

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Status describes the committed rows of an outbox.
type Status struct {
	Waiting  int           // rows that no ledger has accepted yet
	Oldest   time.Duration // the age of the oldest of those; zero if there is none
	Accepted int           // rows whose work is in a ledger in memory, and is not known to have ended
	Refused  int           // rows that wait for an operator: see Outbox.Refused

	// Problem says why the forwarder of this Outbox fails, or leaves rows waiting. Empty means that it does not.
	Problem string

	// Unserved names a table of the same name in another schema of PostgreSQL, in which a row has waited for 30 s:
	// probably no forwarder serves it. Empty means that the forwarder of this Outbox has found none.
	Unserved string
}

// Status counts the rows of the table. It needs no hub.
func (o *Outbox) Status(ctx context.Context) (Status, error) {
	s, err := o.table.count(ctx)
	if err != nil {
		return Status{}, fmt.Errorf("status of outbox %s: %w", o.table.name, err)
	}
	if o.forwarder != nil {
		s.Problem, s.Unserved = *o.forwarder.problem.Load(), *o.forwarder.unserved.Load()
	}
	return s, nil
}

// A Refusal is a row that the ledger has refused permanently.
type Refusal struct {
	Row      int64     // the row's number, for Retry and Discard
	Executor string    // empty for an event
	Name     string    // of the event or the action
	ID       string    // of the run or the task
	Written  time.Time // by the database's clock
	Reason   string
}

// maxRefusals is how many rows Refused returns.
const maxRefusals = 1000

// Refused returns the oldest thousand refused rows. The usual reason is an ID that belongs to a run with another
// input. Such a row stays until it is retried or discarded.
func (o *Outbox) Refused(ctx context.Context) ([]Refusal, error) {
	all, err := o.table.refusals(ctx)
	if err != nil {
		return nil, fmt.Errorf("refused rows of outbox %s: %w", o.table.name, err)
	}

	for i := range all {
		if all[i].Executor == proto.RunsExecutor {
			all[i].Executor = ""
		}
	}
	return all, nil
}

// Retry makes a refused row wait again. It returns [distgear.ErrInvalid] if no refused row has the number. The
// forwarder of another Outbox may take 10 s to find the row.
func (o *Outbox) Retry(ctx context.Context, row int64) error {
	if err := o.node.RefuseRepeat(ctx, "Outbox.Retry", nodeapi.UseAction); err != nil {
		return err
	}

	err := o.changeRefused(ctx, `UPDATE {rows} SET state = 'waiting', reason = ''{renumber}`, row)
	if o.forwarder != nil {
		o.forwarder.retried.Store(true)
		o.forwarder.poke()
	}
	return err
}

// Discard deletes a refused row. It returns [distgear.ErrInvalid] if no refused row has the number.
func (o *Outbox) Discard(ctx context.Context, row int64) error {
	if err := o.node.RefuseRepeat(ctx, "Outbox.Discard", nodeapi.UseAction); err != nil {
		return err
	}
	return o.changeRefused(ctx, `DELETE FROM {rows}`, row)
}

func (o *Outbox) changeRefused(ctx context.Context, change string, row int64) error {
	changed, err := o.table.exec(ctx, statement{change + ` WHERE state = 'refused' AND number = ?`, []any{row}})
	switch {
	case err != nil:
		return fmt.Errorf("row %d of outbox %s: %w", row, o.table.name, err)
	case !changed:
		return fmt.Errorf("%w: outbox %s has no refused row %d", distgear.ErrInvalid, o.table.name, row)
	}
	return nil
}
