package history_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/history"
)

// A history keeps the operations that took effect, or may have.
func ExampleHistory() {
	h := history.New[history.RegisterIn, history.Value]()
	add := history.RegisterIn{Verb: history.Add, A: 1}

	_ = h.Do(0, add, func() (history.Value, error) { return history.Value{V: 1}, nil })
	_ = h.Do(1, add, func() (history.Value, error) { return history.Value{}, distgear.ErrOverloaded })
	_ = h.Do(2, add, func() (history.Value, error) { return history.Value{}, distgear.ErrUnknown })

	for _, op := range h.Ops() {
		fmt.Printf("client %d: %s, unknown: %t\n", op.Client, op.In.Verb, op.Unknown)
	}
	// Output:
	// client 0: add, unknown: false
	// client 2: add, unknown: true
}

// Three clients add to a counter concurrently, and Check finds an order that explains their results.
func ExampleCheck() {
	t := new(testing.T) // in a test, use its t

	var counter atomic.Int64
	h := history.New[history.RegisterIn, history.Value]()
	var clients sync.WaitGroup
	for client := range 3 {
		clients.Go(func() {
			_ = h.Do(client, history.RegisterIn{Verb: history.Add, A: 1}, func() (history.Value, error) {
				return history.Value{V: counter.Add(1)}, nil
			})
		})
	}
	clients.Wait()

	fmt.Println("linearizable:", history.Check(t, history.RegisterModel(), h))
	// Output: linearizable: true
}
