// Goroutines take turns with generators whose state is written by code of the runtime.
package main

import (
	"fmt"
	"math/rand/v2"

	"corpus/internal/steps"
)

type player struct {
	_    [1000]byte // no write to a neighbour covers the generator
	dice rand.ChaCha8
}

func main() {
	players := make([]player, 16)
	for i := range players {
		players[i].dice.Seed([32]byte{byte(i)})
	}

	roll := func() {
		var sum uint64
		for i := range players {
			for range 40 { // more than one block
				sum += players[i].dice.Uint64()
			}
		}
		fmt.Println(sum)
	}
	steps.InTurn(roll, roll, roll, roll)
	roll()
}
