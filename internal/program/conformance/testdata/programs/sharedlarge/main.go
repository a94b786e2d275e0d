// Large arrays become shared while a goroutine is writing to them, by single stores and by large copies.
// Their cards start armed, so the writes that are past their barriers must be found.
package main

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const length = 32 << 10

type cell struct {
	pass int
	text *string
}

// writeWhileShared returns the number of elements that other goroutines find different from the last pass.
func writeWhileShared[T comparable](valueOf func(pass int) T, write func(array []T, value T)) int64 {
	array := make([]T, length)
	var stop atomic.Bool
	var last T

	// The function of a timer stays in its process, and does not share the array.
	began, ended := make(chan bool), make(chan bool)
	time.AfterFunc(0, func() {
		close(began)
		for pass := 1; pass == 1 || pass < 50 && !stop.Load(); pass++ {
			last = valueOf(pass)
			write(array, last)
		}
		close(ended)
	})
	<-began

	var wrong atomic.Int64
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			<-ended
			if slices.ContainsFunc(array, func(v T) bool { return v != last }) {
				wrong.Add(1)
			}
		})
	}
	stop.Store(true)
	wg.Wait()
	return wrong.Load()
}

func byStores[T any](array []T, value T) {
	for i := range array {
		array[i] = value
	}
}

func byCopies[T any](array []T, value T) {
	array[0] = value
	for done := 1; done < len(array); done *= 2 {
		copy(array[done:], array[:done])
	}
}

func main() {
	number := func(pass int) int { return pass }
	withPointer := func(pass int) cell { return cell{pass, new(string)} }
	for range 3 {
		fmt.Println(writeWhileShared(number, byStores), writeWhileShared(number, byCopies),
			writeWhileShared(withPointer, byStores), writeWhileShared(withPointer, byCopies))
	}
}
