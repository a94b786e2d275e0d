// Runs the batch job that the argument names, until placement has done what it should, and prints that. A job that
// placement leaves where it is goes on for ever.
package main

import (
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

var home = os.Getpid()

func isAway() bool { return os.Getpid() != home }

// compute takes about 2 ns of CPU time for a round.
func compute(x uint64, rounds int) uint64 {
	for x |= 1; rounds > 0; rounds-- {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
	}
	return x
}

const roundsOfJob = 2_000_000

// startPool starts a worker for each processor, and returns when they have done some jobs in members.
func startPool(jobsAway int, job func(number int)) {
	jobs, away := make(chan int), make(chan bool)
	for range runtime.GOMAXPROCS(0) {
		go func() {
			for number := range jobs {
				job(number)
				away <- isAway()
			}
		}()
	}

	for number := 0; jobsAway > 0; {
		select {
		case jobs <- number:
			number++
		case wasAway := <-away:
			if wasAway {
				jobsAway--
			}
		}
	}
}

// readTable has workers whose table takes far more than their first second to pay for.
func readTable() {
	table := make([]uint64, 8<<20)
	table[len(table)-1] = 1
	startPool(10, func(number int) {
		if compute(uint64(number), roundsOfJob)*table[len(table)-1] == 0 {
			panic("the table has lost its entry")
		}
	})
}

// filter divides a private picture of 1 MiB among all processors, as libraries for pictures do.
func filter(seed int) {
	const rows, width = 1024, 1024
	picture, todo := make([]byte, rows*width), make(chan int, rows)
	for y := range rows {
		todo <- y
	}
	close(todo)

	var helpers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		helpers.Go(func() {
			for y := range todo {
				for i := y * width; i < (y+1)*width; i++ {
					picture[i] = byte(compute(uint64(seed+i), 4))
				}
			}
		})
	}
	helpers.Wait()
}

// A sheet is the result of one job, in shared memory.
type sheet struct {
	cells  [64][100]uint64
	counts map[int]int
}

// fill has helpers add to each row of the sheet, in three rounds. An addition that is made twice, or lost, shows.
func (s *sheet) fill() {
	for range 3 {
		todo, mu := make(chan int, len(s.cells)), new(sync.Mutex)
		for y := range s.cells {
			todo <- y
		}
		close(todo)

		var helpers sync.WaitGroup
		for range 4 {
			helpers.Go(func() {
				for y := range todo {
					for x := range s.cells[y] {
						s.cells[y][x] += compute(1, 100)
					}
					mu.Lock()
					s.counts[y]++
					mu.Unlock()
				}
			})
		}
		helpers.Wait()
	}
}

func (s *sheet) check() {
	for y, row := range s.cells {
		for _, cell := range row {
			if cell != 3*compute(1, 100) || s.counts[y] != 3 {
				panic(fmt.Sprint("row ", y, " has a cell of ", cell, " and the count ", s.counts[y]))
			}
		}
	}
}

// fillSheets has a pool do one job for each of some sheets, and checks each sheet when it comes back.
func fillSheets(job func(s *sheet, done chan<- *sheet)) {
	const count = 30
	todo, done := make(chan *sheet, count), make(chan *sheet)
	for range count {
		todo <- &sheet{counts: map[int]int{}}
	}
	close(todo)

	for range 3 {
		go func() {
			for s := range todo {
				job(s, done)
			}
		}()
	}
	for range count {
		(<-done).check()
	}
}

func fillAndSend(s *sheet, done chan<- *sheet) {
	s.fill()
	done <- s
}

// fillAndPassOn lets one helper send the sheet that another has filled, while that one still runs.
func fillAndPassOn(s *sheet, done chan<- *sheet) {
	const late = 7 // the step of a goroutine that has not ended must be sent too
	s.cells[0][0] -= late

	filled, sent := make(chan bool), make(chan bool)
	var helpers sync.WaitGroup
	helpers.Go(func() {
		s.fill()
		s.cells[0][0] += late
		filled <- true
		<-sent
	})
	helpers.Go(func() {
		<-filled
		done <- s
		close(sent)
	})
	helpers.Wait()
}

var sheetsBegun atomic.Int32

// fillAfterHelper overwrites what a helper has written and the job has published since. The helper waits all the while.
func fillAfterHelper(s *sheet, done chan<- *sheet) {
	begun, sent := make(chan bool), make(chan bool)
	var helper sync.WaitGroup
	helper.Go(func() {
		for y := range s.cells {
			s.cells[y][0], s.counts[y] = 1, 3
		}
		begun <- true
		<-sent
	})

	<-begun
	sheetsBegun.Add(1)
	for y := range s.cells {
		for x := len(s.cells[y]) - 1; x >= 0; x-- {
			s.cells[y][x] = 3 * compute(1, 100)
		}
	}
	done <- s
	close(sent)
	helper.Wait()
}

// turnChatty has workers that compute until one is in a member. That one then sends numbers without any work in
// between, until it is at home again.
func turnChatty() {
	numbers := make(chan uint64)
	var hasTravelled atomic.Bool
	for range 2 {
		go func() {
			for !isAway() {
				if hasTravelled.Load() {
					return
				}
				numbers <- compute(1, roundsOfJob)
			}

			hasTravelled.Store(true)
			for isAway() {
				numbers <- 1
			}
			close(numbers)
		}()
	}
	for range numbers {
	}
}

// feedOneByOne passes each job to every worker in turn, through a channel of its own. The jobs become short once a worker
// is in a member, and go on until all are at home again.
func feedOneByOne() {
	var away atomic.Int32
	inboxes := make([]chan int, 4)
	for i := range inboxes {
		inboxes[i] = make(chan int)
		go func() {
			wasAway, stop := false, make(chan bool)
			for {
				// Home cannot serve a select with a private channel, so each job is offered.
				select {
				case rounds := <-inboxes[i]:
					compute(1, rounds)
				case <-stop:
					return
				}

				switch {
				case isAway() && !wasAway:
					wasAway = true
					away.Add(1)
				case !isAway() && wasAway:
					wasAway = false
					away.Add(-1)
				}
			}
		}()
	}

	for i := 0; away.Load() == 0; i++ {
		inboxes[i%len(inboxes)] <- roundsOfJob
	}
	for i := 0; away.Load() > 0; i++ {
		inboxes[i%len(inboxes)] <- roundsOfJob / 10
	}
}

// searchKeys has two workers that begin at home, and draw random keys until one has moved. Package rand changes atomic
// words for each key, which every process has for itself.
func searchKeys() {
	away := make(chan bool)
	processors := runtime.GOMAXPROCS(1)
	for range 2 {
		go func() {
			for key := make([]byte, 32); ; away <- isAway() {
				for range 100 {
					cryptorand.Read(key)
					compute(uint64(key[0]), roundsOfJob/400)
				}
			}
		}()
	}
	runtime.GOMAXPROCS(processors)

	for !<-away {
	}
}

// scratch is a library's pool of one buffer.
var scratch = make(chan *[1 << 20]byte, 1)

// finishAtHome has a short phase in which a goroutine travels, and so shares the variables. Then main alone fills the
// buffer 500 times, and waits for a server in between.
func finishAtHome() {
	for wasAway := new(atomic.Bool); !wasAway.Load(); {
		var phase sync.WaitGroup
		for range 2 {
			phase.Go(func() {
				compute(1, 5*roundsOfJob)
				wasAway.CompareAndSwap(false, isAway())
			})
		}
		phase.Wait()
	}

	scratch <- new([1 << 20]byte)
	random := rand.NewChaCha8([32]byte{})
	for range 500 {
		buffer := <-scratch
		random.Read(buffer[:])
		scratch <- buffer
		time.Sleep(5 * time.Millisecond)
	}
}

// moveWithOutput has two jobs that create their files at home, and compute until one has moved. That one then writes a
// picture of 1 MiB in small pieces. Like a job behind a progress bar, it leads to a ticker. It also has an
// argument on its stack, and its file has the number of a standard stream that the program has closed.
func moveWithOutput() {
	os.Stdin.Close()
	os.Stderr.Close()
	bar, written := time.NewTicker(time.Hour), make(chan *os.File)
	var progress atomic.Uint64

	processors := runtime.GOMAXPROCS(1) // so that both begin at home
	for range 2 {
		go func() {
			name := os.Args[1]
			output, err := os.CreateTemp(".", name)
			if err != nil {
				panic(err)
			}
			for !isAway() {
				progress.Swap(compute(1, roundsOfJob))
			}

			picture := make([]byte, 1<<20)
			rand.NewChaCha8([32]byte{}).Read(picture)
			for piece := range slices.Chunk(picture, 4096) {
				output.Write(piece)
			}
			output.Close()
			runtime.KeepAlive(bar)
			runtime.KeepAlive(name)
			written <- output
		}()
	}
	runtime.GOMAXPROCS(processors)

	if status, err := os.Stat((<-written).Name()); err != nil || status.Size() != 1<<20 {
		panic(fmt.Sprint("the picture is not whole: ", status, err))
	}
}

func main() {
	switch os.Args[1] {
	case "table":
		readTable()
	case "helpers":
		startPool(40, filter)
	case "sheets":
		fillSheets(fillAndSend)
	case "sheets by way of a helper":
		fillSheets(fillAndPassOn)
	case "sheets after a helper":
		fillSheets(fillAfterHelper)
	case "output":
		moveWithOutput()
	case "one by one":
		feedOneByOne()
	case "finish at home":
		finishAtHome()
	case "keys":
		searchKeys()
	case "chatty":
		turnChatty()
	case "sleep":
		var sleeper sync.WaitGroup
		sleeper.Go(func() { time.Sleep(300 * time.Millisecond) })
		sleeper.Wait()
	}
	fmt.Println("done")
}
