package member

// This file keeps the goroutines recoverable that have left home although they lead to a client or a timer there, or
// may ask for the descriptor of a file.
//
// At home such a goroutine would survive every loss, and a program may rely on that. So it may travel only as long as
// it takes checkpoints:
//
//  1. Its member does not pause them. If they cost too much, it goes home.
//  2. Before it does what no checkpoint can cover, it goes home (returnHome).
//  3. Where it cannot move, it takes back its step and starts again at home from its last checkpoint (startAgainAtHome).
//     It does so before any effect outside the program, and before an operation whose checkpoint would fail. Its
//     helpers end then: see dismissal.go.
//  4. If it has become unrecoverable all the same, it goes home at its next checkpoint.
//
// Once one has gone home, the further goroutines of its go statement stay at home.

import (
	"internal/distgear/image"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

// upkeepReview is the time between two looks at whether the member may pause again.
const upkeepReview = 1000 * millisecond

// A checkpointUpkeep is a member's state for the first rule. While isOn is set, its credit is unlimited.
type checkpointUpkeep struct {
	isOn     bool
	reviewAt int64
}

var upkeep checkpointUpkeep

// waiveAnchor notes that the search has met a client, a timer or a descriptor, with which the goroutine may leave home.
func (s *anchorSearch) waiveAnchor() {
	if atHome && survival.enabled && !s.weighing {
		s.site.mustSurvive = true
	}
}

// mustSurvive reports whether the rules apply to a family, which may be nil. A heavy job follows them too: see heavy_jobs.go.
func (f *family) mustSurvive() bool {
	return f != nil && f.last.site != nil && (f.last.site.mustSurvive || f.weight.cost != 0)
}

// isDueAtHome reports whether the task is to go home at its next checkpoint.
func (t *task) isDueAtHome() bool {
	return inMember && t.first && t.site.mustSurvive && t.site.AtHome
}

// keepAtHomeBecause keeps the goroutines of the family's go statement at home, if they must survive.
func (f *family) keepAtHomeBecause(reason string) {
	if s := f.last.site; f.mustSurvive() && s.mustSurvive && !s.AtHome {
		s.keepAtHome("it leads to a client, a timer or a descriptor of home, and would not survive the loss of a member: " + reason)
	}
}

// noteArrival precedes the placement of a goroutine that has come to this member.
func (u *checkpointUpkeep) noteArrival(t *task) {
	if t.site.mustSurvive {
		u.isOn, u.reviewAt, credit.IsUnlimited = true, runtime.DGNow()+upkeepReview, true
		serviceNow() // which ends a pause
	}
}

// review is a part of a member's service.
func (u *checkpointUpkeep) review(now int64) {
	if !u.isOn || now < u.reviewAt {
		return
	}

	u.reviewAt = now + upkeepReview
	for f := range families.unreported {
		if f.mustSurvive() {
			return
		}
	}
	u.isOn, credit.IsUnlimited = false, survival.always || leaving
}

// boundUpkeep follows a capture. The user has decided about a site that is spread, and by survive: always.
func (t *task) boundUpkeep(cost int64) {
	f := t.family
	if !f.mustSurvive() || t.site.Spread || survival.always {
		return
	}

	work := t.allWork()
	if t.site.checkpointDebt.Add(cost, max(work-f.workAtCheckpoint, 0)) {
		f.keepAtHomeBecause("its checkpoints take too long for its work")
	}
	f.workAtCheckpoint = work
}

// BeforeObstacle precedes a deed after which the caller could take no checkpoint for a while. The deed continues
// "it has". The caller does not hold the lock, and may be at home afterwards.
func BeforeObstacle(deed string) {
	if Survives() {
		lock()
		returnHome(deed)
		unlock()
	}
}

// BeforeDescriptorOfHome precedes the use of a file's descriptor, which only home has. The caller does not hold the lock, and
// is at home afterwards if it could take a checkpoint.
func BeforeDescriptorOfHome() {
	if !Survives() {
		return
	}

	lock()
	if mustReturnForDescriptor() {
		rehearseForStep()
		checkpoint()
	}
	unlock()
}

//go:noinline
func mustReturnForDescriptor() bool {
	f := currentFamily()
	s := f.last.site
	if s == nil || !s.mustSurvive {
		return false
	}
	if !s.AtHome {
		s.keepAtHome("it uses the descriptor of a file, in " + image.DescribeCaller())
	}
	return true
}

// BeforeTimer is BeforeObstacle for time.AfterFunc. The standard library stops its own timers before it returns, as
// crypto/rand does at its first use.
func BeforeTimer() {
	if !Survives() {
		return
	}

	var caller [1]uintptr
	runtime.Callers(3, caller[:]) // of package time
	lock()
	if image.FirstInProgram(caller[:]) != 0 {
		returnHome("set a timer of AfterFunc")
	}
	unlock()
}

// returnHome does nothing for most goroutines. It may go on at home, with the lock held there.
func returnHome(deed string) {
	if mustReturnFor(deed) {
		rehearseForStep()
		checkpoint()
	}
}

//go:noinline
func mustReturnFor(deed string) bool {
	f := currentFamily()
	if !f.mustSurvive() {
		return false
	}
	f.keepAtHomeBecause(describeDeed(deed))
	return true
}

// beforeHelper precedes a go statement, and reports whether the caller's step is to last beyond it. The goroutine may go
// on at home, with the lock held there.
func beforeHelper(f func(), pc, caller uintptr) (joinsStep bool) {
	weighJob(f)
	isHelper, goesHome := judgeHelper(f, pc, caller)
	switch {
	case !isHelper:
		return false
	case goesHome:
		returnHome("started a goroutine that is spread")
		return false
	case currentBurst() != nil:
		rehearseCheckpoint() // relatives have no bursts, so this one ends
		return false
	}

	// To end the step would need a checkpoint, with all the data that the helpers are about to work on.
	t := currentTask()
	if joinsStep = t.KeepsStep() && runtime.DGStepIsOpen(); joinsStep {
		t.family.isJoint.Store(true)
	}
	return joinsStep
}

//go:noinline
func judgeHelper(f func(), pc, caller uintptr) (isHelper, goesHome bool) {
	parent := currentFamily()
	if !parent.mustSurvive() {
		return false, false
	}
	s := siteOfCaller(pc, caller, *(*uintptr)(closureOf(f)))
	return !s.housekeeping, s.Spread || parent.last.site.AtHome
}

// rehearseCheckpoint precedes an operation, and the end of the step before that. The operation's own checkpoint would fail
// too late, behind an effect. No pointer to a task or the like may be live in the caller. The function may release the
// lock, and does not return if the goroutine starts again at home.
func rehearseCheckpoint() {
	avoidEffectAmongRelatives()
	if needsRehearsal() {
		if refusal := findRefusal(); refusal != "" {
			currentFamily().startAgainAtHome(refusal + ", in " + image.DescribeCaller())
		}
	}
}

// rehearseForStep is rehearseCheckpoint for an operation that follows its checkpoint, so that only the step is at stake.
func rehearseForStep() {
	avoidEffectAmongRelatives()
	if runtime.DGStepIsOpen() {
		rehearseCheckpoint()
	}
}

// rehearseCall is rehearseCheckpoint before a function leaves for another process. No checkpoint copies its closure.
func rehearseCall(f func()) {
	avoidEffectAmongRelatives()
	if needsRehearsal() {
		shareBehind(closureOf(f))
		rehearseCheckpoint()
	}
}

//go:noinline
func needsRehearsal() bool {
	t := currentTask()
	if t == nil || !t.family.mustSurvive() || !t.KeepsStep() {
		return false
	}

	// A panic might not happen again at home.
	panics, _ := runtime.DGPanicking()
	return !panics && !t.isRebuilt && t.looksUp == nil && t.receiving == nil && len(t.replays) == 0
}

// findRefusal returns why the calling goroutine could take no checkpoint now, or "".
//
//go:noinline
func findRefusal() string {
	if tether := currentFamily().tether; tether != "" {
		return tether
	}
	if obstacle := runtime.DGObstacle(); obstacle != "" {
		return obstacle
	}
	return tryCapture(placement.Unlimited)
}

// avoidDeed precedes an effect outside the program. The deed continues "it has".
func (f *family) avoidDeed(deed string) {
	if f.mustSurvive() && !f.seen.Load() {
		f.startAgainAtHome(describeDeed(deed))
	}
}

// startAgainAtHome is for the caller's family, and returns only if that need not survive or cannot start again. It may
// release the lock.
func (f *family) startAgainAtHome(reason string) {
	f.weight.review()

	// Such a lock would stay locked in this process.
	if t := currentTask(); f.mustSurvive() && !runtime.DGHoldsLibraryLock() && t.takesBackFiles() {
		f.keepAtHomeBecause(reason)
		if f.weight.cost != 0 {
			f.reportWeight()
		}
		t.startAgainIn(protocol.Home)
	}
}
