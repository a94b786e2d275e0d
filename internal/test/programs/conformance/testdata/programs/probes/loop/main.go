// Runs a parallel loop with what real ones have around their work. The first argument names the scene, and the second is the
// number of workers.
package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"corpus/internal/steps"
)

const tasksEach = 50

var (
	home    = os.Getpid()
	workers int
)

// eachTask has each worker do its tasks, with a pause between them in which any token would leave.
func eachTask(do func(task int)) {
	steps.Together(workers, func(int) {
		for task := range tasksEach {
			do(task)
			time.Sleep(time.Millisecond)
		}
	})
}

// A locked around a sink is how zap writes to a standard stream.
type (
	locked struct {
		sync.Mutex
		out io.Writer
	}
	sink struct{ io.Writer }
)

func (l *locked) Write(line []byte) (int, error) {
	l.Lock()
	n, err := l.out.Write(line)
	l.Unlock()
	return n, err
}

// compute takes some milliseconds of CPU time.
func compute() uint32 {
	x := uint32(1)
	for range 4_000_000 {
		x ^= x << 13
		x ^= x >> 17
		x ^= x << 5
	}
	return x
}

// A pool has a mutex around its queue, a counter within that, and another mutex around its results, as those of libraries do.
type pool struct {
	queue   sync.Locker
	taken   atomic.Int64
	rounds  int // how often a worker takes the queue's mutex for each task
	results sync.Mutex
	done    int
	atHome  int
}

func (p *pool) work(int) {
	for {
		var task int64
		for round := range p.rounds {
			p.queue.Lock()
			if round == 0 {
				task = p.taken.Add(1)
			}
			p.queue.Unlock()
		}
		if task > int64(workers*tasksEach) {
			return
		}

		result, process := compute(), os.Getpid()
		p.results.Lock()
		if p.done += int(min(result, 1)); process == home {
			p.atHome++
		}
		p.results.Unlock()
	}
}

// waitInLine has all workers take one mutex again and again.
func waitInLine() {
	var counter struct {
		sync.Mutex
		count int
	}
	eachTask(func(int) {
		counter.Lock()
		for began := time.Now(); time.Since(began) < 100*time.Microsecond; {
		}
		counter.count++
		counter.Unlock()
	})
	fmt.Println(counter.count)
}

// queueAtSemaphore starts all tasks at once, and each then acquires a semaphore. It prints how many have queued at one time
// at most, and how many ran at home.
func queueAtSemaphore() {
	type record struct {
		queued, admitted int64
		process          int
		result           uint32
	}
	records, permits := make([]record, workers*tasksEach), make(chan bool, workers)
	steps.Together(len(records), func(i int) {
		queued := time.Now().UnixNano()
		permits <- true
		records[i] = record{queued, time.Now().UnixNano(), os.Getpid(), compute()}
		<-permits
	})

	longest, atHome := 0, 0
	for _, r := range records {
		queue := 0
		for _, other := range records {
			if other.queued <= r.queued && r.queued < other.admitted {
				queue++
			}
		}
		longest = max(longest, queue)
		if r.process == home {
			atHome++
		}
	}
	fmt.Println(longest, atHome)
}

// outliveMember prints the process of a task that has a deadline, and then waits for a line of input and for that deadline.
func outliveMember(parent context.Context) {
	input := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		ctx, cancel := context.WithTimeout(parent, 500*time.Millisecond)
		defer cancel()
		deadline, _ := ctx.Deadline()

		fmt.Println(os.Getpid())
		<-input
		<-ctx.Done()
		later, _ := ctx.Deadline()
		fmt.Println(ctx.Err(), later.Equal(deadline), !time.Now().Before(deadline))
	})
	fmt.Scanln()
	close(input)
	running.Wait()
}

// storeResults stores results of 100 kB by index, and reads them in main.
func storeResults() {
	const each, size = 5, 100_000
	results := make([][]byte, workers*each)
	steps.Together(workers, func(worker int) {
		for i := worker * each; i < (worker+1)*each; i++ {
			results[i] = make([]byte, size)
			for k := range results[i] {
				results[i][k] = byte(k*k>>8) | 1
			}
		}
	})

	sums := map[uint32]int{}
	for _, result := range results {
		sums[crc32.ChecksumIEEE(result)]++
	}

	// A member that does read a result gets it.
	steps.Away(func() { sums[crc32.ChecksumIEEE(results[len(results)/2])]++ })
	for _, count := range sums {
		fmt.Println(count)
	}
}

// readTable has each worker read an array that is large enough to arrive in chunks.
func readTable() {
	table := make([]byte, 8<<20)
	for i := range table {
		table[i] = byte(i*i>>8) | 1
	}
	steps.Together(workers, func(int) { crc32.ChecksumIEEE(table) })
}

// syncOnError has a worker write to a file. With fails it then takes a path that needs the file's descriptor.
func syncOnError(fails bool) {
	file, _ := os.Create("results")
	steps.InTurn(func() {
		fmt.Fprintln(file, "result")
		fmt.Println("away:", os.Getpid() != home)
		if fails {
			fmt.Println(syscall.Fsync(int(file.Fd())), "away:", os.Getpid() != home)
		}
	})
}

func main() {
	workers, _ = strconv.Atoi(os.Args[2])
	parent, cancel := context.WithCancel(context.Background())
	defer cancel()

	log.SetOutput(os.Stdout)
	handler := slog.NewJSONHandler(os.Stdout, nil)
	switch os.Args[1] {
	case "log":
		eachTask(func(task int) { log.Println(task) })
	case "slog":
		logger := slog.New(handler)
		eachTask(func(task int) { logger.With("task", task).Info("done") })
	case "log by slog":
		slog.SetDefault(slog.New(handler))
		eachTask(func(task int) { log.Println(task) })
	case "locked sink":
		w := &locked{out: sink{os.Stdout}}
		eachTask(func(task int) { fmt.Fprintln(w, task) })
	case "file":
		file, _ := os.Create("log")
		log.SetOutput(file)
		eachTask(func(task int) { log.Println(task) })
		text, _ := os.ReadFile("log")
		os.Stdout.Write(text)
	case "contexts":
		eachTask(func(int) {
			ctx, cancel := context.WithTimeout(parent, time.Hour)
			defer cancel()
			fmt.Println(ctx.Err())
		})
	case "deadline":
		outliveMember(context.Background())
	case "deadline and parent":
		outliveMember(parent)
	case "line":
		waitInLine()
	case "pool", "pool with an RWMutex", "pool with a loop":
		p := &pool{queue: new(sync.Mutex), rounds: 1}
		switch os.Args[1] {
		case "pool with an RWMutex":
			p.queue = new(sync.RWMutex)
		case "pool with a loop":
			p.rounds = 2
		}
		steps.Together(workers, p.work)
		fmt.Println(p.done, p.atHome)
	case "semaphore":
		queueAtSemaphore()
	case "results":
		storeResults()
	case "table":
		readTable()
	case "unused descriptor", "used descriptor":
		syncOnError(os.Args[1] == "used descriptor")
	}
}
