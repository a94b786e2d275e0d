// Generic futures memoise a recursion; goroutines start goroutines.
package main

import (
	"fmt"
	"strconv"
	"sync"
)

func async[T any](f func() T) func() T {
	var result T
	done := make(chan struct{})
	go func() { result = f(); close(done) }()
	return func() T { <-done; return result }
}

var (
	mu   sync.Mutex
	memo = map[int]func() int{}
)

func fibonacci(n int) func() int {
	mu.Lock()
	defer mu.Unlock()
	if memo[n] == nil {
		memo[n] = async(func() int {
			if n < 2 {
				return n
			}
			a, b := fibonacci(n-1), fibonacci(n-2)
			return a() + b()
		})
	}
	return memo[n]
}

func main() {
	fmt.Println(async(func() string { return strconv.Itoa(fibonacci(60)()) })())
}
