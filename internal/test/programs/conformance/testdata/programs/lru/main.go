// An LRU cache on container/list behind a mutex, used by many goroutines.
package main

import (
	"container/list"
	"fmt"
	"sync"
)

type entry struct {
	key string
	val int
}

type LRU struct {
	mu    sync.Mutex
	cap   int
	order *list.List
	items map[string]*list.Element
}

func (c *LRU) Get(k string, load func(string) int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.items[k]; ok {
		c.order.MoveToFront(e)
		return e.Value.(*entry).val
	}
	if c.order.Len() == c.cap {
		last := c.order.Back()
		delete(c.items, c.order.Remove(last).(*entry).key)
	}
	v := load(k)
	c.items[k] = c.order.PushFront(&entry{k, v})
	return v
}

func main() {
	c := &LRU{cap: 8, order: list.New(), items: map[string]*list.Element{}}
	var wg sync.WaitGroup
	sums := make([]int, 6)
	for g := range sums {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for i := range 200 {
				sums[g] += c.Get(fmt.Sprint("k", (i*7+g)%12), func(s string) int { return len(s) * 10 })
			}
		}()
	}
	wg.Wait()
	fmt.Println(sums, c.order.Len(), len(c.items))
}
