package member

// This file is the part of the verify mode that checks families, checkpoints, receipts and steps. The invariants
// stand in checkpoints.go and steps.go, and above the types family, familySet and bookOfReceipts. A fault in one of
// them would show only after a loss, and then perhaps as a wrong result.

import "runtime"

// familiesPerRelease bounds the work of checkFamilies at a release of the lock, for each of the two maps.
const familiesPerRelease = 2

func checkSteps() {
	require(steps.wordUnderWay == nil, "the change of a word has not ended its step")
	require(!steps.sweeping && !snapshot.isTaken, "the comparison of a step is unfinished")
	require(steps.changes == 0 || schedule.commitAt != 0, "a step is finished, and no commit is due")
	require(len(draft.unfilled) == 0 || schedule.commitAt != 0, "a shared object lacks its content, and no commit is due")
	require(!runtime.DGCheckpoints || runtime.DGSteps && survival.enabled, "checkpoints are taken without steps, or against the settings")
}

// checkFamilies checks the calling goroutine, which most likely has changed its own family, and some other
// families. Go begins each range over a map at a random entry, so all have their turn.
func checkFamilies(most int) {
	// A goroutine that has ended, or was misplaced, is not in the list of those that run, and has left its family.
	if t := currentTask(); t != nil && (t == running || t.previous != nil) {
		t.check()
	}
	checkSomeOf(families.unreported, most)
	checkSomeOf(families.indispensable, most)
	require(receiptBook.kept[0] == nil, "a receipt is kept without a ticket")
}

func checkSomeOf(set map[*family]bool, most int) {
	for f := range set {
		if most == 0 {
			return
		}
		most--
		f.check()
	}
}

// checkAllFamilies also has the checks that need a walk over a whole list.
func checkAllFamilies() {
	checkFamilies(families.count())
	checkChangedFamilies()

	goroutines := map[*family]int{}
	for t := running; t != nil; t = t.next {
		t.check()
		if f := t.family; f != nil {
			goroutines[f]++
			f.require(goroutines[f] <= f.live, "it has more goroutines than it counts")
		}
	}
}

func checkChangedFamilies() {
	listed := map[*family]bool{}
	for _, f := range families.changed {
		f.require(f.inChanged && !listed[f], "it is listed as changed twice, or does not know that it is")
		listed[f] = true
	}
	for f := range families.unreported {
		f.require(listed[f] || !f.inChanged, "it is missing among the changed families")
	}
}

func (f *family) require(holds bool, fault string) {
	if !holds {
		violated("the family of " + f.name + ": " + fault)
	}
}

func (t *task) check() {
	f := t.family
	if f == nil {
		require(!t.hasTicket, "a goroutine without a family has a ticket")
		return
	}
	f.check()
	f.require(!t.hasTicket || f.last.ticket != 0, "a goroutine has a ticket, and its checkpoint has none")
}

func (f *family) check() {
	// A goroutine may set seen at any time, and each check below that holds without it also holds with it.
	seen := f.seen.Load()

	f.require(f.live > 0, "it has ended, and is still in use")
	f.require(families.indispensable[f] == f.reported && families.unreported[f] != f.reported, "it is in the wrong set of families")
	f.require(seen || !f.reported, "it is reported, and not seen")
	f.require(f.reported || !f.confirmed, "it is confirmed, and not reported")
	f.require(f.reported || !f.entangled, "it is entangled, and not reported")
	f.require(!f.isRemote || f.last.ticket != 0, "home may have receipts for it, and it has no ticket")
	if seen {
		return
	}

	// The family is recoverable, so the hub must have all of its record, or get that with the next commit.
	f.require(f.last.site != nil && (f.last.run != nil || len(f.last.frames) > 0), "it is not seen, and has no state to resume from")
	f.require(!f.isDue || f.inChanged, "the hub lacks its record, and no commit will carry that")
	f.require(!f.isDue || f.isSent || f.last.run != nil || schedule.commitAt != 0, "it has a new checkpoint, and no commit is due")
	f.require(!f.isSent || f.isDue || f.receiptsSent == len(f.last.receipts), "the hub lacks a receipt, and no commit will carry that")
}

// checkCapture precedes the recording of a checkpoint. A write that is left in the step, or a relative, would act
// behind the back of a goroutine that resumes there.
func checkCapture() {
	t := currentTask()
	t.family.require(!runtime.DGStepIsOpen(), "it takes a checkpoint amid a step")
	t.family.require(t.family.live == 1, "it takes a checkpoint, and has several goroutines")
	t.family.require(!t.hasTicket && len(t.replays) == 0, "it takes a checkpoint amid an operation that has one")
}

// checkFamiliesInDraft precedes the sending of a commit. At the hub a checkpoint cancels a report in the same commit.
func checkFamiliesInDraft() {
	m := &draft.message
	seen := map[uint64]bool{}
	for _, g := range m.Seen {
		seen[g.ID] = true
	}
	for _, g := range m.Checkpoints {
		require(!seen[g.ID], "a commit has both a checkpoint and an effect after it, of "+g.Name)
	}
}
