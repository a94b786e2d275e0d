// A long list runs through the entries of a map; an interior pointer alone keeps an entry alive.
package main

import (
	"fmt"
	"runtime"
	"strconv"

	"corpus/internal/steps"
)

type customer struct {
	name string
	sum  int
	next *customer
}

var customers = map[int]*customer{}

func main() {
	var sum *int
	steps.InTurn(func() {
		for i := range 10000 {
			customers[i] = &customer{strconv.Itoa(i), i, customers[i-1]}
		}
		sum = &customers[7].sum
	}, func() {
		*sum = 700
	}, func() {
		total := 0
		for c := customers[9999]; c != nil; c = c.next {
			total += c.sum
		}
		fmt.Println(total, sum == &customers[7].sum, customers[9].next == customers[8])
		customers = nil
	}, runtime.GC, runtime.GC, func() { *sum++ })

	runtime.GC()
	fmt.Println(*sum, len(customers))
}
