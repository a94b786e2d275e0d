package status

// This file puts together what several copies and the hub know of the locks that are held long.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// Limits of a StateCopies, which keep it within one message.
const (
	maxListedCopies = 500
	maxLongLocks    = 32
	maxLockUsers    = 8 // holders of a lock, and also its waiters
)

// LockReports has what the copies of a state have reported of their locks.
type LockReports struct {
	reports []lockReport
	more    bool
}

type lockReport struct {
	protocol.LongLock

	process uint32
	age     int64 // of the report, in milliseconds
}

func (l *LockReports) add(process uint32, diagnosis []byte, age time.Duration) {
	r := protocol.Reader{Rest: diagnosis}
	if d := r.Diagnosis(); !r.Failed {
		l.more = l.more || d.More
		for _, lock := range d.Locks[:min(len(d.Locks), protocol.MostLongLocks)] {
			lock.Holders, lock.Waiters = firstOf(lock.Holders, protocol.MostLockUsers), firstOf(lock.Waiters, protocol.MostLockUsers)
			l.reports = append(l.reports, lockReport{lock, process, age.Milliseconds()})
		}
	}
}

// Keys returns the key of each lock once.
func (l *LockReports) Keys() (keys []protocol.Key) {
	seen := map[protocol.Key]bool{}
	for _, report := range l.reports {
		if !seen[report.Key] {
			seen[report.Key], keys = true, append(keys, report.Key)
		}
	}
	return keys
}

// LockFacts is what the hub knows of a lock.
type LockFacts struct {
	Name, Type string

	// Keepers are the copies that have its ownership token, and Askers those that wait for that. Both are empty if the
	// token has never moved, as with one active copy.
	Keepers, Askers []uint32
}

func idOfLock(key protocol.Key) string { return fmt.Sprintf("%x+%x", key.Object, key.Offset) }

// AddLocks completes the result of CopyRecord.Describe, and cuts it to its limits. facts may lack any lock.
func (s *StateCopies) AddLocks(reports LockReports, facts map[protocol.Key]LockFacts) {
	copies := map[uint32]Copy{}
	for _, c := range s.Copies {
		copies[c.Process] = c
	}

	locks := map[string]*LongLock{}
	for _, key := range reports.Keys() {
		known := facts[key]
		locks[idOfLock(key)] = &LongLock{
			ID: idOfLock(key), Name: cmp.Or(printable(known.Name, maxSentence), "unknown"), Type: printable(known.Type, maxName),
			Holders: []LockHolder{}, Waiters: []LockWaiter{},
		}
	}
	for _, report := range reports.reports {
		locks[idOfLock(report.Key)].addReport(&report, copies[report.process].Name, locks)
	}

	for _, key := range reports.Keys() {
		l := locks[idOfLock(key)]
		l.addWhatCopiesLack(facts[key], copies)
		l.Deadlock = l.leadsTo(l.ID, locks, map[string]bool{})
	}
	for _, l := range locks {
		l.sortUsers()
		s.Held = append(s.Held, *l)
	}

	slices.SortFunc(s.Held, func(a, b LongLock) int {
		return cmp.Or(cmp.Compare(min(b.Waiting, 1), min(a.Waiting, 1)), cmp.Compare(b.For, a.For), cmp.Compare(a.ID, b.ID))
	})
	s.More = reports.more || len(s.Held) > maxLongLocks || len(s.Copies) > maxListedCopies
	s.Held, s.Copies = firstOf(s.Held, maxLongLocks), firstOf(s.Copies, maxListedCopies)
}

func (l *LongLock) addReport(report *lockReport, name string, all map[string]*LongLock) {
	l.Waiting += int(report.Waiting)
	for _, u := range report.Holders {
		holder := LockHolder{
			Process: report.process, Copy: name, Goroutine: u.Goroutine, Reads: u.Reads, For: int64(u.For) + report.age,
			LockedAt: printable(u.At, protocol.LongestPlace), NowAt: printable(u.NowAt, protocol.LongestPlace), Doing: printable(u.Doing, maxName),
		}
		if awaited := all[idOfLock(u.WaitsFor)]; awaited != nil {
			holder.WaitsFor = awaited.ID
		}
		l.Holders = append(l.Holders, holder)
	}

	for _, u := range report.Waiters {
		l.Waiters = append(l.Waiters, LockWaiter{
			Process: report.process, Copy: name, Count: int(u.Count), Goroutine: u.Goroutine, For: int64(u.For) + report.age,
			At: printable(u.At, protocol.LongestPlace),
		})
	}
}

// addWhatCopiesLack adds the holders and waiters of which only the copy is known.
func (l *LongLock) addWhatCopiesLack(facts LockFacts, copies map[uint32]Copy) {
	keepers := facts.Keepers
	if len(facts.Keepers)+len(facts.Askers) == 0 {
		for _, w := range l.Waiters {
			keepers = append(keepers, w.Process)
		}
	}

	hasHolder := len(l.Holders) > 0
	for _, process := range keepers {
		c, exists := copies[process]
		holder := LockHolder{Process: process, Copy: c.Name, Doing: "is not known"}
		switch {
		case !exists || slices.ContainsFunc(l.Holders, func(h LockHolder) bool { return h.Process == process }):
			continue
		case c.Silent > 0 && len(facts.Askers) > 0:
			holder.Doing = "is frozen or cut off"
		case !c.Reports && len(facts.Askers) > 0:
			holder.Doing = "is of an older build, which does not say more"
		case hasHolder:
			continue
		}
		l.Holders = append(l.Holders, holder)
	}

	for _, process := range facts.Askers {
		if c, exists := copies[process]; exists && !c.Reports {
			l.Waiting++
			l.Waiters = append(l.Waiters, LockWaiter{Process: process, Copy: c.Name, Count: 1})
		}
	}
}

// leadsTo reports whether a holder waits for the lock with an ID, directly or by way of other holders.
func (l *LongLock) leadsTo(id string, all map[string]*LongLock, visited map[string]bool) bool {
	visited[l.ID] = true
	return slices.ContainsFunc(l.Holders, func(h LockHolder) bool {
		return h.WaitsFor == id || h.WaitsFor != "" && !visited[h.WaitsFor] && all[h.WaitsFor].leadsTo(id, all, visited)
	})
}

func (l *LongLock) sortUsers() {
	slices.SortStableFunc(l.Holders, func(a, b LockHolder) int { return cmp.Compare(b.For, a.For) })
	slices.SortStableFunc(l.Waiters, func(a, b LockWaiter) int { return cmp.Compare(b.For, a.For) })
	l.Holders, l.Waiters = firstOf(l.Holders, maxLockUsers), firstOf(l.Waiters, maxLockUsers)

	if len(l.Holders) > 0 {
		l.For = l.Holders[0].For
	}
	if l.For == 0 && len(l.Waiters) > 0 {
		l.For = l.Waiters[0].For
	}
}
