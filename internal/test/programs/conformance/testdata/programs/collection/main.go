// Workers make cycles with maps, locks and channels, and pass them on. What is dropped is freed in
// every process; what only a channel or another goroutine holds stays whole.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"time"
)

type parcel struct {
	mu     sync.Mutex
	self   *parcel
	counts map[string]*int
	inner  chan chan *label
}

type label struct{ number, padding [4]int }

const parcels = 60

func pack(number int, freed chan<- int) *parcel {
	l := &label{number: [4]int{number}}
	runtime.SetFinalizer(l, func(l *label) { freed <- l.number[0] })
	labels := make(chan *label, 1)
	labels <- l

	p := &parcel{counts: map[string]*int{"hands": new(int)}, inner: make(chan chan *label, 1)}
	p.self = p
	p.inner <- labels
	return p
}

func handle(in <-chan *parcel, out chan<- *parcel) {
	for p := range in {
		p.mu.Lock()
		*p.self.counts["hands"]++
		p.mu.Unlock()
		out <- p
	}
	close(out)
}

func main() {
	packed, sorted, delivered, freed := make(chan *parcel), make(chan *parcel, 3), make(chan *parcel, 8), make(chan int, parcels)
	go handle(packed, sorted)
	go handle(sorted, delivered)
	go func() {
		for number := range parcels {
			if packed <- pack(number, freed); number%10 == 0 {
				runtime.GC()
			}
		}
		close(packed)

		for len(freed) < parcels {
			runtime.GC()
			time.Sleep(time.Millisecond)
		}
	}()

	hands, numbers := 0, 0
	for p := range delivered {
		hands += *p.counts["hands"]
		numbers += (<-<-p.inner).number[0]
	}
	for len(freed) < parcels {
		time.Sleep(time.Millisecond)
	}
	fmt.Println(hands, numbers, len(freed))
}
