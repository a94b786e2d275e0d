package fsm

import "github.com/distgear/distgear/internal/ledger/proto"

// Millions of keys, entries or tasks may be due at the same moment. A tick then sweeps only a slice of
// them, and leaves the others overdue for the next ticks. No caller sees what is overdue:
//
//   - An operation on a key of a map sweeps that key first.
//   - The writer holds back the other operations on maps and spaces that would see it; see isReady.
//   - An executor leases no task while it has overdue ones, which may be past their deadlines. Runs have none.
//
// An operation that adds to an object also sweeps twice as much, so a flood cannot outrun the ticks.

// A tick sweeps sweptPerTick elements, which the objects that are due share.
const (
	sweptPerTick   = 2048
	minSweptPerObj = 4
)

// sweepShare returns how many elements each object sweeps in a tick for so many objects.
func sweepShare(objects int) int { return max(sweptPerTick/max(objects, 1), minSweptPerObj) }

// sweepBefore sweeps the key that an operation on a map names, and two others. For other objects it does
// nothing.
func (s *State) sweepBefore(o *object, op *proto.Op) {
	x, ok := o.stateMachine.(*sharedMap)
	if !ok || !x.HasOverdue(s.now) || !s.rules.Sweeps {
		return
	}

	s.beforeChange(o)
	c := call{State: s, obj: o}
	x.SweepKey(&c.valueEffects, string(op.Key), s.now)
	x.Sweep(&c.valueEffects, s.now, 2)
	c.flushEffects()
	s.scheduleTick(o)
}

// sweepBeforeSteps is sweepBefore for the steps of a transaction.
func (s *State) sweepBeforeSteps(steps []step) {
	if s.due == 0 || s.due > s.now {
		return
	}
	for i := range steps {
		s.sweepBefore(steps[i].obj, &steps[i].op)
	}
}
