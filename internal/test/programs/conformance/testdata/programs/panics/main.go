// A panic in a goroutine that nobody recovers ends the program.
package main

import (
	"fmt"
	"time"
)

type thing struct{ n int }

func main() {
	fmt.Println("before")
	var t *thing
	go func() { t.n++ }()
	time.Sleep(time.Hour)
	fmt.Println("not reached")
}
