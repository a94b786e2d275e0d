package member

// This file decides where goroutines run.
//
// As many goroutines of a go statement as there are processors start at once, where they are. So
// the stages of a pipeline and other partners stay together. Further ones wait until a processor
// is idle, here or in another process, unless their siblings prove chatty.

import (
	"internal/distgear/protocol"
	"runtime"
)

const (
	// mostGiven is the number of goroutines that an idle process gets at once, for each processor.
	mostGiven = 256

	// Goroutines may depend on each other, so waiting ones start although no processor is idle:
	// one after a time slice, and then ever more slowly, to leave some for members that come late.
	timeSlice   = 10 * millisecond
	longestWait = 500 * millisecond
)

type idleProcess struct {
	number     uint32
	processors int
}

var (
	waitingSites  []*site
	idleProcesses []idleProcess
	saidIdle      bool
	nextTurn      int
)

func (t *task) place() {
	s := t.site
	if s.live == 0 && s.verdict == chatty && runtime.DGNow()-s.startedAt > timeSlice {
		s.verdict, s.probes, s.started = undecided, [len(s.probes)]*task{}, 0 // a new phase of the program
	}

	switch {
	case leaving && !s.atHome:
		t.sendTo(protocol.Home, new(anchorSearch))
		serviceNow()
	case s.atHome, s.spread && t.guest, runtime.DGChoseOneProcessor():
		t.start()
	case s.spread:
		t.deal()
	case s.verdict == chatty, s.live < runtime.DGProcessors() && len(s.waiting) == 0:
		t.start()
	default:
		s.hold(t)
	}
}

// deal gives the task to the next process in turn. The first of a go statement goes to another.
func (t *task) deal() {
	turn := nextTurn % (len(others) + 1)
	if turn == len(others) && !t.site.searched {
		turn = 0
	}
	if nextTurn = turn + 1; turn == len(others) {
		t.start()
		return
	}
	t.sendTo(others[turn], new(anchorSearch))
	serviceNow()
}

func (s *site) hold(t *task) {
	s.waiting = append(s.waiting, t)
	if !s.inWaiting {
		s.inWaiting, s.waitingSince = true, runtime.DGNow()
		waitingSites = append(waitingSites, s)
		wakeAt(s.waitingSince + probation)
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}

func (s *site) next() *task {
	t := s.waiting[0]
	s.waiting[0], s.waiting = nil, s.waiting[1:]
	return t
}

func placeWaitingTasks(m *moment) {
	waitingSites = filter(waitingSites, func(s *site) bool {
		s.placeWaiting(m)
		s.inWaiting = len(s.waiting) > 0
		return s.inWaiting
	})
}

func (s *site) placeWaiting(m *moment) {
	startNext := func() {
		s.next().start()
		m.someIdle, m.allIdle = false, false
	}

	if leaving {
		s.give(protocol.Home, len(s.waiting))
	}
	if s.judge(m.now) == chatty && settings.explain && len(s.waiting) > 0 {
		explain(s.name + " stays at home: its goroutines are short, or synchronise too often")
	}
	for len(s.waiting) > 0 && (s.verdict == chatty || s.atHome) {
		startNext()
	}
	if len(s.waiting) == 0 {
		return
	}

	// A guest does not travel on while there is room for it here.
	if len(idleProcesses) > 0 && !(s.waiting[0].guest && m.someIdle) {
		// Wait for the verdict, and for the rest of the loop that is starting the goroutines.
		if waited := m.now - s.waitingSince; s.verdict == undecided && waited < longestWait || waited < probation && !m.allIdle {
			wakeAt(m.now + probation/2)
			return
		}
		s.shareWithIdle()
	}

	if len(s.waiting) > 0 && m.someIdle {
		startNext()
	}
	if s.startOverdue(m.now); len(s.waiting) > 0 {
		wakeAt(m.now + timeSlice)
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}

// startOverdue starts goroutines although no processor is idle: ever more of those that turn out
// not to need one, and ever fewer of the others.
func (s *site) startOverdue(now int64) {
	surplus := int64(max(s.live/runtime.DGProcessors(), 1))
	patience, batch := min(surplus*surplus*timeSlice, longestWait), 1
	if last := s.lastStarted; last != nil && !last.done && last.Sleeps() {
		patience, batch = timeSlice, s.live
	}

	if now >= s.startedAt+patience {
		for range min(batch, len(s.waiting)) {
			s.next().start()
		}
	}
}

// shareWithIdle gives each idle process its part of the site's goroutines, by processors.
func (s *site) shareWithIdle() {
	goroutines, processors := s.live+len(s.waiting), runtime.DGProcessors()
	for _, idle := range idleProcesses {
		processors += idle.processors
	}

	idleProcesses = filter(idleProcesses, func(idle idleProcess) bool {
		before := len(departures)
		s.give(idle.number, min(max(goroutines*idle.processors/processors, 1), mostGiven*idle.processors))
		return len(departures) == before
	})
}

func (s *site) give(process uint32, n int) {
	var search anchorSearch
	for range min(n, len(s.waiting)) {
		s.next().sendTo(process, &search)
	}
}

func noteIdle(process uint32, processors int) {
	idleProcesses = filter(idleProcesses, func(idle idleProcess) bool { return idle.number != process })
	if processors > 0 {
		idleProcesses = append(idleProcesses, idleProcess{process, processors})
	}
	noteReady(process)
}

// announceIdleness asks for goroutines when a processor has nothing to do.
func announceIdleness(m moment) {
	switch wanted := len(waitingSites) == 0 && !leaving; {
	case saidIdle && !wanted:
		saidIdle = false
		send(&protocol.Message{Kind: protocol.Idle})
	case saidIdle || !wanted:
	case m.someIdle:
		saidIdle = true
		send(&protocol.Message{Kind: protocol.Idle, Count: uint64(runtime.DGProcessors())})
	default:
		runtime.DGWakeLinkWhen(runtime.DGSomeIdle)
	}
}
