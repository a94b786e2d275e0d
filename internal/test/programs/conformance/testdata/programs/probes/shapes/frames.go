package main

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/big"
	"os"
	"slices"
	"strconv"
	"sync"
)

// defers synchronises below deferred calls, within them, and in the body of a range over a function.
func defers() {
	queue, results := feed(tasks), make(chan result, 4)
	printResults(results, start(func(int) {
		for task := range queue {
			results <- result{task, descend(task, task, results)}
		}
	}))
}

func descend(task, depth int, results chan<- result) (sum int) {
	for i := range 2 {
		defer func() { sum += depth + i }()
	}
	defer func() {
		if thrown, ok := recover().(int); ok {
			sum += thrown
		} else if depth == 5 {
			results <- result{task, sum}
		}
	}()
	if depth > 0 {
		return descend(task, depth-1, results)
	}

	for n := range slices.Values([]int{task}) {
		results <- result{task, value(n)}
	}
	panic(task)
}

// privateMaps also sends in the middle of a range over its map.
func privateMaps() {
	queue, results := feed(0), make(chan result)
	printResults(results, start(func(int) {
		sums := map[string]*big.Int{}
		for i := range 10 {
			sums[strconv.Itoa(i)] = big.NewInt(1)
		}
		for task := range queue {
			sum := sums[strconv.Itoa(task%10)]
			sum.Add(sum, big.NewInt(int64(value(task))))
		}

		for key, sum := range sums {
			i, _ := strconv.Atoi(key)
			results <- result{i, int(sum.Int64())}
		}
	}))
}

// pointerKeys has private maps whose keys have other addresses in the next process.
func pointerKeys() {
	queue, results, common := feed(0), make(chan result), make([]result, 6)
	printResults(results, start(func(int) {
		var keys []*result
		for i := range common {
			keys = append(keys, &common[i], new(result))
		}
		byPointer, byInterface := map[*result]int{}, map[any]int{}
		for i, key := range keys {
			byPointer[key], byInterface[keys[i%3]] = i, i
		}

		for task := range queue {
			byPointer[keys[task%len(keys)]] += value(task)
			byInterface[keys[task%3]] += task
		}

		sum := 0
		for i, key := range keys {
			sum += (i + 1) * (byPointer[key] + byInterface[key])
		}
		results <- result{0, sum}
		results <- result{1, len(byPointer) + len(byInterface)}
	}))
}

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// pooledBuffers holds a buffer across a send, in an interface whose method table the runtime makes.
func pooledBuffers() {
	queue, results := feed(3), make(chan result, 3)
	printResults(results, start(func(int) {
		for task := range queue {
			buffer := buffers.Get().(interface {
				io.Writer
				Bytes() []byte
				Reset()
			})
			fmt.Fprint(buffer, "task ", task)
			results <- result{task, len(buffer.Bytes())}
			fmt.Fprint(buffer, value(task))
			results <- result{task, int(crc32.ChecksumIEEE(buffer.Bytes()))}
			buffer.Reset()
			buffers.Put(buffer)
		}
	}))
}

func nested() {
	visits := make([]int, tasks/2)
	fmt.Println(divide(visits, 0), visits)
}

// divide gets one half by a channel, and the other by a variable and a wait group.
func divide(visits []int, first int) int {
	defer countMove(os.Getpid())
	visits[0] += value(first)
	if len(visits) == 1 {
		return visits[0]
	}

	var group sync.WaitGroup
	half, lower, upper := len(visits)/2, make(chan int), 1
	go func() { lower <- divide(visits[:half], first) }()
	group.Go(func() { upper += divide(visits[half:], first+half) })
	group.Wait()
	return <-lower + upper
}

func printedLines() {
	var mu sync.Mutex
	line := 0
	start(func(int) {
		for range 3 {
			mu.Lock()
			line++
			fmt.Print("line ", line)
			fmt.Println(" has", value(line))
			mu.Unlock()
		}
	})()

	start(func(int) {
		for range 3 {
			fmt.Println("without a lock", value(0))
		}
	})()
}
