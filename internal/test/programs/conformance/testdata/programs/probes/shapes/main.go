// Shapes has the usual shapes of concurrent work, for tests that take its members away.
//
//	shapes SHAPE DURATION
//
// For each line of input it runs one round, whose tasks take about DURATION. Every round prints the
// same, unless an effect was lost or repeated. Its last line is "moved N": so many goroutines have
// ended in another process than the one in which they began.
//
// In place of a shape, the argument may name a scene of scenes.go.
package main

import (
	"bufio"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const workers, tasks = 4, 24

var shapes = map[string]func(){
	"unbuffered": func() { pool(0) }, "buffered": func() { pool(5) },
	"localsum": localSum, "twoeffects": twoEffects, "pipeline": pipeline, "context": untilCancelled, "ticker": withTicker,
	"semaphore": semaphores, "standing": standing,

	"neighbours": neighbours, "index": atomicIndex, "queue": lockedQueue, "barrier": barrier, "rwmutex": readersAndWriters,
	"heldlocks": heldLocks, "sharedmaps": sharedMaps, "cache": sharedCache, "errgroup": limitedGroup,

	"defers": defers, "privatemaps": privateMaps, "pointerkeys": pointerKeys, "syncpool": pooledBuffers,
	"recycled": recycledBuffers, "nested": nested, "lines": printedLines,
}

var (
	input    = bufio.NewScanner(os.Stdin)
	taskTime time.Duration
	moved    atomic.Int32
)

func main() {
	if scene := scenes[os.Args[1]]; scene != nil {
		scene()
		return
	}

	taskTime, _ = time.ParseDuration(os.Args[2])
	for input.Scan() {
		shapes[os.Args[1]]()
		fmt.Println("moved", moved.Swap(0))
	}
}

// value is the work of a task. It sleeps, so that a death is likely between the caller's writes
// before and after it, and so that a long series needs little CPU time.
func value(task int) int {
	time.Sleep(taskTime)
	return 1 + (task+7)*(task+13)*7919%10007
}

func countMove(firstProcess int) {
	if os.Getpid() != firstProcess {
		moved.Add(1)
	}
}

// start starts the workers, and returns a function that waits for them.
func start(work func(worker int)) (wait func()) {
	var group sync.WaitGroup
	for worker := range workers {
		group.Go(func() {
			defer countMove(os.Getpid())
			work(worker)
		})
	}
	return group.Wait
}

// feed returns a channel on which another goroutine sends all tasks.
func feed(capacity int) <-chan int {
	queue := make(chan int, capacity)
	go func() {
		defer close(queue)
		for task := range tasks {
			queue <- task
		}
	}()
	return queue
}

type result struct{ task, value int }

// printResults prints the sum for each task of all that arrives until wait returns.
func printResults(results chan result, wait func()) {
	go func() {
		wait()
		close(results)
	}()

	var sums [tasks]int
	for r := range results {
		sums[r.task] += r.value
	}
	fmt.Println(sums)
}
