package drivers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/outbox"
)

func TestSession_SearchPath(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		const odd = `"It's $1?"`
		tables, err := outbox.Config{}.Schema(outbox.PostgreSQL)
		check(t, err)
		for _, schema := range []string{"acme", odd} {
			d.exec(t, "CREATE SCHEMA "+schema+"; SET LOCAL search_path = "+schema+";"+tables)
		}

		s := newShop()
		n := s.join(t, onDisk(t))
		home := d.with(t, "search_path", odd)
		home.db.SetMaxOpenConns(1)
		box := open(t, outbox.Config{}, n, home.db)
		d.commit(t, box, func(tx *transaction) error {
			return errors.Join(tx.exec("SET LOCAL search_path = acme"), errorOf(s.order.RaiseIn(t.Context(), tx, "tenant")))
		})
		s.await(t, "tenant")

		home.exec(t, "SET search_path = acme") // the forwarder gets this connection too
		s.submit(t, d, box, n, "elsewhere")
		s.await(t, "elsewhere")

		// An earlier release has left such rows.
		s.submit(t, d, open(t, outbox.Config{Table: "acme.distgear_outbox", NoForward: true}, n, d.db), n, "stray")
		d.exec(t, "UPDATE acme.distgear_outbox SET written = written - 60000")
		awaitStatus(t, box, "the other table is reported", func(s outbox.Status) bool { return s.Unserved == "acme.distgear_outbox" })
		awaitFindings(t, n, "backlog", "in acme.distgear_outbox", 1)

		awaitEmpty(t, open(t, outbox.Config{Table: "acme.distgear_outbox"}, n, d.db))
		awaitStatus(t, box, "all is well", func(s outbox.Status) bool { return s == outbox.Status{} })
		s.wantOnce(t, n, "tenant", "elsewhere", "stray")
	})
}

// The order reads a price that changes meanwhile. That is serializable, unless the forwarder's read counts too.
func TestSession_Serializable(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		d = d.with(t, "default_transaction_isolation", "serializable")
		d.exec(t, "CREATE TABLE prices AS SELECT 1 AS cents")
		s := newShop()
		n := s.join(t, onDisk(t))
		box, awaitPolls := openCounting(t, n, d, 20*time.Millisecond)

		tx, err := d.begin(t.Context(), box)
		check(t, err)
		defer tx.rollback() //nolint:errcheck // it does nothing after the commit
		check(t, tx.exec("SELECT cents FROM prices"))
		d.exec(t, "UPDATE prices SET cents = 2")
		awaitPolls(2)
		check(t, errorOf(s.order.RaiseIn(t.Context(), tx, "desk")))
		awaitPolls(2)
		check(t, tx.commit())
		s.await(t, "desk")
	})
}

// openCounting opens an outbox whose sessions each end after one use. awaitPolls waits until its forwarder has begun
// so many further reads.
func openCounting(t *testing.T, n *distgear.Node, d *database, poll time.Duration) (box *outbox.Outbox, awaitPolls func(int64)) {
	t.Helper()
	var polls atomic.Int64
	db := d.with(t, "application_name", "counted").watched(func(m moment) error {
		if m == beforeRead {
			polls.Add(1)
		}
		return nil
	})
	db.SetMaxIdleConns(0)
	t.Cleanup(func() { db.Close() })

	box, err := outbox.Config{Poll: poll}.Open(t.Context(), n, db)
	check(t, err)
	t.Cleanup(func() { box.Close(t.Context()) })
	return box, func(count int64) {
		t.Helper()
		until := polls.Load() + count
		testkit.Eventually(t, "the forwarder reads the table", func() bool { return polls.Load() >= until })
	}
}

func TestSession_Settings(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		strict := d.with(t, "default_transaction_read_only", "on", "default_transaction_isolation", "repeatable read",
			"statement_timeout", "1000", "lock_timeout", "1", "idle_in_transaction_session_timeout", "1000", "synchronous_commit", "off",
			"timezone", "UTC-14", "bytea_output", "escape", "backslash_quote", "off")
		strict.db.SetMaxOpenConns(1)
		const settings = `SELECT concat_ws(' ', current_setting('transaction_isolation'), current_setting('transaction_read_only'),
			current_setting('lock_timeout'), current_setting('synchronous_commit'),
			current_setting('statement_timeout') = '1s', current_setting('idle_in_transaction_session_timeout') = '1s')`
		before := strict.value(t, settings)

		box := open(t, outbox.Config{}, n, strict.db) // it creates the tables
		d.exec(t, `CREATE TABLE seen (settings TEXT);
			CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen `+settings+`; RETURN NULL; END $$;
			CREATE TRIGGER see AFTER DELETE ON distgear_outbox FOR EACH ROW EXECUTE FUNCTION see()`)
		s.submit(t, d, box, n, "due")
		s.submit(t, d, box, n, "not due", executor.Delay(time.Hour))
		s.await(t, "due")

		const oddID = `it's\$1?{rows}ü`
		refuse(t, d, box, oddID)
		awaitStatus(t, box, "the row is refused", func(s outbox.Status) bool { return s == outbox.Status{Refused: 1} })
		refused, err := box.Refused(t.Context())
		check(t, err)
		if r := refused[0]; !strings.Contains(r.Reason, oddID) || time.Since(r.Written).Abs() > time.Hour || s.counts()["not due"] != 0 {
			t.Errorf("refused %+v, shipped %v", r, s.counts())
		}

		if got, want := d.value(t, "SELECT string_agg(DISTINCT settings, ', ') FROM seen"), "read committed off 0 local f f"; got != want {
			t.Errorf("rows were deleted with the settings %q, want %q", got, want)
		}
		if after := strict.value(t, settings); after != before {
			t.Errorf("the program's settings were %q, and are %q", before, after)
		}
	})
}

// refuse commits two rows with one ID, of which the ledger refuses the second.
func refuse(t *testing.T, d *database, box *outbox.Outbox, id string) {
	t.Helper()
	unhandled := &distgear.Event[int, int]{Name: "unhandled", Durable: true}
	d.commit(t, box, func(tx *transaction) error {
		return errors.Join(errorOf(unhandled.RaiseIn(t.Context(), tx, 1, distgear.ID(id))), errorOf(unhandled.RaiseIn(t.Context(), tx, 2, distgear.ID(id))))
	})
}

func TestSession_RolesAndGrants(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		ctx, s := t.Context(), newShop()
		n := s.join(t, onDisk(t))
		admin := open(t, onlyWrites, n, d.db)
		role, tenant := d.newRole(t), d.newRole(t)
		d.exec(t, "GRANT "+tenant+" TO "+role+"; CREATE SCHEMA AUTHORIZATION "+role) // the role could create tables of its own there
		limited := d.with(t, "user", role)
		limited.db.SetMaxOpenConns(1)
		const advice = "GRANT SELECT, INSERT, UPDATE, DELETE ON public.distgear_outbox,"

		d.exec(t, "GRANT INSERT ON distgear_outbox TO "+role)
		if _, err := outbox.Open(ctx, n, limited.db); err == nil || !strings.Contains(err.Error(), advice) || strings.Contains(err.Error(), "creating") {
			t.Errorf("opening an outbox with only INSERT: %v", err)
		}

		d.exec(t, "GRANT SELECT ON distgear_outbox, distgear_outbox_owner TO "+role)
		box := open(t, outbox.Config{}, n, limited.db)
		s.submit(t, limited, box, n, "first")
		awaitStatus(t, box, "the forwarder names the grants", func(s outbox.Status) bool { return strings.Contains(s.Problem, advice) })

		tx, err := d.begin(ctx, admin)
		check(t, err)
		check(t, tx.exec("SET LOCAL ROLE "+tenant))
		if _, err := s.order.RaiseIn(ctx, tx, "never"); err == nil || !strings.Contains(err.Error(), advice) {
			t.Errorf("writing without INSERT: %v", err)
		}
		check(t, tx.rollback())

		limited.exec(t, "SET ROLE "+tenant) // the forwarder gets this connection too
		d.exec(t, "GRANT UPDATE, DELETE ON distgear_outbox TO "+role+"; GRANT INSERT, UPDATE ON distgear_outbox_owner TO "+role)
		awaitEmpty(t, admin)
		s.wantOnce(t, n, "first")
	})
}

func TestSession_AsynchronousCommit(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		hasty := d.with(t, "synchronous_commit", "off")
		hasty.db.SetMaxOpenConns(1)
		box := open(t, onlyWrites, n, hasty.db)

		d.exec(t, `CREATE TABLE seen (setting TEXT);
			CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO seen SELECT current_setting('synchronous_commit'); RETURN NULL; END $$;
			CREATE CONSTRAINT TRIGGER see AFTER INSERT ON distgear_outbox INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION see()`)
		s.submit(t, hasty, box, n, "desk")
		if atCommit, after := d.value(t, "SELECT setting FROM seen"), hasty.value(t, "SHOW synchronous_commit"); atCommit != "local" || after != "off" {
			t.Errorf("synchronous_commit is %q at the commit, and %q after it", atCommit, after)
		}
	})
}

func TestSession_RowLevelSecurity(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		admin, role := open(t, onlyWrites, n, d.db), d.newRole(t)
		d.exec(t, "GRANT ALL ON distgear_outbox, distgear_outbox_owner TO "+role+`; ALTER TABLE distgear_outbox ENABLE ROW LEVEL SECURITY;
			CREATE POLICY tenants ON distgear_outbox USING (name = 'mine') WITH CHECK (true)`)
		limited := d.with(t, "user", role)
		s.submit(t, limited, open(t, onlyWrites, n, limited.db), n, "hidden")

		advice := "CREATE POLICY forwarder ON public.distgear_outbox TO " + role + " USING (true)"
		if _, err := outbox.Open(t.Context(), n, limited.db); !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), advice) {
			t.Fatalf("opening an outbox with hidden rows: %v", err)
		}
		d.exec(t, advice)
		open(t, outbox.Config{}, n, limited.db)
		awaitEmpty(t, admin)
		s.wantOnce(t, n, "hidden")

		d.exec(t, "CREATE POLICY later ON distgear_outbox AS RESTRICTIVE USING (name = 'mine')")
		awaitFinding(t, n, "row-level security")
	})
}

func TestSession_SilentConnection(t *testing.T) {
	testkit.Long(t, "it waits 3 s and more for each silent connection")
	t.Parallel()
	for _, when := range []string{"running", "closing"} {
		t.Run(when, func(t *testing.T) {
			eachPostgres(t, func(t *testing.T, d *database) {
				s := newShop()
				n := s.join(t, onDisk(t))
				through, relay := d.relayed(t)
				box, err := outbox.Open(t.Context(), n, through.db)
				check(t, err)
				producer := open(t, onlyWrites, n, d.db)
				s.submit(t, d, producer, n, "before")
				awaitEmpty(t, producer)

				// Close interrupts the statement that waits for one silent connection, so it needs a second one.
				if when == "closing" {
					through.fillPool(t, 2)
				}
				relay.silence()
				through.db.SetMaxOpenConns(0) // lib/pq never frees a silent connection, and the pool may be full of them
				s.submit(t, d, producer, n, "after")
				if when == "running" {
					awaitEmpty(t, producer)
				}

				ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
				defer cancel()
				check(t, box.Close(ctx))
				s.wantOnce(t, n, "before", "after")
			})
		})
	}
}

func TestSession_SlowStatement(t *testing.T) {
	testkit.Long(t, "it waits for two statements of over 3 s")
	eachPostgres(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		box := open(t, outbox.Config{}, n, d.db)
		d.exec(t, `CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_sleep(4.2); RETURN NULL; END $$;
			CREATE TRIGGER dawdle AFTER DELETE ON distgear_outbox FOR EACH ROW EXECUTE FUNCTION dawdle()`)

		s.submit(t, d, box, n, "desk")
		awaitStatus(t, box, "the problem shows", func(s outbox.Status) bool { return strings.Contains(s.Problem, "not responded") })
		awaitEmpty(t, box)
		s.wantOnce(t, n, "desk")
	})
}

// submitMany commits so many orders in one transaction, and waits until they are shipped.
func (s *shop) submitMany(t *testing.T, d *database, box *outbox.Outbox, n *distgear.Node, count int) {
	t.Helper()
	before := len(s.counts())
	d.commit(t, box, func(tx *transaction) (err error) {
		for i := range count {
			err = errors.Join(err, errorOf(executor.SubmitIn(t.Context(), tx, jobs(n), s.ship, fmt.Sprint(before+i))))
		}
		return err
	})
	testkit.Eventually(t, "all are shipped", func() bool { return len(s.counts()) == before+count })
}

func TestSession_OpenSnapshot(t *testing.T) {
	t.Parallel()
	const history = 1000
	for name, config := range map[string]func(*testing.T) distgear.Config{
		"on disk":   onDisk,
		"in memory": func(*testing.T) distgear.Config { return distgear.Config{Serve: "127.0.0.1:0"} },
	} {
		t.Run(name, func(t *testing.T) {
			eachPostgres(t, func(t *testing.T, d *database) {
				s := newShop()
				n := s.join(t, config(t))
				producer := open(t, onlyWrites, n, d.db)
				_, awaitPolls := openCounting(t, n, d, 100*time.Millisecond)
				d.openSnapshot(t)
				s.submitMany(t, d, producer, n, history)

				// The whole table is still read at times, so not every order is cheap.
				testkit.Eventually(t, "an order and three polls read fewer index entries than the history has", func() bool {
					before := d.indexEntries(t)
					s.submitMany(t, d, producer, n, 1)
					awaitPolls(3)
					return d.indexEntries(t)-before < history
				})

				_, awaitPolls = openCounting(t, n, d, 100*time.Millisecond)
				testkit.Eventually(t, "so do the polls of a forwarder that has seen no row", func() bool {
					before := d.indexEntries(t)
					awaitPolls(3)
					return d.indexEntries(t)-before < history
				})
			})
		})
	}
}

// openInOrder opens an outbox, and makes the table "removed" list the IDs of its rows in the order of their batches.
// Its forwarder reads the whole table only once in 10 s.
func openInOrder(t *testing.T, n *distgear.Node, d *database) (box *outbox.Outbox, awaitPolls func(int64)) {
	t.Helper()
	box, awaitPolls = openCounting(t, n, d, 500*time.Millisecond)
	d.exec(t, `CREATE TABLE removed (id TEXT, batch BIGINT);
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO removed VALUES (OLD.id, txid_current()); RETURN NULL; END $$;
		CREATE TRIGGER note AFTER DELETE ON distgear_outbox FOR EACH ROW EXECUTE FUNCTION note()`)
	return box, awaitPolls
}

// letFloorRise gives a forwarder the time and the rounds that it needs to raise its floor.
func letFloorRise(awaitPolls func(int64)) {
	for range 2 {
		testkit.Elapse(250 * time.Millisecond)
		awaitPolls(2)
	}
}

func wantNoneRemovedBefore(t *testing.T, d *database, id string) {
	t.Helper()
	if early := d.value(t, "SELECT count(*) FROM removed WHERE batch < (SELECT batch FROM removed WHERE id = '"+id+"')"); early != "0" {
		t.Errorf("%s later rows have overtaken row %s", early, id)
	}
}

func TestSession_LateCommitKeepsItsOrder(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		box, awaitPolls := openInOrder(t, n, d)
		late, err := d.begin(t.Context(), box)
		check(t, err)
		check(t, errorOf(executor.SubmitIn(t.Context(), late, jobs(n), s.ship, "late", executor.ID("late"))))
		s.submitMany(t, d, box, n, 50)
		awaitEmpty(t, box)
		letFloorRise(awaitPolls)

		d.exec(t, "DELETE FROM removed")
		check(t, late.commit())
		s.submit(t, d, box, n, "next")
		awaitEmpty(t, box)
		wantNoneRemovedBefore(t, d, "late")
	})
}

const restartSequence = "ALTER TABLE distgear_outbox ALTER number RESTART"

func TestSession_RestartedSequenceKeepsTheOrder(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		box, awaitPolls := openInOrder(t, n, d)
		s.submitMany(t, d, box, n, 50)
		awaitEmpty(t, box)
		letFloorRise(awaitPolls)

		d.exec(t, "DELETE FROM removed; "+restartSequence)
		s.submit(t, d, box, n, "first", executor.ID("first"), executor.Delay(time.Hour))
		s.submitMany(t, d, box, n, 60)
		awaitEmpty(t, box)
		wantNoneRemovedBefore(t, d, "first")
	})
}

func TestSession_RowBelowTheFloor(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		s := newShop()
		n := s.join(t, onDisk(t))
		box, awaitPolls := openCounting(t, n, d, 20*time.Millisecond)
		s.submitMany(t, d, box, n, 50)
		awaitEmpty(t, box)
		letFloorRise(awaitPolls)

		d.exec(t, restartSequence)
		s.submit(t, d, box, n, "low")
		s.await(t, "low")
	})
}

// The ledger is in memory, so rows pass through all three states.
func TestSession_RepeatedNumbers(t *testing.T) {
	eachPostgres(t, func(t *testing.T, d *database) {
		ctx, s := t.Context(), newShop()
		n := s.join(t, distgear.Config{})
		box := open(t, outbox.Config{}, n, d.db)
		for i := 1; i <= 3; i++ {
			d.exec(t, restartSequence)
			refuse(t, d, box, fmt.Sprint(i))
			awaitStatus(t, box, "one more row is accepted, and one refused", func(s outbox.Status) bool { return s == outbox.Status{Accepted: i, Refused: i} })
		}
		check(t, box.Close(ctx))

		// Rows wait under the numbers of accepted and refused ones, which then wait again too.
		d.exec(t, restartSequence)
		for _, order := range []string{"first", "second"} {
			s.submit(t, d, box, n, order)
		}
		check(t, box.Retry(ctx, 2))
		check(t, nodeapi.IgnoreDropped(n.Leave(ctx)))
		d.exec(t, "UPDATE distgear_outbox_owner SET lease = 1")

		n = s.join(t, onDisk(t))
		box = open(t, outbox.Config{}, n, d.db)
		awaitStatus(t, box, "only refused rows are left", func(s outbox.Status) bool { return s == outbox.Status{Refused: 3} })
		s.await(t, "first")
		s.await(t, "second")
	})
}
