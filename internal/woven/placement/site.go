package placement

// This file has what a process knows of each go statement. Goroutines of one statement tend to be
// alike, so those that run show whether it pays to send the others away.

const (
	// workPerSync is the least work between synchronisations that makes travelling worth while.
	workPerSync = 100 * microsecond

	// probation is how long a goroutine that keeps working is watched before it counts.
	probation = millisecond

	// The first goroutines of a site become its probes, and after them one in probeEvery. That number
	// has no factor in common with probeCount, so each probe is replaced in turn.
	probeCount = 4
	probeEvery = 7

	// Once a chatty site has started floodSize goroutines, one in floodSample is watched.
	floodSize   = 64
	floodSample = 16
)

// A Verdict says whether it pays to send a goroutine to another process.
type Verdict uint8

// The verdicts.
const (
	Undecided Verdict = iota
	Chatty            // it is short, or synchronises too often
	Heavy             // nothing speaks against sending it
)

// A Measurement is what was observed of one goroutine.
type Measurement struct {
	Worked       int64 // the time before WorkingSince in which it did not wait for another goroutine
	WorkingSince int64 // 0 while it waits, before it has begun and after its end
	Syncs        int64 // the number of its synchronisations; its end is one
	Done         bool
}

// Verdict judges the goroutine by its work for each synchronisation.
func (m Measurement) Verdict(now int64) Verdict {
	worked, working := m.Worked, m.WorkingSince != 0
	if working {
		worked += now - m.WorkingSince
	}

	switch {
	case worked == 0 && !m.Done:
		return Undecided // it has not begun
	case working && worked < probation && m.Syncs < probation/workPerSync:
		return Undecided // by the end of its probation it may have worked enough for these
	case worked < m.Syncs*workPerSync:
		return Chatty
	}
	return Heavy
}

// A Site is the state of one go statement in one process. Its zero value is ready to use. The
// process sets AtHome, Spread and Searched; AtHome and Searched are never cleared.
type Site struct {
	AtHome bool // its goroutines stay in the process that starts them; this overrides Spread
	Spread bool // its goroutines go to all processes in turn, unmeasured

	// Searched is set once a goroutine was searched for anchors before it travelled, here or in the
	// process that it came from.
	Searched bool

	// Live counts its goroutines that were started here and have not finished. The process corrects
	// it for goroutines that begin or stop without the Placer.
	Live int

	waiting      []Goroutine // not begun, the oldest first
	listed       bool        // in Placer.waitingSites; always so while goroutines wait
	waitingSince int64       // when it was listed

	lastStarted Goroutine
	startedAt   int64 // of lastStarted

	arrived int // the calls of SkipsWatching
	started int // since the verdict was last forgotten
	probes  [probeCount]Goroutine
	verdict Verdict
}

// Verdict returns the verdict on the site's goroutines, as of the last look at its probes.
func (s *Site) Verdict() Verdict { return s.verdict }

// Arrived returns the number of goroutines for which SkipsWatching was called.
func (s *Site) Arrived() int { return s.arrived }

// SkipsWatching counts a new goroutine, and reports whether the process may start it without the
// Placer: it is one of a flood of short ones, of which a sample will do.
func (s *Site) SkipsWatching() bool {
	s.arrived++
	return s.verdict == Chatty && s.started > floodSize && s.arrived%floodSample != 0
}

func (s *Site) forgetVerdict() {
	s.verdict = Undecided
	s.probes = [probeCount]Goroutine{}
	s.started = 0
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
	s.Live++
	s.started++
	s.lastStarted, s.startedAt = g, p.Now()
	p.Start(g, s.adoptProbe(g))
}

// send sends goroutines to another process, starts those here that cannot travel, and returns how
// many have left.
func (s *Site) send(p Process, to uint32, goroutines []Goroutine) (sent int) {
	if !s.AtHome && len(goroutines) > 0 {
		sent = p.Send(to, goroutines)
	}
	for _, g := range goroutines[sent:] {
		s.start(p, g)
	}
	return sent
}

// give is send for the n goroutines that have waited longest, or for all if fewer wait.
func (s *Site) give(p Process, to uint32, n int) (sent int) {
	given := s.waiting[:min(n, len(s.waiting))]
	s.waiting = s.waiting[len(given):]
	sent = s.send(p, to, given)
	clear(given) // as in next
	return sent
}

// adoptProbe reports whether the goroutine that is being started is to be measured.
func (s *Site) adoptProbe(g Goroutine) bool {
	if s.AtHome || s.Spread {
		return false // no verdict would change its place
	}
	if s.started > probeCount && s.started%probeEvery != 0 {
		return false
	}

	// The probe that is replaced votes one last time. One that cannot vote yet stays, or a fast loop
	// would replace every probe before it has begun.
	s.judge(s.startedAt)
	probe := &s.probes[s.started%probeCount]
	if *probe != nil && (*probe).Measure().Verdict(s.startedAt) == Undecided {
		return false
	}
	*probe = g
	return true
}

// judge updates the verdict from the probes. A tie keeps goroutines at home, where they lose least.
// Without votes the verdict stays as it is.
func (s *Site) judge(now int64) {
	var chatty, heavy int
	for _, probe := range s.probes {
		if probe == nil {
			continue
		}
		switch probe.Measure().Verdict(now) {
		case Chatty:
			chatty++
		case Heavy:
			heavy++
		}
	}

	if heavy > chatty {
		s.verdict = Heavy
	} else if chatty > 0 {
		s.verdict = Chatty
	}
}
