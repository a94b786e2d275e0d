package taskqueue

import "math"

// pace is a rate of a Gate, as the number of starts that any window of time may have. The zero value is no limit.
//
// A bucket alone would exceed the rate: by its burst, and whenever leases are delayed on their way and then start
// together. So each task holds one of the window's shares from its admission until a window after its start is
// known. Two starts with the same share are then more than a window apart, whatever the delays. The bucket only
// spreads the starts over the window.
type pace struct {
	starts     int
	window     int64 // ms
	rate, cost int64 // of the bucket; 0: a window has one start, which needs no spreading
}

// paceOf returns the pace of a rate per second. A rate that is not whole gets a window of more than a second.
func paceOf(perSecond float64) (p pace) {
	if perSecond == 0 {
		return p
	}

	starts := math.Ceil(perSecond)
	p.starts, p.window = int(starts), int64(math.Ceil(starts*1000/perSecond))
	if p.starts > 1 {
		p.rate, p.cost = RateAndCost(perSecond * 1000)
	}
	return p
}

// usage is what the tasks of a gate, or of one of its keys, have taken.
type usage struct {
	admitted int // tasks that count for the concurrency
	starting int // tasks whose start is not known yet

	bucket  bucket
	recent  []startCount // the oldest is first; some may be out of the window
	started int          // the sum of recent
}

// startCount is the starts that became known in one millisecond.
type startCount struct {
	at int64
	n  int
}

// freeAt returns when the shares of the starts are free again. Times are truncated, so that is one millisecond later.
func (s startCount) freeAt(p *pace) int64 { return s.at + p.window + 1 }

func (u *usage) isZero() bool { return u.admitted+u.starting+u.started == 0 && u.bucket.used == 0 }

// count adds n admitted tasks, which may be negative.
func (u *usage) count(n int, forConcurrency, starting bool) {
	if forConcurrency {
		u.admitted += n
	}
	if starting {
		u.starting += n
	}
}

// allows reports whether another task may be admitted. If not, wait is how long that lasts, in ms; 0: until a
// start is known. allows changes nothing, so replicas agree however often they ask.
func (u *usage) allows(p *pace, now, lead int64) (open bool, wait int64) {
	if p.starts == 0 {
		return true, 0
	}
	if u.starting >= p.starts {
		return false, 0
	}

	bucket := u.bucket
	wait = bucket.wait(now, p.rate, p.cost, burstOf(p.rate, 0))
	wait = max(wait, u.sharesFreeAt(p, 1)-lead-now)
	return wait == 0, wait
}

// sharesFreeAt returns from when there are shares for the tasks that are starting and for so many more; 0: always.
func (u *usage) sharesFreeAt(p *pace, more int) (at int64) {
	for i, excess := 0, u.starting+u.started+more-p.starts; excess > 0 && i < len(u.recent); i++ {
		at, excess = u.recent[i].freeAt(p), excess-u.recent[i].n
	}
	return at
}

// takePace takes what an admission costs of the bucket.
func (u *usage) takePace(p *pace, now int64) { u.bucket.take(now, p.rate, p.cost) }

// recordStart records a start that has become known, and forgets those that are out of the window.
func (u *usage) recordStart(p *pace, now int64) {
	if p.starts == 0 {
		return
	}

	for len(u.recent) > 0 && u.recent[0].freeAt(p) <= now {
		u.started, u.recent = u.started-u.recent[0].n, u.recent[1:]
	}
	if len(u.recent) == 0 || u.recent[len(u.recent)-1].at != now {
		u.recent = append(u.recent, startCount{at: now})
	}
	u.recent[len(u.recent)-1].n++
	u.started++
}

// changePace adapts the usage to another rate. The recent starts count for that rate too.
func (u *usage) changePace(p *pace) {
	u.bucket = bucket{}
	if p.starts == 0 {
		u.recent, u.started = nil, 0
	}
}

// idleAt returns from when a usage without tasks is as good as a new one.
func (u *usage) idleAt(p *pace, now int64) int64 {
	bucket := u.bucket
	at := bucket.fullAt(now, p.rate)
	if len(u.recent) > 0 {
		at = max(at, u.recent[len(u.recent)-1].freeAt(p))
	}
	return at
}
