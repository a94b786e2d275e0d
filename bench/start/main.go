// Start prints when its first goroutine has begun in a member, in nanoseconds since 1970. It must be
// run with -spread all.
package main

import (
	"fmt"
	"os"
	"time"
)

func main() {
	home, began := os.Getpid(), make(chan int64)
	for range 4 {
		go func() {
			if os.Getpid() != home {
				began <- time.Now().UnixNano()
			}
		}()
	}
	fmt.Println(<-began)
}
