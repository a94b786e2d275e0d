package unique

import (
	"internal/distgear/member"
	"sync"
)

// dgHandles holds the handles that a member has had from home, by their dgKey.
var dgHandles sync.Map

type dgKey[T comparable] struct{ value T }

// Make has home make every handle of a woven program, so that handles of equal values are equal.
func Make[T comparable](value T) Handle[T] {
	if member.HomeIfElsewhere() == 0 {
		return MakeNative(value)
	}
	if known, ok := dgHandles.Load(dgKey[T]{value}); ok {
		return known.(Handle[T])
	}

	var handle Handle[T]
	member.AtHome(func() { handle = MakeNative(value) })
	dgHandles.Store(dgKey[T]{handle.Value()}, handle)
	return handle
}
