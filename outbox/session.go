package outbox

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The connections belong to the program, which may have changed any setting of their sessions. So on PostgreSQL each
// statement of a table has a transaction of its own, which begins with the settings that the outbox relies on. They
// end with that transaction, so the program never sees them, and a pooler may switch sessions in between.

// errSilent means that a statement was abandoned. It may still take effect, like that of a forwarder that has paused.
var errSilent = errors.New("the database has not responded, or the pool has had no free connection")

// Error codes of PostgreSQL.
const (
	uniqueViolation       = "23505"
	insufficientPrivilege = "42501"
	undefinedParameter    = "42P02"
)

// maxRenumberings is how many numbers exec tries for a row. The next call continues with higher ones.
const maxRenumberings = 1000

// A statement is not expanded yet.
type statement struct {
	text string
	args []any // each is an int64, a string or a []byte
}

// within returns a table that abandons each statement on PostgreSQL after d.
func (t *table) within(d time.Duration) *table {
	limited := *t
	limited.patience = d
	return &limited
}

// settings returns the statements with which a transaction begins. access is READ ONLY or READ WRITE.
func (t *table) settings(access string) string {
	// The server ends what the client has abandoned, so that it neither keeps locks nor waits for them.
	limit := (t.patience + time.Second).Milliseconds()
	role := ""
	if t.role != "" {
		role = `, set_config('role', ` + literal(t.role) + `, true)`
	}

	// A serializable read would make the program's transactions fail. For synchronous_commit, see removal. The planner
	// takes a table for small when most of its rows are deleted, and would scan those too. It gives a scan that it
	// cannot avoid a huge cost then, which must not start the JIT compiler. Before version 17 there is no
	// transaction_timeout.
	return fmt.Sprintf(`SET TRANSACTION ISOLATION LEVEL READ COMMITTED, %s;
		SELECT set_config('statement_timeout', '%d', true), set_config('idle_in_transaction_session_timeout', '%[2]d', true),
			set_config('lock_timeout', '0', true), set_config('bytea_output', 'hex', true), set_config('jit', 'off', true),
			set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true), set_config('enable_indexscan', 'on', true),
			CASE WHEN current_setting('transaction_timeout', true) <> '0' THEN set_config('transaction_timeout', '0', true) END,
			%s%s;
		`, access, limit, requireSync, role)
}

// detach returns the result of f, or returns when ctx ends. Some drivers ignore the context while they wait for a
// silent connection, so nobody waits for the goroutine then: it ends when the driver returns.
func detach[T any](ctx context.Context, f func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1) // the caller may have returned
	go func() {
		value, err := f(ctx)
		done <- result{value, err}
	}()

	var r result
	select {
	case r = <-done:
	case <-ctx.Done():
		r.err = ctx.Err()
	}
	return r.value, r.err
}

// call runs f, which uses PostgreSQL, within the table's patience. f may outlive call, so it must write only to
// variables of its own.
func call[T any](ctx context.Context, t *table, f func(context.Context) (T, error)) (T, error) {
	limited, cancel := context.WithTimeout(ctx, t.patience)
	defer cancel()

	value, err := detach(limited, f)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w, for %v", errSilent, t.patience)
	}
	return value, t.withGrants(err)
}

// query returns a value for each row of a query. fields returns the destinations of the columns in a value.
func query[T any](ctx context.Context, t *table, s statement, fields func(*T) []any) ([]T, error) {
	text := t.expand(s.text)
	if t.dialect == SQLite {
		return collect(ctx, t.db.QueryContext, text, s.args, fields)
	}

	return call(ctx, t, func(ctx context.Context) ([]T, error) {
		tx, err := t.db.BeginTx(ctx, nil)
		if err != nil {
			return nil, err
		}
		defer func() { _ = tx.Rollback() }() // it does nothing after the commit

		if _, err := tx.ExecContext(ctx, t.settings("READ ONLY")); err != nil {
			return nil, err
		}
		values, err := collect(ctx, tx.QueryContext, text, s.args, fields)
		if err != nil {
			return nil, err
		}
		return values, tx.Commit() // monitors count a rollback as a failure
	})
}

// queryOne is query for a statement that returns exactly one row.
func queryOne[T any](ctx context.Context, t *table, s statement, fields func(*T) []any) (value T, err error) {
	values, err := query(ctx, t, s, fields)
	if err != nil {
		return value, err
	}
	return values[0], nil
}

// column is the argument fields of a query with one column.
func column[T any](value *T) []any { return []any{value} }

func collect[T any](ctx context.Context, run func(context.Context, string, ...any) (*sql.Rows, error), text string, args []any, fields func(*T) []any) (values []T, err error) {
	rows, err := run(ctx, text, args...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }() // Err has what matters

	for rows.Next() {
		var value T
		if err := rows.Scan(fields(&value)...); err != nil {
			return nil, err
		}
		values = append(values, value)
	}
	return values, rows.Err()
}

// exec runs a statement, and reports whether that has changed a row.
//
// A statement that changes the state of rows has {renumber} after its assignments. On PostgreSQL a number is unique
// only within a state, and repeats after the sequence has restarted. If the new state has the number already, the
// rows get new numbers.
func (t *table) exec(ctx context.Context, s statement) (changed bool, err error) {
	if t.dialect == SQLite {
		return hasChanged(t.db.ExecContext(ctx, t.expand(s.text), s.args...))
	}

	changed, err = t.send(ctx, s)
	s.text = strings.Replace(s.text, "{renumber}", ", number = DEFAULT", 1)
	for i := 0; hasCode(err, uniqueViolation) && i < maxRenumberings; i++ {
		changed, err = t.send(ctx, s)
	}
	return changed, err
}

// send sends the settings and a statement to PostgreSQL in one message, which is one transaction. With a separate
// COMMIT, a forwarder that paused would keep rows locked. Such a message cannot have parameters.
func (t *table) send(ctx context.Context, s statement) (changed bool, err error) {
	text := t.settings("READ WRITE") + t.expandWith(s.text, func(i int) string { return literal(s.args[i]) })
	return call(ctx, t, func(ctx context.Context) (bool, error) { return hasChanged(t.db.ExecContext(ctx, text)) })
}

// literal returns a value as a constant of PostgreSQL that means the same under all settings.
func literal(value any) string {
	switch v := value.(type) {
	case int64:
		return fmt.Sprintf("(%d)", v)
	case []byte:
		return `decode('` + hex.EncodeToString(v) + `', 'hex')`
	}

	text := []byte(`E'`)
	for _, b := range []byte(value.(string)) {
		if 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' || strings.IndexByte(" ,.-_[]", b) >= 0 {
			text = append(text, b)
		} else {
			text = fmt.Appendf(text, `\x%02x`, b)
		}
	}
	return string(text) + `'`
}

func hasChanged(result sql.Result, err error) (bool, error) {
	if err != nil {
		return false, err
	}
	n, err := result.RowsAffected()
	return n > 0, err
}

// execGuarded runs guard and, if that changes a row, then: both or neither. It reports whether then has changed a
// row. then must end with a WHERE clause.
func (t *table) execGuarded(ctx context.Context, guard, then statement) (changed bool, err error) {
	if t.dialect == PostgreSQL {
		text := `WITH guard AS (` + guard.text + ` RETURNING 1) ` + then.text + ` AND EXISTS (SELECT 1 FROM guard)`
		return t.exec(ctx, statement{text, slices.Concat(guard.args, then.args)})
	}

	tx, err := t.db.BeginTx(ctx, nil)
	if err != nil {
		return false, err
	}
	defer func() { _ = tx.Rollback() }() // it does nothing after the commit

	if changed, err = hasChanged(tx.ExecContext(ctx, t.expand(guard.text), guard.args...)); !changed {
		return false, err
	}
	if changed, err = hasChanged(tx.ExecContext(ctx, t.expand(then.text), then.args...)); err != nil {
		return false, err
	}
	return changed, tx.Commit()
}

// hasCode reports whether err is an error of PostgreSQL with a code.
func hasCode(err error, code string) bool {
	var coded interface{ SQLState() string }
	if errors.As(err, &coded) {
		return coded.SQLState() == code
	}
	return err != nil && strings.Contains(err.Error(), "SQLSTATE="+code) // bun's driver lacks the method
}

// withGrants adds the privileges that an outbox needs to an error that says that one is missing.
func (t *table) withGrants(err error) error {
	if !hasCode(err, insufficientPrivilege) {
		return err
	}
	return fmt.Errorf("%w; the role needs USAGE on the schema, GRANT SELECT, INSERT, UPDATE, DELETE ON %s, and GRANT SELECT, INSERT, UPDATE ON %s"+
		" (with NoForward: SELECT on both, and INSERT on the first)", err, t.name, t.ownerName)
}
