// One seed gives the same hashes in every goroutine, as a sharded map needs.
package main

import (
	"fmt"
	"hash/maphash"

	"corpus/internal/steps"
)

func main() {
	seed := maphash.MakeSeed()
	hashes := func() [3]uint64 {
		return [3]uint64{maphash.String(seed, "key"), maphash.Bytes(seed, make([]byte, 300)), maphash.Comparable(seed, [2]int{1, 2})}
	}
	want := hashes()
	steps.Together(4, func(int) { fmt.Println(hashes() == want) })
}
