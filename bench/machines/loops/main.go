//go:build linux

// Command loops runs one parallel loop, written in one of the usual ways.
//
//	loops WAY TASKS DURATION
//
// Each task has a timeout, logs two lines, and occupies a processor for the duration without using it. So many machines fit on
// few cores. The command prints its process ID when it is ready. Then it runs the loop, checks the results, and prints the
// seconds that this took and the number of processes that had tasks. Without arguments it lists the ways.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"time"
	_ "unsafe" // for linkname
)

const timeout = time.Hour

type result struct{ square, process int }

// A task computes the result for one number.
type task func(ctx context.Context, number int) (result, error)

func newTask(length time.Duration) task {
	return func(ctx context.Context, number int) (result, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()

		slog.Info("begin", "task", number)
		occupy(length)
		if err := ctx.Err(); err != nil {
			return result{}, err
		}
		log.Printf("end task=%d", number)
		return result{number * number, os.Getpid()}, nil
	}
}

// usleep sleeps without giving up the goroutine's processor. The signal by which Go preempts a goroutine ends it early.
// The linker allows this reference only with -checklinkname=0.
//
//go:linkname usleep runtime.usleep
func usleep(microseconds uint32)

// occupy keeps a processor for some time. The time for which the goroutine is preempted does not count.
func occupy(length time.Duration) {
	for length > 0 {
		length -= sleepOnProcessor(length)
	}
}

// sleepOnProcessor is a function of its own because Go preempts the goroutine at its call, before it reads the clock.
//
//go:noinline
func sleepOnProcessor(length time.Duration) time.Duration {
	began := nanotime()
	usleep(uint32(length.Microseconds()) + 1)
	return time.Duration(nanotime() - began)
}

//go:linkname nanotime runtime.nanotime
func nanotime() int64

func main() {
	if len(os.Args) != 4 {
		fmt.Println(strings.Join(slices.Sorted(maps.Keys(ways)), "\n"))
		return
	}
	tasks, _ := strconv.Atoi(os.Args[2])
	length, _ := time.ParseDuration(os.Args[3])
	numbers := make([]int, tasks)
	for i := range numbers {
		numbers[i] = i
	}
	fmt.Println(os.Getpid())

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	began := time.Now()
	results, err := ways[os.Args[1]](ctx, numbers, newTask(length))
	took := time.Since(began)
	stop()
	if err != nil || len(results) != tasks {
		log.Fatalf("%d results for %d tasks: %v", len(results), tasks, err)
	}

	processes := map[int]bool{}
	for number, r := range results {
		if r.square != number*number {
			log.Fatalf("task %d has a wrong result", number)
		}
		processes[r.process] = true
	}
	fmt.Println(took.Seconds(), len(processes))
	_, _ = io.Copy(io.Discard, os.Stdin) // the caller reads the processes' CPU times meanwhile
}
