package orms

import (
	"context"
	"crypto/rand"
	"database/sql"
	"os"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/library/sql/drivers/orms/testdata/store"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/outbox"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/jmoiron/sqlx"
	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect/pgdialect"
	"github.com/uptrace/bun/driver/pgdriver"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"
)

// Order has no handler of its own, because each test gives its node one.
var Order = &distgear.Event[string, bool]{Name: "order", Durable: true}

type order struct{ Item string }

func placeWithGORM(ctx context.Context, db *gorm.DB, box *outbox.Outbox, item string) error {
	return db.WithContext(ctx).Transaction(func(tx *gorm.DB) error {
		if err := tx.Create(&order{Item: item}).Error; err != nil {
			return err
		}
		_, err := Order.RaiseIn(ctx, box.Tx(tx.Statement.ConnPool.(outbox.SQLTx)), item)
		return err
	})
}

func placeWithSqlx(ctx context.Context, db *sqlx.DB, box *outbox.Outbox, item string) error {
	tx, err := db.BeginTxx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // it does nothing after the commit

	if _, err := tx.NamedExecContext(ctx, "INSERT INTO orders (item) VALUES (:item)", order{Item: item}); err != nil {
		return err
	}
	if _, err := Order.RaiseIn(ctx, box.Tx(tx), item); err != nil {
		return err
	}
	return tx.Commit()
}

func placeWithSqlc(ctx context.Context, pool *pgxpool.Pool, box *outbox.Outbox, item string) error {
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		if err := store.New(tx).InsertOrder(ctx, item); err != nil {
			return err
		}
		_, err := Order.RaiseIn(ctx, outbox.Pgx(box, tx), item)
		return err
	})
}

func placeWithBun(ctx context.Context, db *bun.DB, box *outbox.Outbox, item string) error {
	return db.RunInTx(ctx, nil, func(ctx context.Context, tx bun.Tx) error {
		if _, err := tx.NewInsert().Model(&order{Item: item}).Exec(ctx); err != nil {
			return err
		}
		_, err := Order.RaiseIn(ctx, box.Tx(tx.Tx), item)
		return err
	})
}

func TestGORM(t *testing.T) {
	for name, prepare := range map[string]bool{"plain": false, "prepared": true} {
		t.Run(name, func(t *testing.T) {
			db, err := gorm.Open(postgres.New(postgres.Config{Conn: stdlib.OpenDBFromPool(newPool(t))}), &gorm.Config{PrepareStmt: prepare, Logger: logger.Discard})
			check(t, err)
			inner, err := db.DB()
			check(t, err)
			placeOrders(t, inner, func(box *outbox.Outbox, item string) error { return placeWithGORM(t.Context(), db, box, item) })
		})
	}
}

func TestSqlx(t *testing.T) {
	db := sqlx.NewDb(stdlib.OpenDBFromPool(newPool(t)), "pgx")
	placeOrders(t, db.DB, func(box *outbox.Outbox, item string) error { return placeWithSqlx(t.Context(), db, box, item) })
}

func TestSqlc(t *testing.T) {
	pool := newPool(t)
	placeOrders(t, stdlib.OpenDBFromPool(pool), func(box *outbox.Outbox, item string) error { return placeWithSqlc(t.Context(), pool, box, item) })
}

func TestBun(t *testing.T) {
	for name, connect := range map[string]func(*pgxpool.Pool) *sql.DB{
		"pgx": func(pool *pgxpool.Pool) *sql.DB { return stdlib.OpenDBFromPool(pool) },
		"pgdriver": func(pool *pgxpool.Pool) *sql.DB {
			c := pool.Config().ConnConfig
			network, address := pgconn.NetworkAddress(c.Host, c.Port)
			return sql.OpenDB(pgdriver.NewConnector(pgdriver.WithNetwork(network), pgdriver.WithAddr(address), pgdriver.WithInsecure(true),
				pgdriver.WithUser(c.User), pgdriver.WithDatabase(c.Database), pgdriver.WithConnParams(map[string]any{"search_path": c.RuntimeParams["search_path"]})))
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := bun.NewDB(connect(newPool(t)), pgdialect.New())
			box := placeOrders(t, db.DB, func(box *outbox.Outbox, item string) error { return placeWithBun(t.Context(), db, box, item) })

			err := db.RunInTx(t.Context(), nil, func(ctx context.Context, tx bun.Tx) error {
				_, err := Order.RaiseIn(ctx, box.Tx(tx), "never")
				return err
			})
			if err == nil || !strings.Contains(err.Error(), "for bun is tx.Tx") {
				t.Errorf("passing the bun.Tx itself: %v", err)
			}
		})
	}
}

// newPool returns connections to a new schema with a table of orders. A repeated item fails the commit.
func newPool(t *testing.T) *pgxpool.Pool {
	t.Helper()
	if os.Getenv("TEST_POSTGRES") == "" {
		t.Skip("it needs PostgreSQL; run it with: make check STEPS=postgres")
	}

	schema := "test_" + strings.ToLower(rand.Text())
	pool, err := pgxpool.New(t.Context(), os.Getenv("TEST_POSTGRES")+"&search_path="+schema)
	check(t, err)
	t.Cleanup(pool.Close)
	_, err = pool.Exec(t.Context(), "CREATE SCHEMA "+schema+"; CREATE TABLE orders (item TEXT NOT NULL UNIQUE DEFERRABLE INITIALLY DEFERRED)")
	check(t, err)
	return pool
}

// placeOrders checks that the event of an order is raised only if its transaction commits.
func placeOrders(t *testing.T, db *sql.DB, place func(box *outbox.Outbox, item string) error) *outbox.Outbox {
	t.Helper()
	t.Cleanup(func() { db.Close() })
	shipped := make(chan string, 3) // one for each call of place
	handler := &distgear.Event[string, bool]{Name: Order.Name, Durable: true, On: func(_ context.Context, _ *distgear.Run, item string) (bool, error) {
		shipped <- item
		return true, nil
	}}
	box, err := outbox.Open(t.Context(), testcluster.Join(t, distgear.Config{Handlers: []distgear.Handler{handler}}), db)
	check(t, err)

	check(t, place(box, "desk"))
	if err := place(box, "desk"); err == nil || !strings.Contains(err.Error(), "orders_item_key") {
		t.Fatalf("the commit of a second desk: %v", err)
	}
	check(t, place(box, "lamp"))

	testkit.Eventually(t, "all work has ended", func() bool {
		s, err := box.Status(t.Context())
		return err == nil && s.Waiting+s.Accepted == 0
	})
	if len(shipped) != 2 {
		t.Errorf("%d orders were shipped, want 2", len(shipped))
	}
	return box
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
