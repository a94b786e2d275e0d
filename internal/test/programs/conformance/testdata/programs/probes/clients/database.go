package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"os"
)

func init() { sql.Register("pids", pids{}) }

// useDatabase has a worker use a local folder, open a database, and hand that to main.
func useDatabase(source string) {
	opened := make(chan *sql.DB)
	go func() {
		os.Stat("scratch/jobs.db")
		var db *sql.DB
		if source == "connector" {
			db = sql.OpenDB(&pids{"scratch/jobs.db"})
		} else {
			db = must(sql.Open("pids", source))
		}
		fmt.Println("worker at home:", os.Getpid() == home)
		locateDriver(db)
		opened <- db
	}()

	db := <-opened
	locateDriver(db)
	must(0, db.Close())
}

func locateDriver(db *sql.DB) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	var pid int
	tx := must(db.BeginTx(ctx, nil))
	must(must(tx.Exec("")).RowsAffected())
	must(0, must(tx.Prepare("")).QueryRow().Scan(&pid))
	must(0, tx.Commit())
	fmt.Println("driver at home:", pid == home)
}

// pids is all parts of a driver, whose endless rows have the ID of its process.
type pids struct{ path string }

func (p pids) Open(string) (driver.Conn, error)             { return p, nil }
func (p pids) Connect(context.Context) (driver.Conn, error) { return p, nil }
func (p pids) Driver() driver.Driver                        { return p }
func (p pids) Prepare(string) (driver.Stmt, error)          { return p, nil }
func (p pids) Begin() (driver.Tx, error)                    { return p, nil }
func (p pids) Query([]driver.Value) (driver.Rows, error)    { return p, nil }
func (pids) Exec([]driver.Value) (driver.Result, error)     { return driver.RowsAffected(1), nil }
func (pids) Commit() error                                  { return nil }
func (pids) Rollback() error                                { return nil }
func (pids) Close() error                                   { return nil }
func (pids) NumInput() int                                  { return 0 }
func (pids) Columns() []string                              { return []string{"pid"} }

func (pids) Next(row []driver.Value) error {
	row[0] = int64(os.Getpid())
	return nil
}
