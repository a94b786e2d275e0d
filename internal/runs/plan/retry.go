package plan

import "time"

// Policy says when an attempt of a step is repeated (S4, S14). It is pure: the driver keeps count
// and time.
type Policy struct {
	Retries    int           // attempts after the first; zero means none
	Idempotent bool          // running it twice is as good as once
	Base       time.Duration // backoff after the first attempt, then doubled; zero means 50ms
	Max        time.Duration // longest backoff; zero means 5s
}

// LastAttempt describes the attempt that has just ended, or that the driver stopped waiting for.
type LastAttempt struct {
	Outcome   Outcome
	Permanent bool          // the action said that repeating is useless
	After     time.Duration // the action's RetryAfter; zero means none
	SameNode  bool          // the node that ran it is alive and in the same life
	Movable   bool          // the target is Any: another node will do
	Attempt   int           // from 1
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
//   - OK, Permanent, or no Retries left: GiveUp.
//   - Clean or never ran: Again.
//   - Dirty, or unknown with the node gone or restarted: Again only if Idempotent, because the
//     attempt may have had effects.
//
// The target does not affect the decision: Any moves to another node, and the driver waits for a
// named one. Nor does RetryAfter, which says when to retry and never whether.
//
// The wait is RetryAfter if that is set, even above Max. Otherwise it is zero if the node is gone
// and another will do, since there is no node to spare. Otherwise it is Base·2^(attempt-1), at most
// Max, with the second half scaled by jitter, which is clamped to [0, 1].
func (p Policy) Next(last LastAttempt, jitter float64) (Decision, time.Duration) {
	if last.Outcome == Unknown && last.SameNode {
		return AskSame, p.backoff(last.Attempt, jitter)
	}
	if last.Outcome == OK || last.Permanent || max(last.Attempt, 1) > p.Retries {
		return GiveUp, 0
	}
	if last.Outcome != Clean && last.Outcome != NeverRan && !p.Idempotent {
		return GiveUp, 0
	}

	switch {
	case last.After > 0:
		return Again, last.After
	case last.Movable && !last.SameNode:
		return Again, 0
	}
	return Again, p.backoff(last.Attempt, jitter)
}

// defaultMaxBackoff is the default of Policy.Max.
const defaultMaxBackoff = 5 * time.Second

func (p Policy) backoff(attempt int, jitter float64) time.Duration {
	d, limit := p.Base, p.Max
	if d <= 0 {
		d = 50 * time.Millisecond
	}
	if limit <= 0 {
		limit = defaultMaxBackoff
	}

	for ; attempt > 1 && d < limit; attempt-- {
		if d *= 2; d <= 0 { // overflow
			d = limit
		}
	}
	d = min(d, limit)

	if !(jitter > 0) { // also NaN
		jitter = 0
	}
	return d/2 + time.Duration(float64(d-d/2)*min(jitter, 1))
}
