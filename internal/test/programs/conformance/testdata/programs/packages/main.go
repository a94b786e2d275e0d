// A package registers itself with another, whose unexported variables all goroutines share.
package main

import (
	"fmt"
	"strconv"

	"corpus/internal/steps"
	"corpus/packages/registry"
	_ "corpus/packages/shout"
)

func main() {
	steps.InTurn(
		func() { fmt.Println(registry.Apply("shout", "hello")) },
		func() { registry.Add("quote", strconv.Quote) },
		func() { fmt.Println(registry.Apply("quote", "hello")) },
	)
	fmt.Println(registry.Apply("shout", "bye"))
}
