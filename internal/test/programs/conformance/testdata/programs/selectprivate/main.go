// A select waits at a shared channel and at private ones. Each kind of case ends the wait, and a
// private channel may become shared during it.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

var (
	shared    = make(chan [2]int)
	published chan [2]int
)

// wait selects between shared and a private channel, which a timer's function then gets. That
// function runs in the same process, so the channel stays private unless act publishes it.
func wait(send bool, act func(private chan [2]int)) {
	steps.InTurn(func() {
		private, acted := make(chan [2]int), make(chan bool)
		time.AfterFunc(2*time.Millisecond, func() { act(private); close(acted) })
		defer func() { <-acted; fmt.Println(recover()) }()

		in, out := private, private
		if send {
			in = nil
		} else {
			out = nil
		}
		select {
		case v := <-shared:
			fmt.Print("shared ", v, " ")
		case v, ok := <-in:
			fmt.Print("received ", v, ok, " ")
		case out <- [2]int{1, 2}:
			fmt.Print("sent ")
		}
	})
}

// elsewhere hands the channel to a goroutine that may be in another process.
func elsewhere(act func(chan [2]int)) func(chan [2]int) {
	return func(private chan [2]int) {
		published = private
		steps.InTurn(func() { act(published) })
	}
}

func main() {
	var got [2]int
	receive := func(c chan [2]int) { got[0] += (<-c)[1] }
	send := func(c chan [2]int) { c <- [2]int{3, 4} }
	shut := func(c chan [2]int) { close(c) }
	other := func(chan [2]int) { shared <- [2]int{5, 6} }

	for _, where := range []func(func(chan [2]int)) func(chan [2]int){
		func(act func(chan [2]int)) func(chan [2]int) { return act },
		elsewhere,
	} {
		wait(true, where(receive))
		wait(false, where(send))
		wait(false, where(shut))
		wait(true, where(shut))
		wait(true, where(other))
	}
	fmt.Println(got)
	leaveMiddle()
}

// leaveMiddle has the second of three waiters at the shared channel take its private case.
func leaveMiddle() {
	var stops [3]chan bool
	sums := make(chan int)
	for i := range stops {
		stops[i] = make(chan bool)
		stop := stops[i]
		time.AfterFunc(time.Duration(i)*time.Millisecond, func() {
			select {
			case v := <-shared:
				sums <- v[0]
			case <-stop:
				sums <- 100
			}
		})
	}
	time.Sleep(5 * time.Millisecond)

	stops[1] <- true
	sum := <-sums
	steps.InTurn(func() { shared <- [2]int{1}; shared <- [2]int{10} })
	fmt.Println(sum + <-sums + <-sums)
}
