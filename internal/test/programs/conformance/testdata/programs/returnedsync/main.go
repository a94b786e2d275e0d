// Locks, counters and channels leave a process in the middle of their use, and come back changed.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"

	"corpus/internal/steps"
)

type state struct {
	locked, mutex sync.Mutex
	readLocked    sync.RWMutex
	pending       sync.WaitGroup
	once          sync.Once
	cond          *sync.Cond
	arrived       int
	hits          atomic.Int64
	known         sync.Map

	queue, closed chan *int
	signals       chan struct{}
	meeting       chan int
}

const rounds, workers = 7, 12 // a multiple of the number of processes

func newState() *state {
	s := &state{queue: make(chan *int, 99), closed: make(chan *int, 9), signals: make(chan struct{}, 9), meeting: make(chan int)}
	s.cond = sync.NewCond(&s.mutex)
	s.locked.Lock()
	s.readLocked.RLock()
	s.pending.Add(rounds)
	for i := range 4 {
		s.closed <- &i
	}
	close(s.closed)
	return s
}

// useLocks finds the locks held, and leaves them so.
func (s *state) useLocks(round int) {
	s.once.Do(func() { fmt.Println("once") })
	fmt.Println(s.locked.TryLock(), s.readLocked.TryLock())
	s.locked.Unlock()
	s.locked.Lock()

	s.readLocked.RUnlock()
	s.readLocked.Lock()
	s.readLocked.Unlock()
	s.readLocked.RLock()

	if s.pending.Done(); round == rounds-1 {
		s.pending.Wait()
	}
	fmt.Println(s.known.Swap(s, round))
}

// useChannels sends first, so its process has the ownership token before it needs the older values.
func (s *state) useChannels(round int) {
	for i := range 20 {
		n := 100*round + i
		s.queue <- &n
	}
	for range 13 {
		fmt.Print(*<-s.queue, " ")
	}
	if n, ok := <-s.closed; ok {
		fmt.Print("closed behind ", *n, " ")
	}
	s.signals <- struct{}{}
	fmt.Println(len(s.queue), len(s.signals))
}

// meet leaves ownership tokens, summed words and announced receivers in all processes.
func (s *state) meet(worker int) {
	for range 50 {
		s.readLocked.RLock()
		s.hits.Add(1)
		s.readLocked.RUnlock()
	}
	if worker%2 == 0 {
		s.meeting <- worker
	} else {
		s.hits.Add(int64(<-s.meeting))
	}

	s.mutex.Lock()
	defer s.mutex.Unlock()
	for s.arrived++; s.arrived%workers != 0; {
		s.cond.Wait()
	}
	s.cond.Broadcast()
}

func main() {
	steps.Parked(newState, rounds, func(round int, s *state) {
		s.useLocks(round)
		s.useChannels(round)
		fmt.Println(s.hits.Load(), s.arrived)
		if round%2 == 1 {
			steps.Together(workers, s.meet)
		}
	})
}
