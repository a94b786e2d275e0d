package placement

// This file holds goroutines back whose siblings queue at a semaphore or a lock.
//
// A loop may start all its goroutines first, and let each acquire a semaphore before its work. Those that queue need no
// processor, so their process would start ever more, and take all that the other processes have left. A goroutine that
// has begun hardly migrates. So that process would end long after the others. The same happens while the lock of
// a logger is away for a moment.

const (
	// A goroutine is still before its work if it has done less than one part in preludeShare of a sibling's.
	preludeShare = 8

	// The unstarted goroutines may not need the same semaphore, and its holders may even wait for them. So in a process that
	// is mostly idle the queue may grow, to the square of the number of queueTicks that have passed.
	queueTick = 250 * millisecond
)

// A permitQueue counts the goroutines of a site that wait at a semaphore before their work.
type permitQueue struct {
	goroutines int
	lookedAt   int64
	idleFor    int64 // the time in which no processor has worked, less that in which one has; never negative
}

// IsBeforeWork reports whether a goroutine that has worked for so long has yet to begin its task.
func (s *Site) IsBeforeWork(worked int64) bool {
	return worked < max(probation, s.typical/preludeShare)
}

// BeginPermitWait records that a goroutine of the site queues at a semaphore before its work.
func (s *Site) BeginPermitWait() { s.queue.goroutines++ }

// EndPermitWait follows each BeginPermitWait.
func (s *Site) EndPermitWait() { s.queue.goroutines-- }

// siblingsQueue reports whether a further goroutine would only queue behind its siblings, when it could still migrate.
func (s *Site) siblingsQueue(p Process) bool {
	if s.Live < p.Processors() || s.verdict.Stays() || s.AtHome {
		return false
	}
	if s.queue.goroutines > 0 {
		return true
	}

	// Live may count only goroutines that the Placer has not started.
	return s.HasTravelled() && s.lastStarted != nil && s.lastStarted.AwaitsLock()
}

// dueBehindQueue returns how many waiting goroutines start although their siblings queue.
func (s *Site) dueBehindQueue(p Process, m *Moment) int {
	q := &s.queue
	passed := min(m.Now-q.lookedAt, timeSlice) // a longer gap has had no queue
	if !m.AllIdle {
		passed = -passed
	}
	q.lookedAt, q.idleFor = m.Now, max(q.idleFor+passed, 0)

	least := 0
	if m.Now >= s.startedAt+longestWait {
		least = 1
	}
	ticks := int(q.idleFor / queueTick)
	surplus := s.Live - p.Processors()
	return max(ticks*ticks-surplus, least)
}
