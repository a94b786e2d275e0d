// One statement assigns to several elements of a map, or to one element and something else.
package main

import "corpus/internal/steps"

func divide(a, b int) (quotient, rest int) { return a / b, a % b }

func main() {
	m, other := map[int]int{1: 10, 2: 20}, map[string]int{"a": 30}
	var found bool
	var boxed any = 40
	values := make(chan int, 2)
	values <- 50
	values <- 60

	steps.Watch(func() any { return []any{m, other, found} },
		func() { m[1], m[2] = m[2], m[1] },
		func() { m[1], other["a"] = other["a"], m[1] },
		func() { m[3], m[4] = divide(17, 5) },
		func() {
			for m[1], m[2] = range []int{7, 8} {
			}
		},
		func() { m[5], found = other["a"] },
		func() { m[5], found = boxed.(int) },
		func() { m[5], found = <-values },
		func() {
			select {
			case m[5] = <-values:
			default:
			}
		},
	)
}
