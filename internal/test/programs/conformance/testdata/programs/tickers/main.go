// Goroutines receive from main's timers and tickers: alone, in selects with other channels, and by polling.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

var ticker = time.NewTicker(time.Millisecond)

func pace(beats chan<- int) {
	i := 0
	for range ticker.C {
		if i++; i > 5 {
			break
		}
		beats <- i
	}
	close(beats)
}

// Each use gets a timer that has not been set.
var uses = []func(timer *time.Timer) any{
	func(timer *time.Timer) any {
		before := time.Now()
		timer.Reset(time.Millisecond)
		return (<-timer.C).After(before)
	},
	func(timer *time.Timer) any {
		for timer.Reset(time.Millisecond); ; time.Sleep(100 * time.Microsecond) {
			select {
			case <-timer.C:
				return "polled"
			default:
			}
		}
	},
	func(timer *time.Timer) any {
		timer.Reset(0)
		timer.Stop()
		select {
		case <-timer.C:
			return "a stale value"
		case <-time.After(2 * time.Millisecond):
			return len(timer.C)
		}
	},
	func(timer *time.Timer) any {
		own := make(chan string, 1)
		for {
			select {
			case <-timer.C:
				return "a value of a stopped timer"
			case own <- "sent":
			case text, isOpen := <-own:
				return fmt.Sprint(text, " ", isOpen)
			}
		}
	},
	func(timer *time.Timer) (panicked any) {
		defer func() { panicked = recover() }()
		closed := make(chan int)
		close(closed)
		select {
		case <-timer.C:
		case closed <- 1:
		}
		return nil
	},
}

func main() {
	beats := make(chan int)
	go pace(beats)
	steps.InTurn(func() {
		for i := range beats {
			fmt.Println("beat", i)
		}
	})

	// Of two goroutines in turn, at least one runs in a member.
	for i := range 2 * len(uses) {
		timer := time.NewTimer(time.Hour)
		timer.Stop()
		steps.InTurn(func() { fmt.Println(i/2, uses[i/2](timer)) })
	}

	// Only one of several receivers gets the value of a timer.
	alarm, rung, winners := time.After(time.Millisecond), make(chan struct{}), make(chan int, 4)
	steps.Together(4, func(i int) {
		select {
		case <-alarm:
			winners <- i
			close(rung)
		case <-rung:
		}
	})
	fmt.Println(len(winners), "winner")
}
