// A finalizer or cleanup that another goroutine has cancelled does not run. The others do.
package main

import (
	"fmt"
	"runtime"
	"time"
)

type resource struct {
	name    string
	cleanup runtime.Cleanup
}

func open(name string, released chan<- string) *resource {
	r := &resource{name: name}
	runtime.SetFinalizer(r, func(r *resource) { released <- r.name })
	r.cleanup = runtime.AddCleanup(r, func(name string) { released <- name }, name)
	return r
}

func main() {
	resources, released := make(chan *resource), make(chan string, 4)
	go func() {
		r := <-resources
		r.cleanup.Stop()
		runtime.SetFinalizer(r, nil)
		<-resources
	}()
	resources <- open("closed", released)
	resources <- open("forgotten", released)

	for len(released) < 2 {
		runtime.GC()
		time.Sleep(time.Millisecond)
	}
	fmt.Println(<-released, <-released, len(released))
}
