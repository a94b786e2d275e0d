// A map with large values grows, shrinks, and is changed by other goroutines during a range.
package main

import (
	"fmt"
	"maps"

	"corpus/internal/steps"
)

func main() {
	m := map[int32][20]int{}
	steps.Watch(func() any { return []int{len(m), m[100][19], m[101][19]} }, func() {
		for i := range 3000 {
			m[int32(i)] = [20]int{19: i}
		}
	}, func() {
		maps.DeleteFunc(m, func(k int32, _ [20]int) bool { return k%100 != 0 })
	}, func() {
		for k, v := range m {
			steps.InTurn(func() { m[k] = [20]int{19: v[19] + 1} })
		}
	}, func() {
		for range m {
			fmt.Println("one visit")
			steps.InTurn(func() { clear(m) })
		}
	})
}
