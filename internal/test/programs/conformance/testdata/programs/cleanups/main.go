// Finalizers and cleanups of shared objects run once, wherever they were set, and a finalizer sees
// the last change. An object that it brings back can be shared again.
package main

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"corpus/internal/steps"
)

const count = 6

type resource struct {
	number int
	uses   map[string]int
	last   string
}

var (
	finalized, cleaned [count]atomic.Int32
	events             = make(chan int, 100)
	revived            = make(chan *resource, 100)
)

func use(number int) {
	hand := make(chan *resource, 1)
	with := func(f func(*resource)) func() {
		return func() {
			r := <-hand
			f(r)
			hand <- r
		}
	}

	steps.InTurn(
		func() { hand <- &resource{number: number, uses: map[string]int{}} },
		with(func(r *resource) {
			runtime.SetFinalizer(r, func(r *resource) {
				finalized[r.number].Add(1)
				revived <- r
			})
		}),
		with(func(r *resource) { r.uses["before"]++; r.last = "changed" }),
		func() { <-hand },
		func() {},
	)
}

func useAgain() {
	r := <-revived
	steps.InTurn(func() { r.uses["after"]++ }, func() { r.uses["after"]++ })
	fmt.Println(r.last, r.uses)

	steps.Together(3, func(int) {
		runtime.AddCleanup(r, func(number int) {
			cleaned[number].Add(1)
			events <- number
		}, r.number)
	})
}

func collect() {
	runtime.GC()
	time.Sleep(time.Millisecond)
}

func main() {
	for number := range count {
		use(number)
	}
	for len(revived) < count {
		collect()
	}
	for range count {
		useAgain()
	}
	for len(events) < 3*count {
		collect()
	}

	steps.Together(8, func(int) { collect() })
	for number := range count {
		fmt.Println("finalized", finalized[number].Load(), "cleaned", cleaned[number].Load())
	}
}
