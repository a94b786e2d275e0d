package sql

// In a woven program a DB works in one process, with its connections, statements and transactions: see member/clients.go.
// That is home, as the comments here assume, but for the databases of distgear_local.go.
//
// This file has the methods that take a context. The toolchain forwards the others as they are.

import (
	"bytes"
	"context"
	"database/sql/driver"
	"internal/athome"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"unsafe"
)

const dgCallName = "use of a database"

// dgPlace precedes each use of a database's object. It returns the process that has the connections, or 0 for this one.
func dgPlace[T any](object *T) uint32 { return member.PlaceOfDatabase(unsafe.Pointer(object)) }

func dgCall(place uint32, f func()) { athome.CallIn(place, dgCallName, f) }

func Open(driverName, dataSourceName string) (db *DB, err error) {
	dgOpen(dataSourceName, func() { db, err = OpenNative(driverName, dataSourceName) })
	return db, err
}

func OpenDB(c driver.Connector) (db *DB) {
	dgOpen(c, func() { db = OpenDBNative(c) })
	return db
}

// dgRun runs an operation in a place. At home it gets a context that is private there, and must stop the relay.
func dgRun[R any](ctx context.Context, place uint32, operation func(context.Context, *context.DGRelay) (R, error)) (R, error) {
	if member.IsHome() {
		member.CountUseOfClient(ctx.Done() != nil)
	}
	if place == 0 && !(member.IsHome() && context.DGIsShared(ctx)) {
		return operation(ctx, nil)
	}

	var result R
	var err error
	if place > protocol.Home {
		dgCall(place, func() { result, err = operation(ctx, nil) })
	} else {
		sent := context.DGSend(ctx)
		dgCall(protocol.Home, func() { result, err = operation(sent.Relay()) })
	}
	return result, err
}

// dgRunBriefly is dgRun for an operation whose result does not depend on the context any longer.
func dgRunBriefly[R any](ctx context.Context, place uint32, operation func(context.Context) (R, error)) (R, error) {
	return dgRun(ctx, place, func(ctx context.Context, relay *context.DGRelay) (R, error) {
		defer relay.Stop()
		return operation(ctx)
	})
}

// dgArguments copies a member's arguments, so that its buffers stay private. Valuers become shared and run at home, since
// a driver may know their types.
func dgArguments(place uint32, args []any) []any {
	if place == 0 {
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

func dgPing(ctx context.Context, place uint32, ping func(context.Context) error) error {
	_, err := dgRunBriefly(ctx, place, func(ctx context.Context) (bool, error) { return true, ping(ctx) })
	return err
}

func dgExec(ctx context.Context, place uint32, args []any, exec func(context.Context, ...any) (Result, error)) (Result, error) {
	forMember, sent := place != 0, dgArguments(place, args)
	return dgRunBriefly(ctx, place, func(ctx context.Context) (Result, error) {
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
	dgCall(dgPlace(r), func() { id, err = r.result.LastInsertId() })
	return id, err
}

func (r *dgResult) RowsAffected() (n int64, err error) {
	dgCall(dgPlace(r), func() { n, err = r.result.RowsAffected() })
	return n, err
}

// A dgForOneRow is the context that QueryRowContext passes to QueryContext.
type dgForOneRow struct{ context.Context }

// dgQuery runs a query of owner, which is a DB, Conn, Tx or Stmt.
func dgQuery[T any](ctx context.Context, owner *T, args []any, query func(context.Context, ...any) (*Rows, error)) (*Rows, error) {
	marked, wantsOneRow := ctx.(dgForOneRow)
	if wantsOneRow {
		ctx = marked.Context
	}

	place := dgPlace(owner)
	sent := dgArguments(place, args)
	start := func(ctx context.Context, relay *context.DGRelay) (*Rows, error) {
		rows, err := query(ctx, sent...)
		if err != nil {
			relay.Stop()
			return nil, err
		}
		rows.dgStopAtClose(relay)
		return rows, nil
	}
	if place == 0 {
		return dgRun(ctx, place, start)
	}

	first, err := dgRun(ctx, place, func(ctx context.Context, relay *context.DGRelay) (dgFirstRows, error) {
		rows, err := start(ctx, relay)
		if err != nil {
			return dgFirstRows{}, err
		}
		first := dgReadFirstRows(rows, wantsOneRow)
		first.txContext = dgContextOfTx(owner)
		return first, nil
	})
	if err != nil {
		return nil, err
	}
	return &Rows{dgSharedCursor: &dgCursor{ctx: ctx, txContext: first.txContext, source: first.source, heading: first.heading, batch: first.batch}}, nil
}

// dgContextOfTx runs at home. It returns the shared context with which the owner's transaction has begun, or nil.
func dgContextOfTx(owner any) context.Context {
	if stmt, isStmt := owner.(*Stmt); isStmt {
		owner = stmt.cg
	}
	if tx, isTx := owner.(*Tx); isTx && tx.dgRelay != nil {
		return tx.dgRelay.Source()
	}
	return nil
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
func dgBegin(ctx context.Context, place uint32, opts *TxOptions, begin func(context.Context, *TxOptions) (*Tx, error)) (*Tx, error) {
	return dgRun(ctx, place, func(ctx context.Context, relay *context.DGRelay) (*Tx, error) {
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

func (db *DB) PingContext(ctx context.Context) error {
	return dgPing(ctx, dgPlace(db), db.PingContextNative)
}

func (db *DB) Conn(ctx context.Context) (*Conn, error) {
	return dgRunBriefly(ctx, dgPlace(db), db.ConnNative)
}

func (db *DB) BeginTx(ctx context.Context, opts *TxOptions) (*Tx, error) {
	return dgBegin(ctx, dgPlace(db), opts, db.BeginTxNative)
}

func (db *DB) PrepareContext(ctx context.Context, query string) (*Stmt, error) {
	return dgRunBriefly(ctx, dgPlace(db), func(ctx context.Context) (*Stmt, error) { return db.PrepareContextNative(ctx, query) })
}

func (db *DB) ExecContext(ctx context.Context, query string, args ...any) (Result, error) {
	return dgExec(ctx, dgPlace(db), args, func(ctx context.Context, args ...any) (Result, error) {
		return db.ExecContextNative(ctx, query, args...)
	})
}

func (db *DB) QueryContext(ctx context.Context, query string, args ...any) (*Rows, error) {
	return dgQuery(ctx, db, args, func(ctx context.Context, args ...any) (*Rows, error) {
		return db.QueryContextNative(ctx, query, args...)
	})
}

func (c *Conn) PingContext(ctx context.Context) error {
	return dgPing(ctx, dgPlace(c), c.PingContextNative)
}

func (c *Conn) BeginTx(ctx context.Context, opts *TxOptions) (*Tx, error) {
	return dgBegin(ctx, dgPlace(c), opts, c.BeginTxNative)
}

func (c *Conn) PrepareContext(ctx context.Context, query string) (*Stmt, error) {
	return dgRunBriefly(ctx, dgPlace(c), func(ctx context.Context) (*Stmt, error) { return c.PrepareContextNative(ctx, query) })
}

func (c *Conn) ExecContext(ctx context.Context, query string, args ...any) (Result, error) {
	return dgExec(ctx, dgPlace(c), args, func(ctx context.Context, args ...any) (Result, error) {
		return c.ExecContextNative(ctx, query, args...)
	})
}

func (c *Conn) QueryContext(ctx context.Context, query string, args ...any) (*Rows, error) {
	return dgQuery(ctx, c, args, func(ctx context.Context, args ...any) (*Rows, error) {
		return c.QueryContextNative(ctx, query, args...)
	})
}

func (tx *Tx) PrepareContext(ctx context.Context, query string) (*Stmt, error) {
	return dgRunBriefly(ctx, dgPlace(tx), func(ctx context.Context) (*Stmt, error) { return tx.PrepareContextNative(ctx, query) })
}

func (tx *Tx) StmtContext(ctx context.Context, stmt *Stmt) *Stmt {
	bound, _ := dgRunBriefly(ctx, dgPlace(tx), func(ctx context.Context) (*Stmt, error) { return tx.StmtContextNative(ctx, stmt), nil })
	return bound
}

func (tx *Tx) ExecContext(ctx context.Context, query string, args ...any) (Result, error) {
	return dgExec(ctx, dgPlace(tx), args, func(ctx context.Context, args ...any) (Result, error) {
		return tx.ExecContextNative(ctx, query, args...)
	})
}

func (tx *Tx) QueryContext(ctx context.Context, query string, args ...any) (*Rows, error) {
	return dgQuery(ctx, tx, args, func(ctx context.Context, args ...any) (*Rows, error) {
		return tx.QueryContextNative(ctx, query, args...)
	})
}

func (s *Stmt) ExecContext(ctx context.Context, args ...any) (Result, error) {
	return dgExec(ctx, dgPlace(s), args, s.ExecContextNative)
}

func (s *Stmt) QueryContext(ctx context.Context, args ...any) (*Rows, error) {
	return dgQuery(ctx, s, args, s.QueryContextNative)
}
