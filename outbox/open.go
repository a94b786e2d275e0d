package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/distgear/distgear"
)

// openTable checks the database, and creates the tables if they are missing.
func openTable(ctx context.Context, db *sql.DB, name, cluster string) (*table, error) {
	d, err := detach(ctx, func(ctx context.Context) (Dialect, error) { return dialectOf(ctx, db) })
	if err != nil {
		return nil, err
	}
	t := newTable(db, d, name, cluster)
	if err := t.checkConnections(ctx); err != nil {
		return nil, err
	}
	if err := t.checkSync(ctx); err != nil {
		return nil, err
	}

	// The tables are looked up first, because the program's role may not be allowed to create any. Of processes that
	// create a table at the same moment, PostgreSQL fails all but one.
	const attempts = 3
	t, exists, err := t.locate(ctx)
	for i := 1; err == nil && !exists; i++ {
		created := t.create(ctx)
		if t, exists, err = t.locate(ctx); err == nil && !exists && i == attempts {
			err = fmt.Errorf("creating its tables, whose SQL Config.Schema returns: %w", cmp.Or(created, errors.New("the role cannot find them afterwards")))
		}
	}
	if err != nil {
		return nil, err
	}

	o, err := t.probe(ctx)
	if err != nil {
		return nil, fmt.Errorf("reading its tables: %w", err)
	}
	return t, t.checkCluster(&o)
}

// locate reports whether both tables exist. On PostgreSQL the table that it returns names their schemas, so that
// all later statements mean the same tables, whatever the search_path of their session.
func (t *table) locate(ctx context.Context) (located *table, exists bool, err error) {
	if t.dialect == SQLite {
		both := statement{text: `SELECT (SELECT count(*) FROM {rows} WHERE 0) + (SELECT count(*) FROM {owner} WHERE 0)`}
		_, err := query(ctx, t, both, column[int])
		return t, err == nil, nil // create meets any other cause again
	}

	type place struct {
		schema, ownerSchema, role string
		ascending                 bool
	}
	places, err := query(ctx, t, statement{
		`SELECT c.relnamespace::regnamespace::text,
			coalesce((SELECT relnamespace::regnamespace::text FROM pg_class WHERE oid = to_regclass(?::text)), ''),
			current_setting('role'),
			EXISTS (SELECT 1 FROM pg_depend JOIN pg_sequence ON seqrelid = objid
				WHERE refobjid = c.oid AND deptype = 'i' AND seqcache = 1 AND seqincrement > 0)
		FROM pg_class AS c WHERE c.oid = to_regclass(?::text)`,
		[]any{t.ownerName, t.name},
	}, func(p *place) []any { return []any{&p.schema, &p.ownerSchema, &p.role, &p.ascending} })
	if err != nil || len(places) == 0 {
		return t, false, err
	}

	// A missing owner is created beside the rows. In the first schema of the search_path, other roles might miss it.
	p := places[0]
	located = t.in(p.schema, cmp.Or(p.ownerSchema, p.schema))
	located.role, located.ascending = p.role, p.ascending
	return located, p.ownerSchema != "", nil
}

// checkRowPolicies returns an error if row-level security may hide rows from the forwarder, which would never
// forward them.
func (t *table) checkRowPolicies(ctx context.Context) error {
	if t.dialect != PostgreSQL {
		return nil
	}

	// A policy for all commands whose condition is true shows every row, unless a restrictive one applies too.
	role, err := queryOne(ctx, t, statement{
		`SELECT CASE WHEN row_security_active(c.oid) AND NOT (
				SELECT coalesce(bool_or(polpermissive AND polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true') AND bool_and(polpermissive), false)
				FROM pg_policy WHERE polrelid = c.oid
					AND EXISTS (SELECT 1 FROM unnest(polroles) AS r WHERE CASE WHEN r = 0 THEN true ELSE pg_has_role(r, 'USAGE') END)
			) THEN quote_ident(current_user) ELSE '' END
		FROM (SELECT to_regclass(?::text)::oid) AS c (oid)`,
		[]any{t.name},
	}, column[string])
	if err != nil || role == "" {
		return err
	}
	return fmt.Errorf("%w: row-level security may hide rows from the forwarder: run CREATE POLICY forwarder ON %s TO %s USING (true), "+
		"and let no restrictive policy apply to that role; or set NoForward, and forward with another role", distgear.ErrInvalid, t.name, role)
}

func (t *table) create(ctx context.Context) error {
	for _, text := range t.schema() {
		if _, err := t.exec(ctx, statement{text: text}); err != nil {
			return err
		}
	}
	return nil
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
		return "", fmt.Errorf("the database responds neither as PostgreSQL nor as SQLite: %w", errors.Join(first, err))
	}
	return SQLite, nil
}

// checkSync returns an error if SQLite may lose a commit. Each insert checks its own connection again.
func (t *table) checkSync(ctx context.Context) error {
	if t.dialect != SQLite {
		return nil
	}

	synced, err := queryOne(ctx, t, statement{text: `SELECT ` + isSynced}, column[bool])
	if err == nil && !synced {
		return errUnsynced
	}
	return err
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
