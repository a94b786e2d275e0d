// A seeded generator, the global one too, continues its sequence from goroutine to goroutine.
//
//go:debug randseednop=0
package main

import (
	"fmt"
	"math/rand"

	"corpus/internal/steps"
)

func main() {
	rand.Seed(7)
	own := rand.New(rand.NewSource(8))
	draw := func() { fmt.Println(rand.Intn(1000), own.Intn(1000)) }
	steps.InTurn(draw, draw, draw, draw)
	draw()
}
