// Goroutines write neighbouring bytes, fields and tiny objects while they synchronise on other things.
package main

import (
	"fmt"
	"sync/atomic"

	"corpus/internal/steps"
)

var global [8]uint16

func main() {
	cells := make([]byte, 37)
	tiny := []*int8{new(int8), new(int8), new(int8), new(int8)}
	var names [4]string

	var rounds atomic.Int32
	steps.Together(4, func(id int) {
		for round := range 50 {
			for i := id; i < len(cells); i += 4 {
				cells[i] += byte(id + 1)
			}
			global[id] += 257
			*tiny[id]++
			names[id] = fmt.Sprint(id, "/", round)
			rounds.Add(1)
		}
	})
	fmt.Println(cells, global, *tiny[0], *tiny[1], *tiny[2], *tiny[3], names, rounds.Load())
}
