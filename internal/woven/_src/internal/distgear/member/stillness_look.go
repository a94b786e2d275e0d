package member

// This file decides whether a goroutine of a pausing copy is at rest. The world is stopped meanwhile.

import (
	"internal/distgear/image"
	"internal/stringslite"
	"runtime"
)

// lastingWait is the time from which a wait for a lock or in the kernel counts as blocking. A shorter one, as in a logger,
// is a part of a turn. A busy machine can keep a thread waiting for a good part of this.
const lastingWait = 250 * millisecond

// A goroutineLook is one look at all goroutines.
type goroutineLook struct {
	*stillnessState
	now           int64
	isHurried     bool // a goroutine outside the critical sections may be stopped in the midst of its work
	namesObstacle bool

	// These count the goroutines that are not at rest.
	computing, waitingByThemselves, needingOthers int

	openSteps []runtime.DGGoroutine // those at rest whose writes have yet to be stored
	busy      sighting              // with namesObstacle, one that is not at rest

	latest sighting // of the goroutine that is being visited, once its stack is needed
}

// A sighting says where a goroutine is.
type sighting struct {
	goroutine uint64 // 0: none
	doing     string
	pcs       [64]uintptr
}

func (l *goroutineLook) areAtRest() bool {
	return l.computing+l.waitingByThemselves+l.needingOthers == 0 && MayCommit()
}

func (l *goroutineLook) visit(g runtime.DGGoroutine) {
	doing := g.Doing()
	switch {
	case doing == runtime.DGHasSwitched:
		return // it is at rest when its coroutine is
	case g.HoldsCommits():
	case g.IsStopped():
		l.noteRest(g)
		return
	case l.isAtRest(g, doing):
		g.Stop(doing == runtime.DGWaitsForSocket && (g.MayReadClient() || l.calls(g, "internal/poll.(*FD).Accept")))
		l.noteRest(g)
		return
	case l.hasWaitedLong(g, doing):
		return // it is not stopped, since it must finish its turn if another goroutine yet lets it
	}

	switch {
	case g.IsStopped(), doing == runtime.DGWaitsForLock, doing == runtime.DGWaitsAtSemaphore, doing == runtime.DGWaitsForOthers:
		l.needingOthers++
	case doing == runtime.DGComputes:
		l.computing++
	case doing == runtime.DGWaitsInUpperHalf && l.calls(g, inSelect):
		l.needingOthers++
	default:
		l.waitingByThemselves++
	}

	// Goroutines that wait are likely to wait for one that computes.
	if l.namesObstacle && (l.busy.goroutine == 0 || doing == runtime.DGComputes) && image.FirstInProgram(l.locate(g)) != 0 {
		l.busy = l.latest
	}
}

func (l *goroutineLook) noteRest(g runtime.DGGoroutine) {
	if g.HasOpenStep() && !g.HoldsSharedLock() && !l.runsHarmlessFunction(g) {
		l.openSteps = append(l.openSteps, g)
	}
}

// The waits that may last. Any other in the upper half or at a semaphore is soon over, whatever the program does.
// TestWaits_AreKnownToPauses asks that of each new one.
const (
	atDescriptor   = "internal/poll."
	inSelect       = "internal/distgear/member.(*selection).wait"
	inWaitForLock  = "internal/distgear/member.(*token).awaitLock"
	inWaitToAnswer = "internal/distgear/copies.(*answerGate).awaitConfirmation"
	inWaitForJobs  = "internal/distgear/copies.(*heirState).await"
	inWaitForJoin  = "internal/distgear/copies.(*copyState).awaitJoin"
)

func (l *goroutineLook) isInSection(g runtime.DGGoroutine) (is bool) {
	g.EachNotedLock(func(user runtime.DGLockUser) { is = is || l.lockHeldBy(user) != nil })
	return is
}

func (l *goroutineLook) isAtRest(g runtime.DGGoroutine, doing runtime.DGDoing) bool {
	if l.isInSection(g) {
		return false
	}

	mayBeCutShort := l.isHurried && !g.HasOpenStep() || l.runsHarmlessFunction(g)
	switch doing {
	case runtime.DGComputes:
		return mayBeCutShort && l.isOutsideRuntime(g)
	case runtime.DGWaitsForLock, runtime.DGWaitsInKernel:
		return mayBeCutShort
	case runtime.DGWaitsAtSemaphore:
		return mayBeCutShort && l.calls(g, atDescriptor) // the link's goroutine needs those of the runtime
	case runtime.DGWaitsInUpperHalf:
		// One that waits for a token must go on: the token would stay for it, and another copy may need that to finish a section.
		return l.calls(g, inSelect) || l.calls(g, inWaitToAnswer) || l.calls(g, inWaitForJobs) || l.calls(g, inWaitForJoin)
	default:
		return true
	}
}

// hasWaitedLong reports whether a goroutine is as good as blocked, as one is that waits for a lock which is never unlocked.
func (l *goroutineLook) hasWaitedLong(g runtime.DGGoroutine, doing runtime.DGDoing) bool {
	switch {
	case doing == runtime.DGComputes, g.WaitedFor(l.now) < lastingWait, g.HasOpenStep(), l.isInSection(g):
		return false
	case doing == runtime.DGWaitsAtSemaphore:
		return l.calls(g, atDescriptor)
	}
	return doing != runtime.DGWaitsInUpperHalf || l.calls(g, inWaitForLock)
}

// isOutsideRuntime reports whether a goroutine that computes is in the midst of no operation on a map, and owns nothing of the
// runtime.
func (l *goroutineLook) isOutsideRuntime(g runtime.DGGoroutine) bool {
	pcs := l.locate(g)
	return pcs[0] != 0 && !anyFunction(pcs, func(name string) bool {
		switch name {
		case "runtime.asyncPreempt", "runtime.asyncPreempt2", "runtime.Gosched", "runtime.main", "runtime.goexit":
			return false
		}
		return stringslite.HasPrefix(name, "runtime.") || stringslite.HasPrefix(name, "internal/runtime/") || stringslite.HasPrefix(name, "internal/distgear/")
	})
}

func (l *goroutineLook) runsHarmlessFunction(g runtime.DGGoroutine) bool {
	return len(l.harmless) > 0 && anyFunction(l.locate(g), l.isHarmless)
}

func (l *goroutineLook) calls(g runtime.DGGoroutine, prefix string) bool {
	return anyFunction(l.locate(g), func(name string) bool { return stringslite.HasPrefix(name, prefix) })
}

// locate returns the return addresses of a goroutine, which zeroes follow. Most goroutines are judged without.
func (l *goroutineLook) locate(g runtime.DGGoroutine) []uintptr {
	if user := g.AsUser(); l.latest.goroutine != user.Goroutine {
		l.latest.take(user)
	}
	return l.latest.pcs[:]
}

func (s *sighting) take(user runtime.DGLockUser) {
	*s = sighting{goroutine: user.Goroutine}
	s.doing, _ = user.Locate(s.pcs[:])
}

func anyFunction(pcs []uintptr, matches func(name string) bool) bool {
	for _, pc := range pcs {
		if pc != 0 && matches(runtime.FuncForPC(pc-1).Name()) {
			return true
		}
	}
	return false
}
