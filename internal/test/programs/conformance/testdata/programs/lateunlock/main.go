// A Signal is ordered before the Wait that it ends, also without a lock. The waiter is slow to fall asleep,
// and so may look at the condition while a large commit is still arriving.
package main

import (
	"fmt"
	"sync"
	"time"

	"corpus/internal/steps"
)

type slowLocker struct {
	waiting chan bool
	delay   time.Duration
}

func (slowLocker) Lock() {}

func (l slowLocker) Unlock() {
	l.waiting <- true
	time.Sleep(l.delay)
}

type board struct {
	round int // written first, so that the condition leads the commit
	sync.Cond
	rows [16][]int
}

func (b *board) fill() {
	b.round++
	for _, row := range b.rows {
		for i := range row {
			row[i] = b.round
		}
	}
	b.Signal()
}

func main() {
	b, stale := new(board), 0
	for i := range b.rows {
		b.rows[i] = make([]int, 32<<10)
	}

	for round := 1; round <= 10; round++ {
		locker := slowLocker{make(chan bool), time.Duration(2*round) * time.Millisecond}
		b.L = locker
		steps.Together(2, func(role int) {
			if role == 0 {
				<-locker.waiting
				b.fill()
				return
			}

			b.Wait()
			for _, row := range b.rows {
				if row[len(row)-1] != round {
					stale++
				}
			}
		})
	}
	fmt.Println("stale rows:", stale)
}
