package placement

// This file judges a go statement by those of its goroutines that run. They tend to be alike, so they
// show whether it pays to send the others away.

const (
	// workPerSync is the least work between synchronisations that makes travelling worth while.
	workPerSync = 100 * microsecond

	// freeLocks is the number of a goroutine's uses of locks that do not count. Many take a few at
	// their start or end, one right after the other.
	freeLocks = 16

	// probation is how long a goroutine that keeps working is watched before it counts.
	probation = millisecond

	// recently is the work after which a probe begins to forget what it did before.
	recently = 10 * millisecond
)

// A Verdict says whether it pays to send a goroutine to another process.
type Verdict uint8

// The verdicts. Those from Short on keep goroutines where they are.
const (
	Undecided Verdict = iota
	Heavy             // nothing speaks against sending it
	Short             // it ends too soon
	Meeting           // it uses channels or conditions too often
	Calling           // it uses files too often or too much
	Locking           // it uses locks or atomic words too often, and nothing else speaks against it
)

// Stays reports whether the verdict keeps goroutines in the process that starts them.
func (v Verdict) Stays() bool { return v >= Short }

// Counts are the synchronisations that would cross processes in some work.
type Counts struct {
	Work                   int64
	Meetings, Calls, Locks int64
}

func (c Counts) plus(other Counts, sign int64) Counts {
	// A difference is negative if the process has found meanwhile that the operations are private.
	return Counts{
		c.Work + sign*other.Work, max(c.Meetings+sign*other.Meetings, 0),
		max(c.Calls+sign*other.Calls, 0), max(c.Locks+sign*other.Locks, 0),
	}
}

// verdict judges work in which so many goroutines have ended. An end is a synchronisation too.
func (c Counts) verdict(ends int64) Verdict {
	switch affordable := c.Work / workPerSync; {
	case ends+c.Meetings+c.Calls+c.Locks <= affordable:
		return Heavy
	case ends+c.Meetings+c.Calls <= affordable:
		return Locking
	case ends > affordable:
		return Short
	case c.Calls > c.Meetings:
		return Calling
	}
	return Meeting
}

// A Measurement is what was observed of one goroutine.
type Measurement struct {
	Worked  int64  // the CPU time of the goroutine, its helpers and its child processes
	Counted Counts // of a probe; the counting may have ended before the goroutine
	Working bool   // it has begun and not ended, and waits for nothing but a processor
	Done    bool   // it has ended, or goes on in another process
	Partial bool   // it has come or gone while it was running, so some of its work is elsewhere
}

// canVote reports whether enough was seen of a probe.
func (m Measurement) canVote() bool {
	// A goroutine that comes back from a trip only to end is not a short one.
	if (m.Working || m.Partial) && m.Worked < probation {
		return false
	}
	return m.Worked > 0 || m.Done
}

// A probe is a goroutine whose synchronisations are counted.
type probe struct {
	Goroutine
	before, latest Counts // two earlier looks at it; what it did up to the first is forgotten
}

// recent returns what the probe has done lately, so that a busy phase at its start does not decide.
func (p *probe) recent(m Measurement) Counts {
	if m.Counted.Work-p.latest.Work >= recently {
		p.before, p.latest = p.latest, m.Counted
	}
	counts := m.Counted.plus(p.before, -1)
	counts.Locks = max(counts.Locks-freeLocks, 0)
	return counts
}
