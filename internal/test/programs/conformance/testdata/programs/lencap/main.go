// len and cap of a channel whose buffer had wrapped around before it became shared.
package main

import (
	"fmt"
	"reflect"

	"corpus/internal/steps"
)

func main() {
	c := make(chan string, 3)
	c <- "a"
	c <- "b"
	<-c
	c <- "c"
	c <- "d"

	take := func() { fmt.Printf("%q ", <-c) }
	steps.Watch(func() any { return []int{len(c), cap(c), reflect.ValueOf(c).Len()} },
		take, take, func() { c <- "e" }, func() { close(c) }, take, take, take)
}
