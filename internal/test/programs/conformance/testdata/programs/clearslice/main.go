// clear on a slice without pointers: the compiler calls assembly.
package main

import "fmt"

func main() {
	s := []int{1, 2, 3}
	done := make(chan int)
	for range 3 { // one of them runs elsewhere
		go func() { clear(s); done <- s[0] }()
		<-done
		fmt.Println(s)
		s[0], s[1], s[2] = 4, 5, 6
	}
}
