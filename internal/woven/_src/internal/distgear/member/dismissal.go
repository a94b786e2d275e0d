package member

// This file lets a goroutine that must survive keep its helpers in a member: see recoverable.go.
//
// A family with several goroutines can take no checkpoint, but needs none as long as they only compute and talk to each
// other. When one of them is about to have an effect, the whole family starts again at home:
//
//  1. That goroutine halts its relatives. Those that get to an effect of their own meanwhile wait before it.
//  2. It takes back the steps of all, which no other family has seen.
//  3. The relatives never run again. It is now the family's only goroutine, and starts again like any such.
//
// To go home before the first helper would be simpler. But most libraries for pictures and compression have helpers, so
// a job that downloads its input would never travel.

import (
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/stringslite"
	"runtime"
)

const (
	// patienceWithHelpers bounds how long a job waits for helpers that still compute, before it gives up its member.
	patienceWithHelpers = 1000 * millisecond

	// patienceWithHalts bounds the wait for a relative that cannot be halted, as in a system call that may wait for the caller.
	patienceWithHalts = 10_000 * millisecond
)

// A dismissal is a part of a family. Its list is empty unless it is under way, which it stays once it has succeeded.
type dismissal struct {
	isUnderWay bool
	waiting    []*task // the relatives that have got to an effect since it began
	failed     uint32  // their semaphore
}

// hasRelativesToDismiss reports whether the calling goroutine must not have an effect here because of its relatives. t may
// be nil.
func (t *task) hasRelativesToDismiss() bool {
	if t == nil || !t.family.mustSurvive() || t.family.live == 1 || t.Seen.Load() || !runtime.DGCheckpoints {
		return false
	}

	// A panic might not happen again at home, and a lock would stay locked here.
	panics, _ := runtime.DGPanicking()
	return !panics && !runtime.DGHoldsLibraryLock() && t.receiving == nil
}

// avoidEffectAmongRelatives precedes an operation that other families may see. It may release the lock, and does not return
// if the family starts again at home.
//
//go:noinline
func avoidEffectAmongRelatives() {
	t := currentTask()
	if t.hasRelativesToDismiss() {
		t.family.weight.review()
	}
	if !t.hasRelativesToDismiss() {
		return
	}

	// Helpers that have given their answers need a moment more to end, and on a busy machine a long one.
	f, until := t.family, runtime.DGNow()+patienceWithHelpers
	for t.first && !f.dismissal.isUnderWay && t.hasBusyRelative() && runtime.DGNow() < until {
		letRelativesRun()
	}

	if t.hasRelativesToDismiss() {
		f.startAgainAtHome("it has an effect while a helper runs, in " + image.DescribeCaller())
	}
}

func (t *task) hasBusyRelative() bool {
	for _, relative := range t.relatives() {
		if !relative.WaitsInProgram() {
			return true
		}
	}
	return false
}

func (t *task) relatives() (others []*task) {
	for other := running; other != nil; other = other.next {
		if other.family == t.family && other != t {
			others = append(others, other)
		}
	}
	return others
}

func letRelativesRun() {
	release()
	runtime.DGSleep(millisecond / 10)
	lock()
}

// dismissRelatives releases the lock. Afterwards the family is exposed, or else the calling goroutine is its only one, and
// must start again. The function does not return if a relative starts the family again.
func (t *task) dismissRelatives() {
	f, d := t.family, &t.family.dismissal
	if d.isUnderWay {
		d.waiting = append(d.waiting, t)
		park(&d.failed)
		return
	}

	d.isUnderWay = true
	if t.haltRelatives() && undoSteps(t.relatives()) {
		for _, relative := range t.relatives() {
			relative.giveUp()
			f.leave()
		}
		t.first, t.guest = true, true
		if t.Seen.Load() {
			fail("internal error: a family has had an effect while its goroutines were halted")
		}
		return
	}

	// The caller's step now has the relatives' changes of maps, so it ends before they go on.
	f.expose("it has an effect while a helper runs that cannot be halted, or whose writes cannot be taken back")
	finishStep()
	runtime.DGEndHalt(t.relativesToHalt())
	for range d.waiting {
		runtime.DGUnpark(&d.failed)
	}
	d.isUnderWay, d.waiting = false, nil
}

// haltRelatives reports whether all stand still, and the family has had no effect. It may release the lock.
func (t *task) haltRelatives() bool {
	for until := runtime.DGNow() + patienceWithHalts; runtime.DGNow() < until && !t.Seen.Load(); letRelativesRun() {
		hasTimers := t.family.live > 1+len(t.relatives())
		if !hasTimers && runtime.DGHalt(t.relativesToHalt(), isOutsideLibraryLocks) {
			return !t.Seen.Load()
		}
	}
	return false
}

func (t *task) relativesToHalt() (tasks []*runtime.DGTask) {
	for _, relative := range t.relatives() {
		if !lite.Contains(t.family.dismissal.waiting, relative) {
			tasks = append(tasks, &relative.DGTask)
		}
	}
	return tasks
}

var (
	// computingFrames has the parts of the standard library that lock nothing on the heap, unless by a function of package sync.
	computingFrames = []string{
		"bufio.", "bytes.", "compress/", "container/", "crypto/", "encoding/b", "encoding/csv", "encoding/hex", "encoding/json", "encoding/xml",
		"fmt.", "hash/", "image", "internal/bytealg.", "internal/strconv.", "math", "reflect.", "regexp", "slices.", "sort.", "strconv.",
		"strings.", "unicode",
		"runtime.asyncPreempt", "runtime.Gosched", "runtime.growslice", "runtime.makeslice", "runtime.mallocgc", "runtime.newobject",
	}

	// lockingFrames has what lies between the program and its wait for a lock of its own.
	lockingFrames = []string{"runtime.", "sync.", "internal/sync.", "io."}
)

// isOutsideLibraryLocks reports whether a goroutine neither holds nor awaits a lock that the standard library has on the
// heap, as in its caches. Other families may need such a lock, and a halted waiter would swallow their wake-up.
func isOutsideLibraryLocks(callers []uintptr, awaitsLock bool) bool {
	harmless := computingFrames
	if awaitsLock {
		harmless = lockingFrames
	}

	for i, pc := range callers {
		if image.FirstInProgram(callers[i:i+1]) != 0 {
			return true
		}

		name, isHarmless := image.FrameAt(pc).Function, false
		for _, prefix := range harmless {
			isHarmless = isHarmless || stringslite.HasPrefix(name, prefix)
		}
		if !isHarmless {
			break
		}
	}
	return false
}
