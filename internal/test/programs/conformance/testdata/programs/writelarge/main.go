// Large values are assigned from calls, channels, maps, assertions and range clauses.
package main

import (
	"slices"
	"strconv"
	"time"

	"corpus/internal/steps"
)

type block struct {
	name  string
	cells [700]int
}

//go:noinline
func filled(n int) (b block) {
	b.name = strconv.Itoa(n)
	for i := range b.cells {
		b.cells[i] = n
	}
	return b
}

func main() {
	p, c := new(block), make(chan block, 2)
	c <- filled(2)
	c <- filled(3)
	var boxed any = filled(5)
	steps.Watch(func() any { return []any{p.name, slices.Min(p.cells[:]), slices.Max(p.cells[:])} },
		func() { *p = filled(1) },
		func() { *p = <-c },
		func() {
			select {
			case *p = <-c:
			case <-make(chan int):
			}
		},
		func() { *p = map[int]block{0: filled(4)}[0] },
		func() { *p, _ = boxed.(block) },
		func() {
			for _, *p = range []block{filled(6)} {
			}
		},
		func() { p.cells = filled(7).cells },
		func() { p.cells = [700]int{350: 8} },
		func() { *p = block{} },
		func() {
			private := make(chan block)
			time.AfterFunc(time.Millisecond, func() { private <- filled(9) })
			*p = <-private
		},
	)
}
