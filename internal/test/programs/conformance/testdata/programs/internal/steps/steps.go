// Package steps starts the goroutines of programs whose subject is memory rather than
// synchronisation. When goroutines are dealt out in turn, consecutive ones are in different processes.
package steps

import (
	"fmt"
	"sync"
)

// InTurn runs the functions one after the other, each in a goroutine of its own.
func InTurn(functions ...func()) {
	for _, f := range functions {
		done := make(chan struct{})
		go func() {
			defer close(done)
			f()
		}()
		<-done
	}
}

// Together runs f(0) to f(n-1) concurrently and waits for them.
func Together(n int, f func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		wg.Add(1)
		go func() {
			defer wg.Done()
			f(i)
		}()
	}
	wg.Wait()
}

// Watch makes each change in a goroutine of its own. After each it prints the view, and the view of
// any of four other goroutines that differs. Five goroutines a round move the writer on to another
// of two, three or four processes.
func Watch(view func() any, changes ...func()) {
	for _, change := range changes {
		InTurn(change)

		want := fmt.Sprint(view())
		fmt.Println(want)
		Together(4, func(int) {
			if got := fmt.Sprint(view()); got != want {
				fmt.Println("another goroutine sees", got)
			}
		})
	}
}
