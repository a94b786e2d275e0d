package main

// #include "work.h"
import "C"

import (
	"database/sql"
	"database/sql/driver"
	"fmt"

	"corpus/internal/steps"
)

// A scaler is a driver in C. Each of its statements affects as many rows as main has configured.
type scaler struct{ driver.Conn }

func (scaler) Open(string) (driver.Conn, error) { return scaler{}, nil }

func (scaler) Exec(string, []driver.Value) (driver.Result, error) {
	return driver.RowsAffected(C.scale(1)), nil
}

// database has goroutines use that driver in every process, home among them.
func database() {
	sql.Register("scaler", scaler{})
	db, _ := sql.Open("scaler", "")
	for range 8 {
		steps.InTurn(func() {
			result, _ := db.Exec("")
			rows, _ := result.RowsAffected()
			fmt.Print(rows)
		})
	}
}
