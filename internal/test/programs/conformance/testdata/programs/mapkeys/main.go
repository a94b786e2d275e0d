// Maps with pointers, channels, interfaces, NaN, padded structs and large arrays as keys.
package main

import (
	"maps"
	"math"
	"reflect"
	"slices"

	"corpus/internal/steps"
)

func exercise[K comparable](a, b K) {
	m := map[K]int{a: 1}
	steps.Watch(func() any { return []any{m[a], m[b], slices.Sorted(maps.Values(m))} },
		func() { m[b] = 2 }, func() { m[a] += 10 }, func() { delete(m, b) }, func() { clear(m) })
}

type padded struct {
	small byte
	name  string
	at    *int
}

func main() {
	pair := new([2]int)
	exercise(&pair[0], &pair[1])
	exercise(make(chan int), nil)
	exercise[any](pair, padded{1, "a", &pair[1]})
	exercise(padded{1, "a", nil}, padded{1, "a", new(int)})
	exercise([40]int{1}, [40]int{39: 1})
	exercise(struct{}{}, struct{}{})
	exercise(reflect.TypeFor[int](), reflect.TypeFor[padded]())
	exercise(0, math.Copysign(0, -1))
	exercise(math.NaN(), 1)
}
