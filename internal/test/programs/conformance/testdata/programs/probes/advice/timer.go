package main

import "time"

var timers = make(chan (<-chan time.Time))

func makeTimer() {
	timers <- time.After(time.Millisecond)
	started <- true
	results <- "text\n"
}

func timer() {
	go makeTimer()
	<-<-timers
}
