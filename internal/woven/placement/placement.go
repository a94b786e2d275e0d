// Package placement decides in which process of a woven program a goroutine runs. It is a pure state
// machine, which is compiled into every woven program and therefore imports nothing. Every process
// has one Placer, and one Site for each go statement.
//
// Only a goroutine that has not begun can travel. So the Placer judges it by its siblings:
//
//  1. As many goroutines of a go statement as there are processors start at once, where they are.
//     So the stages of a pipeline and other partners stay together.
//  2. Further ones wait, while a few of those that run are measured.
//  3. If those prove chatty, the waiting ones start here. Otherwise idle processes get their share,
//     and the rest start as processors become idle.
//  4. Goroutines may depend on each other, so each starts in the end, even if no processor is idle.
//
// The user's settings override this for the go statements that they name: see Statement.
//
// The Placer starts or sends each goroutine exactly once, and those that wait at one site in the
// order of their arrival. It is not safe for concurrent use. Times are nanoseconds on any clock
// that does not run backwards and does not show 0.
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
)

// Goroutine is what a Placer needs to know of a goroutine.
type Goroutine interface {
	// Measure returns what was observed so far of a goroutine that was started with measure set.
	Measure() Measurement

	// Sleeps reports whether the goroutine has begun, has not ended, and needs no processor now.
	Sleeps() bool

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
	Start(g Goroutine, measure bool)

	// Send sends goroutines of one site to another process, in order, and returns how many it has
	// sent. It stops at one that cannot travel, and sets AtHome in the site then.
	Send(to uint32, goroutines []Goroutine) (sent int)

	// WakeAt asks for a call of Placer.PlaceWaiting at a time, or earlier.
	WakeAt(time int64)

	// WakeWhenIdle asks for a call of Placer.PlaceWaiting as soon as a processor is idle.
	WakeWhenIdle()

	// ExplainChatty says that a goroutine and its siblings stay because they are chatty.
	ExplainChatty(g Goroutine)
}

// A Situation is the state of the process at a go statement.
type Situation struct {
	Leaving bool     // the process was asked to leave the program
	Serial  bool     // the program has chosen that one goroutine runs at a time
	Others  []uint32 // the other processes that are ready for goroutines
}

// A Moment is the state of the process when it places waiting goroutines.
type Moment struct {
	Now      int64
	Leaving  bool
	SomeIdle bool // a processor has nothing to do
	AllIdle  bool
}

// A Placer places the goroutines of one process. Its zero value is ready to use.
type Placer struct {
	// waitingSites has each site with waiting goroutines once. A site whose last one was started by
	// Finished stays in the list until the next PlaceWaiting.
	waitingSites []*Site

	// idle has the processes that have asked for goroutines and got none since, each once.
	idle []idleProcess

	// nextTurn is the index in Situation.Others of the process that is dealt the next goroutine. This
	// process has the turn behind the last.
	nextTurn int
}

type idleProcess struct {
	number     uint32
	processors int // at least 1
}

// Place starts a new goroutine, sends it away, or lets it wait for PlaceWaiting.
func (pl *Placer) Place(p Process, s *Site, g Goroutine, here Situation) {
	if s.Live == 0 && s.verdict == Chatty && p.Now()-s.startedAt > timeSlice {
		s.forgetVerdict() // a new phase of the program may use the same statement for other work
	}

	switch {
	case s.AtHome:
		s.start(p, g)
	case here.Leaving:
		s.send(p, Home, []Goroutine{g})
	case here.Serial:
		s.start(p, g)
	case s.Spread && g.IsGuest():
		s.start(p, g) // it has been dealt already
	case s.Spread:
		pl.deal(p, s, g, here.Others)
	case s.verdict == Chatty:
		s.start(p, g)
	case s.Live < p.Processors() && len(s.waiting) == 0:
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
		s.send(p, others[turn], []Goroutine{g})
	}
}

// hold lets a goroutine wait at its site.
func (pl *Placer) hold(p Process, s *Site, g Goroutine) {
	s.waiting = append(s.waiting, g)
	if s.listed {
		return
	}

	s.listed = true
	s.waitingSince = p.Now()
	pl.waitingSites = append(pl.waitingSites, s)
	p.WakeAt(s.waitingSince + probation)
	p.WakeWhenIdle()
}

// Finished notes the end of a goroutine that ran here, and gives its processor to a waiting sibling.
// A process that is leaving starts none: PlaceWaiting sends them home.
func (pl *Placer) Finished(p Process, s *Site, leaving bool) {
	s.Live--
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
		s.listed = len(s.waiting) > 0
		if s.listed {
			stillWaiting = append(stillWaiting, s)
		}
	}
	pl.waitingSites = stillWaiting
}

// placeWaitingAt is PlaceWaiting for one site.
func (pl *Placer) placeWaitingAt(p Process, s *Site, m *Moment) {
	startNext := func() {
		s.start(p, s.next())
		m.SomeIdle, m.AllIdle = false, false
	}

	if m.Leaving {
		s.give(p, Home, len(s.waiting))
	}

	// Starting a goroutine judges the site again, so the verdict may change within the loop.
	s.judge(m.Now)
	if s.verdict == Chatty && len(s.waiting) > 0 {
		p.ExplainChatty(s.waiting[0])
	}
	for len(s.waiting) > 0 && (s.verdict == Chatty || s.AtHome) {
		startNext()
	}
	if len(s.waiting) == 0 {
		return
	}

	// A guest does not travel on while there is room for it here.
	guestHasRoom := m.SomeIdle && s.waiting[0].IsGuest()
	if len(pl.idle) > 0 && !guestHasRoom {
		if s.isTooEarlyToShare(m) {
			p.WakeAt(m.Now + probation/2)
			return
		}
		pl.shareWithIdle(p, s)
	}

	if len(s.waiting) > 0 && m.SomeIdle {
		startNext()
	}
	for range s.overdue(m.Now, p.Processors()) {
		s.start(p, s.next())
	}
	if len(s.waiting) > 0 {
		p.WakeAt(m.Now + timeSlice)
		p.WakeWhenIdle()
	}
}

// isTooEarlyToShare reports whether the waiting goroutines must not be sent to idle processes yet.
func (s *Site) isTooEarlyToShare(m *Moment) bool {
	waited := m.Now - s.waitingSince

	// They may still prove chatty. Probes that get no processor must not hold them for ever.
	if s.verdict == Undecided && waited < longestWait {
		return true
	}

	// The loop that starts them may be running, and the shares depend on their number.
	return waited < probation && !m.AllIdle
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
func (pl *Placer) shareWithIdle(p Process, s *Site) {
	goroutines := s.Live + len(s.waiting)
	processors := p.Processors() + pl.IdleProcessors()

	stillIdle := pl.idle[:0]
	for _, idle := range pl.idle {
		share := max(goroutines*idle.processors/processors, 1)
		if sent := s.give(p, idle.number, min(share, mostGiven*idle.processors)); sent == 0 {
			stillIdle = append(stillIdle, idle)
		}
	}
	pl.idle = stillIdle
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
