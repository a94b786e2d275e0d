package placement

// This file stops the spreading when it does not pay.
//
// A goroutine that has travelled first rests before it takes its next job or lock, as a slow goroutine might.
// That costs nothing, and works for any goroutine. The jobs and the tokens then stay at home, which works at full
// speed. Once home has nothing to do, any work elsewhere is a gain, and the rest ends. So goroutines that hinder
// each other take turns, and no rest can block the program.
//
// If rest follows rest, the goroutines are recalled: those that can take a checkpoint come home.

// Gains and losses count for each processor of home. A home with sixteen loses sixteen times as much in one
// wait for a token as a home with one, and that is no more reason for a rest.
const (
	// period is the least sum of gain and loss that is judged.
	period = 4 * millisecond

	// A rest needs so many periods with a loss, and in sum at least leastLoss. One large input is no
	// reason for it.
	badPeriods = 3
	leastLoss  = 10 * millisecond

	// A gain makes up for later losses: up to fullySaved in full, and beyond that one part in savedShare, up to mostSaved.
	// Workers with equal tasks all reach their lock at once, and that crowd must not erase the seconds of work before it.
	fullySaved = 50 * millisecond
	savedShare = 4
	mostSaved  = 1000 * millisecond

	// A rest is restShare times as long as the loss, and then the members get another chance.
	restShare   = 24
	longestRest = 2000 * millisecond

	// So many rests are a reason for a recall, unless the members have made up for a loss in between.
	restsToRecall = 3

	// Home is idle for a moment whenever it waits for a token, so it looks again after idleFor.
	idleFor = 500 * microsecond
)

// A Governor weighs, at home, the work that other processes do against the time that home loses by
// them. Its zero value is ready to use.
type Governor struct {
	gain, moving, waiting int64 // in this period

	balance int64
	bad     int // the periods with a loss since the balance was last positive

	rests     int   // since the members last did well, or were recalled
	restUntil int64 // 0 unless the members rest
	contended bool  // the rest is more due to waits than to moving data
	idleSince int64 // 0 unless home was idle at the last look
}

// NoteMoving records time that home has spent on making and applying commits, or has lost in waiting for their effect.
func (g *Governor) NoteMoving(time int64) { g.moving += time }

// NoteWaiting records time that a processor of home has lost in waiting for a token.
func (g *Governor) NoteWaiting(time int64) { g.waiting += time }

// NoteWork records work that another process has reported, and may begin or end a rest. processors is the
// number that home has.
func (g *Governor) NoteWork(work, now int64, processors int) {
	// The hub and the network have their part of the cost too, which home does not see.
	g.gain += work
	gain, loss := g.gain/int64(processors), (g.moving+g.waiting)*3/2/int64(processors)
	if gain+loss < period {
		return
	}

	result, contended := gain-loss, g.waiting > g.moving
	g.gain, g.moving, g.waiting = 0, 0, 0
	inFull := min(result, max(fullySaved-g.balance, 0))
	g.balance = min(g.balance+inFull+(result-inFull)/savedShare, mostSaved)

	switch {
	case g.balance >= 0:
		g.bad, g.restUntil = 0, 0
		if g.balance >= leastLoss {
			g.rests = 0
		}
	case result < 0 && !g.Rests():
		if g.bad++; g.bad >= badPeriods && g.balance <= -leastLoss {
			g.restUntil = now + min(restShare*min(-g.balance, -badPeriods*result), longestRest)
			g.contended, g.idleSince = contended, 0
			g.rests++
		}
	}
}

// Rests reports whether the goroutines in other processes are to rest.
func (g *Governor) Rests() bool { return g.restUntil != 0 }

// NoteLeft follows the end of a member. It forgets home's losses, which may come from waiting for a dead machine.
func (g *Governor) NoteLeft() { *g = Governor{balance: max(g.balance, 0)} }

// Recalls follows the beginning of a rest, and reports whether the goroutines in members are to come home.
func (g *Governor) Recalls() bool {
	if g.rests < restsToRecall {
		return false
	}
	g.rests = 0
	return true
}

// Review ends a rest that is over. While the rest lasts, Review returns the time by which it must be called again, and
// whether also at the next idle moment.
func (g *Governor) Review(m Moment) (again int64, whenIdle bool) {
	if !g.Rests() {
		return 0, false
	}

	// Goroutines that contend for a lock leave processors idle, and more of them would not help.
	idle := m.AllIdle || m.SomeIdle && !g.contended
	if !idle {
		g.idleSince = 0
	} else if g.idleSince == 0 {
		g.idleSince = m.Now
	}

	switch {
	case m.Now >= g.restUntil, idle && m.Now >= g.idleSince+idleFor:
		*g = Governor{bad: 1, rests: g.rests} // the members get another chance
		return 0, false
	case idle:
		return g.idleSince + idleFor, false
	}
	return min(g.restUntil, m.Now+timeSlice), !m.SomeIdle
}

// Waits measures for how long processors are idle while goroutines wait for something that would be at hand in one
// process. Its zero value is ready to use.
type Waits struct {
	goroutines int
	since      int64 // when their number last changed
	idleTime   int64 // of the processors, up to then
	unclaimed  int64
}

// Count changes the number of waiting goroutines, and returns the time that was lost since the last change. Each
// of them could have kept one processor busy. idleTime is the sum of the processors' idle times so far.
func (w *Waits) Count(delta int, now, idleTime int64) (lost int64) {
	lost = min(int64(w.goroutines)*(now-w.since), idleTime-w.idleTime)
	w.unclaimed += lost
	w.goroutines += delta
	w.since, w.idleTime = now, idleTime
	return lost
}

// Claim returns the time that was lost since its last call, for the tally of a goroutine whose wait has ended.
func (w *Waits) Claim() int64 {
	lost := w.unclaimed
	w.unclaimed = 0
	return lost
}
