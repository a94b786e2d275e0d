// Package outbox raises events and submits tasks in the transactions of an SQL database: PostgreSQL or SQLite. If the
// transaction commits, the work is submitted once. If it does not, the work never happens.
//
//	box, err := outbox.Open(ctx, n, db) // creates its tables, and forwards until the node leaves
//
//	tx, err := db.BeginTx(ctx, nil)
//	_, err = tx.ExecContext(ctx, "INSERT INTO orders …")
//	id, err := Order.RaiseIn(ctx, box.Tx(tx), order) // with pgx: outbox.Pgx(box, tx)
//	err = tx.Commit()
//
// The work is a row in a table of the same database. A forwarder hands committed rows to the ledger, and deletes
// them. Every Outbox has a forwarder, and any number may serve one table. The package imports no driver.
//
// # Guarantees
//
// The ledger accepts each committed row once, whichever process dies or pauses, and for however long. That
// does not depend on Retain. Rows for one event or action are accepted in the order in which they were written,
// if each had committed before the next was written.
//
// A ledger that is only in memory, that of a process that is alone or of a hub without a directory, can lose what
// it has accepted. There a row stays until its work has ended, and the next ledger restarts that work.
//
// # Failures
//
// Writing a row needs no hub. Rows wait while the hub or the database is unavailable, or the executor is full. A row that
// the ledger refuses permanently stays in the table, is logged, and delays no other row: see [Outbox.Refused].
//
// After a restore of the hub or of the database, rows wait for an operator: see [Outbox.TakeOver].
//
// On PostgreSQL the forwarder sets its own isolation level and timeouts, and abandons a silent connection after 3 s.
//
// # Files
//
//	outbox.go   Config, Open, and the life of an Outbox
//	tx.go       the transactions of database/sql and pgx
//	status.go   what operators see and repair
//	open.go     finding and creating the tables
//	table.go    the statements on the tables
//	session.go  how a statement runs, whatever the settings of the program's session
//	marks.go    the transactions of the ledger
//	forward.go  the forwarder, and why it forwards each row once
//	floor.go    the number from which the forwarder reads
//	batch.go    one batch of rows, and those that the ledger does not take
//	removal.go  the removal of forwarded rows, concurrently with the next batch
//	owner.go    which ledger a table belongs to, and ledgers in memory
//	trouble.go  what doctor learns of a table
//	unserved.go rows that wait in another schema
package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/txwork"
)

// Config configures an outbox. The zero value is ready to use.
type Config struct {
	// Table is the name of the table: lower-case letters, digits and '_', at most 50. In PostgreSQL a schema and a
	// dot may precede it. A second table has the name with "_owner". Empty means "distgear_outbox".
	//
	// Without a schema, Open finds the table through the search_path of its connection. All transactions then write
	// to that table, whatever their own search_path.
	Table string

	// Poll is the longest pause between two looks at the table. After a row was written through this Outbox or
	// was forwarded, the forwarder looks much more often. Zero means 500 ms.
	Poll time.Duration

	// NoForward makes this Outbox only write rows, which an Outbox in another process must forward.
	NoForward bool
}

const (
	defaultTable = "distgear_outbox"
	defaultPoll  = 500 * time.Millisecond
)

// Names cannot be parameters of a statement, so only those that need no quotes are allowed.
var tableName = regexp.MustCompile(`^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,49}$`)

// A Dialect is a kind of database.
type Dialect string

// The dialects.
const (
	PostgreSQL Dialect = "PostgreSQL"
	SQLite     Dialect = "SQLite"
)

// An Outbox is the table of one database, as one node uses it. It is safe for concurrent use.
type Outbox struct {
	node      *nodeapi.Node
	table     *table
	forwarder *forwarder // nil with Config.NoForward

	closing  sync.Once
	closeErr error
}

// Open is [Config.Open] with the zero Config.
func Open(ctx context.Context, n *distgear.Node, db *sql.DB) (*Outbox, error) {
	return Config{}.Open(ctx, n, db)
}

// Open returns the outbox of a database, and creates its tables if they are missing. It needs the database, but no
// hub. ctx bounds only Open: the outbox forwards until the node leaves or [Outbox.Close] is called, and db must stay
// open until then. For a pool of pgx, pass stdlib.OpenDBFromPool(pool).
//
// The forwarder holds a connection only for a statement, and is fastest with two. Transactions need not come from
// db: if they often wait for connections, give the outbox a pool of its own, so that the forwarder does not.
//
// Open returns [distgear.ErrInvalid] if the table belongs to another cluster, if row-level security may hide rows
// from the forwarder, and if SQLite does not sync its commits. It does so too for an SQLite database with several
// connections that is in memory or has no busy_timeout, whose transactions the forwarder would make fail.
func (c Config) Open(ctx context.Context, n *distgear.Node, db *sql.DB) (*Outbox, error) {
	faults := c.faults()
	if n == nil {
		faults = append(faults, errors.New("the node is nil"))
	}
	if db == nil {
		faults = append(faults, errors.New("the database is nil"))
	}
	if len(faults) > 0 {
		return nil, fmt.Errorf("%w: outbox: %w", distgear.ErrInvalid, errors.Join(faults...))
	}

	node, name := nodeapi.Of(n), cmp.Or(c.Table, defaultTable)
	t, err := openTable(ctx, db, name, txwork.HostOf(node).Cluster)
	if err != nil {
		return nil, fmt.Errorf("opening outbox %s: %w", name, err)
	}

	o := &Outbox{node: node, table: t}
	if c.NoForward {
		return o, nil
	}

	if err := t.checkRowPolicies(ctx); err != nil {
		return nil, fmt.Errorf("opening outbox %s: %w", name, err)
	}

	o.forwarder = startForwarder(node, t, cmp.Or(c.Poll, defaultPoll))
	node.OnLeave(nodeapi.StopTasks, func(ctx context.Context) (unfinished int) {
		if closed, err := o.close(ctx); closed && err != nil {
			node.Logger.Warn("an outbox has rows left for its next forwarder", "table", name, "err", err)
		}
		return 0
	})
	if node.IsLeaving() { // Leave may be past StopTasks, and then never calls the function above
		o.closing.Do(o.forwarder.abort)
		return nil, distgear.ErrLeft
	}
	return o, nil
}

func (c Config) faults() (faults []error) {
	if c.Table != "" && !tableName.MatchString(c.Table) {
		faults = append(faults, fmt.Errorf("its Table is %.120q: want at most 50 lower-case letters, digits and '_', after a schema and a dot if any", c.Table))
	}
	if c.Poll < 0 {
		faults = append(faults, fmt.Errorf("its Poll is negative: %v", c.Poll))
	}
	return faults
}

// Schema returns the statements that create the tables, for a program whose migrations create all tables.
func (c Config) Schema(d Dialect) (string, error) {
	faults := c.faults()
	if d != PostgreSQL && d != SQLite {
		faults = append(faults, fmt.Errorf("the dialect is %.50q: want PostgreSQL or SQLite", d))
	}
	if len(faults) > 0 {
		return "", fmt.Errorf("%w: outbox: %w", distgear.ErrInvalid, errors.Join(faults...))
	}

	t := newTable(nil, d, cmp.Or(c.Table, defaultTable), "")
	statements := t.schema()
	return t.expand(statements[0] + ";\n\n" + statements[1] + ";\n"), nil
}

// Close forwards the rows that wait, until ctx ends, and stops the forwarder. After an error, rows are left for
// the next forwarder; none is lost. Rows can still be written afterwards.
//
// [distgear.Node.Leave] closes the outbox, after the node's running work has ended. A process that is alone should
// leave that to it: work that ends after Close keeps its row, and runs again in the next process.
func (o *Outbox) Close(ctx context.Context) error {
	_, err := o.close(ctx)
	return err
}

// close also reports whether this call was the first.
func (o *Outbox) close(ctx context.Context) (first bool, err error) {
	o.closing.Do(func() {
		if first = true; o.forwarder != nil {
			o.closeErr = o.forwarder.finish(ctx)
		}
	})
	return first, o.closeErr
}
