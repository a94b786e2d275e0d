// A finalizer of an object that was shared: it must run once nobody has the object.
package main

import (
	"fmt"
	"runtime"
	"time"
)

type res struct{ buf [64]byte }

func touch(r *res, done chan<- bool) {
	r.buf[0]++
	done <- true
}

func main() {
	gone := make(chan bool, 1)
	func() {
		r := &res{}
		runtime.SetFinalizer(r, func(*res) { gone <- true })
		done := make(chan bool)
		go touch(r, done)
		<-done
	}()
	for range 500 {
		runtime.GC()
		select {
		case <-gone:
			fmt.Println("finalized")
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
	fmt.Println("never")
}
