package main

import (
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

var named sync.WaitGroup

type (
	counter    struct{ n int }
	box[T any] struct{ content T }
)

func function(int)          { named.Done() }
func generic[T any](T)      { named.Done() }
func (counter) byValue()    { named.Done() }
func (*counter) byPointer() { named.Done() }
func (*box[T]) open(T)      { named.Done() }
func task()                 {}
func (*counter) task()      {}
func fallible() error       { return nil }

func (b *box[T]) start() {
	go func() { _ = b.content; named.Done() }()
}

func inlined() { named.Go(func() {}) }

// names starts one goroutine in each way that has a name in the source.
func names() {
	c, b := &counter{}, &box[string]{}
	named.Add(11)
	go function(1)
	go generic(1.5)
	go c.byValue()
	go c.byPointer()
	go b.open("")
	b.start()
	go func() { named.Done() }()
	go func(n int) { _ = c.n + n; named.Done() }(1)
	go func() {
		go func() { named.Done() }()
		named.Done()
	}()
	for range slices.Values([]int{1}) {
		go func() { named.Done() }()
	}

	named.Go(task)
	named.Go(c.task)
	named.Go(func() {
		_ = c.n
	})
	inlined()
	named.Wait()

	var group errgroup.Group
	group.Go(fallible)
	group.Go(func() error { return nil })
	group.TryGo(fallible)
	group.Wait()
}
