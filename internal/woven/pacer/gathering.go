package pacer

const (
	// leastCompany is the number of answers from which a copy gathers. With fewer, a commit for each costs little.
	leastCompany = 4

	// One in so many of the answered clients need not be back for a gathering to end.
	stragglers = 8

	// A gathering lasts at most so many times as long as the last commit has taken, and at most longestGathering.
	roundTripsOfGathering = 2
	longestGathering      = 12_000_000

	// A gathering in vain outweighs several that succeed, since requests of unrelated clients fill the first few.
	doubtOfFailure  = 6
	doubtOfDoubling = 3  // so much more doubles the number of commits without a gathering
	mostDoubt       = 27 // which is then 127
)

// A Gathering lets the next commit of a busy copy wait for the clients that the last one has answered.
//
// If each commit left when the last was confirmed, clients that send one request after another would fall into two
// groups. Each group would wait for the other's commit and then for its own, and the launcher, the hub and its disk
// would have twice the commits. So the copy waits until most of the answered clients are back, for a short time at
// most. If they do not come, the wait only adds latency, and the copy tries ever more rarely.
type Gathering struct {
	sentAt int64 // of the latest commit

	target int   // the number of answers that ends the gathering
	until  int64 // 0: none is under way
	lapses int64 // see IsRecent

	doubt int // grows with each gathering in vain, and shrinks with each other one
	skips int // the confirmations that will begin none
}

// NoteCommit records that a commit has left, for whatever reason.
func (g *Gathering) NoteCommit(now int64) { g.sentAt, g.until = now, 0 }

// NoteConfirmation records that the latest commit is confirmed, with the numbers of the answers that it has released
// and of those that still wait.
func (g *Gathering) NoteConfirmation(now int64, released, waiting int) {
	switch {
	case released+waiting < leastCompany:
	case g.skips > 0:
		g.skips--
	default:
		g.target = waiting + released - released/stragglers
		g.until = now + min(roundTripsOfGathering*(now-g.sentAt), longestGathering)
		g.lapses = now + 2*longestGathering
	}
}

// IsUnderWay reports whether the next commit may have to wait.
func (g *Gathering) IsUnderWay() bool { return g.until != 0 }

// IsRecent reports whether a gathering has begun so lately that its commit, or the next, is probably still to come.
func (g *Gathering) IsRecent(now int64) bool { return now < g.lapses }

// WaitsUntil returns the time until which a commit for so many answers waits for more, or 0 if it is to leave now.
func (g *Gathering) WaitsUntil(now int64, waiting int) int64 {
	switch {
	case g.until == 0:
	case waiting >= g.target:
		g.until, g.doubt = 0, max(g.doubt-1, 0)
	case now >= g.until:
		// A single failure skips nothing: any stall of the machine causes one.
		g.until, g.doubt = 0, min(g.doubt+doubtOfFailure, mostDoubt)
		g.skips = 1<<((g.doubt-doubtOfFailure)/doubtOfDoubling) - 1
	}
	return g.until
}
