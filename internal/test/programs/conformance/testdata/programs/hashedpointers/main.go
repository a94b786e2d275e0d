// A hash table of the program's own has pointers as keys.
package main

import (
	"fmt"
	"hash/maphash"

	"corpus/internal/steps"
)

type key struct {
	name  string
	owner any
}

func (k key) String() string { return k.name }

func main() {
	seed, k := maphash.MakeSeed(), [1]fmt.Stringer{key{"a", new(int)}}
	want := maphash.Comparable(seed, k)
	steps.Together(4, func(int) { fmt.Println(maphash.Comparable(seed, k) == want) })
}
