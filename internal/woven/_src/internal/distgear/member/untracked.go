package member

// This file follows the effects of goroutines that run the program's code and have no family: finalizers, cleanups,
// iterators, and those of net/http that read the body of a request or call a dialer. Each may work for any family.

import (
	"internal/distgear/image"
	"runtime"
)

// These count the exposures that this process has reported, and those that the hub is known to have. If every family
// is exposed and the two are equal, a further effect need not wait for the hub.
var exposuresReported, exposuresConfirmed uint64

// exposeForUntracked precedes what such a goroutine does outside the program. It releases the lock while it waits
// for the hub.
func exposeForUntracked(deed string) {
	exposeFinalizer()
	if len(families.unreported) == 0 && exposuresConfirmed == exposuresReported {
		return
	}

	exposeAll("a finalizer, an iterator or the standard library has " + deed + " in " + image.DescribeCaller())
	commit()
	reported := exposuresReported
	awaitHub()
	exposuresConfirmed = max(exposuresConfirmed, reported)
}

// untrackedFileEffect is FileEffect for a caller that may have no family.
func untrackedFileEffect(deed string) {
	if runtime.DGInMember() && currentTask() == nil {
		lock()
		exposeForUntracked(deed)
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
		exposeForUntracked(deed)
	}
	unlock()
}

// finalizing stands for the finalizers and cleanups of a member that have had an effect and have not returned.
// They go on nowhere after a loss, and might leave a lock locked or a change half made.
var finalizing *family

// exposeFinalizer precedes an effect of a goroutine that has no family. During a pause effects are not seen, so each
// commit calls it, and any finalizer that runs counts.
func exposeFinalizer() {
	if this, any := runtime.DGRunsFinalizer(); (this || any && !runtime.DGCheckpoints) && finalizing == nil {
		finalizing = newSeenFamily("a finalizer or cleanup")
		finalizing.live, finalizing.tether = 1, "it may have changed shared state, and has not returned"
		wakeAt(runtime.DGNow() + soon)
	}
}

// reviewFinalizers is a part of a member's service.
func reviewFinalizers(now int64) {
	if finalizing == nil {
		return
	}

	if _, any := runtime.DGRunsFinalizer(); any {
		wakeAt(now + eventually)
	} else {
		finalizing.leave()
		finalizing = nil
	}
}
