//go:build !second && !third

package main

import (
	"copies/evolving/shelf"
)

type (
	book = shelf.Book
)

const (
	admin role = iota
	member
	numRoles
)

// These have no type at all.
const (
	bronze = iota
	gold
)

const night shift = iota

const (
	paid = iota
	owing
)

const (
	draft     stage = "draft"
	published stage = "published"
)

const (
	defaultTimeout seconds = 30
	maxTimeout     seconds = 60
)

var _ = stage("") == published

type pair[K, V any] struct {
	key   K
	value V
}

func retired(a, b int) int { return a + b }

// ownSample returns what no other build has.
func ownSample(string) any {
	return []any{map[string]complex64{"i": 1i}, &pair[int, string]{}, struct{ a, b uintptr }{}, retired, returning([2]bool{})}
}
