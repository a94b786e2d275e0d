package member

// This file follows the effects of goroutines that run the program's code and have no family: finalizers, cleanups,
// iterators, and those of net/http that read the body of a request or call a dialer. Each may work for any family.

import (
	"internal/distgear/image"
	"runtime"
)

// untrackedEffects is what a member keeps for the goroutines without a family.
type untrackedEffects struct {
	// These count the exposures that this process has reported, and those that the hub is known to have. If every family
	// is exposed and the two are equal, a further effect need not wait for the hub.
	reported, confirmed uint64

	// finalizing stands for the finalizers and cleanups that have had an effect and have not returned. They go on nowhere
	// after a loss, and might leave a lock locked or a change half made.
	finalizing *family
}

var untracked untrackedEffects

// expose precedes what such a goroutine does outside the program. It releases the lock while it waits
// for the hub.
func (u *untrackedEffects) expose(deed string) {
	u.exposeFinalizer()
	if len(families.unreported) == 0 && u.confirmed == u.reported {
		return
	}

	exposeAll("a finalizer, an iterator or the standard library has " + deed + " in " + image.DescribeCaller())
	commit()
	reported := u.reported
	awaitHub()
	u.confirmed = max(u.confirmed, reported)
}

// untrackedFileEffect is FileEffect for a caller that may have no family.
func untrackedFileEffect(deed string) {
	if runtime.DGInMember() && currentTask() == nil {
		lock()
		untracked.expose(deed)
		unlock()
	}
}

// finalizerEffect is Effect for a caller that may be a finalizer or cleanup of the program. Goroutines of net/http
// need none: their request has exposed its family, unless it may be repeated.
func finalizerEffect(deed string) {
	if this, _ := runtime.DGRunsFinalizer(); !this || !runtime.DGInMember() {
		return
	}

	lock()
	if image.IsOfProgram(image.Caller()) {
		untracked.expose(deed)
	}
	unlock()
}

// exposeFinalizer precedes an effect of a goroutine that has no family. During a pause effects are not seen, so each
// commit calls it, and any finalizer that runs counts.
func (u *untrackedEffects) exposeFinalizer() {
	if this, any := runtime.DGRunsFinalizer(); (this || any && !runtime.DGCheckpoints) && u.finalizing == nil {
		u.finalizing = newSeenFamily("a finalizer or cleanup")
		u.finalizing.live, u.finalizing.tether = 1, "it may have changed shared state, and has not returned"
		wakeAt(runtime.DGNow() + soon)
	}
}

// reviewFinalizers is a part of a member's service.
func (u *untrackedEffects) reviewFinalizers(now int64) {
	if u.finalizing == nil {
		return
	}

	if _, any := runtime.DGRunsFinalizer(); any {
		wakeAt(now + eventually)
	} else {
		u.finalizing.leave()
		u.finalizing = nil
	}
}
