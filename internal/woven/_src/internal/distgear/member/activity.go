package member

// This file counts, for those who watch a run, where the goroutines of each go statement run and how
// much they work. Members send their counts to home, which reports them to the hub: see usage.go.
//
// The counts are apart from the tallies of tally.go, which guide placement: their pace and their gaps
// must not depend on whether anybody watches. None of this releases the lock.

import (
	"internal/distgear/protocol"
	"runtime"
)

const (
	// A member looks at all its goroutines and locks for a commit that leaves anyway, with gaps of one part
	// in activityShare of the time since its first goroutine. So a short run has nearly all of its work
	// counted at its end, and a long one pays next to nothing.
	activityShare    = 16
	leastActivityGap = millisecond

	// After this time without such a look, a member sends its news in a commit of their own.
	mostActivityGap = 500 * millisecond
)

// A siteActivity is the part of a site that this file and activity_report.go keep.
type siteActivity struct {
	// own is what has run in this process. A member empties it when it tells home.
	own protocol.Share

	// In a member.
	unsent     bool   // the site is in activity.unsent
	toldReason string // the site's reason, as home knows it

	// At home.
	inMembers    map[uint32]protocol.Share
	memberReason string // why a member keeps the site's goroutines, if one does
}

// An activityLog has what a process counts for the report of its activity. Only a member has unsent sites, each once.
type activityLog struct {
	unsent            []*site
	beganAt, lookedAt int64

	// counted has the running tasks, with the part of each one's work that is in its site's share.
	counted map[*task]int64
}

var activity = activityLog{counted: map[*task]int64{}}

// beginCounting precedes the start of a task in this process, and follows the other choices of its timing.
func (t *task) beginCounting() {
	if !settings.activity {
		return
	}
	if activity.beganAt == 0 {
		activity.beganAt = runtime.DGNow()
	}

	t.Timed, t.Shown = true, true
	activity.counted[t] = 0
	if share := t.site.ownShare(); !t.isOnTrip() {
		share.Goroutines++
	}
}

// endCounting follows the end of a task.
func (t *task) endCounting() {
	if t.Shown {
		t.countWork(t.Worked())
		delete(activity.counted, t)
	}
}

func (t *task) countWork(worked int64) {
	if counted := activity.counted[t]; worked > counted {
		t.site.ownShare().Work += uint64(worked - counted)
		activity.counted[t] = worked
	}
}

// countAllWork brings the shares up to date with the tasks that have not ended.
func (log *activityLog) countAllWork() {
	for t := range log.counted {
		if !t.AwaitsCoroutine() { // a blocked one would be news for ever, and hide a deadlock
			t.countWork(t.Worked())
		}
	}
}

// ownShare returns the share of this process, for a change that a member is going to send.
func (s *site) ownShare() *protocol.Share {
	if inMember && !s.activity.unsent {
		s.activity.unsent = true
		activity.unsent = append(activity.unsent, s)
	}
	return &s.activity.own
}

// sendIfDue is a part of a member's service.
//
// A member whose goroutines all wait has no news, and sends nothing. Otherwise the hub would never find
// all processes stuck.
func (log *activityLog) sendIfDue(now int64, commitFollows bool) {
	if !settings.activity {
		return
	}

	gap := int64(mostActivityGap)
	if commitFollows {
		gap = min(max((now-log.beganAt)/activityShare, leastActivityGap), gap)
	}
	if now < log.lookedAt+gap+int64(len(log.counted))*reportGapPerTask {
		return
	}

	if commitFollows {
		log.encodeAll(beginNote(), now)
		endNoteTo(&draft.channels, protocol.Home)
	} else {
		log.sendAll(now)
	}
}

// sendAll sends what a member has not told home yet, if there is anything.
func (log *activityLog) sendAll(now int64) {
	if !settings.activity {
		return
	}

	// A whole commit would send memory that is yet to be written again.
	log.encodeAll(beginNote(), now)
	commitNoteToHome()
}

func (log *activityLog) encodeAll(w *protocol.Writer, now int64) {
	log.lookedAt = now
	log.countAllWork()
	log.encodeShares(w)
	traffic.encode(w)
}

// encodeShares adds the goroutines that have begun or ended. Every commit has them, because it may be the
// one that lets main return.
func (log *activityLog) encodeShares(w *protocol.Writer) {
	for _, s := range log.unsent {
		a := &s.activity
		w.Byte(ofPlacement)
		w.Byte(placementShare)
		w.Uint(uint64(self))
		w.Uint(uint64(s.pc))
		w.Uint(uint64(s.code))
		w.Uint(uint64(s.argument))
		w.Uint(a.own.Goroutines)
		w.Uint(a.own.Work)
		if s.reason == a.toldReason {
			w.Text("")
		} else {
			w.Text(s.reason)
		}
		a.own, a.unsent, a.toldReason = protocol.Share{}, false, s.reason
	}
	log.unsent = log.unsent[:0]
}

// applyShare reads one site's part of what encodeShares writes.
func applyShare(r *protocol.Reader) {
	from := uint32(r.Uint())
	pc, code, argument := uintptr(r.Uint()), uintptr(r.Uint()), uintptr(r.Uint())
	goroutines, work, reason := r.Uint(), r.Uint(), r.Bytes()

	s := siteAt(pc, code)
	s.noteArgument(argument)
	s.addShare(protocol.Share{Process: from, Goroutines: goroutines, Work: work})
	if len(reason) > 0 {
		s.activity.memberReason = string(reason)
	}
}

// addShare adds, at home, to what has run in a member.
func (s *site) addShare(more protocol.Share) {
	if s.activity.inMembers == nil {
		s.activity.inMembers = map[uint32]protocol.Share{}
	}
	addShare(s.activity.inMembers, more)
}

func addShare(shares map[uint32]protocol.Share, more protocol.Share) {
	before := shares[more.Process]
	more.Goroutines += before.Goroutines
	more.Work += before.Work
	if more.Goroutines > 0 {
		shares[more.Process] = more
	}
}
