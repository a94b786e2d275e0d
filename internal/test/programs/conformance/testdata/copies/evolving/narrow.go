//go:build !second

package main

import "sync/atomic"

type (
	signed     = int32
	unsigned   = uint32
	byteOrMore = uint8
	decimal    = float32
	counter    = atomic.Int32
)
