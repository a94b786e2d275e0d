package member

// This file tells the hub what would be lost with a member.
//
// A family is a goroutine with those that it has started here and that may use its private objects, and with their
// timers. The hub has a state from which the family can go on elsewhere: its go statement, or a checkpoint. Once a
// commit holds a later effect, the family is exposed. Home keeps no families: the program does not outlive it.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
)

// A family goes through three steps, each of which implies the one before: seen, reported and confirmed. Only a
// checkpoint takes them back. Its goroutines may set seen without the lock, before an effect. The report leaves
// no later than the commit that holds the effect. Only an effect outside the program waits for the
// confirmation, because it takes place whether or not a commit follows.
type family struct {
	id   uint64
	name string
	live int // its goroutines and pending timers in this process

	seen      atomic.Bool
	reported  bool // as seen, to the hub
	confirmed bool // the hub has that report

	isJoint atomic.Bool // one of its goroutines may depend on the open step of another: see joint_steps.go

	counted []heldCount // see progress.go

	why    string // it is seen, if that is known
	tether string // unless empty, why it can take no checkpoint

	workAtCheckpoint int64 // see boundUpkeep

	hasOwnTimer bool // it has set a timer of AfterFunc that it may set again, unlike that of a context

	// entangled is set if other families may reach its private objects: see resumeCheckpoints.
	entangled bool

	record
	familyOutside
	dismissal dismissal
	weight    jobWeight
	inChanged bool
}

// A familySet has the families of this process. Whenever the lock is free:
//
//   - A family is in one of the two maps while it has a goroutine or a timer, and afterwards in neither. Its field
//     reported says in which.
//   - A family is in changed, once, if its field inChanged is set. That is so if the hub lacks its record, unless
//     it is seen.
type familySet struct {
	unreported    map[*family]bool
	indispensable map[*family]bool // the loss of this process would end the program
	changed       []*family        // those of which the next commit may have to say something
}

var families = familySet{unreported: map[*family]bool{}, indispensable: map[*family]bool{}}

func (s *familySet) count() int { return len(s.unreported) + len(s.indispensable) }

func (s *familySet) markIndispensable(f *family) {
	delete(s.unreported, f)
	s.indispensable[f] = true
}

func (s *familySet) markRecoverable(f *family) {
	delete(s.indispensable, f)
	s.unreported[f] = true
}

func (s *familySet) remove(f *family) {
	delete(s.indispensable, f)
	delete(s.unreported, f)
}

// goroutineIDs counts the IDs that this process has made, for goroutines and for tickets.
var goroutineIDs uint64

func nextGoroutineID() uint64 {
	assertLockHeld()
	goroutineIDs++
	return protocol.ID(self, goroutineIDs)
}

func newFamily(id uint64, name string) *family {
	f := &family{id: id, name: name}
	families.unreported[f] = true
	return f
}

// newSeenFamily returns a family that has arisen here from a goroutine without one, and so cannot start again.
func newSeenFamily(name string) *family {
	f := newFamily(nextGoroutineID(), name)
	f.tether = "a finalizer, an iterator or the standard library has started it"
	f.expose("")
	return f
}

// currentFamily returns nil at home, and for a goroutine that is not tracked.
func currentFamily() *family {
	if t := currentTask(); t != nil {
		return t.family
	}
	return nil
}

// leave notes that a goroutine of the family has ended, or has gone to another process.
func (f *family) leave() {
	f.releaseCountsIfSeen()
	f.live--
	if f.live > 0 {
		return
	}

	families.remove(f)
	f.replaceRecord(state{})
	finish(f.id)
}

// finish tells the hub, with the next commit, that it can forget a goroutine.
func finish(id uint64) {
	draft.message.Finished = append(draft.message.Finished, id)
	commitWhenIdle(eventually)
}

func (f *family) noteChange() {
	if !f.inChanged {
		f.inChanged = true
		families.changed = append(families.changed, f)
	}
}

// expose precedes an effect, and lasts until the next checkpoint. why is empty if one is about to be tried.
func (f *family) expose(why string) {
	assertLockHeld()
	f.seen.Store(true)
	f.noteChange()
	if why != "" {
		f.why = why
	}
}

// noteEffect precedes an effect of the calling goroutine on what is shared.
func noteEffect(why string) {
	if runtime.DGCheckpoints {
		currentTask().noteEffect(why)
	} else {
		runtime.DGNoteEffect()
	}
}

// noteEffect is for any goroutine of this process. t is nil for one that is not tracked, which may work for any family.
func (t *task) noteEffect(why string) {
	if t != nil && t.family != nil {
		t.family.expose(why)
	} else if runtime.DGCheckpoints {
		exposeAll("a finalizer, an iterator or the standard library has had an effect in its process")
		untracked.exposeFinalizer()
	}
}

// noteAcquire follows a synchronisation that changes nothing. Without steps even that may lead to objects that this
// process has not shared yet, and no barrier would see the goroutine change those.
func noteAcquire() {
	if !runtime.DGCheckpoints {
		runtime.DGNoteEffect()
	}
}

func exposeAll(why string) {
	for f := range families.unreported {
		f.expose(why)
	}
}

const writtenUnseen = "it has written shared memory by assembly or the kernel, or more than 16 MiB without synchronising"

// exposeSweepers follows comparisons that began at a latestChange.count. Any change that those have found may be
// the work of a step that has not marked all its writes.
func exposeSweepers(before int) {
	if !runtime.DGCheckpoints || latestChange.count == before || !runtime.DGAnySweeps.Load() {
		return
	}
	for t := running; t != nil; t = t.next {
		if t.Sweeps() {
			t.family.expose(writtenUnseen)
		}
	}
}

// exposeIfNamedByAssembly is exposeSweepers for an object that any call of assembly may have changed. Only a
// process that takes checkpoints calls it: the others spare that call for each object on a hot card.
func (o *object) exposeIfNamedByAssembly(before int) {
	if latestChange.count != before && o.kind == variableObject && image.VariableAt(o.address).NamedByAssembly {
		exposeAll(writtenUnseen)
	}
}

// report returns the family's entry for the Seen of a commit, which the caller must send.
func (f *family) report() protocol.Goroutine {
	f.reported = true
	untracked.reported++
	families.markIndispensable(f)

	if f.mustSurvive() {
		f.keepAtHomeBecause(f.reasonOfExposure())
	}

	name, s := f.name, f.last.site
	f.last = state{site: s, ticket: f.last.ticket} // which would keep objects alive for nothing
	if survival.enabled && (s == nil || s.pc != 0) {
		name += ": " + f.reasonOfExposure()
		explain(f.name + " would not survive the loss of its process: " + f.reasonOfExposure())
	}
	return protocol.Goroutine{ID: f.id, Name: name}
}

func (f *family) reasonOfExposure() string {
	switch {
	case f.tether != "":
		return f.tether
	case !runtime.DGCheckpoints || f.changesForPause:
		return tooCostly
	case f.why != "":
		return f.why
	case f.live > 1:
		return hasRelatives
	}
	return "DistGear cannot distinguish its writes from those of another goroutine of its process, as with assembly"
}

// listSeenFamilies adds to the draft the families that have become exposed, and takes out their checkpoints.
func listSeenFamilies() {
	if FollowsEffects && !runtime.DGCheckpoints {
		untracked.exposeFinalizer()
	}
	if runtime.DGEffectNoted.Load() {
		runtime.DGEffectNoted.Store(false)
		for f := range families.unreported {
			if f.seen.Load() {
				f.noteChange()
			}
		}
	}

	if settings.verify {
		checkChangedFamilies()
	}

	m := &draft.message
	for _, f := range families.changed {
		f.inChanged = false
		if families.unreported[f] && f.seen.Load() {
			m.Seen = append(m.Seen, f.report())
			m.Checkpoints = lite.Filter(m.Checkpoints, func(g protocol.Goroutine) bool { return g.ID != f.id })
		}
	}
	clear(families.changed)
	families.changed = families.changed[:0]

	if settings.verify {
		checkFamiliesInDraft()
	}
}

// Tracked reports whether the goroutine belongs to a family.
func Tracked() bool { return runtime.DGInMember() && currentTask() != nil }

// HasLeft reports whether another process is gone.
func HasLeft(process uint32) bool {
	lock()
	defer unlock()
	return !lite.Contains(peers.ready, process)
}

// confirmExposure returns once the hub knows that the family is exposed. It may release the lock.
func (f *family) confirmExposure(why string) {
	f.expose(why)
	if f.confirmed {
		return
	}
	if !f.reported {
		send(&protocol.Message{Kind: protocol.Commit, Seen: []protocol.Goroutine{f.report()}})
	}
	awaitHub()
	f.confirmed = true
}

// BeforeCoroutine precedes iter.Pull, whose goroutine is not tracked and may do anything, even after its caller has
// let go of it.
func (upperHalf) BeforeCoroutine() {
	lock()
	returnHome("called iter.Pull")
	if f := currentFamily(); f != nil {
		if f.tether == "" {
			f.tether = "it has called iter.Pull in " + image.DescribeCaller()
		}
		f.confirmExposure("")
	}
	unlock()
}
