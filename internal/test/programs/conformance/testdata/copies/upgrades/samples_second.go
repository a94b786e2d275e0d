//go:build second

package main

import "io/fs"

type row [3]string

type quota struct{ daily, hourly int }

func newQuota() *quota { return &quota{hourly: 5} }

var errClosed error = &fs.PathError{Op: "open", Path: "shop", Err: fs.ErrClosed}

func farewell(name string) func() string {
	if len(name) > 7 {
		return func() string { return "bye" }
	}
	return func() string { return "goodbye " + name }
}

func newReceipt() any { return &receipt{"r1"} }
