package placement

// This file decides how much a process may spend on sending goroutines away.
//
// To send a goroutine is a bet: all that it leads to must be shared first, and its remaining work is
// unknown. A go statement that has worked for long is likely to go on. So it may bet a part of
// its work so far, and the program loses at most that part if the bet fails. Work in other processes
// pays the bet back.

// Unlimited is the budget of a goroutine that travels whatever it costs.
const Unlimited = 1 << 62

const (
	// A site may bet one part in stakeShare of the work that it has finished, or expects to send. What it has not
	// won back counts stakeShare times, so a site that keeps losing loses little.
	stakeShare = 8

	// Of the work of goroutines that still run it may bet one part in pastShare. Those go on while the data travels,
	// whereas a loop of short goroutines stands still until the one that has left is done. With a debt
	// of one part in debtShare the site bets no more.
	pastShare = 4
	debtShare = 32

	// Work in another process pays back one part in repaidShare of itself. A process measures only its own commits. It
	// loses as much again by waiting for the hub and the receiver, and by collecting a heap with shared objects.
	repaidShare = 2

	// The data of a job's helpers is new in each job, so nothing is won by having moved it. Their site bets only
	// one part in helperShare of the work at hand.
	helperShare = 16

	// The workers of a pool must be placed before they have had any work. For them a process has a fund
	// of firstFund, and of one part in fundShare of its time.
	firstFund = 40 * millisecond
	fundShare = 16

	// searchShare is how many times as long it takes to share an object as to search it.
	searchShare = 8
)

// A Shipment is the result of an attempt to send goroutines.
type Shipment struct {
	Goroutines int   // the number that were sent
	Cost       int64 // an estimate of the processor time that it takes to share what they lead to
	Search     int64 // an estimate of the time that it took to find that out

	// Lacking is not 0 if the budget was too small for the next goroutine. It is the budget that would have done
	// if IsExact is set, and otherwise a lower bound of that.
	Lacking int64
	IsExact bool
}

// LimitOfSearch returns the cost at which a search ends that has a budget. It looks ahead, so that a site mostly
// knows the cost of its data by the time that it has earned it.
func LimitOfSearch(budget int64) int64 { return min(budget, Unlimited/2) * 2 }

// budgetOfNextAttempt returns the budget below which no attempt should follow this one, or 0.
func (shipped Shipment) budgetOfNextAttempt(budget int64) int64 {
	switch {
	case shipped.Goroutines > 0 || shipped.Lacking == 0:
		return 0
	case shipped.IsExact:
		return shipped.Lacking
	}

	// A search is repeated from its start, so the budget must grow until that is worth it.
	return max(shipped.Lacking, budget+searchShare*shipped.Search/2)
}

// An account has the work and the bets of a site.
type account struct {
	workHere int64 // of the goroutines that have finished here
	typical  int64 // the work of one of them, with more weight for the latest
	workAway int64
	spent    int64
	prepaid  int64 // the part of spent that is an estimate, and that NoteCost has not met yet
	largest  int64 // of its bets
	travels  bool  // it has made a bet

	suspect  suspect
	lightJob int64 // see WorkOfLightJob

	// See Shipment. No attempt to send a waiting goroutine, or to move a running one, is made with a smaller budget.
	lacking, lackingToMove int64

	inspectAt int64 // the work from which Process.Inspect is due again
}

// Lacking returns a lower bound of the cost of the goroutine that last proved too costly, or 0.
func (a *account) Lacking() int64 { return max(a.lacking, a.lackingToMove, a.suspect.cost) }

func (a *account) debt() int64 { return max(a.spent-a.workAway/repaidShare, 0) }

func (a *account) noteFinished(work int64) {
	a.workHere += work
	if a.typical == 0 {
		a.typical = work
	}
	a.typical += (work - a.typical) / 4
}

// isDeepInDebt is for goroutines that are cheap to send and costly afterwards. Their site waits until it has earned
// that. Those of its goroutines that still run have done so much work.
func (a *account) isDeepInDebt(liveWork int64) bool {
	return a.debt() > max((a.workHere+liveWork)/debtShare, a.largest+a.largest/2+firstFund)
}

// NoteWorkAway records work that goroutines of a site have done in another process.
func (pl *Placer) NoteWorkAway(s *Site, work int64) {
	before := s.debt()
	s.workAway += work
	pl.debt -= before - s.debt()
}

// NoteCost records time that this process has spent on commits since it has sent goroutines of a site.
// ofDeparture means that the commit has taken them away.
func (pl *Placer) NoteCost(s *Site, time int64, ofDeparture bool) {
	if ofDeparture {
		s.largest = max(s.largest, time)
	}

	foreseen := min(time, s.prepaid)
	s.prepaid -= foreseen
	pl.spend(s, time-foreseen)
}

// ForeseeCost records an estimate of a cost that NoteCost is going to meet, such as that of results which wait
// in another process.
func (pl *Placer) ForeseeCost(s *Site, time int64) {
	pl.spend(s, time)
	s.prepaid += time
}

func (pl *Placer) spend(s *Site, time int64) {
	before := s.debt()
	s.spent += time
	pl.debt += s.debt() - before
}

// NoteLeft follows the end of another process, for each site. That process has taken its unreported work with it, and
// may have been silent for seconds while others waited for its tokens. Neither says anything about the site, so the
// next member gets a fresh chance.
func (pl *Placer) NoteLeft(s *Site, process uint32) {
	pl.spend(s, -s.debt())
	pl.movesFrom = 0
	s.keepDebts(func(d goroutineDebt) bool { return d.to != process })
}

// budget returns what it may cost to send n goroutines of a site now.
func (pl *Placer) budget(s *Site, live sighting, n int, now int64) int64 {
	if s.isDeepInDebt(live.worked) || s.HeavyJob() != 0 {
		return 0
	}
	if s.Nested {
		return max(int64(n)*s.typical, live.worked) / helperShare
	}

	fund := max(firstFund+(now-pl.firstAt)/fundShare-pl.debt-searchShare*pl.searched, 0)
	earned := max(s.workHere/stakeShare+live.worked/pastShare-stakeShare*s.debt(), 0)

	// What an earlier bet has cost is gone, and must not keep the site from sending goroutines that pay for themselves.
	expected := int64(n) * max(s.typical, live.longest) / stakeShare
	return max(fund, earned, expected)
}

// book enters an attempt to send, which had a budget.
func (pl *Placer) book(s *Site, shipped Shipment, budget int64) {
	pl.ForeseeCost(s, shipped.Cost)
	s.largest = max(s.largest, shipped.Cost)
	if shipped.Goroutines > 0 {
		s.travels = true
	}

	s.lacking = shipped.budgetOfNextAttempt(budget)
	if shipped.Goroutines == 0 {
		pl.searched += shipped.Search
	}
}

// inspect has the process find out which synchronisations of a site's probes are private. It does so
// each time that the site's work has doubled, and reports whether it has.
func (pl *Placer) inspect(p Process, s *Site, live sighting, now int64) bool {
	work := s.workHere + live.worked
	if s.verdict != Locking && s.verdict != Calling || work < s.inspectAt {
		return false
	}
	s.inspectAt = 2*work + probation
	pl.searched += p.Inspect(s.waiting[0], pl.budget(s, live, 1, now))
	return true
}
