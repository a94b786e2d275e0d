// A sync.Map finds keys whose hashes depend on addresses.
package main

import (
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"

	"corpus/internal/steps"
)

func main() {
	var m sync.Map
	keys := []any{"text", 1, make(chan int), reflect.TypeFor[int]()}
	for range 20 {
		keys = append(keys, new(int))
	}
	m.Store(keys[5], new(atomic.Int32))

	steps.Together(4, func(int) {
		for _, key := range keys {
			count, _ := m.LoadOrStore(key, new(atomic.Int32))
			count.(*atomic.Int32).Add(1)
		}
	})
	steps.InTurn(func() { m.Delete(keys[6]) })

	for _, count := range m.Range {
		fmt.Print(count.(*atomic.Int32).Load())
	}
	steps.InTurn(m.Clear)
	fmt.Println(m.Load(keys[7]))
}
