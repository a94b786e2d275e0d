package status

// This file measures the health of states, for metrics and for the findings in findings.go.
//
// Each figure is a gauge that follows from the latest reports, which all hubs get. A counter of one hub's life would jump
// when another hub takes over, and an alert would take the jump for crashes.

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"
)

const (
	// crashWindow is how long a crash counts. It has room for two restarts at Kubernetes' longest delay.
	crashWindow = 15 * time.Minute

	// slowConfirmation is the time from which a copy's confirmations are slow, as in the alert DistGearStateSlow.
	slowConfirmation = 250 * time.Millisecond
)

// Limits of a Health, which keep it within one message.
const (
	maxAwaitedLocks = 4 // of a state
	maxFindings     = 50
	maxFiguresBytes = 500 << 10
)

// Health describes all states of a hub. It has no key or value of a state.
type Health struct {
	States   []StateFigures `json:"states,omitempty"` // the first ones by name, if they are too many
	Findings []Finding      `json:"findings,omitempty"`
	Notes    []Finding      `json:"notes,omitempty"` // what may be intended, or has only just begun
	More     bool           `json:"more,omitempty"`  // findings or notes were left out

	figuresBytes int
}

// StateFigures are the metrics of a state.
type StateFigures struct {
	Name   string `json:"name"`
	Exists bool   `json:"exists,omitempty"` // false if only the ends of copies are left under the name
	Size   int64  `json:"size,omitempty"`   // bytes

	Serving      int  `json:"serving,omitempty"`
	Standbys     int  `json:"standbys,omitempty"`
	WantsStandby bool `json:"wants_standby,omitempty"`

	// These count within crashWindow. A crash is repeated if its copy has started after another crash, so the copies of
	// a machine that fails crash only once.
	Crashes         int `json:"crashes,omitempty"`
	RepeatedCrashes int `json:"repeated_crashes,omitempty"`

	Confirm time.Duration `json:"confirm,omitempty"` // at the slowest copy; 0 without commits
	Locks   []AwaitedLock `json:"locks,omitempty"`   // the longest wait first, and each name once
}

// An AwaitedLock is a LongLock with waiters.
type AwaitedLock struct {
	Name    string        `json:"name"`
	Wait    time.Duration `json:"wait"` // the longest
	Waiting int           `json:"waiting"`

	lock *LongLock
}

// Size returns the bytes that the hub keeps of a state. What is both in memory and on disk counts twice.
func (s *State) Size() int64 { return s.InMemory + s.OnDisk }

// Add measures and judges a state. state is zero if it does not exist, and grownFrom is from SizeHistory.GrownFrom.
func (h *Health) Add(now time.Time, copies *StateCopies, state State, grownFrom int64) {
	if state.Importing { // no copy can join it yet
		return
	}

	f := StateFigures{
		Name: copies.Name, Exists: copies.Exists, Size: state.Size(), Standbys: state.Standbys, WantsStandby: copies.WantsStandby,
		Serving: copies.count(Serving, Active, Draining), Locks: copies.awaitedLocks(),
	}
	f.Crashes, f.RepeatedCrashes = copies.countCrashes(now)
	for _, c := range copies.Copies {
		f.Confirm = max(f.Confirm, c.confirmation())
	}

	encoded, _ := json.Marshal(f) // strings and integers
	if h.figuresBytes += len(encoded); h.figuresBytes <= maxFiguresBytes {
		h.States = append(h.States, f)
	}

	e := examination{health: h, now: now, copies: copies, figures: &f}
	e.checkLocks()
	e.checkCrashes()
	e.checkPresence()
	e.checkConfirmations()
	e.checkGrowth(grownFrom)
}

func (s *StateCopies) count(roles ...string) (n int) {
	for _, c := range s.Copies {
		if slices.Contains(roles, c.Role) {
			n++
		}
	}
	return n
}

func (s *StateCopies) countCrashes(now time.Time) (all, repeated int) {
	for i, end := range s.Ends {
		if !end.IsCrash() || now.Sub(end.At) > crashWindow {
			continue
		}

		all++
		if slices.ContainsFunc(s.Ends[i+1:], func(earlier CopyEnd) bool {
			return earlier.IsCrash() && !end.Started.Before(earlier.At) && end.At.Sub(earlier.At) <= crashWindow
		}) {
			repeated++
		}
	}
	return all, repeated
}

// awaitedLocks goes by the times of waiters. A lock that no goroutine awaits is harmless, even if it is held for days.
func (s *StateCopies) awaitedLocks() (locks []AwaitedLock) {
	var all []AwaitedLock
	for i := range s.Held {
		l := &s.Held[i]

		// The last report of a silent copy only ages, and an older build does not say how long it has waited.
		var longest int64
		for _, w := range l.Waiters {
			if s.findCopy(w.Process).Silent == 0 {
				longest = max(longest, cmp.Or(w.For, l.For))
			}
		}
		if longest > 0 {
			all = append(all, AwaitedLock{l.Name, time.Duration(longest) * time.Millisecond, l.Waiting, l})
		}
	}

	slices.SortStableFunc(all, func(a, b AwaitedLock) int { return cmp.Compare(b.Wait, a.Wait) })
	for _, l := range all {
		if i := slices.IndexFunc(locks, func(other AwaitedLock) bool { return other.Name == l.Name }); i >= 0 {
			locks[i].Waiting += l.Waiting
		} else {
			locks = append(locks, l)
		}
	}
	return firstOf(locks, maxAwaitedLocks)
}

// findCopy returns the zero value for a copy that is not listed.
func (s *StateCopies) findCopy(process uint32) Copy {
	if i := slices.IndexFunc(s.Copies, func(c Copy) bool { return c.Process == process }); i >= 0 {
		return s.Copies[i]
	}
	return Copy{}
}

// confirmation returns how long the commits of a copy wait now, or 0 if that is unknown.
func (c *Copy) confirmation() time.Duration {
	if c.Silent > 0 || c.Role == Retired {
		return 0
	}
	return time.Duration(max(c.Confirm, float64(c.Unconfirmed)) * float64(time.Millisecond))
}
