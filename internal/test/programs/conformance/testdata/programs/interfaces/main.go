// Interfaces that are made by assertion at run time, method values and generic methods travel.
package main

import (
	"fmt"

	"corpus/internal/steps"
)

type counter[T int | float64] struct{ sum T }

func (c *counter[T]) Add(n T) { c.sum += n }

func (c counter[T]) String() string { return fmt.Sprintf("%T %v", c.sum, c.sum) }

type adder interface{ Add(int) }

func named() (result int) {
	defer steps.InTurn(func() { result *= 2 })
	return 21
}

func main() {
	c := new(counter[int])
	var boxed any = struct{ *counter[int] }{c}

	var asserted adder

	var bound func(int)

	var snapshot func() string
	steps.InTurn(
		func() { asserted = boxed.(adder) },
		func() { bound = asserted.Add; bound(1); fmt.Println(asserted == boxed.(adder)) },
		func() { snapshot = c.String; bound(10) },
		func() { adder.Add(asserted, 100) },
	)
	fmt.Println(snapshot(), asserted.(fmt.Stringer), asserted == boxed.(adder), named())
}
