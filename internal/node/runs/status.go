package runs

import (
	"time"

	"github.com/distgear/distgear/internal/node/runs/journal"
)

// A status is not in the journal. The ledger keeps the latest one, with the number of the call that has set it.
// A replay makes the same calls again, and sends none up to that number. So the status never goes back.

const (
	// MaxStatus is the size of the largest status, in encoded bytes.
	MaxStatus = 16 << 10

	// statusDelay is how long a status waits for an entry to travel with.
	statusDelay = 100 * time.Millisecond
)

// runStatus is the state of a run whose handler has called SetStatus. Run.mu guards it.
type runStatus struct {
	value    []byte
	calls    uint64
	doubtful bool        // the latest call was taken for one that an earlier owner has sent, and may be another
	unsent   bool        // the next entry carries value
	timer    *time.Timer // runs sendStatus; nil if it does not run
}

// SetStatus sets what the run's record shows as its status. It does not wait.
func (r *Run) SetStatus(value []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ds := r.durable
	if r.end != nil || ds != nil && (ds.stopErr != nil || ds.released) {
		return
	}

	if r.status == nil {
		r.status = &runStatus{}
	}
	s := r.status
	s.value, s.calls = value, s.calls+1
	if ds == nil {
		r.markChanged()
		return
	}

	// A handler may have lost one call and gone on to the next. So an equal count only tells within the replay.
	s.doubtful = s.calls < ds.StatusNumber || s.calls == ds.StatusNumber && !ds.past.HasUnreached()
	if s.unsent = s.calls > ds.StatusNumber; s.unsent && s.timer == nil {
		s.timer = time.AfterFunc(statusDelay, ds.sendStatus)
	}
}

// sendStatus appends an entry for a status that no other entry has taken along.
func (ds *durableState) sendStatus() {
	ds.run.mu.Lock()
	defer ds.run.mu.Unlock()

	switch s := ds.run.status; {
	case !s.unsent || ds.stopErr != nil || ds.released:
		s.timer = nil
	case ds.aboutToCompute(), ds.replay.holdsRecordsBack(): // the records so far have to wait: see flush
		s.timer.Reset(statusDelay)
	default:
		s.timer = nil
		ds.appendEntry(nil)
	}
}

// catchUp is called when the replay is certainly over. A handler that has changed may have called SetStatus
// less often than its predecessor, and its status is the latest all the same. So is that of goroutines which may have
// swapped their signals.
func (ds *durableState) catchUp() {
	if ds.run.cancelled || ds.Unwind {
		return
	}

	if s := ds.run.status; s != nil && (s.doubtful || ds.sharedWaits.any || ds.replay.order.hasEqualCalls) {
		s.unsent = true
	}
	ds.catchUpLabels()
}

// takeTalk returns the Talk of the entry that is appended now, or nil.
func (ds *durableState) takeTalk() *journal.Talk {
	if s := ds.run.status; s != nil && s.unsent {
		talk := ds.ensureTalk()
		talk.Status, talk.StatusNumber = s.value, s.calls
		s.unsent, ds.StatusNumber = false, s.calls
	}

	talk := ds.talk
	ds.talk = nil
	return talk
}

// stopTimer keeps sendStatus from being called. s may be nil.
func (s *runStatus) stopTimer() {
	if s != nil && s.timer != nil {
		s.timer.Stop()
	}
}
