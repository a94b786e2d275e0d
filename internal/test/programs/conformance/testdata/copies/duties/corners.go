package main

import (
	"context"
	"fmt"
	"iter"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// These are each copy's own.
var (
	leavers = make(chan string)
	waiting atomic.Int32 // the goroutines that have come to the wait in which their copy is to die
)

func handleCorner(conn net.Conn, command, name string, life time.Duration) any {
	switch command {
	case "waiting":
		return waiting.Load()
	case "count":
		countBytes(conn)
	case "webhook":
		issueWithWebhook(name)
	case "webhooks":
		for i := range number(name) {
			issueWithWebhook(fmt.Sprint(i))
		}
	case "deferring":
		issueDeferring(name, life)
	case "announced":
		issueAnnounced(name, life)
	case "atonce":
		issueAtOnce(name)
	case "amid":
		issueAmidTimers(name)
	case "handover":
		handOver(name)
	case "enqueue":
		enqueue(name)
	case "put":
		state.queue <- name
	case "get":
		return <-state.queue
	case "queued":
		return len(state.queue)
	case "pull":
		return pullOne()
	case "behind":
		registerBehindReader(conn, name)
	case "parent":
		startParent(name)
	default:
		return handleGate(conn, command, name, life)
	}
	return "ok"
}

func awaitDeath() {
	waiting.Add(1)
	select {}
}

// countBytes changes a captured variable before its copy has used any lock.
func countBytes(conn net.Conn) {
	count := 0
	defer func() { note(fmt.Sprint(count)) }()
	for awaitHangUp(conn) == nil {
		count++
	}
}

func issueWithWebhook(name string) {
	take(name)
	time.AfterFunc(0, func() {
		if fault == "" {
			awaitDeath()
		}
		if fault == "stall" {
			stallOnce()
		}
		expire(name)
	})
}

// stallOnce lets its first caller keep a lock for a second. That one leaves in seats how many have come in a second.
func stallOnce() {
	waiting.Add(1)
	state.seatsMu.Lock()
	defer state.seatsMu.Unlock()
	if state.seats == 0 {
		began := time.Now()
		time.Sleep(time.Second)
		state.seats = 1 + int(float64(waiting.Load())/time.Since(began).Seconds())
	}
}

func issueDeferring(name string, life time.Duration) {
	take(name)
	go func() {
		defer expire(name)
		waiting.Add(1)
		time.Sleep(life)
	}()
}

// issueAnnounced changes the state between the making of its timer and the wait.
func issueAnnounced(name string, life time.Duration) {
	go func() {
		timer := time.NewTimer(life)
		take(name)
		waiting.Add(1)
		<-timer.C
		expire(name)
	}()
}

// issueAtOnce has an heir find no time left to sleep, and then set a timeout.
func issueAtOnce(name string) {
	go func() {
		if fault == "" {
			time.Sleep(time.Nanosecond)
			awaitDeath()
		}
		time.Sleep(0)
		select {
		case <-time.After(time.Hour):
			note("timeout")
		case <-time.After(50 * time.Millisecond):
			note(name)
		}
	}()
}

// issueAmidTimers sleeps briefly, and has another timer too. In an heir, only the stored end keeps the sleep short.
func issueAmidTimers(how string) {
	go func() {
		life, timeout := 200*time.Millisecond, 2*time.Hour
		if how == "request" {
			timeout = time.Millisecond
		}
		if fault != "" {
			life, timeout = time.Hour, 2*time.Hour
		}

		if how == "library" && fault != "" {
			pauseInLibrary()
		}

		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		if how == "select" {
			select {
			case <-time.After(24 * time.Hour):
			case <-time.After(life):
			}
		} else {
			time.Sleep(life)
		}

		if fault == "" {
			awaitDeath()
		}
		if how == "twice" {
			time.Sleep(2 * time.Second)
		}
		if ctx.Err() == nil {
			note(how)
		}
	}()
}

// pauseInLibrary stands for a timer that only the heir's goroutine sets, as for a new connection.
func pauseInLibrary() { time.NewTimer(10 * time.Second).Stop() }

func noteLeavers() {
	for name := range leavers {
		note(name)
	}
}

func handOver(name string) {
	time.AfterFunc(0, func() {
		leavers <- name
		awaitDeath()
	})
}

func enqueue(name string) {
	time.AfterFunc(0, func() {
		waiting.Add(1)
		state.queue <- name
		awaitDeath()
	})
}

// pullOne ends a coroutine that has taken a value from the queue, and has changed nothing since.
func pullOne() string {
	next, stop := iter.Pull(func(yield func(string) bool) { yield(<-state.queue) })
	defer stop()
	name, _ := next()
	return name
}

// startParent starts a goroutine that is in a wait group, and adds its child to the same one.
func startParent(name string) {
	workers.Add(1)
	go func() {
		defer note(name)
		defer workers.Done()
		if fault == "" {
			awaitDeath()
		}
		workers.Go(func() {})
		workers.Wait()
	}()
}

// registerBehindReader waits for a lock whose reader writes to a socket, and so waits for the registration's commit.
func registerBehindReader(conn net.Conn, name string) {
	var mu sync.RWMutex
	take(name)
	mu.RLock()
	go func() {
		defer mu.RUnlock()
		fmt.Fprintln(conn, "read")
	}()

	mu.Lock()
	defer mu.Unlock()
	defer free(name)
}
