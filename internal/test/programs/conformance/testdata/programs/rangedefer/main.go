// A defer in a loop over a function runs when the surrounding function returns.
package main

import (
	"fmt"
	"slices"

	"corpus/internal/steps"
)

func main() {
	var order []int
	steps.InTurn(func() {
		for n := range slices.Values([]int{1, 2, 3}) {
			defer func() { order = append(order, n) }()
		}
	})
	fmt.Println(order)
}
