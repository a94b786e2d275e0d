package drivers

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/outbox"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
	_ "modernc.org/sqlite"
)

// The ways to reach a database. All but nativePgx are the names of drivers of database/sql.
const (
	sqlite    = "sqlite"
	pgxSQL    = "pgx"
	pq        = "postgres"
	nativePgx = "pgxpool"
)

// eachDriver runs body with a new, empty database for each way to reach one.
func eachDriver(t *testing.T, body func(t *testing.T, d *database)) {
	t.Parallel()
	server, drivers := os.Getenv("TEST_POSTGRES"), []string{sqlite}
	if server != "" {
		drivers = []string{pgxSQL, nativePgx, pq}
	} else {
		t.Run("postgres", func(t *testing.T) { t.Skip("it needs PostgreSQL; run it with: make check STEPS=postgres") })
	}

	for _, name := range drivers {
		t.Run(name, func(t *testing.T) {
			address := "file:" + filepath.Join(t.TempDir(), "shop.db") + "?_pragma=busy_timeout(60000)&_pragma=journal_mode(WAL)"
			schema := randomName()
			if name != sqlite {
				address = server + "&search_path=" + schema
			}

			d, err := connect(name, address)
			check(t, err)
			t.Cleanup(d.close)
			if name != sqlite {
				d.exec(t, "CREATE SCHEMA "+schema)
				t.Cleanup(func() { // the outboxes of other tests would report the rows that are left
					_, _ = d.db.Exec("SET LOCAL lock_timeout = '5s'; DROP SCHEMA " + schema + " CASCADE") // a failed test may keep a lock
				})
			}
			body(t, d)
		})
	}
}

type database struct {
	driver, address string
	db              *sql.DB
	pool            *pgxpool.Pool // only for nativePgx
}

func connect(name, address string) (d *database, err error) {
	d = &database{driver: name, address: address}
	if name != nativePgx {
		d.db, err = sql.Open(name, address)
	} else if d.pool, err = pgxpool.New(context.Background(), address); err == nil {
		d.db = stdlib.OpenDBFromPool(d.pool)
	}
	return d, err
}

func (d *database) close() {
	d.db.Close()
	if d.pool != nil {
		d.pool.Close()
	}
}

func (d *database) exec(t *testing.T, statement string) {
	t.Helper()
	_, err := d.db.ExecContext(t.Context(), statement)
	check(t, err)
}

// A transaction is one of database/sql or of pgx.
type transaction struct {
	distgear.Tx
	exec             func(statement string) error
	commit, rollback func() error
}

func (d *database) begin(ctx context.Context, box *outbox.Outbox) (*transaction, error) {
	if d.pool == nil {
		tx, err := d.db.BeginTx(ctx, nil)
		exec := func(statement string) error { return errorOf(tx.ExecContext(ctx, statement)) }
		return &transaction{box.Tx(tx), exec, tx.Commit, tx.Rollback}, err
	}

	tx, err := d.pool.Begin(ctx)
	exec := func(statement string) error { return errorOf(tx.Exec(ctx, statement)) }
	return &transaction{outbox.Pgx(box, tx), exec, func() error { return tx.Commit(ctx) }, func() error { return tx.Rollback(ctx) }}, err
}

// commit calls f in a transaction, and commits that.
func (d *database) commit(t *testing.T, box *outbox.Outbox, f func(tx *transaction) error) {
	t.Helper()
	tx, err := d.begin(t.Context(), box)
	check(t, err)
	defer tx.rollback() //nolint:errcheck // it does nothing after the commit
	check(t, f(tx))
	check(t, tx.commit())
}

// A moment is a point in the round of a forwarder.
type moment string

const (
	beforeRead   moment = "before-read"
	afterRead    moment = "after-read" // of at least one waiting row
	beforeDelete moment = "before-delete"
)

// watched returns further connections to the database, which call at whenever a forwarder passes a moment. Its
// error fails the statement.
func (d *database) watched(at func(moment) error) *sql.DB {
	return sql.OpenDB(&watcher{d.db.Driver(), d.address, at})
}

type watcher struct {
	driver  driver.Driver
	address string
	at      func(moment) error
}

func (w *watcher) Driver() driver.Driver { return w.driver }

func (w *watcher) Connect(context.Context) (driver.Conn, error) {
	c, err := w.driver.Open(w.address)
	return &watchedConn{c, w.at}, err
}

type watchedConn struct {
	driver.Conn
	at func(moment) error
}

func (c *watchedConn) ExecContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	if strings.Contains(query, "batch = batch + 1") {
		if err := c.at(beforeDelete); err != nil {
			return nil, err
		}
	}
	return c.Conn.(driver.ExecerContext).ExecContext(ctx, query, args)
}

func (c *watchedConn) QueryContext(ctx context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	if !strings.Contains(query, "LIMIT 500") || !strings.Contains(query, "'waiting'") {
		return c.Conn.(driver.QueryerContext).QueryContext(ctx, query, args)
	}

	if err := c.at(beforeRead); err != nil {
		return nil, err
	}
	rows, err := c.Conn.(driver.QueryerContext).QueryContext(ctx, query, args)
	return &watchedRows{Rows: rows, at: c.at}, err
}

type watchedRows struct {
	driver.Rows
	at      func(moment) error
	hasWork bool
}

func (r *watchedRows) Next(values []driver.Value) error {
	err := r.Rows.Next(values)
	if work, _ := values[len(values)-1].([]byte); err == nil && len(work) > 0 {
		r.hasWork = true
	}
	return err
}

func (r *watchedRows) Close() error {
	if err := r.Rows.Close(); err != nil || !r.hasWork {
		return err
	}
	return r.at(afterRead)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func errorOf(_ any, err error) error { return err }
