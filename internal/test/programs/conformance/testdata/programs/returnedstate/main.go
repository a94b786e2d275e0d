// A process no longer reaches objects of which it knows more than their content, and then uses them again.
package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"
	"unique"

	"corpus/internal/steps"
)

type state struct {
	file    *os.File
	timer   *time.Timer
	fired   chan int
	pool    sync.Pool
	handle  unique.Handle[string]
	text    strings.Builder
	ctx     context.Context
	cancel  func()
	watched *[4]int
	cleanup runtime.Cleanup
}

const rounds = 6

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newState() *state {
	s := &state{file: must(os.Create("file")), fired: make(chan int, 1), handle: unique.Make(fmt.Sprint(42)), watched: new([4]int)}
	must(s.file.WriteString("abcdefghijkl"))
	must(s.file.Seek(0, 0))
	s.pool.New = func() any { return new([4]int) }
	s.ctx, s.cancel = context.WithCancel(context.Background())

	// Only the timer leads to count.
	count, fired := 0, s.fired
	s.timer = time.AfterFunc(time.Hour, func() {
		count++
		fired <- count
	})
	s.timer.Stop()
	return s
}

func use(round int, s *state) {
	var read [3]byte
	must(s.file.Read(read[:2]))
	must(s.file.ReadAt(read[2:], int64(round)))
	s.text.Write(read[:])
	s.pool.Put(s.pool.Get())

	if round == 3 {
		s.cancel()
	}
	select {
	case <-s.ctx.Done():
		fmt.Println(s.ctx.Err())
	default:
	}

	s.watched[round%4]++
	s.cleanup.Stop()
	runtime.SetFinalizer(s.watched, nil)
	if round < rounds-1 {
		s.cleanup = runtime.AddCleanup(s.watched, func(int) { panic("a live object is cleaned up") }, 0)
		runtime.SetFinalizer(s.watched, func(*[4]int) { panic("a live object is finalized") })
	}

	fmt.Println(s.text.String(), s.timer.Reset(0), <-s.fired, s.handle == unique.Make("42"), *s.watched)
}

func main() {
	for range 2 { // with the maker in two processes
		steps.Parked(newState, rounds, use)
	}
}
