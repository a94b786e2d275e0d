// What a goroutine prints before it panics, and while it panics, is not lost.
package main

import "fmt"

func main() {
	go func() {
		defer fmt.Println("deferred")
		fmt.Println("about to fail")
		panic(fmt.Errorf("order %d is invalid", 7))
	}()
	select {}
}
