package placement

// This file has what a process knows of each go statement.

const (
	// The first goroutines of a site become its probes, and after them one in probeEvery, or each while
	// others wait.
	probeCount = 4
	probeEvery = 7

	// Once a site whose goroutines stay has started floodSize of them, one in floodSample is watched.
	floodSize   = 64
	floodSample = 16
)

// A Site is the state of one go statement in one process. Its zero value is ready to use. The
// process sets AtHome, Spread, Searched, Nested and ReturnsGuests; AtHome and Searched are never cleared.
type Site struct {
	AtHome bool // its goroutines stay in the process that starts them; this overrides Spread
	Spread bool // its goroutines go to all processes in turn, unmeasured

	// Searched is set once a goroutine was searched for anchors before it travelled, here or in the
	// process that it came from.
	Searched bool

	// Nested is set if its latest goroutine is the helper of a job: see RunsJobs.
	Nested bool

	// ReturnsGuests makes the next PlaceWaiting send the waiting guests home, and is cleared by it.
	ReturnsGuests bool

	// Live counts its goroutines that were started here and have not finished. The process corrects
	// it for goroutines that begin or stop without the Placer.
	Live int

	// Waits is set while the site is in Placer.waitingSites, and so always while goroutines wait.
	Waits bool

	// Held is set once any of its goroutines has had to wait.
	Held bool

	wasCrowded bool // more of its goroutines have run at once than there are processors
	sawIdle    bool // another process has asked for goroutines while some waited

	waiting      []Goroutine // not begun, the oldest first
	waitingSince int64       // when Waits was set

	lastStarted Goroutine
	startedAt   int64 // of lastStarted

	arrived int // the calls of SkipsWatching
	started int // with those that were not watched
	begun   int // started, when lastStarted was last seen to have begun
	watched int // the part of started that went through the Placer

	probes    [probeCount]probe
	nextProbe int
	verdict   Verdict
	counts    Counts // on which the verdict rests

	displaced int // see NoteDisplaced

	queue permitQueue

	account
	results results
	owed    []goroutineDebt // at most one for each member
}

// Verdict returns the verdict on the site's goroutines, as of the last look at its probes, and what it
// rests on.
func (s *Site) Verdict() (Verdict, Counts) { return s.verdict, s.counts }

// RunsJobs reports whether the site's goroutines are jobs: several work side by side, and could do so in several
// processes. The goroutines that a job starts are its helpers. They use the job's private data, so it is far cheaper
// to send whole jobs than their helpers.
func (s *Site) RunsJobs() bool {
	return !s.AtHome && (s.Spread || !s.verdict.Stays() && (s.Live+len(s.waiting) > 1 || s.travels))
}

// HasTravelled reports whether a goroutine of the site has left this process, or the latest one has come from another.
func (s *Site) HasTravelled() bool {
	return s.travels || s.lastStarted != nil && s.lastStarted.IsGuest()
}

// CanFillProcesses reports whether goroutines of the site wait, and can go to any process that has no work.
func (s *Site) CanFillProcesses() bool { return len(s.waiting) > 0 && s.lacking == 0 }

// Waiting returns the number of goroutines that wait to be placed.
func (s *Site) Waiting() int { return len(s.waiting) }

// Arrived returns the number of goroutines for which SkipsWatching was called.
func (s *Site) Arrived() int { return s.arrived }

// EachProbe visits the goroutines on which the verdict rests.
func (s *Site) EachProbe(visit func(Goroutine)) {
	for _, p := range s.probes {
		if p.Goroutine != nil {
			visit(p.Goroutine)
		}
	}
}

// SkipsWatching counts a new goroutine, and reports whether the process may start it without the
// Placer: it is one of a flood of short ones, of which a sample will do.
func (s *Site) SkipsWatching() bool {
	s.arrived++
	if s.started <= floodSize || s.arrived%floodSample == 0 || !s.startsAtOnce() {
		return false
	}
	s.started++
	return true
}

// startsAtOnce reports whether the verdict is enough to start a new goroutine here. A loop may start
// many before any has run, and these may be heavier than the earlier ones. So the verdict holds only for
// a number that is in proportion to the goroutines that have confirmed it.
func (s *Site) startsAtOnce() bool {
	if !s.verdict.Stays() || s.verdict == Locking {
		return false
	}
	s.noteBegun()
	return s.started-s.begun < max(min(s.begun, floodSize/2), s.begun/4)
}

func (s *Site) noteBegun() {
	if s.lastStarted != nil && s.lastStarted.HasBegun() {
		s.begun = s.started
	}
}

// next takes the goroutine that has waited longest.
func (s *Site) next() Goroutine {
	g := s.waiting[0]
	s.waiting[0] = nil // the array must not keep the goroutine's objects alive
	s.waiting = s.waiting[1:]
	return g
}

// start runs a goroutine in this process.
func (s *Site) start(p Process, g Goroutine) {
	s.noteBegun()
	s.Live++
	s.wasCrowded = s.wasCrowded || s.Live > p.Processors()
	s.started++
	s.watched++
	s.lastStarted, s.startedAt = g, p.Now()
	p.Start(g, s.adoptProbe(g))
}

// startWaiting starts the n goroutines that have waited longest, or all if fewer wait.
func (s *Site) startWaiting(p Process, n int) {
	for ; n > 0 && len(s.waiting) > 0; n-- {
		s.start(p, s.next())
	}
}

// force sends a goroutine to another process whatever that costs, or starts it here if it cannot travel.
func (s *Site) force(p Process, to uint32, g Goroutine) {
	if s.AtHome || p.Send(to, []Goroutine{g}, Unlimited).Goroutines == 0 {
		s.start(p, g)
	}
}

// adoptProbe reports whether the goroutine that is being started is to be a probe.
func (s *Site) adoptProbe(g Goroutine) bool {
	if s.AtHome || s.Spread {
		return false // no verdict would change its place
	}

	// The first goroutine of a new loop is all that its siblings can be judged by while they wait.
	beginsLoop := s.travels && s.Live == 1
	if s.watched > probeCount && s.watched%probeEvery != 0 && len(s.waiting) == 0 && !beginsLoop {
		return false
	}

	// The probe that is replaced votes one last time. One that cannot vote yet stays, or a fast loop
	// would replace every probe before it has begun.
	s.judge()
	oldest := &s.probes[s.nextProbe]
	if oldest.Goroutine != nil {
		if m := oldest.Measure(); !m.canVote() && !m.Done {
			return false
		}
	}
	*oldest = probe{Goroutine: g}
	s.nextProbe = (s.nextProbe + 1) % probeCount
	return true
}

// A sighting is what the goroutines that have not ended are doing, going by the probes among them.
type sighting struct {
	worked  int64 // by all of them
	longest int64 // the most that a probe has worked which is still working
}

// judge updates the verdict from the work of all probes together, so one heavy goroutine outweighs
// several tiny ones. Without votes the verdict stays as it is.
func (s *Site) judge() (live sighting) {
	var sum Counts
	var votes, ends, running int64
	for i := range s.probes {
		p := &s.probes[i]
		if p.Goroutine == nil {
			continue
		}

		m := p.Measure()
		if !m.Done {
			live.worked += m.Worked
			running++
		}
		if m.Working {
			live.longest = max(live.longest, m.Worked)
		}
		if m.canVote() {
			votes++
			sum = sum.plus(p.recent(m), 1)
			if m.Done {
				ends++
			}
		}
	}

	if votes > 0 {
		s.verdict, s.counts = sum.verdict(ends), sum
	}
	if running == probeCount {
		live.worked = live.worked / running * max(int64(s.Live), running)
	}
	return live
}
