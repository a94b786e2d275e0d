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

func main() {
	seed, k := maphash.MakeSeed(), key{"a", new(int)}
	want := maphash.Comparable(seed, k)
	steps.Together(4, func(int) { fmt.Println(maphash.Comparable(seed, k) == want) })
}
