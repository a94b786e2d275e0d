// A program that imports nothing has no package member. It runs once, at home.
package main

func main() {
	done := make(chan int)
	go func() { done <- 7 }()
	println("result", <-done)
}
