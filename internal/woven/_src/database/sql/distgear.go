package sql

// In a woven program every DB works at home, with its connections, statements and transactions: see member/clients.go.
// This file has the methods that take a context. The toolchain forwards the others as they are.

import (
	"bytes"
	"context"
	"database/sql/driver"
	"internal/athome"
	"internal/distgear/member"
	"runtime"
	"strings"
)

const dgCallName = "use of a database"

// dgPlace returns the process that has the connections, or 0 for this one.
func dgPlace() uint32 { return member.HomeIfElsewhere() }

func dgCall(_ uint32, f func()) { athome.Call(dgCallName, f) }

// Open opens a database at home.
func Open(driverName, dataSourceName string) (db *DB, err error) {
	// Home would look for the file on its own machine, and perhaps create an empty one.
	if runtime.DGInMember() && dgNamesLocalFile(dataSourceName) {
		member.RequireHome("a database in a local folder")
	}

	athome.Call(dgCallName, func() { db, err = OpenNative(driverName, dataSourceName) })
	return db, err
}

// dgNamesLocalFile reports whether a data source looks like the path of a file in a local folder. Those of servers have a
// scheme, a user or pairs of keys and values.
func dgNamesLocalFile(source string) bool {
	path, _, _ := strings.Cut(source, "?")
	path, isFile := strings.CutPrefix(path, "file:")
	if !member.HasLocalFolders || path == "" || path == ":memory:" || !isFile && strings.ContainsAny(path, ":@=") {
		return false
	}

	name, _ := member.Locate("", path)
	return member.IsInLocalFolder(name)
}

// OpenDB opens a database at home.
func OpenDB(c driver.Connector) (db *DB) {
	athome.Call(dgCallName, func() { db = OpenDBNative(c) })
	return db
}

// dgRun runs an operation at home, with a context that is private there. The operation must stop the relay.
func dgRun[R any](ctx context.Context, operation func(context.Context, *context.DGRelay) (R, error)) (R, error) {
	if member.IsHome() {
		member.CountUseOfClient(ctx.Done() != nil)
	}
	if !runtime.DGInMember() && !(member.IsHome() && context.DGIsShared(ctx)) {
		return operation(ctx, nil)
	}

	var result R
	var err error
	sent := context.DGSend(ctx)
	athome.Call(dgCallName, func() { result, err = operation(sent.Relay()) })
	return result, err
}

// dgRunBriefly is dgRun for an operation whose result does not depend on the context any longer.
func dgRunBriefly[R any](ctx context.Context, operation func(context.Context) (R, error)) (R, error) {
	return dgRun(ctx, func(ctx context.Context, relay *context.DGRelay) (R, error) {
		defer relay.Stop()
		return operation(ctx)
	})
}

// dgArguments copies a member's arguments, so that its buffers stay private. Valuers become shared and run at home, since
// a driver may know their types.
func dgArguments(args []any) []any {
	if !runtime.DGInMember() {
		return args
	}

	copied := make([]any, len(args))
	for i, arg := range args {
		if buffer, isBytes := arg.([]byte); isBytes {
			arg = bytes.Clone(buffer)
		}
		copied[i] = arg
	}
	return copied
}

func dgPing(ctx context.Context, ping func(context.Context) error) error {
	_, err := dgRunBriefly(ctx, func(ctx context.Context) (bool, error) { return true, ping(ctx) })
	return err
}

func dgExec(ctx context.Context, args []any, exec func(context.Context, ...any) (Result, error)) (Result, error) {
	forMember, sent := runtime.DGInMember(), dgArguments(args)
	return dgRunBriefly(ctx, func(ctx context.Context) (Result, error) {
		result, err := exec(ctx, sent...)
		if !forMember || err != nil {
			return result, err
		}

		// Most drivers return a mere number. To ask any other result beforehand could run a further statement.
		if native, isNative := result.(driverResult); isNative {
			if count, isCount := native.resi.(driver.RowsAffected); isCount {
				return count, nil
			}
		}
		return &dgResult{result}, nil
	})
}

// A dgResult is a shared object whose field only home has.
type dgResult struct{ result Result }

func (r *dgResult) LastInsertId() (id int64, err error) {
	athome.Call(dgCallName, func() { id, err = r.result.LastInsertId() })
	return id, err
}

func (r *dgResult) RowsAffected() (n int64, err error) {
	athome.Call(dgCallName, func() { n, err = r.result.RowsAffected() })
	return n, err
}

func dgQuery(ctx context.Context, args []any, query func(context.Context, ...any) (*Rows, error)) (*Rows, error) {
	sent := dgArguments(args)
	start := func(ctx context.Context, relay *context.DGRelay) (*Rows, error) {
		rows, err := query(ctx, sent...)
		if err != nil {
			relay.Stop()
			return nil, err
		}
		rows.dgStopAtClose(relay)
		return rows, nil
	}
	if !runtime.DGInMember() {
		return dgRun(ctx, start)
	}

	first, err := dgRun(ctx, func(ctx context.Context, relay *context.DGRelay) (dgFirstRows, error) {
		rows, err := start(ctx, relay)
		if err != nil {
			return dgFirstRows{}, err
		}
		return dgReadFirstRows(rows), nil
	})
	if err != nil {
		return nil, err
	}
	return &Rows{dgSharedCursor: &dgCursor{ctx: ctx, source: first.source, heading: first.heading, batch: first.batch}}, nil
}

func (rs *Rows) dgStopAtClose(relay *context.DGRelay) {
	if relay == nil {
		return
	}

	rs.closemu.Lock()
	defer rs.closemu.Unlock()
	if rs.closed {
		relay.Stop()
		return
	}

	release := rs.releaseConn
	rs.releaseConn = func(err error) {
		relay.Stop()
		release(err)
	}
}

// dgBegin lets the transaction keep its relay. A Commit that follows the end of the context must fail, so it cannot wait
// for the relay's goroutine.
func dgBegin(ctx context.Context, opts *TxOptions, begin func(context.Context, *TxOptions) (*Tx, error)) (*Tx, error) {
	return dgRun(ctx, func(ctx context.Context, relay *context.DGRelay) (*Tx, error) {
		tx, err := begin(ctx, opts)
		if err != nil {
			relay.Stop()
		} else if relay != nil {
			tx.dgRelay = relay
			context.AfterFunc(tx.ctx, relay.Stop)
		}
		return tx, err
	})
}

func (db *DB) PingContext(ctx context.Context) error { return dgPing(ctx, db.PingContextNative) }

func (db *DB) Conn(ctx context.Context) (*Conn, error) { return dgRunBriefly(ctx, db.ConnNative) }

func (db *DB) BeginTx(ctx context.Context, opts *TxOptions) (*Tx, error) {
	return dgBegin(ctx, opts, db.BeginTxNative)
}

func (db *DB) PrepareContext(ctx context.Context, query string) (*Stmt, error) {
	return dgRunBriefly(ctx, func(ctx context.Context) (*Stmt, error) { return db.PrepareContextNative(ctx, query) })
}

func (db *DB) ExecContext(ctx context.Context, query string, args ...any) (Result, error) {
	return dgExec(ctx, args, func(ctx context.Context, args ...any) (Result, error) {
		return db.ExecContextNative(ctx, query, args...)
	})
}

func (db *DB) QueryContext(ctx context.Context, query string, args ...any) (*Rows, error) {
	return dgQuery(ctx, args, func(ctx context.Context, args ...any) (*Rows, error) {
		return db.QueryContextNative(ctx, query, args...)
	})
}

func (c *Conn) PingContext(ctx context.Context) error { return dgPing(ctx, c.PingContextNative) }

func (c *Conn) BeginTx(ctx context.Context, opts *TxOptions) (*Tx, error) {
	return dgBegin(ctx, opts, c.BeginTxNative)
}

func (c *Conn) PrepareContext(ctx context.Context, query string) (*Stmt, error) {
	return dgRunBriefly(ctx, func(ctx context.Context) (*Stmt, error) { return c.PrepareContextNative(ctx, query) })
}

func (c *Conn) ExecContext(ctx context.Context, query string, args ...any) (Result, error) {
	return dgExec(ctx, args, func(ctx context.Context, args ...any) (Result, error) {
		return c.ExecContextNative(ctx, query, args...)
	})
}

func (c *Conn) QueryContext(ctx context.Context, query string, args ...any) (*Rows, error) {
	return dgQuery(ctx, args, func(ctx context.Context, args ...any) (*Rows, error) {
		return c.QueryContextNative(ctx, query, args...)
	})
}

func (tx *Tx) PrepareContext(ctx context.Context, query string) (*Stmt, error) {
	return dgRunBriefly(ctx, func(ctx context.Context) (*Stmt, error) { return tx.PrepareContextNative(ctx, query) })
}

func (tx *Tx) StmtContext(ctx context.Context, stmt *Stmt) *Stmt {
	bound, _ := dgRunBriefly(ctx, func(ctx context.Context) (*Stmt, error) { return tx.StmtContextNative(ctx, stmt), nil })
	return bound
}

func (tx *Tx) ExecContext(ctx context.Context, query string, args ...any) (Result, error) {
	return dgExec(ctx, args, func(ctx context.Context, args ...any) (Result, error) {
		return tx.ExecContextNative(ctx, query, args...)
	})
}

func (tx *Tx) QueryContext(ctx context.Context, query string, args ...any) (*Rows, error) {
	return dgQuery(ctx, args, func(ctx context.Context, args ...any) (*Rows, error) {
		return tx.QueryContextNative(ctx, query, args...)
	})
}

func (s *Stmt) ExecContext(ctx context.Context, args ...any) (Result, error) {
	return dgExec(ctx, args, s.ExecContextNative)
}

func (s *Stmt) QueryContext(ctx context.Context, args ...any) (*Rows, error) {
	return dgQuery(ctx, args, s.QueryContextNative)
}
