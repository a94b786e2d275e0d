package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/txwork"
)

// SQLTx is a *sql.Tx, or a type that passes statements and their arguments on to one, such as *sqlx.Tx. A bun.Tx
// does not: use its field Tx. Rollback is never called: it keeps a *sql.DB from being passed by mistake.
type SQLTx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	Rollback() error
}

// PgxTx is a pgx.Tx. Rollback is never called: it keeps a pool from being passed by mistake.
type PgxTx[Tag any] interface {
	Exec(ctx context.Context, query string, args ...any) (Tag, error)
	Rollback(ctx context.Context) error
}

// Tx returns a transaction of the outbox's database as Event.RaiseIn and executor.SubmitIn take it. Each of their
// calls inserts one row, which a rollback takes back, also one to a savepoint. The caller commits tx.
func (o *Outbox) Tx(tx SQLTx) distgear.Tx {
	if tx == nil {
		return nil
	}
	return &sqlSink{o, func(ctx context.Context, query string, args ...any) error {
		_, err := tx.ExecContext(ctx, query, args...)
		if _, isPlain := tx.(*sql.Tx); !isPlain && hasCode(err, undefinedParameter) {
			return fmt.Errorf("%w; a %T does not pass arguments on to the database: give Outbox.Tx the *sql.Tx inside it, which for bun is tx.Tx", err, tx)
		}
		return err
	}}
}

// Pgx is [Outbox.Tx] for a transaction of pgx.
func Pgx[Tag any](o *Outbox, tx PgxTx[Tag]) distgear.Tx {
	if tx == nil {
		return nil
	}
	return &sqlSink{o, func(ctx context.Context, query string, args ...any) error {
		_, err := tx.Exec(ctx, query, args...)
		return err
	}}
}

// sqlSink is a user's transaction as a txwork.Sink.
type sqlSink struct {
	box  *Outbox
	exec func(ctx context.Context, query string, args ...any) error
}

// Sink implements distgear.Tx.
func (s *sqlSink) Sink() txwork.Sink { return s }

// Node implements txwork.Sink.
func (s *sqlSink) Node() *nodeapi.Node { return s.box.node }

// Add implements txwork.Sink.
func (s *sqlSink) Add(ctx context.Context, w *txwork.Work) error {
	t := s.box.table
	if err := s.exec(ctx, t.insert, rand.Int64(), w.Executor, asText(w.Spec.Kind), asText(w.Spec.ID), w.Encode()); err != nil {
		if t.isUnsynced(err) {
			err = errUnsynced
		} else if hasCode(err, uniqueViolation) {
			err = fmt.Errorf("%w; the sequence of the column number has restarted: set it above the table's highest number", err)
		}
		return fmt.Errorf("writing %s to outbox %s: %w", w, t.name, t.withGrants(err))
	}
	s.box.forwarder.poke()
	return nil
}

// asText replaces what a column of text cannot hold.
func asText(s string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(s, "\x00", "\uFFFD"), "\uFFFD")
}
