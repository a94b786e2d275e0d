package main

// This file has work that stands still until a client lets it pass, so that a test can act in the middle of an inheritance.

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"
)

// gate is each copy's own.
var gate = make(chan struct{})

func handleGate(conn net.Conn, command, name string, life time.Duration) any {
	switch command {
	case "staygated":
		stayGated(conn, name)
	case "gated":
		for i := range number(name) {
			issueGated("timer"+strconv.Itoa(i), life)
			issueGatedAsleep("sleeper"+strconv.Itoa(i), life)
		}
	case "admit":
		for range number(name) {
			gate <- struct{}{}
		}
		fmt.Println("admitted", name) // the answer would wait for the hub
	case "pause":
		time.Sleep(life)
		fmt.Println("paused")
	case "distinct":
		return locked(func() any { return len(slices.Compact(slices.Sorted(slices.Values(state.notes)))) })
	case "blockseats":
		blockSeats(conn)
	case "seated":
		staySeated(conn, name)
	}
	return "ok"
}

func expireBehindGate(name string) {
	waiting.Add(1)
	<-gate
	locked(func() any {
		delete(state.names, name)
		state.notes = append(state.notes, name)
		return nil
	})
}

func stayGated(conn net.Conn, name string) {
	take(name)
	defer expireBehindGate(name)
	awaitHangUp(conn)
}

func issueGated(name string, life time.Duration) {
	take(name)
	time.AfterFunc(life, func() { expireBehindGate(name) })
}

func issueGatedAsleep(name string, life time.Duration) {
	take(name)
	go func() {
		time.Sleep(life)
		expireBehindGate(name)
	}()
}

// blockSeats keeps the second lock of staySeated and leaveTwice until its client hangs up.
func blockSeats(conn net.Conn) {
	state.seatsMu.Lock()
	defer state.seatsMu.Unlock()
	awaitHangUp(conn)
}

func staySeated(conn net.Conn, name string) {
	take(name)
	state.seatsMu.Lock()
	state.seats++
	state.seatsMu.Unlock()
	defer free(name)
	awaitHangUp(conn)
}
