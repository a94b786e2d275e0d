//go:build !second

package main

import "errors"

type row [2]string

type quota struct{ daily int }

func newQuota() *quota { return new(quota) }

var errClosed = errors.New("closed")

func farewell(name string) func() string {
	return func() string { return "bye " + name }
}

// newReceipt links the type, and puts it into no interface.
func newReceipt() any {
	lastReceipt = new(receipt)
	return nil
}
