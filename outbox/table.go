package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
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
	cluster string
	words   *strings.Replacer

	bareName        string // without a schema
	name, ownerName string // of the two tables; after openTable they have their schema on PostgreSQL
	insert          string // expanded

	// The remaining fields concern PostgreSQL.
	role      string        // the setting of that name when the table was opened; empty: not known yet
	ascending bool          // a number that is drawn later is higher, until the sequence restarts
	patience  time.Duration // after which a statement is abandoned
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

	t := &table{db: db, dialect: d, cluster: cluster, patience: roundTimeout}
	t.words = strings.NewReplacer(append(words, "{renumber}", "", "{level}", strconv.Itoa(int(rowLevel)))...)
	t.bareName = name[strings.IndexByte(name, '.')+1:]
	return t.named(name, name+"_owner")
}

// named returns a table like t whose two tables have other names.
func (t *table) named(name, ownerName string) *table {
	other := *t
	other.name, other.ownerName = name, ownerName
	const insert = `INSERT INTO {rows} (level, written, nonce, executor, name, id, work) VALUES ({level}, %s, ?, ?, ?, ?, ?)%s`
	if t.dialect == PostgreSQL {
		other.insert = other.expand(fmt.Sprintf(insert, `{now}`, ` RETURNING `+requireSync))
	} else { // the column's NOT NULL refuses the row; see isUnsynced
		other.insert = other.expand(fmt.Sprintf(insert, `CASE WHEN `+isSynced+` THEN {now} END`, ``))
	}
	return &other
}

// requireSync is an expression that makes a transaction of PostgreSQL wait for the disk when it commits. Otherwise
// the forwarder could see a row that a crash of the database then takes back.
const requireSync = `CASE WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'local', true) END`

// isSynced is an expression that is true if a power failure takes back no commit of a connection to SQLite. With the
// journal mode DELETE, only EXTRA syncs the deletion of the journal, which is the commit. A transaction cannot change
// the setting, and each connection has its own.
const isSynced = `((SELECT synchronous FROM pragma_synchronous) >= 2 + (SELECT journal_mode = 'delete' FROM pragma_journal_mode)
	OR (SELECT file = '' FROM pragma_database_list WHERE name = 'main'))`

var errUnsynced = fmt.Errorf("%w: SQLite may lose a commit in a power failure, after its work has run: add _pragma=journal_mode(WAL)&_pragma=synchronous(FULL) "+
	"to the database's address, or _journal_mode=WAL&_synchronous=FULL for go-sqlite3; the journal mode DELETE needs EXTRA instead", distgear.ErrInvalid)

// isUnsynced reports whether an insert has failed because isSynced is false.
func (t *table) isUnsynced(err error) bool {
	return t.dialect == SQLite && strings.Contains(err.Error(), "NOT NULL constraint failed: "+t.bareName+".written")
}

// in returns a table like t whose two tables are in other schemas. Those are quoted where SQL requires it.
func (t *table) in(schema, ownerSchema string) *table {
	return t.named(schema+"."+t.bareName, ownerSchema+"."+t.bareName+"_owner")
}

// expand returns a statement in the table's dialect.
func (t *table) expand(text string) string {
	if t.dialect == SQLite {
		return t.expandWith(text, func(int) string { return "?" })
	}
	return t.expandWith(text, func(i int) string { return "$" + strconv.Itoa(i+1) })
}

// expandWith is expand with the text for each parameter, counted from 0.
func (t *table) expandWith(text string, parameter func(i int) string) string {
	var b strings.Builder
	for i, part := range strings.Split(t.words.Replace(text), "?") {
		if i > 0 {
			b.WriteString(parameter(i - 1))
		}

		// The names come last, because that of a schema may contain a question mark.
		b.WriteString(strings.ReplaceAll(strings.ReplaceAll(part, "{rows}", t.name), "{owner}", t.ownerName))
	}
	return b.String()
}

// schema returns the statements that create the two tables. They are not expanded yet.
func (t *table) schema() [2]string {
	return [2]string{`CREATE TABLE IF NOT EXISTS {rows} (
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
){storage}`, `CREATE TABLE IF NOT EXISTS {owner} (
	only_row   INTEGER PRIMARY KEY CHECK (only_row = 1),
	cluster    TEXT NOT NULL DEFAULT '',
	ledger_key TEXT NOT NULL DEFAULT '',
	batch      BIGINT NOT NULL DEFAULT 0,
	lease      BIGINT NOT NULL DEFAULT 0
)`}
}

// probe reads the owner, and fails unless both tables exist.
func (t *table) probe(ctx context.Context) (owner, error) {
	o, _, err := t.read(ctx, wholeTable, 0, nil, nil)
	return o, err
}

func (t *table) checkCluster(o *owner) error {
	if o.key == "" || o.cluster == t.cluster {
		return nil
	}
	return fmt.Errorf("%w: the table belongs to cluster %q, not to %q: give each cluster its own Config.Table, or %s", distgear.ErrInvalid, o.cluster, t.cluster, t.handOverAdvice())
}

func (t *table) handOverAdvice() string {
	return "hand it over with DELETE FROM " + t.ownerName
}

// read returns the owner and the first waiting rows from a number on, as of one moment. It leaves out the rows that
// are being removed, and those of some targets, each of which may be narrowed by a slash and an ID.
//
// No state sorts after 'waiting'. With = instead of >=, PostgreSQL expects few rows, and sorts them all instead of
// following the index; it then visits each deleted row again until the next vacuum.
func (t *table) read(ctx context.Context, from int64, limit int, removed []rowID, without []string) (o owner, rows []row, err error) {
	s := among(removed)
	others := ` AND NOT (` + s.text + `)`
	s.args = append([]any{from}, s.args...)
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
				WHERE (state, number) >= ('waiting', ?) AND level <= {level}` + others + ` ORDER BY state, number LIMIT ` + strconv.Itoa(limit) + `
			) AS oldest
		) AS r ON r.bytes_before < ` + strconv.Itoa(maxBatchBytes) + `
		ORDER BY r.number`

	type joined struct {
		o       owner
		r       row
		number  sql.NullInt64
		written int64
	}
	all, err := query(ctx, t, s, func(j *joined) []any {
		return []any{&j.o.key, &j.o.cluster, &j.o.batch, &j.o.lease, &j.o.now, &j.number, &j.r.Nonce, &j.written, &j.r.executor, &j.r.name, &j.r.work}
	})
	for _, j := range all {
		if o = j.o; j.number.Valid {
			j.r.Number, j.r.age = j.number.Int64, time.Duration(o.now-j.written)*time.Millisecond
			rows = append(rows, j.r)
		}
	}
	return o, rows, err
}

// firstWaiting returns the lowest number of a waiting row from a number on, or none if there is no such row.
func (t *table) firstWaiting(ctx context.Context, from, none int64) (int64, error) {
	text := `SELECT coalesce((SELECT number FROM {rows} WHERE (state, number) >= ('waiting', ?) ORDER BY state, number LIMIT 1), ?)`
	return queryOne(ctx, t, statement{text, []any{from, none}}, column[int64])
}

// preparedWriter is the name that writers gives to each prepared transaction.
const preparedWriter = "prepared"

// writers returns the names of the open transactions of PostgreSQL that have begun to write to the table.
func (t *table) writers(ctx context.Context) ([]string, error) {
	text := `SELECT CASE WHEN pid IS NULL THEN '` + preparedWriter + `' ELSE virtualtransaction END FROM pg_locks
		WHERE relation = to_regclass(?::text) AND mode = 'RowExclusiveLock'
			AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`
	return query(ctx, t, statement{text, []any{t.name}}, column[string])
}

// among returns the condition that a row is one of ids.
func among(ids []rowID) statement {
	numbers, nonces := []byte{'['}, []byte{'['}
	lowest, highest := int64(math.MaxInt64), int64(0)
	for i, id := range ids {
		if i > 0 {
			numbers, nonces = append(numbers, ','), append(nonces, ',')
		}
		numbers, nonces = strconv.AppendInt(numbers, id.Number, 10), strconv.AppendInt(nonces, id.Nonce, 10)
		lowest, highest = min(lowest, id.Number), max(highest, id.Number)
	}

	// Without the range, PostgreSQL may search the index for the state alone, and visit every deleted row.
	return statement{
		`number BETWEEN ? AND ? AND number {in list} AND nonce {in list}`,
		[]any{lowest, highest, string(numbers) + "]", string(nonces) + "]"},
	}
}

// endWait returns the statement that ends the wait of rows which the ledger has accepted. With keep they stay in
// the table.
func endWait(ids []rowID, keep bool) statement {
	s, change := among(ids), `DELETE FROM {rows}`
	if keep {
		change = `UPDATE {rows} SET state = 'accepted'{renumber}`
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
	_, err := t.execGuarded(ctx, guard, statement{text: `UPDATE {rows} SET state = 'waiting'{renumber} WHERE state = 'accepted'`})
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
		`UPDATE {rows} SET state = 'refused', reason = ?{renumber} WHERE state = 'waiting' AND number = ? AND nonce = ?`,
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
func (t *table) accepted(ctx context.Context, key string, above int64) ([]row, error) {
	s := statement{`SELECT number, nonce, executor, id FROM {rows} WHERE state = 'accepted' AND number > ?
		AND EXISTS (SELECT 1 FROM {owner} WHERE ledger_key = ?) ORDER BY number LIMIT ` + strconv.Itoa(maxBatchRows), []any{above, key}}
	return query(ctx, t, s, func(r *row) []any { return []any{&r.Number, &r.Nonce, &r.executor, &r.id} })
}

// deleteEnded deletes accepted rows.
func (t *table) deleteEnded(ctx context.Context, ids []rowID) error {
	s := among(ids)
	s.text = `DELETE FROM {rows} WHERE state = 'accepted' AND ` + s.text
	_, err := t.exec(ctx, s)
	return err
}

func (t *table) count(ctx context.Context) (s Status, err error) {
	type group struct {
		state  string
		count  int
		oldest int64
	}
	text := `SELECT state, count(*), {now} - min(written) FROM {rows} GROUP BY state`
	groups, err := query(ctx, t, statement{text: text}, func(g *group) []any { return []any{&g.state, &g.count, &g.oldest} })

	for _, g := range groups {
		switch g.state {
		case "waiting":
			s.Waiting, s.Oldest = g.count, time.Duration(max(g.oldest, 0))*time.Millisecond
		case "accepted":
			s.Accepted = g.count
		case "refused":
			s.Refused = g.count
		}
	}
	return s, err
}

// ageOfFirst is the age of the first waiting row in ms, or 0.
const ageOfFirst = `coalesce((SELECT {now} - written FROM {rows} WHERE state >= 'waiting' ORDER BY state, number LIMIT 1), 0)`

// glance returns the age of the first waiting row, and how many rows are refused. Unlike count, it takes no longer
// with a large backlog.
func (t *table) glance(ctx context.Context) (oldest time.Duration, refused int, err error) {
	text := `SELECT ` + ageOfFirst + `, (SELECT count(*) FROM {rows} WHERE state = 'refused')`
	both, err := queryOne(ctx, t, statement{text: text}, func(v *[2]int64) []any { return []any{&v[0], &v[1]} })
	return time.Duration(both[0]) * time.Millisecond, int(both[1]), err
}

// oldestOfCluster returns the age of the first waiting row, or 0 if the table belongs to another cluster.
func (t *table) oldestOfCluster(ctx context.Context) (time.Duration, error) {
	text := `SELECT CASE WHEN EXISTS (SELECT 1 FROM {owner} WHERE ledger_key <> '' AND cluster <> ?) THEN 0 ELSE ` + ageOfFirst + ` END`
	ms, err := queryOne(ctx, t, statement{text, []any{t.cluster}}, column[int64])
	return time.Duration(ms) * time.Millisecond, err
}

// namesakes returns the other schemas of PostgreSQL that have a table of this name which the role may read, and
// which has ever had a row.
func (t *table) namesakes(ctx context.Context) ([]string, error) {
	text := `SELECT relnamespace::regnamespace::text FROM pg_class WHERE relname = ? AND relkind = 'r' AND oid <> to_regclass(?::text)
		AND has_schema_privilege(relnamespace, 'USAGE') AND has_table_privilege(oid, 'SELECT') AND pg_relation_size(oid) > 0 ORDER BY oid`
	return query(ctx, t, statement{text, []any{t.bareName, t.name}}, column[string])
}

func (t *table) refusals(ctx context.Context) (all []Refusal, err error) {
	type stored struct {
		Refusal
		ms int64
	}
	text := `SELECT number, executor, name, id, written, reason FROM {rows} WHERE state = 'refused' ORDER BY number LIMIT ` + strconv.Itoa(maxRefusals)
	rows, err := query(ctx, t, statement{text: text}, func(r *stored) []any { return []any{&r.Row, &r.Executor, &r.Name, &r.ID, &r.ms, &r.Reason} })

	for _, r := range rows {
		r.Written = time.UnixMilli(r.ms)
		all = append(all, r.Refusal)
	}
	return all, err
}
