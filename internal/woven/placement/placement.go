// Package placement decides in which process of a woven program a goroutine runs. It is a pure state
// machine, which is compiled into every woven program and therefore imports no standard package. Every
// process has one Placer, and one Site for each go statement.
//
// A goroutine travels most cheaply before it has begun; running.go has the exceptions. So the Placer
// judges it by its siblings:
//
//  1. As many goroutines of a go statement as there are processors start at once, where they are.
//     So the stages of a pipeline and other partners stay together.
//  2. Further ones wait, while a few of those that run are measured.
//  3. If those are short or synchronise often, the waiting ones start here. Otherwise idle processes
//     get their share, as far as the site's work pays for moving their data (account.go), and the
//     rest start as processors become idle, unless their siblings queue at a semaphore or a lock (permits.go).
//  4. Goroutines may depend on each other, so each starts in the end, even if no processor is idle.
//  5. The helpers of a job start at once, unless a process has no work and no job can go there.
//  6. Running goroutines move to a process that stays without work (vacancy.go, debts.go).
//  7. Home goes on weighing the work of other processes against what they cost it (governor.go).
//
// The other decisions on cost are here too: which results are too heavy (results.go), and when checkpoints
// pause (credit.go). costs.go has all estimates, and hindrance.go says why goroutines have stayed.
//
// The user's settings override this for the go statements that they name: see Statement.
//
// The Placer starts or sends each goroutine exactly once, and those that wait at one site in the
// order of their arrival. It is not safe for concurrent use. Times are nanoseconds on any clock
// that does not run backwards and does not show 0. Work and costs are nanoseconds of CPU time.
package placement

// Home is the number of the process in which the program began.
const Home = 1

const (
	microsecond = 1000
	millisecond = 1000 * microsecond

	// mostGiven is the number of goroutines that an idle process gets at once, for each processor.
	mostGiven = 256

	// Waiting goroutines start although no processor is idle: one after a time slice, and then ever
	// more slowly, to leave some for members that come late.
	timeSlice   = 10 * millisecond
	longestWait = 500 * millisecond

	// A goroutine waits for longer while a sibling keeps a processor busy and its own chance may still
	// come: for the verdict to change, or for the site to earn the cost of sending it.
	longestDoubt  = 150 * millisecond
	longestSaving = 1000 * millisecond

	// Once a site's goroutines travel, one waits for up to patienceShare times the work of a sibling.
	patienceShare = 3
)

// Goroutine is what a Placer needs to know of a goroutine.
type Goroutine interface {
	// Measure returns what was observed so far of a goroutine that was started here.
	Measure() Measurement

	// HasBegun reports whether the goroutine has had a processor.
	HasBegun() bool

	// Sleeps reports whether the goroutine has begun, has not ended, and needs no processor now.
	Sleeps() bool

	// AwaitsLock reports whether the goroutine waits for a mutex, or for an ownership token.
	AwaitsLock() bool

	// IsGuest reports whether the goroutine came from another process.
	IsGuest() bool
}

// Process is what a Placer needs of its process. No method may call the Placer.
type Process interface {
	// Now returns the time. Sending and starting many goroutines takes long, so the Placer asks again.
	Now() int64

	// Processors returns the number of goroutines that can run at once in this process.
	Processors() int

	// Start runs a goroutine in this process. The process calls Placer.Finished when it has ended.
	Start(g Goroutine, probe bool)

	// Send sends goroutines of one site to another process, in order, for as long as their cost is within
	// a budget. It also stops at one that cannot travel, and sets AtHome in the site then.
	Send(to uint32, goroutines []Goroutine, budget int64) Shipment

	// Inspect searches what a waiting goroutine leads to, unless sending it would cost more than a budget.
	// From then on its site's probes do not count what it cannot reach. Inspect returns Shipment.Search.
	Inspect(g Goroutine, budget int64) (search int64)

	// WakeAt asks for a call of Placer.PlaceWaiting at a time, or earlier.
	WakeAt(time int64)

	// WakeWhenIdle asks for a call of Placer.PlaceWaiting as soon as a processor is idle.
	WakeWhenIdle()
}

// A Situation is the state of the process at a go statement.
type Situation struct {
	Leaving bool     // the process was asked to leave the program
	Serial  bool     // the program has chosen that one goroutine runs at a time
	Helps   bool     // the goroutine is to stay with the job that starts it
	Others  []uint32 // the other processes that are ready for goroutines
}

// A Moment is the state of the process when it places waiting goroutines.
type Moment struct {
	Now      int64
	Leaving  bool
	AtHome   bool // this process is home
	SomeIdle bool // a processor has nothing to do
	AllIdle  bool

	Others int // the number of other processes that are ready for goroutines
}

// A Placer places the goroutines of one process. Its zero value is ready to use.
type Placer struct {
	// Resting is set by the process while spreading does not pay. Then no goroutine leaves but for home, and those of
	// spread sites.
	Resting bool

	firstAt   int64 // the time of the first Place
	movesFrom int64 // see NoteRecall
	debt      int64 // the sum of the sites' debts
	searched  int64 // the time of the searches after which nothing was sent

	// waitingSites has each site with waiting goroutines once. A site whose last one was started by
	// Finished stays in the list until the next PlaceWaiting.
	waitingSites []*Site

	// idle has the processes that have asked for goroutines and got none since, each once.
	idle []idleProcess

	// nextTurn is the index in Situation.Others of the process that is dealt the next goroutine. This
	// process has the turn behind the last.
	nextTurn int

	refuges int // counts the turns of Refuge
}

type idleProcess struct {
	number     uint32
	processors int // at least 1
}

// Place starts a new goroutine, sends it away, or lets it wait for PlaceWaiting.
func (pl *Placer) Place(p Process, s *Site, g Goroutine, here Situation) {
	if pl.firstAt == 0 {
		pl.firstAt = p.Now()
	}

	switch {
	case s.AtHome:
		s.start(p, g)
	case here.Leaving:
		s.force(p, Home, g)
	case here.Serial:
		s.start(p, g)
	case s.Spread && g.IsGuest():
		s.start(p, g) // it has been dealt already
	case s.Spread:
		pl.deal(p, s, g, here.Others)
	case here.Helps:
		s.start(p, g)
	case len(s.waiting) == 0 && (s.Live < p.Processors() || s.startsAtOnce()):
		s.start(p, g)
	default:
		pl.hold(p, s, g)
	}
}

// deal gives a goroutine to the next process in turn.
func (pl *Placer) deal(p Process, s *Site, g Goroutine, others []uint32) {
	ownTurn := len(others)
	turn := pl.nextTurn % (ownTurn + 1)

	// The first of a go statement goes to another process, since it may be the only one.
	if turn == ownTurn && !s.Searched {
		turn = 0
	}
	pl.nextTurn = turn + 1

	if turn == ownTurn {
		s.start(p, g)
	} else {
		s.force(p, others[turn], g)
	}
}

// hold lets a goroutine wait at its site.
func (pl *Placer) hold(p Process, s *Site, g Goroutine) {
	s.waiting = append(s.waiting, g)
	s.sawIdle = s.sawIdle || len(pl.idle) > 0 // a sibling that ends may start it before the next PlaceWaiting
	if s.Waits {
		return
	}

	s.Waits, s.Held = true, true
	s.waitingSince = p.Now()
	pl.waitingSites = append(pl.waitingSites, s)
	p.WakeAt(s.waitingSince + probation)
	p.WakeWhenIdle()
}

// Finished notes the end of a goroutine that has worked here for some time, and gives its processor to a
// waiting sibling, unless that is to go home.
func (pl *Placer) Finished(p Process, s *Site, worked int64, leaving bool) {
	s.Live--
	s.noteFinished(worked)
	if len(s.waiting) > 0 && s.Live < p.Processors() && !leaving {
		s.start(p, s.next())
	}
}

// HasWaiting reports whether PlaceWaiting has work to do.
func (pl *Placer) HasWaiting() bool { return len(pl.waitingSites) > 0 }

// PlaceWaiting starts or sends the waiting goroutines whose time has come, and asks to be called
// again for the rest. It clears SomeIdle and AllIdle if it has used an idle processor.
func (pl *Placer) PlaceWaiting(p Process, m *Moment) {
	stillWaiting := pl.waitingSites[:0]
	for _, s := range pl.waitingSites {
		pl.placeWaitingAt(p, s, m)
		s.Waits = len(s.waiting) > 0
		if s.Waits {
			stillWaiting = append(stillWaiting, s)
		}
	}
	pl.waitingSites = stillWaiting
}

// placeWaitingAt is PlaceWaiting for one site.
func (pl *Placer) placeWaitingAt(p Process, s *Site, m *Moment) {
	// Guests that have not begun go back if their results would cost more than their work, as in a rest.
	returns := (pl.Resting || s.ReturnsGuests) && !m.AtHome
	s.ReturnsGuests = false
	for len(s.waiting) > 0 && (m.Leaving || returns && s.waiting[0].IsGuest()) {
		s.force(p, Home, s.next())
	}
	if len(s.waiting) == 0 {
		return
	}

	live := s.judge()
	s.sawIdle = s.sawIdle || len(pl.idle) > 0

	// Guests may yet have to go back, so a wrong verdict must not start them all either.
	mayLeave := len(pl.idle) > 0 || s.waiting[0].IsGuest()
	if mayLeave && !s.AtHome && pl.inspect(p, s, live, m.Now) {
		live = s.judge()
	}

	// A guest does not travel on while there is room for it here.
	guestHasRoom := m.SomeIdle && s.waiting[0].IsGuest()
	mayShare := !pl.Resting && len(pl.idle) > 0 && !s.verdict.Stays()
	if mayShare && !guestHasRoom && !s.AtHome {
		// They may still prove chatty. Probes that get no processor must not hold them for ever.
		if s.verdict == Undecided && m.Now-s.waitingSince < longestWait {
			p.WakeAt(m.Now + probation/2)
			return
		}
		pl.shareWithIdle(p, s, live, m.Others)
	}
	if len(s.waiting) == 0 {
		return
	}

	n, lookAgain := pl.due(p, s, live, m)
	if n > 0 {
		s.startWaiting(p, n)
		m.SomeIdle, m.AllIdle = false, false
	}
	if len(s.waiting) == 0 {
		return
	}

	p.WakeAt(m.Now + lookAgain)
	if !s.siblingsQueue(p) { // otherwise a processor may be idle already, and stay so
		p.WakeWhenIdle()
	}
}

// due returns how many waiting goroutines start here now, and after what time to look at the others.
func (pl *Placer) due(p Process, s *Site, live sighting, m *Moment) (n int, lookAgain int64) {
	// To start a sibling of a goroutine that keeps its processor busy gains nothing, and is final.
	mayStillTravel := !m.SomeIdle && live.longest > 0 && len(pl.idle) > 0

	switch {
	case s.AtHome:
		return len(s.waiting), 0
	case s.siblingsQueue(p):
		return s.dueBehindQueue(p, m), timeSlice
	case mayStillTravel && (s.lacking != 0 || pl.Resting) && m.Now-s.startedAt < longestSaving:
		return 0, timeSlice / 2
	case mayStillTravel && s.verdict.Stays() && m.Now-s.waitingSince < longestDoubt:
		return 0, min(live.longest+probation, timeSlice/2)
	case s.verdict.Stays():
		// They start in batches, in case heavier ones follow. Those that block double each time.
		return max(min(s.watched, floodSize), s.Live), probation
	case !m.SomeIdle && live.longest > 0 && m.Now-s.startedAt < s.patience():
		return 0, timeSlice
	case m.SomeIdle:
		return max(s.overdue(m.Now, p.Processors()), 1), timeSlice
	}
	return s.overdue(m.Now, p.Processors()), timeSlice
}

// patience returns how long after the site's last start the next goroutine waits for an idle processor in
// any process. Within one process it would share a busy processor until another is free. Between processes
// it cannot move on, and the other would stay idle.
func (s *Site) patience() int64 {
	switch {
	case !s.travels && !s.waiting[0].IsGuest():
		return 0 // no goroutine of the site has travelled
	case s.lastStarted == nil || s.lastStarted.Sleeps():
		return 0 // its siblings need no processor
	case s.typical == 0:
		return longestWait
	}
	return min(patienceShare*s.typical, longestWait)
}

// overdue returns how many waiting goroutines start although no processor is idle.
func (s *Site) overdue(now int64, processors int) int {
	// The more goroutines compete for each processor, the longer the next one waits.
	surplus := int64(max(s.Live/processors, 1))
	patience, batch := min(surplus*surplus*timeSlice, longestWait), 1

	// Goroutines that sleep need no processor, so their number doubles in each time slice.
	if s.lastStarted != nil && s.lastStarted.Sleeps() {
		patience, batch = timeSlice, s.Live
	}

	if now < s.startedAt+patience {
		return 0
	}
	return min(batch, len(s.waiting))
}

// shareWithIdle gives each idle process its part of the site's goroutines, by processors. A process
// that gets any no longer counts as idle.
func (pl *Placer) shareWithIdle(p Process, s *Site, live sighting, others int) {
	goroutines := s.Live + len(s.waiting)
	processors := p.Processors() + pl.IdleProcessors()

	stillIdle := pl.idle[:0]
	for _, idle := range pl.idle {
		share := min(max(goroutines*idle.processors/processors, 1), mostGiven*idle.processors)

		// Once goroutines have migrated, every process may have some to give. If each gave half, the idle process would
		// end up with most of them, and the others would be idle next.
		if s.HasTravelled() {
			rounds := goroutines / (p.Processors() * (others + 1))
			share = min(share, (rounds+1)*idle.processors)
		}

		if !pl.give(p, s, live, idle.number, share) {
			stillIdle = append(stillIdle, idle)
		}
	}
	pl.idle = stillIdle
}

// give sends up to n of the goroutines that have waited longest, and reports whether any has left.
func (pl *Placer) give(p Process, s *Site, live sighting, to uint32, n int) bool {
	n = min(n, len(s.waiting))
	budget := pl.budget(s, live, n, p.Now())
	if n == 0 || s.AtHome || budget == 0 || budget < s.lacking {
		return false
	}

	shipped := p.Send(to, s.waiting[:n], budget)
	pl.book(s, shipped, budget)
	for range shipped.Goroutines {
		s.next()
	}
	return shipped.Goroutines > 0
}

// NoteIdle records that a process with so many processors asks for goroutines. With 0 it no longer does.
func (pl *Placer) NoteIdle(process uint32, processors int) {
	others := pl.idle[:0]
	for _, idle := range pl.idle {
		if idle.number != process {
			others = append(others, idle)
		}
	}
	pl.idle = others

	if processors > 0 {
		pl.idle = append(pl.idle, idleProcess{process, processors})
	}
}

// IdleProcessors returns the number of processors in the processes that ask for goroutines.
func (pl *Placer) IdleProcessors() (processors int) {
	for _, idle := range pl.idle {
		processors += idle.processors
	}
	return processors
}
