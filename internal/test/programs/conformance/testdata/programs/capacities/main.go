// Channels of each capacity keep each sender's order and deliver every value once.
package main

import (
	"fmt"

	"corpus/internal/steps"
)

type message struct{ sender, serial int }

func main() {
	for _, capacity := range []int{0, 1, 16, 1024} {
		c := make(chan message, capacity)
		go func() {
			steps.Together(3, func(sender int) {
				for i := range 60 {
					c <- message{sender, i + 1}
				}
			})
			close(c)
		}()

		var sums [2]int
		steps.Together(2, func(receiver int) {
			var last [3]int
			for m := range c {
				if m.serial <= last[m.sender] {
					fmt.Println("out of order:", m)
				}
				last[m.sender] = m.serial
				sums[receiver] += m.serial
			}
		})
		fmt.Println(capacity, sums[0]+sums[1])
	}
}
