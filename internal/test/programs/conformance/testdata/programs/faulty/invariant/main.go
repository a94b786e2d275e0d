// Opens the fast path for a word whose token is in another process, as a fault in package member
// might. It builds only with the woven Go, whose runtime exports the function for that package.
package main

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"unsafe"
)

var hits int32

func main() {
	done := make(chan struct{})
	go func() {
		atomic.AddInt32(&hits, 1)
		done <- struct{}{}
	}()
	<-done

	runtime.DGCacheToken(unsafe.Pointer(&hits), true)
	close(done) // takes the lock of package member, and releases it
	fmt.Println("unnoticed")
}
