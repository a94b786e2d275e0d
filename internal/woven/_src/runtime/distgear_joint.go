package runtime

// This file lets the steps of a family's goroutines count as one. member/joint_steps.go has the reasons.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// JoinsStep reports whether the goroutine's step lasts beyond a synchronisation with its relatives, and if so notes that
// they may depend on it. t may be nil.
func (t *DGTask) JoinsStep() bool {
	if !DGCheckpoints || t == nil || t.Joint == nil || t.Seen.Load() || *t.Relatives == 1 {
		return false
	}
	if !t.Joint.Load() {
		t.Joint.Store(true)
	}
	return true
}

// HasOpenStep is DGStepIsOpen for a goroutine that has not ended.
func (t *DGTask) HasOpenStep() bool { return t.g != nil && t.g.dg.step.open }

// MapsOfStep returns the place of the list of maps of a goroutine that has begun and not ended.
func (t *DGTask) MapsOfStep() *unsafe.Pointer { return &t.g.dg.step.maps }

// VisitStep visits the marks of another goroutine's open step, which goes on. The caller holds the upper half's lock,
// so the list only grows at its head meanwhile.
func (t *DGTask) VisitStep(visit func(card uintptr, bytes *DGMask, origin uintptr)) {
	lock(&dgHotLock)
	newest := t.g.dg.step.marks
	unlock(&dgHotLock)

	for m := newest; m != nil; m = m.nextOfStep {
		dgVisitedMask = m.bytes
		visit(m.card, &dgVisitedMask, m.origin)

		// Others may write these bytes from now on. Exact marks would hide those writes from the step that owns the card,
		// and would pass them off as this step's.
		if m.isExact() {
			lock(&dgHotLock)
			m.origin = DGVague
			unlock(&dgHotLock)
		}
	}
}

// dgVisitedMask holds still while the mark's goroutine sets further bits. The upper half's lock guards it.
var dgVisitedMask DGMask

// InheritStep makes the calling goroutine's open step a part of that of t, which has begun and not ended. It reports
// false, and does nothing, if the marks would be incomplete or too many. The caller holds the upper half's lock.
func (t *DGTask) InheritStep() bool {
	gp := getg()
	step, heirs := &gp.dg.step, &t.g.dg.step
	if step.sweeps || heirs.marked > DGMostMarked {
		return false
	}
	gp.dgLeaveLane()

	lock(&dgHotLock)
	for m := step.marks; m != nil; m = step.marks {
		step.marks = m.nextOfStep
		t.g.dgInherit(m)
	}
	heirs.open = true
	unlock(&dgHotLock)

	step.open, step.latest = false, nil
	return true
}

// dgInherit merges marks with inherited ones of the same card, since the helpers of each round may write the same memory.
// The heir's own marks would not do: it sets their bits without a lock.
func (gp *g) dgInherit(m *dgMarks) {
	header := dgHeaderOf(*dgTwinNumber(m.card))
	earlier := header.marks
	for earlier != nil && (earlier.writer.ptr() != gp || earlier.origin != m.origin || !earlier.isInherited) {
		earlier = earlier.onTwin
	}

	if step := &gp.dg.step; earlier == nil {
		m.writer.set(gp)
		m.isInherited = true
		m.nextOfStep, step.marks = step.marks, m
		step.marked++
		return
	}

	for i := range m.bytes {
		earlier.bytes[i] |= m.bytes[i]
	}
	link := &header.marks
	for *link != m {
		link = &(*link).onTwin
	}
	*link = m.onTwin
	m.nextOfStep, dgSpareMarks = dgSpareMarks, m
}

// dgHasInherited reports whether marks are those of a relative that has ended. They keep no card from the goroutine.
func (gp *g) dgHasInherited(m *dgMarks) bool {
	return m.isInherited && gp.dg.task != nil && m.writer.ptr().dg.task.Joint == gp.dg.task.Joint
}

// StrangersHaveMarked reports whether the step of a goroutine outside the task's family has any of some bytes of a card.
func (t *DGTask) StrangersHaveMarked(card uintptr, bytes *DGMask) (marked bool) {
	lock(&dgHotLock)
	for m := dgMarksOn(card); m != nil; m = m.onTwin {
		if writer := m.writer.ptr().dg.task; writer != nil && writer.Joint == t.Joint {
			continue
		}
		for i := range bytes {
			marked = marked || bytes[i]&atomic.Load64(&m.bytes[i]) != 0
		}
	}
	unlock(&dgHotLock)
	return marked
}
