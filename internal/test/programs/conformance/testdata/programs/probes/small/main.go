// The probe makes many small operations in the scene that its first argument names. The second says what happens amid
// them. All workers of a scene stand at one go statement.
package main

import (
	"bytes"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const jobs, lines, steps, rows = 12, 300, 50_000, 2000

var (
	home    = os.Getpid()
	mishap  string
	visited atomic.Bool // a job has run in a member

	needHome        func()         // does what only home can
	begun, prepared sync.WaitGroup // the workers have begun; needHome is set
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// each gives every process a worker, which does all jobs.
func each(do func(job int)) {
	var wg sync.WaitGroup
	for range 2 {
		wg.Go(func() {
			if mishap == "misuse" {
				begun.Done()
				prepared.Wait()
			}
			if os.Getpid() != home {
				visited.Store(true)
			}
			for job := range jobs {
				do(job)
			}
		})
	}
	wg.Wait()
}

// prepareMisuse sets needHome late, or the search for anchors would keep the workers at home.
func prepareMisuse() {
	begun.Add(2)
	prepared.Add(1)
	log := must(os.Create("log"))
	time.AfterFunc(0, func() {
		begun.Wait()
		needHome = func() { log.Fd() }
		prepared.Done()
	})
}

// amid lets the mishap happen to a member, late in the work.
func amid(job int) {
	if job != jobs-2 || os.Getpid() == home {
		return
	}

	switch mishap {
	case "loss":
		must(0, syscall.Kill(os.Getpid(), syscall.SIGKILL))
		for {
		}
	case "misuse":
		needHome()
	case "exit":
		os.Exit(0)
	case "panic":
		panic("on purpose")
	}
}

func compute(job int) uint64 {
	x := uint64(job) + 1
	for range 4_000_000 {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
	}
	return x | 1
}

// writes has workers with scratch space, which write lines under a lock.
func writes() {
	model := must(os.Create("model"))
	var mu sync.Mutex
	each(func(job int) {
		scratch := make([]uint64, 25_000)
		x := compute(job)
		for i := range scratch {
			scratch[i] = x * uint64(i)
		}

		mu.Lock()
		defer mu.Unlock()
		for i := range lines {
			if fmt.Fprintln(model, job, i, scratch[i]); i == lines/2 {
				amid(job)
			}
		}
	})
	fmt.Println(model.Close(), bytes.Count(must(os.ReadFile("model")), []byte("\n")))
}

// lastWrites has one worker, so that the file's length is known when that ends the program.
func lastWrites() {
	log := must(os.Create("log"))
	inMember(func() {
		for range 1000 {
			must(log.WriteString("line\n"))
		}
		amid(jobs - 2)
	})
}

// inMember starts goroutines until one has run outside home.
func inMember(f func()) {
	for hasRun := make(chan bool); ; {
		go func() {
			isAway := os.Getpid() != home
			if isAway {
				f()
			}
			hasRun <- isAway
		}()
		if <-hasRun {
			return
		}
	}
}

// fullDisk lets the file grow to half of what is written. The program ignores all errors but one.
func fullDisk() {
	const size = 50_000
	must(0, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: size, Max: size}))
	log := must(os.Create("log"))
	inMember(func() {
		for i := 0; i < 2*size/5 || mishap == "write"; i++ {
			if _, err := log.WriteString("line\n"); err != nil && mishap == "write" {
				fmt.Println(err)
				return
			}
		}
	})

	switch mishap {
	case "sync":
		inMember(func() { fmt.Println(log.Sync()) })
	case "close":
		fmt.Println(log.Close())
	}
}

// mapped reads each write back through a mapping, which needs no system call.
func mapped() {
	const size = 4000
	f := must(os.Create("mapped"))
	inMember(func() {
		for range size {
			must(f.Write([]byte{1}))
		}
	})

	view := must(syscall.Mmap(int(f.Fd()), 0, size, syscall.PROT_READ, syscall.MAP_SHARED))
	inMember(func() {
		stale := 0
		for i := range int64(size / 8) {
			if must(f.WriteAt([]byte{2}, i)); view[i] != 2 {
				stale++
			}
		}
		fmt.Println(stale)
	})
}

// pictures has jobs that hold much data while they create and write their results.
func pictures() {
	must(0, os.Mkdir("out", 0o777))
	var next atomic.Int32
	each(func(job int) {
		name := fmt.Sprint("out/", next.Add(1))
		picture := bytes.Repeat([]byte{byte(compute(job))}, 4<<20)
		f := must(os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666))
		must(os.Stat(name)) // a job may notice its own file
		for i := range 4 {
			must(f.Write(picture[i<<20:][:1000]))
			amid(job)
		}
		must(0, f.Close())
	})

	sizes := map[int64]int{}
	for _, entry := range must(os.ReadDir("out")) {
		sizes[must(entry.Info()).Size()]++
	}
	fmt.Println(sizes)
}

// heavyJob creates a file while it holds much data, and writes it. Amid that it does something, in a member only.
func heavyJob(amid func()) {
	picture := bytes.Repeat([]byte{1}, 4<<20)
	f := must(os.OpenFile("picture", os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666))
	must(f.Write(picture[:1000]))
	if os.Getpid() != home {
		amid()
	}
	must(f.Write(picture[1000:2000]))
	must(0, f.Close())
}

// usedFile uses or notices a job's file before the job's next checkpoint, and then kills the job's member.
func usedFile() {
	pid, victim := make(chan int), home
	for ; victim == home; victim = <-pid {
		go func() {
			if pid <- os.Getpid(); os.Getpid() != home {
				heavyJob(func() {
					for {
					}
				})
			}
		}()
	}

	for err := os.ErrNotExist; err != nil; compute(0) {
		err = syscall.Access("picture", 0) // DistGear does not see this
	}
	switch mishap {
	case "rename":
		must(0, os.Rename("picture", "other"))
	case "open":
		defer syscall.Close(must(syscall.Open("picture", os.O_WRONLY, 0)))
	case "claim":
		os.OpenFile("picture", os.O_CREATE|os.O_EXCL, 0o666)
	case "stat":
		must(os.Stat("picture"))
	case "list":
		must(os.ReadDir("."))
	case "member's open":
		inMember(func() { must(os.Open("picture")).Close() })
	case "member's list":
		inMember(func() { must(os.ReadDir(".")) })
	}
	must(0, syscall.Kill(victim, syscall.SIGKILL))
	<-pid
}

// sentHome has a job that needs the descriptor of a file of home's between two writes, and so has to start again there.
func sentHome() {
	const attempts = 8
	for range attempts {
		// The file comes late, or the search for anchors would keep the job at home.
		needs, isDone := make(chan func()), make(chan bool)
		go func() {
			need, isAway := <-needs, os.Getpid() != home
			if isAway {
				visited.Store(true)
				heavyJob(need)
			}
			isDone <- isAway
		}()

		log := must(os.Create("log"))
		if needs <- func() { log.Fd() }; <-isDone {
			break
		}
	}
	fmt.Println(must(os.Stat("picture")).Size())
}

// counter has main look at the count after each job.
func counter() {
	var count atomic.Uint64
	finished := make(chan bool, 2*jobs)
	go each(func(job int) {
		x := uint64(job)
		for i := range steps {
			for range 100 {
				x = x*6364136223846793005 + 1
			}
			count.Add(1)
			if i == steps/2 {
				amid(job)
			}
		}
		finished <- x != 0
	})

	short := 0
	for n := range uint64(2 * jobs) {
		if <-finished; count.Load() < (n+1)*steps {
			short++
		}
	}
	fmt.Println(short, count.Load())
}

type tally struct {
	sync.Mutex
	votes int
}

func vote(table []tally, job int) {
	for i := range table {
		table[i].Lock()
		if table[i].votes++; i == rows/2 && mishap != "misuse" {
			amid(job)
		}
		table[i].Unlock()

		// Outside a burst, the vote would keep the goroutine from starting again before the Unlock.
		if i == rows/2 && mishap == "misuse" {
			amid(job)
		}
	}
}

// votes has a sweep over all rows behind each job.
func votes() {
	table := make([]tally, rows)
	each(func(job int) {
		compute(job)
		compute(job)
		vote(table, job)
	})

	counts := map[int]int{}
	for i := range table {
		counts[table[i].votes]++
	}
	fmt.Println(counts)
}

// stall has a worker that makes no operation after its sweeps.
func stall() {
	table := make([]tally, rows)
	go func() {
		for job := range 4 {
			vote(table, job)
		}
		for {
		}
	}()

	for last, votes := &table[rows-1], 0; votes < 4; compute(0) {
		last.Lock()
		votes = last.votes
		last.Unlock()
	}
	fmt.Println("seen")
}

// deadlock has a worker that blocks for good amid a burst, with a mutex that main wants.
func deadlock() {
	var row tally
	begun := make(chan bool)
	go func() {
		for begun <- true; ; row.Unlock() {
			row.Lock()
			if row.votes++; row.votes == rows {
				<-make(chan bool)
			}
		}
	}()

	for <-begun; ; time.Sleep(20 * time.Millisecond) {
		row.Lock()
		row.Unlock()
	}
}

// mappedAmidJob has main map a file that a job has written before a long computation, and then kill the job's member.
func mappedAmidJob() {
	pid := make(chan int)
	go func() {
		pid <- os.Getpid()
		heavyJob(func() {
			for {
			}
		})
		close(pid)
	}()

	victim := <-pid
	for size := int64(0); size == 0; {
		time.Sleep(200 * time.Millisecond)
		if f, err := os.Open("picture"); err == nil {
			must(syscall.Mmap(int(f.Fd()), 0, 1000, syscall.PROT_READ, syscall.MAP_SHARED))
			size = must(f.Stat()).Size()
		}
	}
	must(0, syscall.Kill(victim, syscall.SIGKILL))
	<-pid
	fmt.Println(must(os.Stat("picture")).Size())
}

func main() {
	scenes := map[string]func(){
		"writes": writes, "last writes": lastWrites, "full disk": fullDisk, "mapped": mapped, "pictures": pictures,
		"counter": counter, "votes": votes, "stall": stall, "used file": usedFile, "sent home": sentHome,
		"deadlock": deadlock, "mapped amid job": mappedAmidJob,
	}
	if mishap = os.Args[2]; mishap == "misuse" {
		prepareMisuse()
	}
	scenes[os.Args[1]]()
	if visited.Load() {
		fmt.Println("in a member")
	}
}
