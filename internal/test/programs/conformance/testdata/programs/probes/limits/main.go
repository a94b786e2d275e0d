// Has a scene for each limit that -explain names. The first argument names the scene. With the second argument "followed", the
// scene does the same job as the advice says, and repeats it until a member has had a worker, which a busy machine can delay.
// The probe prints whether one has.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	long     = 100 * time.Millisecond
	patience = 30 * time.Second
)

var (
	home     = os.Getpid()
	away     atomic.Bool
	followed = len(os.Args) > 2
)

// either returns what the scene has before the advice, or after it.
func either[T any](before, after T) T {
	if followed {
		return after
	}
	return before
}

// compute repeats step. A time in which its process stands still counts as a millisecond.
func compute(duration time.Duration, step func()) {
	for last := time.Now(); duration > 0; {
		step()
		now := time.Now()
		duration -= min(now.Sub(last), time.Millisecond)
		last = now
	}
}

func nothing() {}

func run(workers int, work func(worker int)) {
	var running sync.WaitGroup
	for worker := range workers {
		running.Go(func() {
			if work(worker); os.Getpid() != home {
				away.Store(true)
			}
		})
	}
	running.Wait()
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type tally struct {
	sync.Mutex
	count int
}

//go:noinline
func (t *tally) add(n int) {
	t.Lock()
	t.count += n
	t.Unlock()
}

type node struct{ left, right *node }

func grow(depth int) *node {
	if depth == 0 {
		return nil
	}
	return &node{grow(depth - 1), grow(depth - 1)}
}

// A passer is a writer of the program's own.
type passer struct{ lines int }

func (p *passer) Write(line []byte) (int, error) {
	p.lines++
	return os.Stderr.Write(line)
}

// exchange has a worker answer some requests.
func exchange[T any](requests int, answer func() T) {
	asked, answers := make(chan int), make(chan T)
	go func() {
		for range asked {
			answers <- answer()
		}
	}()
	for i := range requests {
		asked <- i
		<-answers
	}
	close(asked)
	away.Store(true)
}

var scenes = map[string]func(){
	"locks": func() {
		var sum tally
		run(2, func(int) {
			own := 0
			compute(long, either(func() { sum.add(1) }, func() { own++ }))
			sum.add(own)
		})
	},
	"files": func() {
		file := must(os.Create("data"))
		run(2, func(int) {
			buffer := bufio.NewWriterSize(file, 1<<20)
			w := either[io.Writer](file, buffer)
			compute(long/2, func() { w.Write([]byte("y")) })
			buffer.Flush()
		})
	},
	"calls": func() {
		server := httptest.NewServer(http.NotFoundHandler())
		defer server.Close()
		url := server.URL
		run(2, func(int) {
			for range either(300, 3) {
				must(http.Get(url)).Body.Close()
				compute(either(0, long/3), nothing)
			}
		})
	},
	"data": func() {
		tree := grow(20)
		part := either(tree, grow(4))
		run(2, func(int) { compute(long, func() { runtime.KeepAlive(part) }) })
	},
	"anchors": func() {
		root := must(os.OpenRoot("."))
		name := root.Name()
		run(2, either(func(int) { compute(long, func() { root.Stat(name) }) }, func(int) { compute(long, func() { runtime.KeepAlive(name) }) }))
	},
	"length": func() {
		workers := either(5000, 2)
		run(workers, func(int) { compute(long/time.Duration(workers), nothing) })
	},
	"batches": func() {
		count := either(20_000, 8)
		work := make(chan time.Duration, count)
		for range count {
			work <- 2 * long / time.Duration(count)
		}
		close(work)
		run(2, func(int) {
			for duration := range work {
				compute(duration, nothing)
			}
		})
	},
	"number": func() {
		for range 2 {
			run(either(1, runtime.GOMAXPROCS(0)), func(int) { compute(long, nothing) })
		}
	},
	"singles": func() {
		done := make(chan bool)
		go func() {
			compute(long, nothing)
			done <- os.Getpid() != home
		}()
		compute(long, nothing)
		away.Store(<-done)
	},

	"producer": func() {
		numbers := make(chan int, 64)
		go func() {
			compute(long, func() { numbers <- 1 })
			close(numbers)
		}()
		for range numbers {
		}
	},
	"pair": func() {
		// It does not use run: on a busy machine, the two would wait so long for the variable away that
		// the table would rightly name it as their limit.
		var running sync.WaitGroup
		for range 2 {
			running.Go(func() { compute(10*long, nothing) })
		}
		running.Wait()
	},
	"small pool": func() {
		isOver := new(atomic.Bool)
		go func() {
			fmt.Scanln()
			isOver.Store(true)
		}()
		for !isOver.Load() {
			run(1, func(int) { compute(long, nothing) })
		}
	},

	// The goroutines of the other scenes are sent away by the setting spread.
	"lines": func() {
		logger := log.New(either[io.Writer](new(passer), os.Stderr), "", 0)
		run(4, func(int) {
			for range 100 {
				logger.Print()
				time.Sleep(time.Millisecond)
			}
		})
	},
	"objects": func() {
		const depth = 14
		if followed {
			exchange(20, func() [][2]int32 { return make([][2]int32, 1<<depth) })
		} else {
			exchange(20, func() *node { return grow(depth) })
		}
	},
	"bytes": func() {
		data := make([]byte, 1<<20)
		exchange(40, func() []byte {
			for i := range data {
				data[i] = byte(i) | 1
			}
			return append([]byte(nil), data[:either(len(data), 8)]...)
		})
	},
	"checkpoints": func() {
		done := make(chan int)
		go func() {
			tree := grow(either(14, 2))
			for i := range 100 {
				done <- i
				runtime.KeepAlive(tree)
			}
			close(done)
		}()
		for range done {
		}
		away.Store(true)
	},
}

func main() {
	scene := scenes[os.Args[1]]
	scene()
	for began := time.Now(); followed && !away.Load() && time.Since(began) < patience; {
		scene()
	}
	fmt.Println(away.Load())
}
