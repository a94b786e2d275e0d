package member

// This file watches the small operations of a member's goroutines, for package tenure to say when they make a burst.
// None of it releases the lock.

import (
	"internal/distgear/placement"
	"internal/distgear/tenure"
	"runtime"
	"unsafe"
)

// heavyCheckpoint is the cost of copying private objects from which one checkpoint is worth avoiding.
const heavyCheckpoint = 150 * microsecond

// A sitePace is what a process knows of the small operations of one go statement.
type sitePace struct {
	tenure.Haste
	writing tenure.Habit
	logging tenure.Habit
	words   map[*kinship]*wordHabits
}

// wordHabits are those for the words of one kind.
type wordHabits struct{ load, add, lock, unlock tenure.Habit }

var paces = map[*site]*sitePace{}

// A taskPace is a part of a task.
type taskPace struct {
	ofSite *sitePace // nil until it is needed

	// The habit of its latest operation, until the next one begins.
	latest     *tenure.Habit
	keepsToken bool
	endedAt    int64
}

func (t *task) haste() *sitePace {
	if t.pace.ofSite == nil {
		if paces[t.site] == nil {
			paces[t.site] = &sitePace{words: map[*kinship]*wordHabits{}}
		}
		t.pace.ofSite = paces[t.site]
	}
	return t.pace.ofSite
}

// costOfCheckpoint is an estimate, by the goroutine's last one.
func (t *task) costOfCheckpoint() int64 { return placement.CheckpointCost + t.family.prepaid }

// noteOperation books a small operation of the goroutine, and reports whether those of its go statement cost too much.
func (t *task) noteOperation(habit *tenure.Habit, keepsToken bool, now, cost int64) (isHasty bool) {
	p := &t.pace
	gap := now - p.endedAt
	if p.endedAt == 0 {
		gap = t.Worked()
	}
	if p.latest != nil {
		p.latest.NoteGap(gap, p.keepsToken)
	}

	p.latest, p.keepsToken, p.endedAt = habit, keepsToken, now
	return t.haste().Spend(gap, cost+t.costOfCheckpoint()) || survival.flickers
}

func (p *taskPace) forgetLatest() { p.latest = nil }

// NoteEndOfOperation keeps the time of a checkpoint, and that of a wait, out of the gap that follows. It needs no lock.
func NoteEndOfOperation() {
	if t := currentTask(); t != nil && t.pace.latest != nil {
		t.pace.endedAt = runtime.DGNow()
	}
}

// mayKeepStep reports whether the calling goroutine has its step to itself, and is likely to get its next checkpoint.
func mayKeepStep() bool {
	t := currentTask()
	return t != nil && t.KeepsStep() && t.site.pc != 0 && t.family.tether == "" && t.looksUp == nil && runtime.DGObstacle() == ""
}

// mayBreakOff reports whether the run's settings let a burst end without a checkpoint.
func mayBreakOff() bool { return !survival.always || survival.moves || survival.flickers }

// mayBurst is mayKeepStep for a burst that may have to be broken off, which a member must not do that never pauses. A
// goroutine that repeats its effects would end a burst at each of them, without a checkpoint.
func mayBurst() bool {
	if !mayKeepStep() || !mayBreakOff() || leaving || upkeep.isOn {
		return false
	}
	t := currentTask()
	return !t.repeats() && (!t.haste().HasGivenUp() || survival.flickers)
}

// expects is Habit.ExpectsMore. The mode of the tests that pauses all the time makes bursts of anything.
func expects(habit *tenure.Habit) bool {
	return habit.ExpectsMore() || survival.flickers && runtime.DGRandom(4) != 0
}

// expectsMoreAfter precedes an operation on a word, and reports whether its checkpoint is worth putting off.
func expectsMoreAfter(t *token, access runtime.DGAccess, now int64) bool {
	if !mayBurst() {
		return false
	}

	task, kin := currentTask(), t.ownKinship()
	habits := task.haste().words[kin]
	if habits == nil {
		habits = new(wordHabits)
		task.haste().words[kin] = habits
	}

	habit := &habits.add
	switch access {
	case runtime.DGRead:
		habit = &habits.load
	case runtime.DGTake:
		habit = &habits.lock
	case runtime.DGGive:
		habit = &habits.unlock
	}

	cost := int64(0)
	if t.ruling().held == noRight {
		cost = placement.CallCost
	}
	isHasty := task.noteOperation(habit, useOf(access) != adding, now, cost)

	// However long a critical section is, it holds up no goroutine that the mutex would not hold up too.
	beginsSection := access == runtime.DGTake && t.ruling() == t
	return isHasty && (beginsSection || expects(habit))
}

// expectsMoreLines precedes a line to a file, and reports whether the goroutine had better lock its mutex in a burst.
func expectsMoreLines() bool {
	t := currentTask()
	habit := &t.haste().logging
	return t.noteOperation(habit, true, runtime.DGNow(), 0) && expects(habit) && mayBurst()
}

// isHeavy reports whether a checkpoint of the calling goroutine would have much to copy. It gives up on the copy once
// that is clear. No pointer to a task or the like may be live in the caller.
func isHeavy() bool { return tryCapture(heavyCheckpoint) == tooCostly }

// A kinship stands for the words at one place in all objects of one type, or in one variable.
type kinship struct {
	kinshipKey
	count, stride uintptr // see kinOfMiss
	sweep         tenure.Sweep
	used          int // the number of its words that the process has used
}

type kinshipKey struct {
	layout   *layout
	place    uintptr
	variable unsafe.Pointer // nil for memory objects
}

var kinships = map[kinshipKey]*kinship{}

func (t *token) ownKinship() *kinship {
	if t.kin == nil {
		var k kinOfMiss
		k.describe(t, mayWrite, runtime.DGTake)
		key := kinshipKey{layout: k.layout, place: k.kind.Offset}
		if t.object.kind == variableObject {
			key.variable = t.object.address
		}
		t.kin = kinshipOf(key, k.count, k.stride)
		t.kin.used++
	}
	return t.kin
}

func kinshipOf(key kinshipKey, count, stride uintptr) *kinship {
	if kinships[key] == nil {
		kinships[key] = &kinship{kinshipKey: key, count: count, stride: stride}
	}
	return kinships[key]
}
