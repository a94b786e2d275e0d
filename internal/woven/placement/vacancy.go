package placement

// This file finds out whether a process could use more goroutines than it has.

// vacancyWindow is the least time over which idleness is judged. A process that asks for goroutines may only be
// between two tasks.
const vacancyWindow = 150 * millisecond

// A Vacancy begins when a process has left three quarters of a processor idle for a while, and ends when that is
// less than one quarter. The gap between the two keeps a half-busy process quiet. The zero value has not begun, and
// has seen nothing yet.
type Vacancy struct {
	hasBegun        bool
	since, idleTime int64 // at the beginning of the present window
}

// HasBegun reports whether the process is vacant.
func (v *Vacancy) HasBegun() bool { return v.hasBegun }

// Changes reports whether the vacancy begins or ends now. idleTime is the sum of the processors' idle times so far.
func (v *Vacancy) Changes(now, idleTime int64) bool {
	window, idle := now-v.since, idleTime-v.idleTime
	if v.since != 0 && window < vacancyWindow {
		return false
	}

	changes := v.since != 0 && (v.hasBegun && 4*idle < window || !v.hasBegun && 4*idle >= 3*window)
	*v = Vacancy{hasBegun: v.hasBegun != changes, since: now, idleTime: idleTime}
	return changes
}
