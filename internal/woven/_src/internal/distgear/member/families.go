package member

// This file tells the hub what would be lost with a member.
//
// A family is a goroutine that came from another process, with those that it has started here.
// Until a commit holds an effect of the family, its first goroutine can start again elsewhere as
// if it had never run. Home keeps no families: the program does not outlive it.

import (
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
)

// A family goes through three steps, each of which implies the one before: seen, reported and
// confirmed. Its goroutines set seen without the lock, before their first effect. The report leaves
// no later than the commit that holds the effect. Only an effect outside the program waits for the
// confirmation, because it takes place whether or not a commit follows.
type family struct {
	id   uint64
	name string
	live int    // its goroutines in this process
	run  func() // of its first goroutine, for as long as that may start again

	seen      atomic.Bool
	reported  bool // as seen, to the hub
	confirmed bool // the hub has that report
}

var (
	unreported    []*family
	indispensable int // the live families that were reported
	goroutineIDs  uint64

	timers *family // stands for the functions of time.AfterFunc that have yet to run
)

func nextGoroutineID() uint64 {
	goroutineIDs++
	return protocol.ID(self, goroutineIDs)
}

func newFamily(id uint64, name string) *family {
	f := &family{id: id, name: name}
	unreported = append(unreported, f)
	return f
}

// newSeenFamily returns a family that has arisen here, and so cannot start again.
func newSeenFamily(name string) *family {
	f := newFamily(nextGoroutineID(), name)
	f.seen.Store(true)
	return f
}

// leave notes that a goroutine of the family has ended, or has gone to another process.
func (f *family) leave() {
	f.live--
	if f.live > 0 {
		return
	}

	if f.reported {
		indispensable--
	}
	f.run = nil
	finish(f.id)
}

// finish tells the hub, with the next commit, that it can forget a goroutine.
func finish(id uint64) {
	draft.message.Finished = append(draft.message.Finished, id)
	commitWhenIdle(eventually)
}

// report returns the family's entry for the Seen of a commit, which the caller must send.
func (f *family) report() protocol.Goroutine {
	f.reported = true
	f.run = nil
	indispensable++
	return protocol.Goroutine{ID: f.id, Name: f.name}
}

// listSeenFamilies adds to the draft the families that have had their first effect.
func listSeenFamilies() {
	unreported = filter(unreported, func(f *family) bool {
		if f.live <= 0 || f.reported {
			return false // it has finished, or Effect or AskHome has reported it
		}
		if f.seen.Load() {
			draft.message.Seen = append(draft.message.Seen, f.report())
		}
		return !f.reported
	})
}

// Tracked reports whether the goroutine belongs to a family.
func Tracked() bool { return runtime.DGInMember() && currentTask() != nil }

// Effect precedes what a goroutine does to the world outside the program. It returns once the hub
// knows that the goroutine must not run a second time, and releases the lock while it waits.
func Effect() {
	if !runtime.DGInMember() {
		return
	}
	t := currentTask()
	if t == nil {
		return
	}

	lock()
	if f := t.family; !f.confirmed {
		f.seen.Store(true)
		if !f.reported {
			send(&protocol.Message{Kind: protocol.Commit, Seen: []protocol.Goroutine{f.report()}})
		}
		awaitHub()
		f.confirmed = true
	}
	unlock()
}

func (upperHalf) Effect() { Effect() }

// BeginTimer lets the calling goroutine take the place of its timer among the timers' family.
func BeginTimer() {
	lock()
	t := &task{site: siteAt(0, 0), family: timers}
	t.Seen = &timers.seen
	t.site.Live++
	runtime.DGBegin(&t.DGTask)
	unlock()
}

// HasLeft reports whether another process is gone.
func HasLeft(process uint32) bool {
	lock()
	defer unlock()
	return !contains(others, process)
}

// AddTimers adds 1 or -1 to the number of functions that timers of a member have yet to run.
// To add 1 is an Effect, which may wait for the hub.
func AddTimers(delta int) {
	if delta > 0 {
		Effect() // a restarted goroutine would set the timer a second time
	}

	lock()
	if timers == nil || timers.live == 0 {
		timers = newSeenFamily("a timer of " + describeCode(callerInProgram()))
	}
	if delta > 0 {
		timers.live++
	} else {
		timers.leave()
	}
	unlock()
}
