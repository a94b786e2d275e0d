package member

// This file lets a job survive whose helpers write shared memory, such as their rows of a common result.
//
// A family can take a checkpoint only when one goroutine is left. If a helper's step ended at its wait group or its
// private channel, the next commit would have those writes, and expose the job until all helpers are done. But such a
// synchronisation lets only a relative go on. So the step stays open, and the family's steps are *joint* from then on:
//
//   - A helper that ends leaves its step to the job, whose next checkpoint goes with all of it.
//   - If any of them ends its step before, to let another family go on, the commit gets the writes of all. The family is
//     then exposed, and its steps end at every synchronisation, until its next checkpoint.

import (
	"runtime"
	"unsafe"
)

// mayDependOnRelatives reports whether takeJointSteps is worth a call.
func mayDependOnRelatives() bool {
	if !runtime.DGCheckpoints {
		return false
	}
	if own := currentTask(); own != nil {
		return own.family.isJoint.Load()
	}

	for t := running; t != nil; t = t.next {
		if t.family.isJoint.Load() {
			return true
		}
	}
	return false
}

// takeJointSteps returns the other goroutines whose open steps the caller may depend on. A goroutine that is not tracked
// may have synchronised with any family.
func takeJointSteps() (relatives []*task) {
	if !runtime.DGCheckpoints {
		return nil // a pause has left all steps to the next commit
	}

	own := currentTask()
	if own != nil {
		if !own.family.isJoint.Load() {
			return nil
		}

		// The flag is cleared first, so a relative that sets it from now on is found next time.
		own.family.isJoint.Store(false)
		if own.family.live == 1 {
			return nil
		}
	}

	for t := running; t != nil; t = t.next {
		isRelative := own != nil && t.family == own.family || own == nil && t.family.live > 1 && t.family.isJoint.Load()
		if isRelative && t != own && t.HasOpenStep() {
			relatives = append(relatives, t)
		}
	}
	return relatives
}

// keepsStepAtGo reports whether the caller's step lasts beyond a go statement, as it does for a job that starts one
// helper after the other. The new goroutine must then start in this process, or the step must end after all.
func keepsStepAtGo() bool {
	t := currentTask()
	return t != nil && (t.job != nil || t.helpers > 0) && t.JoinsStep()
}

// leavesStepToJob precedes the end of the calling goroutine, and reports whether its job has taken over its step.
func (t *task) leavesStepToJob() bool {
	job := t.job
	if job == nil || job.done || job.family != t.family || !job.first || !t.JoinsStep() {
		return false
	}
	if !runtime.DGStepIsOpen() {
		return true
	}
	if !job.InheritStep() {
		return false
	}

	if changed := (*mapsOfStep)(*t.MapsOfStep()); changed != nil {
		changed.leaveTo((**mapsOfStep)(unsafe.Pointer(job.MapsOfStep())))
	}
	return true
}

// leaveTo hands the maps that a step has changed to another, whose list is at a place.
func (changed *mapsOfStep) leaveTo(place **mapsOfStep) {
	if *place == nil {
		*place = new(mapsOfStep)
	}
	for _, m := range changed.maps {
		if m.step == changed {
			m.step = *place
			m.step.maps = append(m.step.maps, m)
		}
	}
	changed.maps = nil
}
