package main

import (
	"context"
	"database/sql/driver"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

// A store is a database that counts its statements by their first argument. It works only in the process of main.
type store struct {
	pid int

	mu        sync.Mutex
	ran       map[any]int
	committed int
}

// A violation is the store's own kind of error.
type violation struct{ code int }

func (v *violation) Error() string { return fmt.Sprint("violation ", v.code) }

func (s *store) Open(string) (driver.Conn, error) { return &connection{s}, nil }

func (s *store) note(args []driver.NamedValue) {
	if os.Getpid() != s.pid {
		panic("the driver runs in another process than main")
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.ran[args[0].Value]++
}

type connection struct{ *store }

func (c *connection) Prepare(query string) (driver.Stmt, error) {
	return statement{c.store, query}, nil
}
func (c *connection) Close() error              { return nil }
func (c *connection) Begin() (driver.Tx, error) { return c, nil }
func (c *connection) Rollback() error           { return nil }

func (c *connection) Commit() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.committed++
	return nil
}

type statement struct {
	*store
	query string
}

func (statement) Close() error                               { return nil }
func (statement) NumInput() int                              { return -1 }
func (statement) Exec([]driver.Value) (driver.Result, error) { panic("no context") }
func (statement) Query([]driver.Value) (driver.Rows, error)  { panic("no context") }

func (s statement) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	if s.query == "wait" {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	s.note(args)
	switch s.query {
	case "violate":
		return nil, &violation{23505}
	case "insert":
		return inserted(len(fmt.Sprint(args[1].Value, ctx.Value(traceKey{})))), nil
	}
	return driver.RowsAffected(len(args)), nil
}

type inserted int64

func (id inserted) LastInsertId() (int64, error) { return int64(id), nil }
func (inserted) RowsAffected() (int64, error)    { return 1, nil }

func (s statement) QueryContext(_ context.Context, args []driver.NamedValue) (driver.Rows, error) {
	s.note(args)
	return &rows{query: s.query, count: args[1].Value.(int64), sets: strings.Count(s.query, ";"), buffer: make([]byte, 0, 200)}, nil
}

// rows uses one buffer for all its rows, as real drivers do.
type rows struct {
	query       string
	count, next int64
	sets        int
	buffer      []byte
	own         cell
}

// A cell is a value of the driver's own, which is valid until the next row.
type cell struct{ n int64 }

func (r *rows) Columns() []string                     { return []string{"number", "bytes", "other"} }
func (r *rows) ColumnTypeDatabaseTypeName(int) string { return "ANY" }
func (r *rows) HasNextResultSet() bool                { return r.sets > 0 }

// errInterrupted ends a statement that has returned its row, and whose deadline has come before its commit.
var errInterrupted = fmt.Errorf("interrupted: %w", context.DeadlineExceeded)

func (r *rows) Close() error {
	if r.query == "interrupt" {
		return errInterrupted
	}
	return nil
}

func (r *rows) NextResultSet() error {
	if r.sets == 0 {
		return io.EOF
	}
	r.sets, r.next, r.count = r.sets-1, 0, r.count+1
	return nil
}

func (r *rows) Next(dest []driver.Value) error {
	switch {
	case r.next < r.count:
	case r.query == "fail":
		return &violation{22012}
	case r.query == "interrupt":
		return errInterrupted
	default:
		return io.EOF
	}

	r.next++
	r.buffer = fmt.Appendf(r.buffer[:0], "%0150d", r.next)
	others := []driver.Value{nil, 1.5, "text", true, time.Unix(86400, 0).UTC(), []byte{}, uint64(7)}
	dest[0], dest[1], dest[2] = r.next, r.buffer, others[r.next%int64(len(others))]
	if r.query == "cells" && r.next%2 == 0 {
		r.own.n, dest[2] = r.next, &r.own
	}
	return nil
}
