// A select with a default sees everything that happened before it, and finds a blocked partner.
package main

import (
	"fmt"
	"runtime"

	"corpus/internal/steps"
)

func poll(c chan int) string {
	select {
	case v, ok := <-c:
		return fmt.Sprint(v, ok)
	default:
		return "empty"
	}
}

func offer(c chan int) bool {
	select {
	case c <- 7:
		return true
	default:
		return false
	}
}

func main() {
	c := make(chan int, 1)
	receive, send := func() { fmt.Println(poll(c)) }, func() { fmt.Println(offer(c)) }
	steps.InTurn(receive, send, send, receive, receive, send, func() { close(c) }, receive, receive)

	unbuffered := make(chan int)
	go func() { unbuffered <- 1 + <-unbuffered }()
	for !offer(unbuffered) {
		runtime.Gosched()
	}
	for poll(unbuffered) != "8 true" {
		runtime.Gosched()
	}
	fmt.Println(poll(unbuffered), offer(unbuffered))
}
