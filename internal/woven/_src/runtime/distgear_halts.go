package runtime

// This file halts single goroutines, so that a family can start again elsewhere. member/dismissal.go decides.
//
// A halted goroutine may still be woken. The scheduler then sets it aside, so no operation of the program has to test
// for a halt.

// dgHalt is a part of a DGTask. Its fields change only while the world is stopped, or in the scheduler.
type dgHalt struct {
	isHalted   bool
	isSetAside bool // the goroutine could run, and is in no queue
}

// dgFindUnhalted is findRunnable for the scheduler.
func dgFindUnhalted() (gp *g, inheritTime, tryWakeP bool) {
	for {
		gp, inheritTime, tryWakeP = findRunnable()
		task := gp.dg.task
		if task == nil || !task.isHalted {
			return gp, inheritTime, tryWakeP
		}

		casGToWaiting(gp, _Grunnable, waitReasonSelectNoCases)
		task.isSetAside = true
	}
}

// DGHalt halts those of some goroutines that could stay where they are for ever, without holding up any but their
// relatives. It reports whether all are halted now. isHarmless judges the return addresses of one that computes, or
// waits for a lock.
func DGHalt(tasks []*DGTask, isHarmless func(callers []uintptr, awaitsLock bool) bool) (all bool) {
	callers := make([]uintptr, 128)

	all = true
	world := stopTheWorld(stwUnknown)
	for _, t := range tasks {
		t.isHalted = t.isHalted || t.g == nil || t.g.dgMayHalt(callers, isHarmless)
		all = all && t.isHalted
	}
	startTheWorld(world)
	return all
}

func (gp *g) dgMayHalt(callers []uintptr, isHarmless func([]uintptr, bool) bool) bool {
	// A lock of the library counts from before the wait for it.
	if gp.dg.inside || gp.dg.libraryLocks > 0 || gp.dg.unseenDepth > 0 || gp._panic != nil {
		return false
	}

	status, reason := readgstatus(gp), gp.waitreason
	if awaitsLock := status == _Gwaiting && reason.isMutexWait(); awaitsLock || status == _Grunnable {
		systemstack(func() { callers = callers[:gcallers(gp, 0, callers)] })
		return isHarmless(callers, awaitsLock)
	}
	return status == _Gwaiting && (reason == waitReasonSleep || reason != waitReasonCoroutine && dgWaitsForGoroutine(reason))
}

// DGEndHalt lets some goroutines go on, if they are halted.
func DGEndHalt(tasks []*DGTask) {
	var setAside []*g

	world := stopTheWorld(stwUnknown)
	for _, t := range tasks {
		if t.isSetAside {
			setAside = append(setAside, t.g)
		}
		t.dgHalt = dgHalt{}
	}
	startTheWorld(world)

	for _, gp := range setAside {
		goready(gp, 0)
	}
}
