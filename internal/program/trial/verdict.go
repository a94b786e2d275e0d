package trial

// This file reports what a trial has done, and decides whether the tests have passed.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// The exit codes of a trial, beside those of its command.
const (
	ExitFailed   = 1 // a copy has failed, the command has not ended, or Config.Strict has found private state
	ExitUnproven = 4 // the command has succeeded, but that says nothing about copies
)

// notableWait is the delay of a request from which that may be why a test has failed.
const notableWait = 200 * time.Millisecond

// ampleSteps is a number of steps in which each kind of fault comes, unless something holds the faults up.
const ampleSteps = 100

// A load is what one copy has served in all its lives.
type load struct {
	requests    int // of HTTP/1
	connections int // of other protocols
}

// A tally is what has happened in a trial.
type tally struct {
	served []load // for each copy
	faults []Kind
	tested int // how many of the faults a step has met or followed
	broken int // links that cuts have ended
	spared int // faults that have passed over a copy

	longestWait time.Duration // of a step, for a fault or for its copy
}

// count records what a link is used for.
func (t *trial) count(k *link, more load) {
	t.mu.Lock()
	defer t.mu.Unlock()
	served := &t.served[k.life.number-1]
	served.requests += more.requests
	served.connections += more.connections
	k.life.hasServed = true
}

// noteWait follows a wait to which the front has put a client.
func (t *trial) noteWait(began time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.longestWait = max(t.longestWait, time.Since(began))
}

// judge prints the report, and returns the exit code. cause is why the trial was broken off, or nil. All goroutines
// have ended.
func (t *trial) judge(exit int, cause error) int {
	t.printf("%s", t.describeLoad())
	if len(t.Faults) > 0 {
		t.printf("%s", t.describeFaults())
	}
	if t.spared > 0 {
		t.printf("%s passed over a copy that kept a connection; only cut ends such a copy", counted(t.spared, "fault"))
	}

	lost := t.reportPrivateState()

	by, isInterrupted := errors.AsType[interrupt](cause)
	switch doubt := t.whyUnproven(); {
	case isInterrupted:
		return exitBySignal + int(by.signal)
	case cause != nil:
		t.printf("FAIL: %v", cause)
		exit = ExitFailed
	case exit != 0 && t.countUsed() == 0:
		t.printf("FAIL: the command has exited with code %d, and no client has come to the front", exit)
	case exit != 0 && t.broken > 0:
		t.printf("FAIL: the command has exited with code %d. The fault cut has broken %s, so the server may be correct, "+
			"unless the tests try again: run without cut to find out", exit, counted(t.broken, "connection"))
	case exit != 0:
		t.printf("FAIL: the command has exited with code %d. No fault has broken a connection, "+
			"so if the tests pass against one plain process, the server does not work correctly as copies", exit)
		if t.longestWait > notableWait {
			t.printf("but a request has waited %v for a copy, so rule out a timeout of the tests, or an expiry in the server, first", t.longestWait.Round(time.Second/10))
		}
	case t.Strict && lost > 0:
		t.printf("FAIL: the command has succeeded, but the copies have state that they would lose")
		exit = ExitFailed
	case t.Strict && t.whyBlind() != nil:
		t.printf("FAIL: the command has succeeded, but the private memory of a copy is unknown")
		exit = ExitUnproven
	case doubt != "" && t.OnUnproven != nil:
		t.OnUnproven(doubt)
		return 0
	case doubt != "":
		t.printf("FAIL: the command has succeeded, but that proves nothing: %s", doubt)
		exit = ExitUnproven
	default:
		return 0
	}

	if t.Repeat != "" {
		t.printf("to repeat this: %s", t.Repeat)
	}
	return exit
}

// reportPrivateState prints the state that the copies would lose, and returns the number of its places.
func (t *trial) reportPrivateState() int {
	if t.Explain == nil {
		return 0
	}
	var faults []string
	if len(t.changes) > 0 {
		faults = t.Explain(t.changes)
	}
	for _, fault := range faults {
		t.printf("%s", fault)
	}

	if err := t.whyBlind(); err != nil {
		t.printf("cannot look at the private memory of a copy: %v", err)
	} else if len(faults) == 0 && t.countUsed() > 0 {
		t.printf("the requests have changed no state outside the roots, other than what own and accept list")
	}
	return len(faults)
}

// countUsed returns how many copies have served a client.
func (t *trial) countUsed() int {
	return len(slices.DeleteFunc(slices.Clone(t.served), func(l load) bool { return l == load{} }))
}

// whyUnproven returns why passed tests would say nothing about copies, or "".
func (t *trial) whyUnproven() string {
	const remedy = "let them reconnect, or use `distgear run -faults cut` if they do so after a break"
	missing := slices.IndexFunc(t.Faults, func(kind Kind) bool { return !slices.Contains(t.faults[:t.tested], kind) })

	switch used := t.countUsed(); {
	case used == 0:
		return "no client has come to the front; let the tests connect to $" + EnvFront
	case len(t.copies) > 1 && t.Sharing.HasOneActive() && len(t.Faults) == 0:
		return "with active: one, no standby serves without a fault; add -faults stop,kill"
	case used == 1 && len(t.copies) > 1 && !t.Sharing.HasOneActive():
		return "one copy has served all clients; let the tests send more requests, or open more connections"
	case len(t.Faults) > 0 && t.tested == 0:
		return "no fault has happened, since the tests have sent too little or have kept a connection to its copy open; " + remedy
	case missing >= 0 && t.steps >= ampleSteps:
		return "no " + string(t.Faults[missing]) + " has happened, since the tests have kept connections to the copies open; " + remedy
	}
	return ""
}

func (t *trial) describeLoad() string {
	var requests, connections []string
	var sum load
	for _, served := range t.served {
		requests, connections = append(requests, fmt.Sprint(served.requests)), append(connections, fmt.Sprint(served.connections))
		sum = load{sum.requests + served.requests, sum.connections + served.connections}
	}

	var parts []string
	if sum.requests > 0 || sum.connections == 0 {
		parts = append(parts, strings.Join(requests, " + ")+" requests")
	}
	if sum.connections > 0 {
		parts = append(parts, strings.Join(connections, " + ")+" connections")
	}
	return "the copies have served " + strings.Join(parts, " and ")
}

func (t *trial) describeFaults() string {
	counts := map[Kind]int{}
	for _, kind := range t.faults[:t.tested] {
		counts[kind]++
	}

	var parts []string
	for _, kind := range t.Faults {
		parts = append(parts, counted(counts[kind], string(kind)))
	}
	return "the clients have met " + strings.Join(parts, ", ")
}

// counted returns a number with its noun.
func counted(n int, noun string) string {
	switch {
	case n == 1:
	case noun == "copy":
		noun = "copies"
	default:
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
