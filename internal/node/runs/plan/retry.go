package plan

import (
	"time"

	"github.com/distgear/distgear/internal/base/backoff"
)

// Policy says when an attempt of a step is repeated (S4, S14). It is pure: the driver keeps count
// and time.
type Policy struct {
	Retries    int  // attempts after the first; zero means none
	Idempotent bool // running it twice is as good as once
	Backoff    backoff.Policy
}

// LastAttempt describes the attempt that has just ended, or that the driver stopped waiting for.
type LastAttempt struct {
	Outcome   Outcome
	Permanent bool          // the action said that repeating is useless
	After     time.Duration // the action's RetryAfter; zero means none
	SameNode  bool          // the node that ran it is alive and in the same life
	Movable   bool          // the target is Any: another node will do
	Attempt   int           // from 1
	Elapsed   time.Duration // since the first attempt began
	Expired   bool          // Backoff.Expired was true when the attempt ended
	Snoozed   bool          // the attempt does not count against Retries
}

// Decision is what to do after an attempt.
type Decision uint8

const (
	GiveUp  Decision = iota // report the outcome
	Again                   // one more attempt, wherever the target allows
	AskSame                 // ask the attempt's node for the outcome; not a new attempt
)

// String returns the decision as people read it.
func (d Decision) String() string { return enumName(int(d), "give up", "again", "ask the same node") }

// Next returns what to do after an attempt, and how long to wait first. The first rule that applies
// decides:
//
//   - Unknown, and the node is alive: AskSame. Asking is safe for any action and does not count
//     against Retries.
//   - OK, Permanent, Expired, or no Retries left: GiveUp.
//   - Clean or never ran: Again.
//   - Dirty, or unknown with the node gone or restarted: Again only if Idempotent, because the
//     attempt may have had effects.
//
// The target does not affect the decision: Any moves to another node, and the driver waits for a
// named one. Nor does RetryAfter, which says when to retry and never whether.
//
// The wait is RetryAfter if that is set, even above Backoff.Longest. Otherwise it is zero if the node is gone
// and another will do, since there is no node to spare; with a Backoff, that takes an unknown outcome.
// Otherwise it is the pause of Backoff, with the jitter that random chooses.
func (p Policy) Next(last LastAttempt, random uint64) (Decision, time.Duration) {
	pause := p.Backoff.Clamp(backoff.Spread(p.Backoff.Ceiling(last.Attempt), random), last.Elapsed)
	if last.Outcome == Unknown && last.SameNode {
		return AskSame, pause
	}
	if last.Outcome == OK || last.Permanent || last.Expired || !last.Snoozed && !p.Backoff.Allows(p.Retries, max(last.Attempt, 1)) {
		return GiveUp, 0
	}
	if last.Outcome != Clean && last.Outcome != NeverRan && !p.Idempotent {
		return GiveUp, 0
	}

	switch {
	case last.After > 0:
		return Again, last.After
	case last.Movable && !last.SameNode && (p.Backoff.IsZero() || last.Outcome == Unknown):
		return Again, 0
	}
	return Again, pause
}
