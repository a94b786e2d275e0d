package steps

import "runtime"

// Parked has one goroutine make a value, and others use it in turn. In between, the value lies in the
// buffer of a channel while all processes collect garbage. Only the last sender's process reaches it there,
// so the others let go of it, and get a new copy at their next turn.
func Parked[T any](create func() T, rounds int, use func(round int, value T)) {
	parked := make(chan T, 1)
	InTurn(func() { parked <- create() })

	// Five goroutines a round move the user on to another of two, three or four processes.
	for round := range rounds {
		InTurn(runtime.GC, runtime.GC, runtime.GC, runtime.GC, func() {
			value := <-parked
			use(round, value)
			parked <- value
		})
	}
}
