package runtime

// This file tells the requests of one goroutine apart, for member/guesses.go. A connection that misses one lock in each of
// its requests would otherwise look like a sweep.

import "unsafe"

// dgTrail is a part of g. Only its own goroutine uses it.
type dgTrail struct {
	record   unsafe.Pointer // the upper half's
	requests uint32
}

// DGNoteRequest precedes a read from a client's socket.
func DGNoteRequest() { getg().dg.work.trail.requests++ }

// DGTrail returns the place of the goroutine's record, and a number that differs for each goroutine and each of its requests.
func DGTrail() (record *unsafe.Pointer, request uint64) {
	gp := getg()
	return &gp.dg.work.trail.record, gp.goid<<32 | uint64(gp.dg.work.trail.requests)
}
