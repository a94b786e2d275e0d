package placement

import "fmt"

// goroutine is a Goroutine whose measurement a test sets.
type goroutine struct {
	id   int
	site *Site

	measurement                       Measurement
	cost                              int64 // of sending it
	sleeps, guest, anchored, measured bool
	awaitsLock                        bool
}

func (g *goroutine) Measure() Measurement { return g.measurement }
func (g *goroutine) HasBegun() bool       { return g.measurement != Measurement{} }
func (g *goroutine) Sleeps() bool         { return g.sleeps }
func (g *goroutine) AwaitsLock() bool     { return g.awaitsLock }
func (g *goroutine) IsGuest() bool        { return g.guest }

// process is a Process that records what its Placer does.
type process struct {
	Placer
	Situation
	now        int64
	processors int

	made      int
	started   []*goroutine
	sent      map[uint32][]*goroutine
	placed    []*goroutine // started or sent
	wakeAt    int64        // the earliest request since the last PlaceWaiting, or 0
	wakesIdle bool

	searches, inspections int
	locksArePrivate       bool // Inspect finds that
}

func newProcess(processors int) *process {
	return &process{now: millisecond, processors: processors, sent: map[uint32][]*goroutine{}}
}

func (p *process) Now() int64      { return p.now }
func (p *process) Processors() int { return p.processors }
func (p *process) WakeWhenIdle()   { p.wakesIdle = true }

func (p *process) WakeAt(time int64) {
	if p.wakeAt == 0 || time < p.wakeAt {
		p.wakeAt = time
	}
}

func (p *process) Start(started Goroutine, measure bool) {
	g := started.(*goroutine)
	g.measured = measure
	p.started = append(p.started, g)
	p.placed = append(p.placed, g)
}

func (p *process) Inspect(g Goroutine, _ int64) int64 {
	p.inspections++
	g.(*goroutine).site.EachProbe(func(probe Goroutine) {
		if p.locksArePrivate {
			probe.(*goroutine).measurement.Counted.Locks = 0
		}
	})
	return 0
}

func (p *process) Send(to uint32, goroutines []Goroutine, budget int64) (shipped Shipment) {
	p.searches++
	for _, leaving := range goroutines {
		g := leaving.(*goroutine)
		g.site.Searched = true
		if g.anchored {
			g.site.AtHome = true
			break
		}
		if shipped.Cost+g.cost > budget {
			shipped.Search, shipped.Lacking = budget/searchShare, budget+1
			break
		}
		shipped.Cost += g.cost
		p.sent[to] = append(p.sent[to], g)
		p.placed = append(p.placed, g)
		shipped.Goroutines++
	}
	return shipped
}

// launch executes a go statement n times, for goroutines like the model.
func (p *process) launch(s *Site, n int, model goroutine) (launched []*goroutine) {
	for range n {
		g := model
		g.id, g.site = p.made, s
		p.made++
		p.Place(p, s, &g, p.Situation)
		launched = append(launched, &g)
	}
	return launched
}

// after lets time pass, and calls PlaceWaiting with the idleness of m.
func (p *process) after(duration int64, m Moment) Moment {
	p.now += duration
	p.wakeAt, p.wakesIdle = 0, false
	m.Now, m.Leaving = p.now, p.Leaving
	p.PlaceWaiting(p, &m)
	return m
}

// where says how many goroutines were started here, and how many sent to each process.
func (p *process) where() string {
	text := fmt.Sprint("here:", len(p.started))
	for number := range uint32(10) {
		if n := len(p.sent[number]); n > 0 {
			text += fmt.Sprintf(" %d:%d", number, n)
		}
	}
	return text
}

// having returns a goroutine that has done something, and now waits for another.
func having(done Counts) goroutine {
	return goroutine{measurement: Measurement{Worked: done.Work, Counted: done}}
}

// work lets a goroutine keep its processor busy for some time, and use so many locks in it.
func (g *goroutine) work(time, locks int64) {
	m := &g.measurement
	m.Working = true
	m.Worked += time
	m.Counted.Work += time
	m.Counted.Locks += locks
}

// Goroutines whose verdict does not change with time. The zero goroutine has not begun.
var (
	heavy  = having(Counts{Work: 5 * millisecond, Meetings: 1})
	chatty = having(Counts{Work: 5 * microsecond, Meetings: 1})
	tiny   = goroutine{measurement: Measurement{Worked: microsecond, Counted: Counts{Work: microsecond}, Done: true}}
)
