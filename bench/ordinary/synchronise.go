package main

import "sync"

func lock(count int) figures {
	var mu sync.Mutex
	f := inGoroutine(func() {
		for range count {
			mu.Lock()
			mu.Unlock() //nolint:staticcheck // the empty section is what is measured
		}
	})

	expect("TryLock afterwards", mu.TryLock(), true)
	return f
}

func lockAndChange(count int) figures {
	var counter struct {
		mu sync.Mutex
		n  int
	}
	f := inGoroutine(func() {
		for range count {
			counter.mu.Lock()
			counter.n++
			counter.mu.Unlock()
		}
	})

	expect("the counter", counter.n, count)
	return f
}

// stream sends numbers from a goroutine to main.
func stream(count, capacity int) figures {
	numbers := make(chan int, capacity)
	send := func() {
		for i := range count {
			numbers <- i
		}
		close(numbers)
	}

	return alongside(send, func() {
		received := 0
		for n := range numbers {
			expect("a value", n, received)
			received++
		}
		expect("the number of values", received, count)
	})
}
