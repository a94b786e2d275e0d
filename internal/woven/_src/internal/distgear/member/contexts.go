package member

// This file decides which of a member's contexts home follows. context/distgear_followers.go says what that means.

import "runtime"

// LeavesContextToHome reports whether home is to follow the caller's next context. The caller does not hold the lock.
func LeavesContextToHome(hasSharedParent, hasDeadline bool) bool {
	if !Tracked() || !hasSharedParent && !(hasDeadline && runtime.DGCheckpoints) {
		return false
	}

	lock()
	defer unlock()

	// A task that has had no effect can start again, even with a timer. It must not lose that for a checkpoint that fails.
	leaves, needsCheckpoint := judgeContext(hasSharedParent)
	return leaves && (!needsCheckpoint || tryCapture(budgetOfOwnCheckpoint()) == "")
}

//go:noinline
func judgeContext(hasSharedParent bool) (leaves, needsCheckpoint bool) {
	t := currentTask()
	f := t.family
	switch {
	case runtime.DGIsInBubble():
		return false, false // its clock is its own
	case f.mustSurvive() || t.site.callsHome:
		return hasSharedParent || f.tether == "", false
	case t.repeats():
		return false, false // it may make its own requests, and must not synchronise meanwhile
	case hasSharedParent:
		return true, false // to register with the parent would be an effect too
	case f.tether != "":
		return false, false
	case t.site.usesClient:
		return true, false
	}
	return f.live == 1 && runtime.DGObstacle() == "", true
}

//go:noinline
func budgetOfOwnCheckpoint() int64 { return credit.BudgetOfCheckpoint(currentTask().checkpoints) }
