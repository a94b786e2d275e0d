package runs

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A deploy may add or remove a call that neither waits nor has an effect: Now, Rand, or a poll for a signal. That is
// safe only if no other call can get its record, so the place must have no further call with the same key. A place is a
// series of such calls between two others. Among goroutines there are no places, and the run is parked.

// isInstant reports whether a recorded call has neither waited nor had an effect.
func isInstant(c *journal.Call) bool {
	return c.Kind == journal.ValueCall || c.Kind == journal.SignalCall && c.Signal.IsEmpty()
}

// place returns the recorded calls at the place where the replay stands. nextRecord must have returned a record.
func (p *replay) place() []*journal.Call {
	first, end := p.scanned, p.scanned
	for first > 0 && isInstant(p.ordered[first-1]) {
		first--
	}
	for end < len(p.ordered) && isInstant(p.ordered[end]) {
		end++
	}
	return p.ordered[first:end]
}

// acceptRemovedValue passes over the next record if it is a value that the handler no longer asks for, and reports
// whether it did.
func (p *replay) acceptRemovedValue(blocked []*blockedCall) bool {
	c := p.nextRecord()
	if c == nil || c.Kind != journal.ValueCall || p.concurrent > 0 || len(blocked) > 1 {
		return false
	}
	if slices.ContainsFunc(p.place(), func(other *journal.Call) bool { return other.Key == c.Key && other.Claimed && !p.stall.removed[other] }) {
		return false
	}

	if p.stall.removed == nil {
		p.stall.removed = map[*journal.Call]bool{}
	}
	p.stall.removed[c] = true
	p.claim(c)
	p.advance()
	return true
}

// acceptInsertedCall answers a call that the handler did not make before, and reports whether there was one. The answer
// follows from the journal, so each owner gives the same one without a record.
func (p *replay) acceptInsertedCall(blocked []*blockedCall) bool {
	next, b := p.nextRecord(), blocked[0]
	if next == nil || p.concurrent > 0 || len(blocked) > 1 || p.stall.reordered || b.record != nil {
		return false
	}
	if slices.ContainsFunc(p.place(), func(c *journal.Call) bool { return slices.Contains(b.keys, c.Key) }) {
		return false
	}

	answer := &journal.Call{Kind: b.kind, End: next.Begin - 1, EndedAt: next.BeganAt, Claimed: true}
	switch {
	case b.polls:
		answer.Signal = &journal.SignalWait{Call: *answer, Err: []byte(journal.NoMessage)}
	case slices.Contains(b.keys, journal.NowValue):
		answer.Result = binary.AppendVarint(nil, next.BeganAt)
	case slices.Contains(b.keys, journal.RandValue):
		p.stall.insertions++
		seed := sha256.Sum256(fmt.Append(nil, p.ds.run.id, next.BeganAt, p.stall.insertions))
		answer.Result = seed[:]
	default:
		return false
	}

	b.record, p.returning = answer, true
	p.wake(b, matched)
	return true
}
