// A token bucket with a ticker, a select with a time.After, a timer that is stopped.
package main

import (
	"fmt"
	"time"
)

type Bucket struct {
	tokens chan struct{}
	stop   chan bool
}

func NewBucket(n int, every time.Duration) *Bucket {
	b := &Bucket{make(chan struct{}, n), make(chan bool)}
	go func() {
		t := time.NewTicker(every)
		defer t.Stop()
		for {
			select {
			case <-t.C:
				select {
				case b.tokens <- struct{}{}:
				default:
				}
			case <-b.stop:
				close(b.tokens)
				return
			}
		}
	}()
	return b
}

func main() {
	b := NewBucket(3, 2*time.Millisecond)
	res := make(chan int, 8)
	for i := range 8 {
		go func() {
			select {
			case <-b.tokens:
				res <- i
			case <-time.After(time.Hour):
				res <- -1
			}
		}()
	}
	sum := 0
	for range 8 {
		sum += <-res
	}
	t := time.AfterFunc(time.Hour, func() { fmt.Println("never") })
	fmt.Println(sum, t.Stop())
	b.stop <- true
	for range b.tokens {
	}
	fmt.Println("stopped")
}
