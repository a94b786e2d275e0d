package pacer

// A Share lets an activity take at most one part in Parts of the time. It is only the rule: the caller
// keeps the time at which the activity is next due, and 0 means at once.
//
//	var renewals = pacer.Share{Parts: 100}
//
//	if now >= due {
//		due = renewals.Next(due, now, renew())
//	}
type Share struct {
	Parts int64

	// LeastGap and LongestGap bound what Gap returns. A LongestGap of 0 is no bound; any other lets a very
	// costly activity exceed its share.
	LeastGap, LongestGap int64

	// Burst is the most unused time that Next saves up for later turns.
	Burst int64
}

// Gap returns the time that pays for a turn with some cost.
func (s Share) Gap(cost int64) int64 {
	gap := max(s.Parts*cost, s.LeastGap)
	if s.LongestGap != 0 {
		return min(gap, s.LongestGap)
	}
	return gap
}

// Next returns when the activity is due again after a turn at the time now, for which it was due at due.
func (s Share) Next(due, now, cost int64) int64 { return max(due, now-s.Burst) + s.Gap(cost) }

// Of returns the cost that some time pays for.
func (s Share) Of(time int64) int64 { return time / s.Parts }
