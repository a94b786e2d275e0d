// A generic bounded queue on two condition variables that are only ever signalled.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"

	"corpus/internal/steps"
)

type queue[T any] struct {
	mu                sync.Mutex
	notEmpty, notFull sync.Cond
	items             []T
}

func (q *queue[T]) put(v T) {
	q.mu.Lock()
	for len(q.items) == 2 {
		q.notFull.Wait()
	}
	q.items = append(q.items, v)
	q.mu.Unlock()
	q.notEmpty.Signal()
}

func (q *queue[T]) take() (v T) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.items) == 0 {
		q.notEmpty.Wait()
	}
	v, q.items = q.items[0], q.items[1:]
	q.notFull.Signal()
	return v
}

func main() {
	q := new(queue[int64])
	q.notEmpty.L, q.notFull.L = &q.mu, &q.mu
	q.put(1000) // a Cond records its own address at its first use

	var sum atomic.Int64
	steps.Together(6, func(id int) {
		for i := range int64(50) {
			if id < 3 {
				q.put(i)
			} else {
				sum.Add(q.take())
			}
		}
	})
	fmt.Println(sum.Load() + q.take())
}
