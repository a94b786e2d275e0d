package pacer

const (
	// leastCompany is the number of answers from which a copy gathers. With fewer, a commit for each costs little.
	leastCompany = 4

	// One in so many of the answered clients need not be back for a gathering to end.
	stragglers = 8

	// A gathering lasts at most so many times as long as commits take on average, and at most longestGathering. On a busy
	// machine the clients and their handlers wait for cores as well.
	roundTripsOfGathering = 4
	longestGathering      = 12_000_000

	// The latest commit has this part in that average.
	partOfLatest = 8

	// A gathering was in vain if more than one answer for so many has missed its commit all the same.
	answersForEachLate = 4

	// After so many gatherings in vain in a row, some commits go without one. A single one proves little: any stall of the
	// machine causes it, and the first does not know all clients yet.
	vainInARow = 2

	// The number of those commits grows fourfold from the least to the most, and shrinks by a part with each success.
	leastSkips, mostSkips = 2, 256
	forgivenPart          = 16
)

// A Gathering lets the next commit of a busy copy wait for the clients that the last one has answered.
//
// If each commit left when the last was confirmed, clients that send one request after another would fall into two
// groups. Each group would wait for the other's commit and then for its own, and the launcher, the hub and its disk
// would have twice the commits. So the copy waits until most of the answered clients are back, for a short time at
// most. If they do not come, the wait only adds latency, and the copy tries ever more rarely.
//
// That enough answers come together does not show that the clients are back, since requests of unrelated clients fill a
// gathering too. But those go on arriving while its commit is under way, and the others all wait for it.
type Gathering struct {
	sentAt    int64 // of the latest commit
	roundTrip int64 // the average

	target int   // the number of answers that ends the gathering
	until  int64 // 0: none is under way
	lapses int64 // see IsRecent

	isUnjudged bool // the commit that is under way has ended a gathering
	wasLate    bool // and that gathering has not reached its target
	vain       int  // gatherings in a row
	backoff    int  // the skips after the latest such row, less what successes have forgiven
	skips      int  // the confirmations that will begin none
}

// NoteCommit records that a commit has left, for whatever reason.
func (g *Gathering) NoteCommit(now int64) { g.sentAt, g.until = now, 0 }

// NoteConfirmation records that the latest commit is confirmed, with the numbers of the answers that it has released
// and of those that still wait.
func (g *Gathering) NoteConfirmation(now int64, released, waiting int) {
	// A stall must not lengthen the gatherings for long.
	took := min(now-g.sentAt, longestGathering)
	if g.roundTrip += (took - g.roundTrip) / partOfLatest; g.lapses == 0 {
		g.roundTrip = took
	}
	if g.isUnjudged {
		g.judge(!g.wasLate && waiting*answersForEachLate <= released)
	}

	switch {
	case released+waiting < leastCompany:
	case g.skips > 0:
		g.skips--
	default:
		g.target = waiting + released - released/stragglers
		g.until = now + min(roundTripsOfGathering*g.roundTrip, longestGathering)
		g.lapses = now + 2*longestGathering
	}
}

// judge records whether the latest gathering has brought the clients together.
func (g *Gathering) judge(hasSucceeded bool) {
	g.isUnjudged = false
	if hasSucceeded {
		g.vain, g.backoff = 0, g.backoff-(g.backoff+forgivenPart-1)/forgivenPart
		return
	}

	if g.vain++; g.vain == vainInARow {
		g.backoff = min(max(4*g.backoff, leastSkips), mostSkips)
		g.vain, g.skips = 0, g.backoff
	}
}

// IsUnderWay reports whether the next commit may have to wait.
func (g *Gathering) IsUnderWay() bool { return g.until != 0 }

// IsRecent reports whether a gathering has begun so lately that its commit, or the next, is probably still to come.
func (g *Gathering) IsRecent(now int64) bool { return now < g.lapses }

// WaitsUntil returns the time until which a commit for so many answers waits for more, or 0 if it is to leave now.
func (g *Gathering) WaitsUntil(now int64, waiting int) int64 {
	if g.until != 0 && (waiting >= g.target || now >= g.until) {
		g.until, g.isUnjudged, g.wasLate = 0, true, waiting < g.target
	}
	return g.until
}
