package main

import (
	"bytes"
	"container/list"
	"fmt"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A scene brings a worker into one state, in which the test takes its member away or adds one.
var scenes = map[string]func(){
	"computes":    func() { oneTask(func() { announce(); compute(longTask) }) },
	"sleeps":      func() { oneTask(func() { announce(); time.Sleep(longTask) }) },
	"endless":     func() { oneTask(func() { stayIn(announce()) }) },
	"waits":       func() { oneTask(func() { announce(); <-released }) },
	"listens":     func() { oneTask(func() { defer listen().Close(); announce(); time.Sleep(longTask) }) },
	"exposed":     func() { oneTask(func() { defer listen().Close(); stayIn(announce()) }) },
	"closed":      func() { oneTask(func() { listen().Close(); stayIn(announce()) }) },
	"poison":      func() { deadlyTask(killMember) },
	"costly":      func() { oneTask(func() { overspend(); stayIn(announce()) }) },
	"calms":       func() { oneTask(func() { overspend(); workCalmlyIn(announce()) }) },
	"consults":    consultingTask,
	"warms up":    func() { oneTask(func() { warmUp(); stayIn(announce()) }) },
	"forks":       func() { oneTask(func() { forkAndJoin(); stayIn(announce()) }) },
	"finalizes":   finalizingGoroutine,
	"delegates":   func() { deadlyTask(killMemberByHelper) },
	"large step":  largeStep,
	"recycles":    func() { oneTask(recycleDuringPause) },
	"descriptors": poolWithDescriptors,
	"allocates":   allocatingTask,
	"cries wolf":  func() { oneTask(cryWolf) },
	"pool":        func() { followJoiners(feedPool) },
	"tasks":       func() { followJoiners(startTasks) },
	"joins":       growingPool,
}

const longTask = 200 * time.Millisecond

var (
	home     = os.Getpid()
	counter  atomic.Int32
	released = make(chan struct{}) // closed at the end of the input

	published *[8]int
	items     sync.Pool
)

// oneTask prints in which process a worker has finished a task.
func oneTask(task func()) {
	finished := startTask(task)
	input.Scan()
	close(released)
	fmt.Println("finished in", <-finished)
}

// startTask returns when a worker has taken the task.
func startTask(task func()) <-chan int {
	queue, finished := make(chan func()), make(chan int, 1)
	go runTasks(queue, finished)
	queue <- task
	return finished
}

func runTasks(queue <-chan func(), finished chan<- int) {
	for task := range queue {
		task()
		finished <- os.Getpid()
	}
}

func announce() (process int) {
	process = os.Getpid()
	fmt.Println(process)
	return process
}

func compute(d time.Duration) {
	for began := time.Now(); time.Since(began) < d; {
	}
}

// stayIn returns only in another process.
func stayIn(process int) {
	for os.Getpid() == process {
		compute(time.Millisecond) // Go takes seconds to preempt a loop that is nearly always in the kernel
	}
}

// overspend synchronises without pause while it has much private memory.
func overspend() {
	private := make([]byte, 1<<20)
	for range 50_000 {
		private[counter.Add(1)]++
	}
}

// warmUp synchronises a few times while it has many private objects, like a parser that fills a cache.
func warmUp() {
	private := list.New()
	for range 20_000 {
		private.PushBack(nil)
	}
	for i := range 10 {
		counter.Swap(int32(private.Len() + i)) // only a change takes a checkpoint
	}
}

// forkAndJoin returns, on one processor, when its helper has answered and has not ended yet.
func forkAndJoin() {
	private, answer := make([]byte, 1<<20), make(chan int)
	go func() { answer <- bytes.Count(private, []byte{0}) }()
	time.Sleep(10 * time.Millisecond)
	<-answer
}

// consultingTask uses a cache and a pool of main's while it has so much private memory that one checkpoint would
// begin a pause.
func consultingTask() {
	cache, pool, buffer := new(sync.Map), new(sync.Pool), new([64]int)
	cache.Store("key", 1)

	oneTask(func() {
		for i := range int32(100) {
			counter.Swap(i) // the first checkpoints of a goroutine may cost more
		}
		private := bytes.Repeat([]byte{1}, 40<<20)
		index, _ := cache.Load("key")
		pool.Put(buffer)
		counter.Add(int32(private[index.(int)]))
		stayIn(announce())
	})
}

// workCalmlyIn is stayIn with a synchronisation now and then.
func workCalmlyIn(process int) {
	for os.Getpid() == process {
		time.Sleep(5 * time.Millisecond)
		counter.Swap(counter.Load() + 1) // only a change takes a checkpoint
	}
}

func listen() net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	return listener
}

// finalizingGoroutine leaves its member idle, after a finalizer has had an effect there.
func finalizingGoroutine() {
	go func() {
		var hasRun atomic.Bool
		runtime.SetFinalizer(new([4]int), func(*[4]int) {
			os.Stat(".")
			listen().Close()
			hasRun.Store(true)
		})
		for !hasRun.Load() {
			runtime.GC()
		}
		announce()
	}()
	input.Scan()
}

// deadlyTask calls kill only when the hub has the worker's last checkpoint, so that all losses are at the same point.
// A checkpoint that died with the first member would be taken again in the second, and count as progress there.
func deadlyTask(kill func()) {
	finished := startTask(func() {
		announce()
		counter.Add(1) // one commit has this change and its checkpoint
		for counter.Load() < 2 {
			compute(time.Millisecond) // only a change takes a checkpoint
		}
		kill()
	})

	for counter.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	counter.Add(1)
	fmt.Println("finished in", <-finished)
}

// killMember stands for a task that takes its machine down.
func killMember() {
	if os.Getpid() != home {
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
}

// killMemberByHelper only waits. The map keeps its helper in its family.
func killMemberByHelper() {
	var helper sync.WaitGroup
	delays := map[int]time.Duration{0: longTask}
	helper.Go(func() {
		if time.Sleep(delays[0]); os.Getpid() != home {
			syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
	})
	helper.Wait()
}

// allocatingTask reads a number, and has its task allocate so many bytes twice, which it does not touch.
func allocatingTask() {
	sizes := make(chan int, 1)
	finished := startTask(func() {
		announce()
		size := <-sizes
		counter.Add(1) // as in deadlyTask
		for counter.Load() < 2 {
			compute(time.Millisecond)
		}

		// Linux may grant the request that crosses RLIMIT_DATA, and refuse only the next.
		runtime.KeepAlive([][]byte{make([]byte, size), make([]byte, size)})
	})

	input.Scan()
	size, _ := strconv.Atoi(input.Text())
	sizes <- size
	for counter.Load() == 0 {
		time.Sleep(time.Millisecond)
	}
	counter.Add(1)
	fmt.Println("finished in", <-finished)
}

// cryWolf panics only in a member, so the program would succeed if that counted as a loss.
func cryWolf() {
	if os.Getpid() != home {
		println("fatal error: runtime: out of memory")
		panic("out of memory\nfatal error: runtime: out of memory")
	}
}

// largeStep writes more than fits into one message just before its process first receives from a channel.
func largeStep() {
	numbers, queue := make([]int, 50_000), make(chan int, 1)
	queue <- 0

	oneTask(func() {
		published = new([8]int)
		for i := range numbers {
			numbers[i] += i + 1
		}
		first := <-queue
		if stayIn(announce()); numbers[first] != 1 {
			panic("the step was lost or repeated")
		}
	})
}

// recycleDuringPause reads a shared item and puts it into a pool, while a neighbour keeps the checkpoints paused.
// The neighbour overwrites what it finds in the pool, and ends.
func recycleDuringPause() {
	item := &[8]int{42}
	published = item
	go spoilItems()
	process := os.Getpid()
	counter.Add(1)

	time.Sleep(2 * longTask)
	if item[0] != 42 {
		panic("the item was overwritten before its Put")
	}
	if items.Put(item); os.Getpid() == process {
		time.Sleep(4 * longTask)
		syscall.Kill(process, syscall.SIGKILL)
	}
}

func spoilItems() {
	time.Sleep(longTask / 2)
	for began := time.Now(); time.Since(began) < 3*longTask; {
		counter.Add(1)
	}
	if item, found := items.Get().(*[8]int); found {
		item[0] = -1
	}
}

// growingPool runs until all its workers have begun. Then it reads the id of a process, and runs
// until that process has done many tasks. No worker may leave it again.
func growingPool() {
	type report struct{ worker, count, process int }
	queue, reports := make(chan int, 2*workers), make(chan report)
	for worker := range workers {
		go func() {
			count := 0
			for range queue {
				compute(5 * time.Millisecond)
				count++
				reports <- report{worker, count, os.Getpid()}
			}
		}()
	}

	counts, places, joiner := map[int]int{}, map[int]int{}, -1
	next := func() (process int) {
		for len(queue) < workers {
			queue <- 0
		}
		r := <-reports
		if counts[r.worker]++; counts[r.worker] != r.count {
			fmt.Println("wrong count:", r, counts)
		}
		if places[r.worker] == joiner && r.process != joiner {
			fmt.Println("a worker has left the new member")
		}
		places[r.worker] = r.process
		return r.process
	}
	for len(counts) < workers {
		next()
	}
	fmt.Println("running")

	input.Scan()
	joiner, _ = strconv.Atoi(input.Text())
	for range 100 {
		for next() != joiner {
		}
	}
	fmt.Println("the new member works")
}

// followJoiners reads ids of processes, and repeats each when that process has done a task.
func followJoiners(work func(places chan<- int)) {
	places := make(chan int)
	go work(places)
	for input.Scan() {
		joiner, _ := strconv.Atoi(input.Text())
		for <-places != joiner {
		}
		fmt.Println(joiner)
	}
}

// feedPool has no worker to spare.
func feedPool(places chan<- int) {
	queue := make(chan time.Duration)
	for range runtime.GOMAXPROCS(0) {
		go func() {
			for length := range queue {
				compute(length)
				places <- os.Getpid()
			}
		}()
	}
	for {
		queue <- 20 * time.Millisecond
	}
}

func startTasks(places chan<- int) {
	for slots := make(chan bool, 6); ; {
		slots <- true
		go func() {
			compute(20 * time.Millisecond)
			places <- os.Getpid()
			<-slots
		}()
	}
}
