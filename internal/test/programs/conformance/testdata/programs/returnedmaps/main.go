// Maps leave a process and come back from the hub, which must have told equal keys as Go does.
package main

import (
	"fmt"
	"math"
	"strings"

	"corpus/internal/steps"
)

type padded struct {
	small byte
	large int64
	_     int32
	text  string
	last  bool
}

type name string

func (n name) String() string { return string(n) }

// A table is a map, with a function that makes its keys anew at each call.
type table[K comparable] struct {
	entries map[K]int
	key     func(i int) K
}

type changer interface{ change(round int) string }

func newTable[K comparable](key func(int) K) changer { return &table[K]{map[K]int{}, key} }

// change describes the map as it has arrived, and then deletes some keys and assigns to others.
func (t *table[K]) change(round int) string {
	length, sum := len(t.entries), 0
	for _, n := range t.entries {
		sum += n
	}

	if round == 5 {
		clear(t.entries)
	}
	for i := range 60 {
		switch key := t.key(i); (i + round) % 4 {
		case 0:
			delete(t.entries, key)
		case 1, 2:
			t.entries[key] += i + round
		}
	}
	return fmt.Sprint(length, "/", sum)
}

func float(i int) float64 {
	return []float64{0, math.Copysign(0, -1), math.NaN(), math.Inf(1), float64(i)}[min(i, 4)]
}

// text returns equal strings that lie in the image and on the heap, and long ones.
func text(i int) string {
	return []string{"", "xx", strings.Repeat("x", 2), strings.Repeat("y", 1000+i), fmt.Sprint(i)}[i%5]
}

func newTables() []changer {
	cells := make([]int, 60)
	return []changer{
		newTable(float),
		newTable(text),
		newTable(func(i int) complex64 { return complex(float32(float(i%7)), float32(float(i/7))) }),
		newTable(func(i int) padded {
			return padded{small: byte(i % 3), large: int64(i / 30), text: text(i), last: i > 9}
		}),
		newTable(func(i int) [2]string { return [2]string{"aaaa"[:i%5], "aaaa"[i%5:]} }),
		newTable(func(i int) *int { return &cells[i] }),
		newTable(func(i int) fmt.Stringer { return name(text(i)) }),
		newTable(func(int) struct{} { return struct{}{} }),
		newTable(func(i int) any {
			n := i / 9
			return []any{nil, 1000 + n, uint(1000 + n), float(n), text(n), name(text(n)), &cells[n], padded{text: text(n)}, [1]any{n}}[i%9]
		}),
	}
}

func main() {
	steps.Parked(newTables, 9, func(round int, tables []changer) {
		var found []string
		for _, t := range tables {
			found = append(found, t.change(round))
		}
		fmt.Println(found)
	})
}
