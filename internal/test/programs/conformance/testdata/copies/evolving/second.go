//go:build second

package main

import (
	"sync/atomic"

	"copies/v2/evolving/shelf"
)

type (
	book = shelf.Book

	signed     = int64
	unsigned   = uint64
	byteOrMore = int16
	decimal    = float64
	counter    = atomic.Int64
)

const (
	admin role = iota
	member
	guest
	numRoles
)

// These have no type at all.
const (
	bronze = iota
	gold
	platinum
)

const night shift = iota

const (
	paid = iota
	owing
	banned
)

const (
	draft  stage = "draft"
	public stage = "published"
)

const (
	defaultTimeout seconds = 45
	maxTimeout     seconds = 90
)

var _ = stage("") == public

func ownSample(string) any { return nil }
