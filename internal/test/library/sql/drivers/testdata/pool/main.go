// Pool has workers that book jobs in a database, and that kill their processes amid transactions and rows. Its arguments
// are the name of a driver and the address of an empty database.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "github.com/lib/pq"
)

const workers, jobs = 6, 36

var (
	home = os.Getpid()
	db   *sql.DB

	// Each of these moments kills one member.
	amidTransaction, amidRows, afterCommit atomic.Bool
)

func main() {
	db = must(sql.Open(os.Args[1], os.Args[2]))
	db.SetMaxOpenConns(workers)

	// A sequence counts also the statements whose transactions are rolled back.
	must(db.Exec(`CREATE TABLE bookings (attempt serial, job int, total bigint); CREATE TABLE keys (key int PRIMARY KEY); INSERT INTO keys VALUES (1)`))
	book := must(db.Prepare(`INSERT INTO bookings (job) VALUES ($1)`))

	var pool sync.WaitGroup
	for first := range workers {
		pool.Add(1)
		go worker(&pool, book, first)
	}
	pool.Wait()

	var rows, distinct, attempts, total int64
	check(db.QueryRow(`SELECT count(*), count(DISTINCT job), max(attempt), sum(total) FROM bookings`).Scan(&rows, &distinct, &attempts, &total))
	fmt.Println(rows, "rows,", distinct, "jobs,", attempts, "attempts, total", total)
	fmt.Println(db.Stats().InUse, "connections in use; kills:", amidTransaction.Load(), amidRows.Load(), afterCommit.Load())
}

func worker(pool *sync.WaitGroup, book *sql.Stmt, first int) {
	defer pool.Done()
	for job := first; job < jobs; job += workers {
		run(book, job)
	}
}

func run(book *sql.Stmt, job int) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	tx := must(db.BeginTx(ctx, nil))
	defer tx.Rollback()

	must(tx.StmtContext(ctx, book).ExecContext(ctx, job))
	dieOnce(&amidTransaction)

	// These rows are too many for one batch.
	var total int64
	rows := must(tx.QueryContext(ctx, `SELECT n, repeat('x', 4000) FROM generate_series(1, 100) n`))
	for rows.Next() {
		var n int64
		var text sql.RawBytes
		check(rows.Scan(&n, &text))
		if total += n + int64(len(text)); n == 10 {
			dieOnce(&amidRows)
		}
	}
	check(rows.Err())

	if n := must(must(tx.ExecContext(ctx, `UPDATE bookings SET total = $1 WHERE job = $2`, total, job)).RowsAffected()); n != 1 {
		panic(fmt.Sprint("job ", job, " has ", n, " rows"))
	}
	check(tx.Commit())
	dieOnce(&afterCommit)

	var failure interface{ SQLState() string }
	if _, err := db.Exec(`INSERT INTO keys VALUES (1)`); !errors.As(err, &failure) || failure.SQLState() != "23505" {
		panic(fmt.Sprint("a duplicate key gives the error ", err))
	}
}

func dieOnce(moment *atomic.Bool) {
	pid := os.Getpid()
	if pid == home || !moment.CompareAndSwap(false, true) {
		return
	}

	// Home has the moment once it has answered. The successor goes on from here, in another process.
	db.Stats()
	if pid == os.Getpid() {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
