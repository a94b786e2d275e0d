//go:build third

package main

type (
	book struct{ Title string }
)

const (
	admin role = iota
	owner
	member
	numRoles
)

// These have no type at all.
const (
	bronze = iota
	silver
	gold
)

const night shift = iota + 1

const (
	paid = iota
	reminded
	owing
)

const draft stage = "Draft"

const (
	defaultTimeout seconds = 30
	maxTimeout     seconds = 60
)

func ownSample(string) any { return nil }
