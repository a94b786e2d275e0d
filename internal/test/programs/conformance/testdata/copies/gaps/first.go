//go:build !second

package main

type (
	tenant  struct{ visits int }
	row     struct{ id int }
	member  struct{ age int }
	store   struct{ size int }
	session struct{ id int }
)

func newTenant() *tenant { return new(tenant) }
func newStore() *store   { return new(store) }

func (*server) serveMaps(string, string, *map[string]int) any { return "unknown" }
