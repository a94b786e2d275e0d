package copies

// This file finds the shared locks that goroutines have held or awaited for long, and tells the launcher: see
// protocol.Diagnosis. The leases drive it, so a copy without a real hub does nothing.
//
// A healthy copy only reads a few words of each goroutine. The world is stopped just to see where the holders are.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

const (
	// longAfter is a second, and the time between two leases, by which a note may be younger than it seems.
	longAfter = 1200 * millisecond

	// longestClockStep keeps a copy that has stood still from taking its next locks for old ones.
	longestClockStep = 500 * millisecond

	// Each lease scans so many goroutines. Passes over all begin at least leastPassPeriod apart, and take at most one part
	// in passShare of the time.
	scannedPerLease = 4096
	leastPassPeriod = 400 * millisecond
	passShare       = 500

	// mostFoundLocks bounds a pass, and so does mostWaitingPlaces for each lock.
	mostFoundLocks    = 1024
	mostWaitingPlaces = 16
)

// A lockSurvey is the pass over all goroutines that is under way.
type lockSurvey struct {
	clockAt     int64 // up to when the notes' clock has advanced
	dueAt       int64
	next        uintptr // the index of a goroutine; 0 between passes
	took        int64
	found       map[protocol.Key]*foundLock
	hasReported bool // the last Diagnosis was not empty
}

var longLocks lockSurvey

type foundLock struct {
	key      protocol.Key
	age      int64 // of its oldest user
	isWanted bool  // here or in another copy
	waiting  uint64

	holders []runtime.DGLockUser
	waiters []waitingPlace
}

type waitingPlace struct {
	oldest runtime.DGLockUser
	count  uint64
}

// advance follows each lease. It returns an encoded Diagnosis if the launcher needs one.
func (s *lockSurvey) advance() []byte {
	now := runtime.DGNow()
	s.clockAt = max(s.clockAt, now-longestClockStep)
	ticks := (now - s.clockAt) / runtime.DGLockTick
	s.clockAt += ticks * runtime.DGLockTick
	runtime.DGAdvanceLockClock(ticks)

	if s.next == 0 && now < s.dueAt || runtime.DGAwaitsJoin.Load() {
		return nil
	}
	if s.next = runtime.DGScanLockUsers(s.next, scannedPerLease, longAfter/runtime.DGLockTick, s.add); s.next != 0 {
		s.took += runtime.DGNow() - now
		return nil
	}

	d := protocol.Diagnosis{Drains: shutdown.beganAt != 0}
	if len(s.found) > 0 && !answers.hasRetired { // the locks of a retired copy are its own
		d.Locks, d.More = s.describeLocks()
	}

	// The pause has a limit, since the time may be that for which the machine was busy.
	s.dueAt = now + min(max(leastPassPeriod, passShare*(s.took+runtime.DGNow()-now)), 10*leastPassPeriod)
	s.took, s.found = 0, nil

	hadReported := s.hasReported
	if s.hasReported = d.Drains || len(d.Locks) > 0; !s.hasReported && !hadReported {
		return nil
	}
	var w protocol.Writer
	w.Diagnosis(&d)
	return w
}

func (s *lockSurvey) add(user runtime.DGLockUser) {
	var key protocol.Key
	isWanted := true
	if user.Waits {
		key = member.KeyOfAwaitedLock(user.Lock)
	} else {
		key, isWanted = member.KeyOfHeldLock(&user)
	}
	if key == (protocol.Key{}) {
		if !user.Waits {
			user.Void()
		}
		return
	}

	l := s.found[key]
	if l == nil {
		if len(s.found) >= mostFoundLocks {
			return
		}
		if s.found == nil {
			s.found = map[protocol.Key]*foundLock{}
		}
		l = &foundLock{key: key}
		s.found[key] = l
	}

	l.age, l.isWanted = max(l.age, user.Age()), l.isWanted || isWanted
	if user.Waits {
		l.addWaiter(user)
		return
	}
	l.holders = append(l.holders, user)
	lite.SortBy(l.holders, func(a, b runtime.DGLockUser) bool { return a.Age() > b.Age() })
	l.holders = l.holders[:min(len(l.holders), protocol.MostLockUsers)]
}

func (l *foundLock) addWaiter(user runtime.DGLockUser) {
	l.waiting++
	for i := range l.waiters {
		if place := &l.waiters[i]; place.oldest.PC == user.PC {
			if place.count++; user.Age() > place.oldest.Age() {
				place.oldest = user
			}
			return
		}
	}
	if len(l.waiters) < mostWaitingPlaces {
		l.waiters = append(l.waiters, waitingPlace{user, 1})
	}
}

// describeLocks prefers the locks that hold others up.
func (s *lockSurvey) describeLocks() (described []protocol.LongLock, more bool) {
	var found []*foundLock
	for _, l := range s.found {
		found = append(found, l)
	}
	lite.SortBy(found, func(a, b *foundLock) bool {
		if a.isWanted != b.isWanted {
			return a.isWanted
		}
		return a.age > b.age
	})
	more, found = len(found) > protocol.MostLongLocks, found[:min(len(found), protocol.MostLongLocks)]

	sightings := locateHolders(found)
	for _, l := range found {
		lock := protocol.LongLock{Key: l.key, Waiting: l.waiting}
		for i := range l.holders {
			holder, seen := describeUser(&l.holders[i]), &sightings[0]
			holder.NowAt, holder.Doing, holder.WaitsFor = describePlace(seen.pcs[:]), seen.doing, member.KeyOfAwaitedLock(seen.awaited)
			lock.Holders, sightings = append(lock.Holders, holder), sightings[1:]
		}

		lite.SortBy(l.waiters, func(a, b waitingPlace) bool { return a.oldest.Age() > b.oldest.Age() })
		for i := range min(len(l.waiters), protocol.MostLockUsers) {
			waiter := describeUser(&l.waiters[i].oldest)
			waiter.Count = l.waiters[i].count
			lock.Waiters = append(lock.Waiters, waiter)
		}
		described = append(described, lock)
	}
	return described, more
}

// A sighting says where a holder is now.
type sighting struct {
	holder  *runtime.DGLockUser
	pcs     [48]uintptr
	doing   string
	awaited uintptr
}

// locateHolders returns a sighting for each holder of each lock, in their order.
func locateHolders(locks []*foundLock) (sightings []sighting) {
	for _, l := range locks {
		for i := range l.holders {
			sightings = append(sightings, sighting{holder: &l.holders[i]})
		}
	}

	if len(sightings) > 0 {
		runtime.DGWithWorldStopped(func() {
			for i := range sightings {
				s := &sightings[i]
				s.doing, s.awaited = s.holder.Locate(s.pcs[:])
			}
		})
	}
	return sightings
}

func describeUser(u *runtime.DGLockUser) protocol.LockUser {
	return protocol.LockUser{Goroutine: u.Goroutine, For: uint64(u.Age() / millisecond), At: describePlace(u.Callers()), Reads: u.Reads}
}

// describePlace returns "" unless one of some return addresses is in the program's own code.
func describePlace(pcs []uintptr) string {
	pc := image.FirstInProgram(pcs)
	if pc == 0 {
		return ""
	}

	// The line at the end matters most, and must not be cut off.
	const longestFunction = protocol.LongestPlace * 2 / 3
	frame := image.FrameAt(pc)
	if len(frame.Function) > longestFunction {
		frame.Function = protocol.Shorten(lite.AfterLastSlash(frame.Function), longestFunction)
	}
	return frame.Function + " (" + image.PlaceOf(frame) + ")"
}
