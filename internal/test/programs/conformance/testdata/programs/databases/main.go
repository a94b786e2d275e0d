// Goroutines use a database in all the usual ways. Its driver runs in main's process, and gets each statement once.
package main

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"time"

	"corpus/internal/steps"
)

var (
	db       *sql.DB
	prepared *sql.Stmt
)

type traceKey struct{}

// A shout is a Valuer, and panics if it is empty.
type shout string

func (s shout) Value() (driver.Value, error) { return strings.ToUpper(string(s)) + string(s[0]), nil }

// A description is a Scanner.
type description string

func (d *description) Scan(value any) error {
	*d += description(fmt.Sprintf("%T:%[1]v ", value))
	return nil
}

// Each use gets a name that no other has, and makes the names of its statements from that.
var uses = []func(name string) any{
	func(name string) any { return must(must(db.Exec("update", name, []byte("x"), nil)).RowsAffected()) },
	func(name string) any {
		ctx := context.WithValue(context.Background(), traceKey{}, "traced")
		return must(must(db.ExecContext(ctx, "insert", name, shout("row"))).LastInsertId())
	},
	func(name string) any { return must(must(prepared.Exec(name)).RowsAffected()) },
	func(name string) any {
		own := must(sql.Open("store", ""))
		defer own.Close()
		own.SetMaxOpenConns(3)
		return fmt.Sprint(own.Ping(), must(must(own.Exec("update", name)).RowsAffected()), own.Stats().MaxOpenConnections)
	},

	// Rows.
	func(name string) any { return describe(must(db.Query("select", name, 7))) },
	func(name string) any { return describe(must(db.Query("cells", name, 5))) },
	func(name string) any { return describe(must(db.Query("fail", name, 2))) },
	func(name string) any { return checksum(must(db.Query("select", name, 2000))) },
	func(name string) any {
		rows := must(db.Query("select; select; select", name, 1))
		names, kind := must(rows.Columns()), must(rows.ColumnTypes())[0].DatabaseTypeName()
		return fmt.Sprint(names, kind, rows.NextResultSet(), describe(rows), rows.NextResultSet(), describe(rows), rows.NextResultSet())
	},
	func(name string) any {
		var number string
		var other sql.NullFloat64
		err := db.QueryRow("select", name, 5000).Scan(&number, new([]byte), &other)
		return fmt.Sprint(number, other, err, db.QueryRow("select", name+" again", 0).Scan() == sql.ErrNoRows)
	},
	func(name string) any {
		rows := must(db.Query("select", name, 1))
		early := rows.Scan()
		rows.Next()
		return errors.Join(early, rows.Scan(), rows.Scan(new(int), new(any), new(int)), rows.Close(), rows.Scan())
	},
	func(name string) any {
		ctx, cancel := context.WithCancel(context.Background())
		rows := must(db.QueryContext(ctx, "select", name, 3))
		defer rows.Close()
		rows.Next()
		cancel()
		for rows.Scan(new(any), new(any), new(any)) == nil { // Go closes the rows on a goroutine of its own
			time.Sleep(time.Millisecond)
		}
		return fmt.Sprint(rows.Scan(new(any), new(any), new(any)), ", ", rows.Err())
	},

	// Transactions and connections.
	func(name string) any {
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		tx := must(db.BeginTx(ctx, nil))
		must(tx.Stmt(prepared).Exec(name))
		must(must(tx.Prepare("update")).Exec(name + " again"))
		return fmt.Sprint(describe(must(tx.QueryContext(ctx, "select", name+" once more", 1))), tx.Commit(), tx.Rollback() == sql.ErrTxDone)
	},
	func(name string) any {
		ctx, cancel := context.WithCancel(context.Background())
		tx := must(db.BeginTx(ctx, nil))
		must(tx.Exec("update", name))
		cancel()
		return tx.Commit() != nil
	},
	func(name string) any {
		conn, kind := must(db.Conn(context.Background())), ""
		must(conn.ExecContext(context.Background(), "update", name))
		conn.Raw(func(raw any) error {
			kind = fmt.Sprintf("%T", raw)
			return nil
		})
		return fmt.Sprint(kind, conn.Close(), conn.Close() == sql.ErrConnDone)
	},

	// Failures.
	func(name string) any {
		_, err := db.Exec("violate", name)
		var v *violation
		return errors.As(err, &v) && v.code == 23505
	},
	func(string) any {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Millisecond)
		defer cancel()
		_, err := db.ExecContext(ctx, "wait")
		return err == context.DeadlineExceeded
	},
	func(name string) (panicked any) {
		defer func() { panicked = recover() }()
		return must(db.Exec("update", name, shout("")))
	},
	func(name string) any { return db.QueryRow("interrupt", name, 1).Scan(new(any), new(any), new(any)) },
	func(name string) any {
		tx := must(db.Begin())
		rows := must(tx.Query("select", name, 5000))
		return fmt.Sprint(tx.Rollback(), rows.Close())
	},
	func(name string) any { return db.QueryRow("fail", name, 3).Scan(new(any), new(any), new(any)) }, // in its fourth row
	func(name string) any {
		ctx, cancel := context.WithCancel(context.Background())
		tx := must(db.BeginTx(ctx, nil))
		rows := must(must(tx.Prepare("select")).Query(name, 3))
		defer rows.Close()
		rows.Next()
		cancel()
		for rows.Scan(new(any), new(any), new(any)) == nil { // Go closes the rows on a goroutine of its own
			time.Sleep(time.Millisecond)
		}
		return fmt.Sprint(rows.Next(), ", ", rows.Err())
	},
}

func describe(rows *sql.Rows) string {
	var d description
	for rows.Next() {
		check(rows.Scan(new(int), new(string), &d))
	}
	return fmt.Sprint(d, rows.Err())
}

func checksum(rows *sql.Rows) string {
	defer rows.Close()
	var sum uint32
	var number int
	for rows.Next() {
		var raw sql.RawBytes
		check(rows.Scan(&number, &raw, new(any)))
		sum = crc32.Update(sum, crc32.IEEETable, raw)
	}
	return fmt.Sprint(number, sum, rows.Err())
}

func main() {
	s := &store{pid: os.Getpid(), ran: map[any]int{}}
	sql.Register("store", s)
	db = must(sql.Open("store", ""))
	prepared = must(db.Prepare("update"))

	// With one connection, the program hangs if any use does not give it back.
	db.SetMaxOpenConns(1)

	// Of two goroutines in turn, at least one runs in a member.
	for i := range 2 * len(uses) {
		steps.InTurn(func() { fmt.Println(i/2, uses[i/2](fmt.Sprint(i))) })
	}

	// One goroutine begins a transaction and its rows, and others go on.
	for i := range 2 {
		tx := must(db.Begin())
		rows := must(tx.Query("select", fmt.Sprint("handed ", i), 4))
		rows.Next()
		var number int
		steps.InTurn(
			func() { check(rows.Scan(&number, new(any), new(any))) },
			func() { fmt.Println(number, describe(rows)) },
			func() { fmt.Println(tx.Commit()) })
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Println(len(s.ran), "statements,", s.committed, "commits,", db.Stats().InUse, "connections in use")
	for name, n := range s.ran {
		if n != 1 {
			fmt.Println("statement", name, "has run", n, "times")
		}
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
