package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
)

// A batch has at most maxBatchRows rows, and takes no further row once it has maxBatchBytes.
const (
	maxBatchRows  = 500
	maxBatchBytes = 256 << 10
)

// rowLevel is the feature level that the rows of this release need. A forwarder leaves rows of a higher level to
// a newer one.
const rowLevel = proto.LevelWorkflows

// table has the SQL of an outbox. Its statements are written for both dialects, with ? for parameters and with
// words in braces, which expand replaces. It is safe for concurrent use.
type table struct {
	db      *sql.DB
	dialect Dialect
	name    string
	cluster string
	words   *strings.Replacer
	insert  string // expanded
}

// A statement is not expanded yet.
type statement struct {
	text string
	args []any
}

// owner is the only row of the second table. It says which ledger the rows go to.
type owner struct {
	key     string // of the marks in that ledger; empty: no ledger has the table
	cluster string
	batch   int64 // the last batch whose rows were removed
	lease   int64 // ms since 1970 until which a ledger in memory has the table; 0: the ledger is on disk
	now     int64 // the database's clock when the row was read
}

// A rowID identifies a row for ever. Its number alone may be used again after a restore, and by SQLite.
type rowID struct{ Number, Nonce int64 }

// row is a row that waits or was accepted.
type row struct {
	rowID
	executor, name, id string
	age                time.Duration
	work               []byte
}

// target returns what rows have in common if they wait for the same reason.
func (r *row) target() string { return r.executor + "/" + r.name }

func newTable(db *sql.DB, d Dialect, name, cluster string) *table {
	words := []string{
		"{now}", `(extract(epoch FROM clock_timestamp()) * 1000)::bigint`,
		"{in list}", `= ANY ((SELECT translate(?::text, '[]', '{}')::bigint[])::bigint[])`,
		"{number}", `BIGINT GENERATED ALWAYS AS IDENTITY`,
		"{bytes}", `BYTEA`,
		"{index}", `PRIMARY KEY`,
		"{storage}", ` WITH (vacuum_truncate = off)`, // a plan that was made for an empty file would scan the whole table
	}
	if d == SQLite {
		words = []string{
			"{now}", `CAST((julianday('now') - 2440587.5) * 86400000 AS INTEGER)`,
			"{in list}", `IN (SELECT value FROM json_each(?))`,
			"{number}", `INTEGER PRIMARY KEY`,
			"{bytes}", `BLOB`,
			"{index}", `UNIQUE`,
			"{storage}", ``,
		}
	}

	t := &table{db: db, dialect: d, name: name, cluster: cluster}
	t.words = strings.NewReplacer(append(words, "{rows}", name, "{owner}", name+"_owner", "{level}", strconv.Itoa(int(rowLevel)))...)
	t.insert = t.expand(`INSERT INTO {rows} (level, written, nonce, executor, name, id, work) VALUES ({level}, {now}, ?, ?, ?, ?, ?)`)
	return t
}

// expand returns a statement in the table's dialect.
func (t *table) expand(text string) string {
	text = t.words.Replace(text)
	if t.dialect == SQLite {
		return text
	}

	parts := strings.Split(text, "?")
	for i := 1; i < len(parts); i++ {
		parts[i] = "$" + strconv.Itoa(i) + parts[i]
	}
	return strings.Join(parts, "")
}

// schema returns the statements that create the two tables.
func (t *table) schema() [2]string {
	return [2]string{t.expand(`CREATE TABLE IF NOT EXISTS {rows} (
	number   {number},
	state    TEXT NOT NULL DEFAULT 'waiting' CHECK (state IN ('accepted', 'refused', 'waiting')),
	level    INTEGER NOT NULL,
	written  BIGINT NOT NULL,
	nonce    BIGINT NOT NULL,
	executor TEXT NOT NULL,
	name     TEXT NOT NULL,
	id       TEXT NOT NULL,
	reason   TEXT NOT NULL DEFAULT '',
	work     {bytes} NOT NULL,
	{index} (state, number)
){storage}`), t.expand(`CREATE TABLE IF NOT EXISTS {owner} (
	only_row   INTEGER PRIMARY KEY CHECK (only_row = 1),
	cluster    TEXT NOT NULL DEFAULT '',
	ledger_key TEXT NOT NULL DEFAULT '',
	batch      BIGINT NOT NULL DEFAULT 0,
	lease      BIGINT NOT NULL DEFAULT 0
)`)}
}

// openTable checks the database, and creates the tables if they are missing.
func openTable(ctx context.Context, db *sql.DB, name, cluster string) (*table, error) {
	d, err := dialectOf(ctx, db)
	if err != nil {
		return nil, err
	}
	t := newTable(db, d, name, cluster)
	if err := t.checkConnections(ctx); err != nil {
		return nil, err
	}

	// The tables are read first, because the program's role may not be allowed to create any. Of processes that
	// create a table at the same moment, PostgreSQL fails all but one.
	const attempts = 3
	o, err := t.probe(ctx)
	for i := 0; err != nil && i < attempts; i++ {
		created := t.create(ctx)
		if o, err = t.probe(ctx); err != nil && created != nil {
			err = fmt.Errorf("creating its tables, whose SQL Config.Schema returns: %w", created)
		}
	}
	if err != nil {
		return nil, err
	}
	return t, t.checkCluster(&o)
}

func dialectOf(ctx context.Context, db *sql.DB) (Dialect, error) {
	if err := db.PingContext(ctx); err != nil {
		return "", err
	}

	var version string
	first := db.QueryRowContext(ctx, `SELECT version()`).Scan(&version)
	if first == nil && strings.HasPrefix(version, "PostgreSQL") {
		return PostgreSQL, nil
	}
	if first == nil {
		return "", fmt.Errorf("%w: the database is neither PostgreSQL nor SQLite, but %.100q", distgear.ErrInvalid, version)
	}

	if err := db.QueryRowContext(ctx, `SELECT sqlite_version()`).Scan(&version); err != nil {
		return "", fmt.Errorf("the database answers neither as PostgreSQL nor as SQLite: %w", errors.Join(first, err))
	}
	return SQLite, nil
}

// checkConnections returns an error if the program's transactions would fail because the forwarder uses a second
// connection.
func (t *table) checkConnections(ctx context.Context) error {
	if t.dialect != SQLite || t.db.Stats().MaxOpenConnections == 1 {
		return nil
	}

	// Each connection to a database without a file gets an empty one of its own. With cache=shared they have the
	// same, but its tables are then locked without regard to the busy_timeout.
	var file string
	if err := t.db.QueryRowContext(ctx, `SELECT file FROM pragma_database_list WHERE name = 'main'`).Scan(&file); err != nil {
		return err
	}
	if file == "" {
		return fmt.Errorf("%w: SQLite's database is in memory, so the forwarder must use the same connection as the program: call SetMaxOpenConns(1), or use a file", distgear.ErrInvalid)
	}

	var timeout int
	if err := t.db.QueryRowContext(ctx, `PRAGMA busy_timeout`).Scan(&timeout); err != nil {
		return err
	}
	if timeout == 0 {
		return fmt.Errorf("%w: SQLite has no busy_timeout, so transactions would fail while the forwarder writes: set one in the database's address, or call SetMaxOpenConns(1)", distgear.ErrInvalid)
	}
	return nil
}

func (t *table) create(ctx context.Context) error {
	for _, text := range t.schema() {
		if _, err := t.db.ExecContext(ctx, text); err != nil {
			return err
		}
	}
	return nil
}

// probe reads the owner, and fails unless both tables exist.
func (t *table) probe(ctx context.Context) (owner, error) {
	o, _, err := t.read(ctx, 0, nil, nil)
	return o, err
}

func (t *table) checkCluster(o *owner) error {
	if o.key == "" || o.cluster == t.cluster {
		return nil
	}
	return fmt.Errorf("%w: the table belongs to cluster %q, not to %q: give each cluster its own Config.Table, or %s", distgear.ErrInvalid, o.cluster, t.cluster, t.handOverAdvice())
}

func (t *table) handOverAdvice() string {
	return "hand it over with DELETE FROM " + t.name + "_owner"
}

// query calls scan for each row of a query.
func (t *table) query(ctx context.Context, s statement, scan func(*sql.Rows) error) error {
	rows, err := t.db.QueryContext(ctx, t.expand(s.text), s.args...)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }() // Err has what matters

	for rows.Next() {
		if err := scan(rows); err != nil {
			return err
		}
	}
	return rows.Err()
}

// exec runs a statement, and reports whether that has changed a row.
func (t *table) exec(ctx context.Context, s statement) (changed bool, err error) {
	return hasChanged(t.db.ExecContext(ctx, t.expand(s.text), s.args...))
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
		// In a transaction of two statements, a forwarder that stood still would keep the owner locked.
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

// read returns the owner and the first waiting rows, as of one moment. It leaves out the rows that are being
// removed, and those of some targets, each of which may be narrowed by a slash and an ID.
//
// It always reads from the beginning. A cursor would skip the rows that commit after others with higher numbers.
//
// No state sorts after 'waiting'. With = instead of >=, PostgreSQL expects few rows, and sorts them all instead of
// following the index; it then visits each deleted row again until the next vacuum.
func (t *table) read(ctx context.Context, limit int, removed []rowID, without []string) (o owner, rows []row, err error) {
	s := among(removed)
	others := ` AND NOT (` + s.text + `)`
	for _, target := range without {
		others, s.args = others+` AND ? NOT IN (executor || '/' || name, executor || '/' || name || '/' || id)`, append(s.args, target)
	}
	s.text = `SELECT coalesce(o.ledger_key, ''), coalesce(o.cluster, ''), coalesce(o.batch, 0), coalesce(o.lease, 0), {now},
			r.number, coalesce(r.nonce, 0), coalesce(r.written, 0), coalesce(r.executor, ''), coalesce(r.name, ''), r.work
		FROM (SELECT 1 AS only_row) AS one
		LEFT JOIN {owner} AS o ON o.only_row = one.only_row
		LEFT JOIN (
			SELECT *, sum(length(work)) OVER (ORDER BY number) - length(work) AS bytes_before FROM (
				SELECT number, nonce, written, executor, name, work FROM {rows}
				WHERE state >= 'waiting' AND level <= {level}` + others + ` ORDER BY state, number LIMIT ` + strconv.Itoa(limit) + `
			) AS oldest
		) AS r ON r.bytes_before < ` + strconv.Itoa(maxBatchBytes) + `
		ORDER BY r.number`

	err = t.query(ctx, s, func(result *sql.Rows) error {
		var r row
		var number sql.NullInt64
		var written int64
		err := result.Scan(&o.key, &o.cluster, &o.batch, &o.lease, &o.now, &number, &r.Nonce, &written, &r.executor, &r.name, &r.work)
		if number.Valid {
			r.Number, r.age = number.Int64, time.Duration(o.now-written)*time.Millisecond
			rows = append(rows, r)
		}
		return err
	})
	return o, rows, err
}

// among returns the condition that a row is one of ids.
func among(ids []rowID) statement {
	numbers, nonces := []byte{'['}, []byte{'['}
	for i, id := range ids {
		if i > 0 {
			numbers, nonces = append(numbers, ','), append(nonces, ',')
		}
		numbers, nonces = strconv.AppendInt(numbers, id.Number, 10), strconv.AppendInt(nonces, id.Nonce, 10)
	}
	return statement{`number {in list} AND nonce {in list}`, []any{string(numbers) + "]", string(nonces) + "]"}}
}

// endWait returns the statement that ends the wait of rows which the ledger has accepted. With keep they stay in
// the table.
func endWait(ids []rowID, keep bool) statement {
	s, change := among(ids), `DELETE FROM {rows}`
	if keep {
		change = `UPDATE {rows} SET state = 'accepted'`
	}
	s.text = change + ` WHERE state IN ('waiting', 'refused') AND ` + s.text
	return s
}

// settle removes the rows of the batch that follows o.batch, and counts that batch. It does nothing and reports
// false if the owner has changed, or the table has none of the rows.
func (t *table) settle(ctx context.Context, o *owner, ids []rowID) (settled bool, err error) {
	marked := among(ids)
	guard := statement{
		`UPDATE {owner} SET batch = batch + 1 WHERE ledger_key = ? AND batch = ?
			AND EXISTS (SELECT 1 FROM {rows} WHERE state IN ('waiting', 'refused') AND ` + marked.text + `)`,
		append([]any{o.key, o.batch}, marked.args...),
	}
	return t.execGuarded(ctx, guard, endWait(ids, o.lease != 0))
}

// giveTo makes a ledger the owner in place of o, unless that has changed or renewed its lease. What the earlier
// ledger had accepted in memory waits again.
func (t *table) giveTo(ctx context.Context, o *owner, key string, inMemory bool) error {
	if _, err := t.exec(ctx, statement{text: `INSERT INTO {owner} (only_row) VALUES (1) ON CONFLICT DO NOTHING`}); err != nil {
		return err
	}

	lease := int64(0)
	if inMemory {
		lease = o.now + leaseTime.Milliseconds()
	}
	guard := statement{
		`UPDATE {owner} SET ledger_key = ?, cluster = ?, lease = ?, batch = 0 WHERE ledger_key = ? AND lease = ?`,
		[]any{key, t.cluster, lease, o.key, o.lease},
	}
	_, err := t.execGuarded(ctx, guard, statement{text: `UPDATE {rows} SET state = 'waiting' WHERE state = 'accepted'`})
	return err
}

// rekey gives the owner o a new key in the same ledger, and removes the rows that were marked under the old one.
func (t *table) rekey(ctx context.Context, o *owner, key string, marked []rowID) error {
	guard := statement{`UPDATE {owner} SET ledger_key = ?, batch = 0 WHERE ledger_key = ? AND batch = ?`, []any{key, o.key, o.batch}}
	_, err := t.execGuarded(ctx, guard, endWait(marked, o.lease != 0))
	return err
}

// setLease makes the lease of a ledger in memory end after d.
func (t *table) setLease(ctx context.Context, key string, d time.Duration) error {
	_, err := t.exec(ctx, statement{`UPDATE {owner} SET lease = {now} + ? WHERE ledger_key = ?`, []any{d.Milliseconds(), key}})
	return err
}

// refuse sets a waiting row aside, and reports whether it was still waiting.
func (t *table) refuse(ctx context.Context, id rowID, reason string) (bool, error) {
	return t.exec(ctx, statement{
		`UPDATE {rows} SET state = 'refused', reason = ? WHERE state = 'waiting' AND number = ? AND nonce = ?`,
		[]any{asText(reason), id.Number, id.Nonce},
	})
}

// insertRefused inserts a refused copy of a row.
func (t *table) insertRefused(ctx context.Context, r *row, id, reason string) error {
	_, err := t.exec(ctx, statement{
		`INSERT INTO {rows} (state, level, written, nonce, executor, name, id, reason, work) VALUES ('refused', {level}, {now} - ?, ?, ?, ?, ?, ?, ?)`,
		[]any{r.age.Milliseconds(), rand.Int64(), r.executor, r.name, id, reason, r.work},
	})
	return err
}

// accepted returns the next rows above a number that the ledger with a key has accepted, without their work.
func (t *table) accepted(ctx context.Context, key string, above int64) (rows []row, err error) {
	s := statement{`SELECT number, nonce, executor, id FROM {rows} WHERE state = 'accepted' AND number > ?
		AND EXISTS (SELECT 1 FROM {owner} WHERE ledger_key = ?) ORDER BY number LIMIT ` + strconv.Itoa(maxBatchRows), []any{above, key}}
	err = t.query(ctx, s, func(result *sql.Rows) error {
		var r row
		err := result.Scan(&r.Number, &r.Nonce, &r.executor, &r.id)
		rows = append(rows, r)
		return err
	})
	return rows, err
}

// deleteEnded deletes accepted rows.
func (t *table) deleteEnded(ctx context.Context, ids []rowID) error {
	s := among(ids)
	s.text = `DELETE FROM {rows} WHERE state = 'accepted' AND ` + s.text
	_, err := t.exec(ctx, s)
	return err
}

func (t *table) count(ctx context.Context) (s Status, err error) {
	err = t.query(ctx, statement{text: `SELECT state, count(*), {now} - min(written) FROM {rows} GROUP BY state`}, func(result *sql.Rows) error {
		var state string
		var count int
		var oldest int64
		err := result.Scan(&state, &count, &oldest)

		switch state {
		case "waiting":
			s.Waiting, s.Oldest = count, time.Duration(max(oldest, 0))*time.Millisecond
		case "accepted":
			s.Accepted = count
		case "refused":
			s.Refused = count
		}
		return err
	})
	return s, err
}

// glance returns the age of the first waiting row, and how many rows are refused. Unlike count, it takes no longer
// with a large backlog.
func (t *table) glance(ctx context.Context) (oldest time.Duration, refused int, err error) {
	text := `SELECT coalesce((SELECT {now} - written FROM {rows} WHERE state >= 'waiting' ORDER BY state, number LIMIT 1), 0),
		(SELECT count(*) FROM {rows} WHERE state = 'refused')`
	var ms int64
	err = t.query(ctx, statement{text: text}, func(result *sql.Rows) error { return result.Scan(&ms, &refused) })
	return time.Duration(ms) * time.Millisecond, refused, err
}

func (t *table) refusals(ctx context.Context) (all []Refusal, err error) {
	text := `SELECT number, executor, name, id, written, reason FROM {rows} WHERE state = 'refused' ORDER BY number LIMIT ` + strconv.Itoa(maxRefusals)
	err = t.query(ctx, statement{text: text}, func(result *sql.Rows) error {
		var r Refusal
		var written int64
		err := result.Scan(&r.Row, &r.Executor, &r.Name, &r.ID, &written, &r.Reason)
		r.Written = time.UnixMilli(written)
		all = append(all, r)
		return err
	})
	return all, err
}
