package objects

import (
	"time"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/node/objects/lockcache"
)

// timedHold is the acquisition of a lock whose duration is being measured. Of readers that hold the
// lock together, only the first is timed.
type timedHold struct {
	token  lockcache.Token // 0: none
	began  time.Time
	weight uint64
}

// countAcquisition counts an acquisition, and may begin to time it. The caller holds mu.
func (l *Lock) countAcquisition(t lockcache.Token) {
	weight := l.Node.Meters.LockAcquisitions.Count()
	if weight == 0 {
		return
	}

	if l.timed == nil {
		l.timed = &timedHold{}
	}
	if l.timed.token == 0 || !l.state.Holds(l.timed.token) {
		*l.timed = timedHold{t, time.Now(), weight}
	}
}

// countGranted is countAcquisition for a goroutine that has waited, and does not hold mu.
func (l *Lock) countGranted(t lockcache.Token) {
	if l.Node.Meters.Enabled() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.countAcquisition(t)
	}
}

// countWait records a wait for the lock that has just ended.
func (l *Lock) countWait(began time.Time) { l.Node.Meters.LockWait.Add(time.Since(began), 1) }

// countRelease records how long the lock was held under t, if that was timed. The caller holds mu.
func (l *Lock) countRelease(t lockcache.Token) {
	if l.timed != nil {
		l.endTimedHold(t)
	}
}

func (l *Lock) endTimedHold(t lockcache.Token) {
	if t != 0 && l.timed.token == t {
		l.timed.token = 0
		l.Node.Meters.LockHold.Add(time.Since(l.timed.began), l.timed.weight)
	}
}

// countHandoff counts an output of the hub if it makes this node pass the lock on to one that waits.
func (l *Lock) countHandoff(code machine.Code, aux uint64) {
	recalled := code == machine.Recall && aux&machine.AuxTry == 0
	contended := code == machine.Granted && aux&machine.AuxContended != 0
	if (recalled || contended) && l.Node.Meters.Enabled() {
		l.Node.Meters.LockHandoffs.Add(1)
	}
}
