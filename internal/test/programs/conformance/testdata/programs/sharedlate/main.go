// Locks, channels and wait groups become shared while they are held and waited for. The waiter is
// started by a timer, so that nothing is shared before the goroutine that releases it starts.
package main

import (
	"fmt"
	"sync"
	"time"

	"corpus/internal/steps"
)

func meet(name string, wait, release func()) {
	done := make(chan bool)
	time.AfterFunc(0, func() { wait(); close(done) })
	time.Sleep(2 * time.Millisecond)
	steps.InTurn(release)
	<-done
	fmt.Println(name)
}

func main() {
	for range 2 {
		var mu sync.Mutex
		mu.Lock()
		meet("mutex", mu.Lock, mu.Unlock)

		var read, written sync.RWMutex
		read.RLock()
		meet("writer", read.Lock, read.RUnlock)
		written.Lock()
		meet("reader", written.RLock, written.Unlock)

		var wg sync.WaitGroup
		wg.Add(1)
		meet("group", wg.Wait, wg.Done)

		a, b, c, d := make(chan int), make(chan *[2]int), make(chan int), make(chan int)
		meet("receiver", func() { fmt.Println(<-a) }, func() { a <- 1 })
		meet("sender", func() { b <- &[2]int{2, 3} }, func() { fmt.Println(<-b) })
		meet("select", func() {
			select {
			case <-c:
			case d <- 4:
			}
		}, func() { fmt.Println(<-d) })

		cond := sync.NewCond(new(sync.Mutex))
		cond.L.Lock()
		meet("cond", cond.Wait, func() { cond.L.Lock(); cond.Signal(); cond.L.Unlock() })

		var once sync.Once
		result, value := make(chan int), 0
		once.Do(func() {
			go func() { once.Do(func() { value = -1 }); result <- value }()
			time.Sleep(time.Millisecond)
			value = 5
		})
		fmt.Println(<-result)
	}
}
