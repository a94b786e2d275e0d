package work

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A run that is a step of another is its child. The child's ID is the key of that step, "PARENT/plan/step/do",
// and the ID of a run that was raised has no slash. So the IDs alone tell the family, also for runs that
// older nodes have raised. A run between a child and its nearest durable ancestor may not be durable.
//
// An ID may be used again when its run is forgotten. A run belongs to an ancestor only if it came later,
// which the numbers tell.

// rootOf returns the ID of the run that was raised, and reports whether id is that of a descendant.
func rootOf(id string) (root string, isChild bool) {
	root, _, isChild = strings.Cut(id, "/")
	return root, isChild && !runlog.IsSuperseded(id)
}

// isChild reports whether an ID is that of a child run. In the ID of a task, a slash means nothing.
func (x *Executor) isChild(id string) bool { return x.keepsRuns() && strings.Contains(id, "/") }

// ancestorIDs yields the IDs that the ancestors of a run may have, the nearest first.
func ancestorIDs(id string) iter.Seq[string] {
	return func(yield func(string) bool) {
		root, isChild := rootOf(id)
		if !isChild {
			return
		}
		for end := strings.LastIndex(id, "/do/"); end > len(root); end = strings.LastIndex(id[:end+1], "/do/") {
			if !yield(id[:end+len("/do")]) {
				return
			}
		}
		yield(root)
	}
}

// nearestAncestor returns the nearest durable run that has the ID of an ancestor of id, or nil.
func (x *Executor) nearestAncestor(id string) *task {
	if !x.isChild(id) {
		return nil
	}

	for ancestor := range ancestorIDs(id) {
		if t := x.queue.Find(ancestor); t != nil {
			return t
		}

		// If the time of this one is over, no run above it is kept either.
		if t := x.readArchived(ancestor); t != nil {
			if x.isKept(t) {
				return t
			}
			return nil
		}
	}
	return nil
}

// mayBeNeeded reports whether isNeeded can ever be true of a task.
func (x *Executor) mayBeNeeded(t *task) bool {
	r := x.runOf(t)
	return x.isChild(t.ID) || r != nil && len(r.Forks()) > 0 || x.isMarked(t) || x.holdsLastingRun(t)
}

// isNeeded reports whether an ended run must be kept for another: for its parent, which may replay it or undo
// it, for a fork, which may undo its children, or for an operator.
func (x *Executor) isNeeded(t *task) bool {
	return x.isMarked(t) || x.holdsLastingRun(t) || x.anyHolder(t, func(*task) bool { return true })
}

// servesUnfinishedRun is isNeeded for runs that have not ended, or that an operator may still retry.
func (x *Executor) servesUnfinishedRun(t *task) bool {
	return x.anyHolder(t, func(holder *task) bool {
		return holder.State != taskqueue.Ended || x.lasts(holder) || x.servesUnfinishedRun(holder)
	})
}

// anyHolder reports whether counts is true of the parent of a run, or of one of its forks. A parent holds only
// the children of its present round. It leaves the others to its forks, and to the runs that it has superseded.
func (x *Executor) anyHolder(t *task, counts func(holder *task) bool) bool {
	if parent := x.nearestAncestor(t.ID); parent != nil && parent.Number < t.Number {
		own := x.isOfThisRound(t, parent)
		if own && counts(parent) || !own && (x.anyFork(parent, counts) || x.supersededHolds(t, parent, counts)) {
			return true
		}
	}
	return x.anyFork(t, counts)
}

// anyFork reports whether counts is true of a fork of a run.
func (x *Executor) anyFork(t *task, counts func(holder *task) bool) bool {
	r := x.runOf(t)
	return r != nil && slices.ContainsFunc(r.Forks(), func(id string) bool {
		fork := x.queue.Find(id)
		if fork == nil {
			fork = x.readArchived(id)
		}
		return fork != nil && fork.Number > t.Number && x.isKept(fork) && counts(fork)
	})
}

// addChild enters a run that has not ended into x.children, if it is a child.
func (x *Executor) addChild(t *task) {
	if !x.isChild(t.ID) || t.State == taskqueue.Ended {
		return
	}

	root, _ := rootOf(t.ID)
	if x.children == nil {
		x.children = map[string]map[uint64]struct{}{}
	}
	if x.children[root] == nil {
		x.children[root] = map[uint64]struct{}{}
	}
	x.children[root][t.Number] = struct{}{}
}

func (x *Executor) removeChild(t *task) {
	root, _ := rootOf(t.ID)
	if family := x.children[root]; family != nil {
		delete(family, t.Number)
		if len(family) == 0 {
			delete(x.children, root)
		}
	}
}

// terminateFamily ends a run that has not ended, and all its descendants.
func (x *Executor) terminateFamily(c *Call, t *task, why []byte) {
	family := []*task{t}
	root, _ := rootOf(t.ID)
	for _, number := range slices.Sorted(maps.Keys(x.children[root])) {
		if child := x.queue.FindNumber(number); strings.HasPrefix(child.ID, t.ID+"/") {
			family = append(family, child)
		}
	}

	// The runs with owners come last: the slots that they free must not go to the others.
	for _, leased := range []bool{false, true} {
		for _, member := range family {
			if member.State == taskqueue.Ended || (member.State == taskqueue.Leased) != leased {
				continue
			}

			reason := string(why)
			if member != t {
				reason = "with its parent: " + reason
			}
			x.addNote(c, member, "terminate", []byte(reason))
			_ = x.queue.Terminate(&x.out, member, reason) // it has not ended
		}
	}
}

func isTerminated(t *task) bool {
	return t.State == taskqueue.Ended && t.Cause == taskqueue.CauseRequested
}
