package drivers

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/outbox"
)

var (
	shipped = make(chan string, 1) // the example ships once

	Order = &distgear.Event[string, bool]{Name: "order", Durable: true, On: func(_ context.Context, _ *distgear.Run, item string) (bool, error) {
		shipped <- item
		return true, nil
	}}
)

func placeOrder(ctx context.Context, db *sql.DB, box *outbox.Outbox, item string) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // it does nothing after the commit

	if _, err := tx.ExecContext(ctx, "INSERT INTO orders (item) VALUES ($1)", item); err != nil {
		return err
	}
	if _, err := Order.RaiseIn(ctx, box.Tx(tx), item); err != nil {
		return err
	}
	return tx.Commit()
}

func runShop(ctx context.Context, file string) error {
	db, err := sql.Open("sqlite", "file:"+file+"?_pragma=busy_timeout(10000)&_pragma=journal_mode(WAL)&_txlock=immediate")
	if err != nil {
		return err
	}
	defer db.Close()

	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory, Handlers: []distgear.Handler{Order}})
	if err != nil {
		return err
	}
	defer n.Leave(ctx) // before the database is closed

	box, err := outbox.Open(ctx, n, db)
	if err != nil {
		return err
	}

	if _, err := db.ExecContext(ctx, "CREATE TABLE orders (item TEXT)"); err != nil {
		return err
	}
	if err := placeOrder(ctx, db, box, "desk"); err != nil {
		return err
	}
	fmt.Println("shipped:", <-shipped)
	return nil
}

func Example() {
	dir, err := os.MkdirTemp("", "shop")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()

	if err := runShop(context.Background(), filepath.Join(dir, "shop.db")); err != nil {
		fmt.Println(err)
	}
	// Output: shipped: desk
}
