package drivers

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/outbox"
)

// A job that is inserted in a transaction, and that changes the database once, as in River's examples. The other
// situations are in internal/test/library/situations.
func TestSituation_JobInATransaction(t *testing.T) {
	ctx := t.Context()
	db, err := sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "app.db")+"?_pragma=busy_timeout(60000)&_pragma=journal_mode(WAL)&_txlock=immediate")
	check(t, err)
	defer db.Close()
	_, err = db.ExecContext(ctx, "CREATE TABLE users (name TEXT); CREATE TABLE bonuses (job TEXT UNIQUE, name TEXT)")
	check(t, err)

	// A job cannot end in a transaction, so its row has the job's key. The first attempt fails after its commit.
	attempts, granted := 0, make(chan struct{})
	bonus := &distgear.Action[string, bool]{Name: "bonus", Idempotent: true, Retries: 1, Do: func(ctx context.Context, name string) (bool, error) {
		_, err := db.ExecContext(ctx, "INSERT INTO bonuses VALUES ($1, $2) ON CONFLICT DO NOTHING", distgear.IdempotencyKey(ctx), name)
		if attempts++; attempts == 1 {
			return false, errors.New("the answer was lost")
		}
		close(granted)
		return true, err
	}}

	n, err := distgear.Join(ctx, distgear.Config{Dir: distgear.InMemory})
	check(t, err)
	defer func() { check(t, n.Leave(ctx)) }()
	box, err := outbox.Open(ctx, n, db)
	check(t, err)
	jobs := executor.Config{Durable: true}.New(n, "jobs")

	signUp := func(name string, end func(*sql.Tx) error) {
		tx, err := db.BeginTx(ctx, nil)
		check(t, err)
		_, err = tx.ExecContext(ctx, "INSERT INTO users VALUES ($1)", name)
		check(t, err)
		_, err = executor.SubmitIn(ctx, box.Tx(tx), jobs, bonus, name)
		check(t, errors.Join(err, end(tx)))
	}
	signUp("bob", (*sql.Tx).Rollback)
	signUp("ann", (*sql.Tx).Commit)
	<-granted

	var names string
	check(t, db.QueryRowContext(ctx, "SELECT group_concat(name) FROM bonuses").Scan(&names))
	if names != "ann" {
		t.Errorf("bonuses went to %q", names)
	}
}
