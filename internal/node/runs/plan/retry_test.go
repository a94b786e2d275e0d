package plan

import (
	"math"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/backoff"
)

func TestPolicy_S4_S14(t *testing.T) {
	ms := time.Millisecond
	free, idem := Policy{Retries: 2}, Policy{Retries: 2, Idempotent: true}
	timed := Policy{Backoff: backoff.Policy{First: 100 * ms, Total: time.Hour}}
	const highestJitter = 26*51*2501 - 1 // for pauses of 50 ms, 100 ms and 5 s
	tests := []struct {
		name string
		p    Policy
		l    LastAttempt
		next Decision
		wait time.Duration // with the highest jitter
	}{
		{"S4 ok", free, LastAttempt{Outcome: OK, Attempt: 1}, GiveUp, 0},
		{"S4 clean is free", free, LastAttempt{Outcome: Clean, SameNode: true, Attempt: 1}, Again, 50 * ms},
		{"S4 never ran is free", free, LastAttempt{Outcome: NeverRan, SameNode: true, Attempt: 2}, Again, 100 * ms},
		{"S4 retries are spent", free, LastAttempt{Outcome: Clean, SameNode: true, Attempt: 3}, GiveUp, 0},
		{"S4 zero means none", Policy{}, LastAttempt{Outcome: NeverRan, Attempt: 1}, GiveUp, 0},
		{"S4 an attempt below one is the first", Policy{}, LastAttempt{Outcome: NeverRan}, GiveUp, 0},
		{"S4 permanent", idem, LastAttempt{Outcome: Clean, Permanent: true, After: ms, Attempt: 1}, GiveUp, 0},
		{"S4 dirty", free, LastAttempt{Outcome: Dirty, SameNode: true, Attempt: 1}, GiveUp, 0},
		{"S4 dirty with a wish", free, LastAttempt{Outcome: Dirty, SameNode: true, After: ms, Attempt: 1}, GiveUp, 0},
		{"S4 dirty but idempotent", idem, LastAttempt{Outcome: Dirty, SameNode: true, Attempt: 1}, Again, 50 * ms},
		{"S4 unknown, same node", Policy{}, LastAttempt{SameNode: true, Permanent: true, Attempt: 9}, AskSame, 5 * time.Second},
		{"S4 unknown, node gone", free, LastAttempt{Movable: true, Attempt: 1}, GiveUp, 0},
		{"S4 unknown, node gone, idempotent, named", idem, LastAttempt{Attempt: 1}, Again, 50 * ms},
		{"S4 unknown, retries spent", idem, LastAttempt{Movable: true, Attempt: 3}, GiveUp, 0},
		{"S4 a wish", free, LastAttempt{Outcome: Clean, SameNode: true, After: time.Minute, Attempt: 1}, Again, time.Minute},
		{"S14 any moves on", idem, LastAttempt{Movable: true, Attempt: 1}, Again, 0},
		{"S14 any moves on, never ran", free, LastAttempt{Outcome: NeverRan, Movable: true, Attempt: 1}, Again, 0},
		{"S14 any moves on, with a wish", free, LastAttempt{Outcome: Clean, Movable: true, After: ms, Attempt: 1}, Again, ms},
		{"a backoff holds for any node", timed, LastAttempt{Outcome: Clean, Movable: true, Attempt: 1}, Again, 100 * ms},
		{"only the time ends them", timed, LastAttempt{Outcome: Clean, Attempt: math.MaxInt32, Elapsed: time.Hour - ms}, Again, ms},
		{"the time is over", timed, LastAttempt{Outcome: Clean, Attempt: 1, Expired: true}, GiveUp, 0},
		{"S14 named waits", free, LastAttempt{Outcome: NeverRan, Attempt: 1}, Again, 50 * ms},
	}
	for _, tt := range tests {
		if next, wait := tt.p.Next(tt.l, highestJitter); next != tt.next || wait != tt.wait {
			t.Errorf("%s: %v in %v, want %v in %v", tt.name, next, wait, tt.next, tt.wait)
		}
	}
}

// TestOutcome_Then: what is known of several attempts is what the worst of them left open.
func TestOutcome_Then(t *testing.T) {
	rank := []Outcome{NeverRan, Clean, Dirty, Unknown, OK}
	for i, a := range rank {
		for j, b := range rank {
			if got, want := a.Combine(b), rank[max(i, j)]; got != want {
				t.Errorf("%v then %v is %v, want %v", a, b, got, want)
			}
		}
	}
}
