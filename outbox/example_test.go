package outbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/outbox"
)

// The order's row and its workflow are committed together, or not at all. The program must import an SQL driver, such
// as github.com/jackc/pgx/v5/stdlib.
func ExampleOpen() {
	ctx := context.Background()
	ship := &distgear.Event[string, string]{
		Name:    "ship",
		Durable: true,
		On:      func(_ context.Context, _ *distgear.Run, item string) (string, error) { return "shipped " + item, nil },
	}
	n, err := distgear.Join(ctx, distgear.Config{Dir: "data", Handlers: []distgear.Handler{ship}})
	if err != nil {
		log.Fatal(err)
	}
	defer n.Leave(ctx)

	db, err := sql.Open("pgx", os.Getenv("DATABASE_URL"))
	if err != nil {
		log.Fatal(err)
	}
	box, err := outbox.Open(ctx, n, db)
	if err != nil {
		log.Fatal(err)
	}

	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = tx.Rollback() }() // has no effect after Commit
	if _, err := tx.ExecContext(ctx, "INSERT INTO orders (item) VALUES ($1)", "desk"); err != nil {
		log.Fatal(err)
	}
	id, err := ship.RaiseIn(ctx, box.Tx(tx), "desk")
	if err != nil {
		log.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}
	fmt.Println("started", id)
}

// A program whose migrations create all tables gets the outbox's statements from Schema.
func ExampleConfig_Schema() {
	schema, err := outbox.Config{Table: "jobs"}.Schema(outbox.PostgreSQL)
	if err != nil {
		log.Fatal(err)
	}
	for line := range strings.Lines(schema) {
		if strings.HasPrefix(line, "CREATE TABLE") {
			fmt.Println(strings.TrimSuffix(line, " (\n"))
		}
	}
	// Output:
	// CREATE TABLE IF NOT EXISTS jobs
	// CREATE TABLE IF NOT EXISTS jobs_owner
}
