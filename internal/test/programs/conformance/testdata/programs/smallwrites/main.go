// Workers make many small writes to files. Whatever follows a write finds it done, by any way to the file.
package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
)

const workers, jobs, lines, width = 4, 6, 60, 16

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func each(work func(worker int)) {
	var wg sync.WaitGroup
	for worker := range workers {
		wg.Go(func() { work(worker) })
	}
	wg.Wait()
}

func line(worker, job, i int) string { return fmt.Sprintf("%3d %5d %5d\n", worker, job, i) }

// underALock has each job look at the file in another way, before and after its own lines.
func underALock() {
	model := must(os.Create("model"))
	reader := must(os.Open("model"))
	sizes := []func() int{
		func() int { return int(must(model.Stat()).Size()) },
		func() int { return int(must(os.Stat("model")).Size()) },
		func() int { return len(must(os.ReadFile("model"))) },
		func() int { return int(must(model.Seek(0, 1))) },
		func() int {
			n, _ := reader.ReadAt(make([]byte, workers*jobs*lines*width), 0)
			return n
		},
		func() int {
			var status syscall.Stat_t
			must(0, syscall.Stat("model", &status))
			return int(status.Size)
		},
	}

	var mu sync.Mutex
	var want strings.Builder
	stale := 0
	each(func(worker int) {
		for job := range jobs {
			size := sizes[(worker+job)%len(sizes)]
			mu.Lock()
			if size() != want.Len() {
				stale++
			}
			for i := range lines {
				must(model.WriteString(line(worker, job, i)))
				want.WriteString(line(worker, job, i))
			}
			if job%2 == 0 && size() != want.Len() {
				stale++
			}
			mu.Unlock()
		}
	})
	fmt.Println("locked:", stale, model.Sync(), model.Close(), string(must(os.ReadFile("model"))) == want.String())

	closed := make([]bool, workers)
	each(func(worker int) {
		_, err := model.WriteString("late")
		closed[worker] = errors.Is(err, os.ErrClosed)
	})
	fmt.Println("closed:", closed)
}

// appended has no lock, and two open files. Each line is whole, and those of a worker are in their order.
func appended() {
	const flags = os.O_CREATE | os.O_WRONLY | os.O_APPEND
	logs := []*os.File{must(os.OpenFile("log", flags, 0o666)), must(os.OpenFile("log", flags, 0o666))}
	each(func(worker int) {
		for i := range jobs * lines {
			must(logs[i/50%2].WriteString(line(worker, 0, i)))
		}
	})

	next := make([]int, workers)
	for text := range strings.Lines(string(must(os.ReadFile("log")))) {
		if worker := int(text[2] - '0'); text == line(worker, 0, next[worker]) {
			next[worker]++
		}
	}
	fmt.Println("appended:", next)
}

// atOffsets leaves the position alone.
func atOffsets() {
	table := must(os.Create("table"))
	want := make([]byte, workers*jobs*lines*width)
	each(func(worker int) {
		for i := range jobs * lines {
			offset := (i/8*workers*8 + worker*8 + i%8) * width
			must(table.WriteAt([]byte("overwritten"), int64(offset)))
			must(table.WriteAt([]byte(line(worker, 1, i)), int64(offset)))
			copy(want[offset:], line(worker, 1, i))
		}
	})
	fmt.Println("offsets:", must(table.Seek(0, 1)), bytes.Equal(must(os.ReadFile("table")), want))
}

// results are written by jobs that hold much data, and leave no temporary file.
func results() {
	must(0, os.Mkdir("results", 0o777))
	exists := make([]bool, workers)
	each(func(worker int) {
		for job := range 2 {
			data := bytes.Repeat([]byte{byte(worker + job)}, 2<<20)
			f := must(os.CreateTemp("results", "*.tmp"))
			for i := range 5 {
				must(f.Write(data[i*100:][:100]))
			}
			_, err := os.OpenFile(f.Name(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
			exists[worker] = errors.Is(err, os.ErrExist)
			must(f.Write(data[:1]))
			must(0, f.Close())
			must(0, os.Rename(f.Name(), fmt.Sprint("results/", worker, "-", job)))
		}
	})

	fmt.Print("results: ", exists)
	for _, entry := range must(os.ReadDir("results")) {
		data := must(os.ReadFile("results/" + entry.Name()))
		fmt.Print(" ", entry.Name(), ":", bytes.Count(data, data[:1]), "*", data[0])
	}
	fmt.Println()
}

func main() {
	underALock()
	appended()
	atOffsets()
	results()
}
