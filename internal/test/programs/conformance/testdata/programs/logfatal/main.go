// log.Fatal in a goroutine ends the program without deferred calls.
package main

import (
	"fmt"
	"log"

	"corpus/internal/steps"
)

func main() {
	defer fmt.Println("not reached")
	log.SetFlags(log.Lshortfile)
	steps.InTurn(func() { fmt.Println("working"); log.Fatal("giving up") })
}
