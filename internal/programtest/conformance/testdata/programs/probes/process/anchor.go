package main

import (
	"fmt"
	"os"
	"time"

	"corpus/internal/steps"
)

type office struct{ desk *desk }

type desk struct{ alarm <-chan time.Time }

// anchor gives goroutines the channel of a timer, in the way that the second argument names.
func anchor() {
	shared := &office{new(desk)}
	steps.Away(func() { _ = shared.desk.alarm })
	setAlarm := func() { shared.desk.alarm = time.After(time.Millisecond) }

	switch os.Args[2] {
	case "new in a later goroutine":
		visit(shared, false)
		visit(&office{&desk{time.After(time.Millisecond)}}, false)
	case "behind shared memory":
		setAlarm()
		visit(shared, false)
	case "behind shared memory, and sent":
		setAlarm()
		steps.Away(func() {})
		visit(shared, false)
	case "behind shared memory, for a later goroutine":
		visit(shared, false)
		setAlarm()
		visit(shared, false)
	case "behind shared memory, after an effect":
		visit(shared, false)
		setAlarm()
		visit(shared, true)
	}
}

// visit prints how many of two goroutines have run at home.
func visit(o *office, hasEffect bool) {
	atHome := 0
	for range 2 {
		done := make(chan bool)
		go func() {
			if hasEffect {
				os.Mkdir("effect", 0o700)
			}
			if alarm := o.desk.alarm; alarm != nil {
				select {
				case <-alarm:
				default:
				}
			}
			done <- os.Getpid() == home
		}()
		if <-done {
			atHome++
		}
	}
	fmt.Println(atHome)
}
