// Copies from one pointer to another, of values that may overlap. For some sizes Go's compiler emits no
// stores for that, but a call. Each copy is the only write to its card.
package main

import (
	"fmt"
	"reflect"

	"corpus/internal/steps"
)

//go:noinline
func assign[T any](to, from *T) { *to = *from }

func copies[T any](value T) {
	missed := 0
	for range 4 {
		apart := new(struct {
			_      [1024]byte
			target T
			_      [1024]byte
		})
		steps.InTurn(func() {}, func() { assign(&apart.target, &value) })
		if !reflect.DeepEqual(apart.target, value) {
			missed++
		}
	}
	fmt.Printf("%T: %d missed\n", value, missed)
}

func main() {
	one := 1
	copies([2]uint64{1, 2})
	copies([17]byte{16: 1})
	copies([3]uint64{1, 2, 3})
	copies([32]byte{31: 1})
	copies([64]byte{63: 1})
	copies([65]byte{64: 1})
	copies([3]*int{2: &one})
	copies([2]string{"a", "b"})
	copies([1][4]uint64{{3: 1}})
	copies(struct{ limbs [4]uint64 }{[4]uint64{3: 1}})
}
