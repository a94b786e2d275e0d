// Large arrays become shared while a goroutine is writing to them, by single stores and by large copies.
// Their cards start armed, so the writes that are past their barriers must be found. Each card is written
// once, so that no later write makes up for a missed one.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	pages = 512
	page  = 4096 / 8 // a store to a new page faults, and so stands long between its barrier and its effect
)

// writeWhileShared returns the number of pages in which other goroutines miss the write.
func writeWhileShared(write func(to *[page]int, value int)) int64 {
	array := make([][page]int, pages)

	// The function of a timer stays in its process, and does not share the array.
	began, ended := make(chan bool), make(chan bool)
	time.AfterFunc(0, func() {
		close(began)
		for i := range array {
			write(&array[i], i+1)
		}
		close(ended)
	})
	<-began

	var missed atomic.Int64
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			<-ended
			for i := range array {
				if array[i][0] != i+1 {
					missed.Add(1)
				}
			}
		})
	}
	wg.Wait()
	return missed.Load()
}

func byStore(to *[page]int, value int) { to[0] = value }

func byCopy(to *[page]int, value int) {
	var from [page]int
	from[0] = value
	*to = from
}

func main() {
	for range 3 {
		fmt.Println(writeWhileShared(byStore), writeWhileShared(byCopy))
	}
}
