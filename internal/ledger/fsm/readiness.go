package fsm

import (
	"slices"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/tuples"
)

// isReady reports whether the writer may apply c.op now: whether that is quick, and sees no entry that
// has expired. If not, isReady may have done a slice of the work that the operation needs.
func (c *call) isReady() bool {
	if c.waitsForReader(c.ses) {
		return false
	}

	if c.removeWorkFlag() {
		defer func() { c.op.Handle += proto.ByWork }() // apply needs it
	}

	o := c.ses.object(c.op.Handle)
	if o == nil || o.gone || c.op.Verb.Kind() != o.kind {
		return true
	}

	c.beginOperation()
	defer c.endOperation()
	if c.quarantineOfOperation() != nil {
		return true // apply refuses it
	}

	switch x := o.stateMachine.(type) {
	case *sharedMap: // an operation on one key sweeps that key itself
		whole := c.op.Verb == proto.VerbMapLen || c.op.Verb == proto.VerbMapRange || c.op.Verb == proto.VerbMapClear
		return !whole || !x.HasOverdue(c.now)
	case *tupleSpace:
		return c.spent < roundWork && c.isReadyInSpace(x, &c.op)
	case *transactions:
		return c.census.counts[proto.KindSpace] == 0 || c.areStepsReady()
	}
	return true
}

// areStepsReady is isReady for a transaction, or for its wait.
func (c *call) areStepsReady() bool {
	steps, _ := c.parseSteps()
	defer clear(steps)

	// The work for its own steps does not count, or a transaction with many might never be ready.
	roundIsFull := c.spent >= roundWork
	for i := range steps {
		if x, ok := steps[i].obj.stateMachine.(*tupleSpace); ok && (roundIsFull || !c.isReadyInSpace(x, &steps[i].op)) {
			return false
		}
	}
	return true
}

// isReadyInSpace is isReady for an operation or a condition on a tuple space.
func (c *call) isReadyInSpace(x *tupleSpace, op *proto.Op) bool {
	held := &c.ses.held
	i := slices.IndexFunc(held.spaces, func(use spaceUse) bool { return use.tupleSpace == x })
	if i < 0 {
		i, held.spaces = len(held.spaces), append(held.spaces, spaceUse{tupleSpace: x})
	}
	use := &held.spaces[i]
	use.work = x.Work() // what other sessions have had it do is accounted for

	due := x.Due()
	isSwept := due == 0 || due > c.now
	switch op.Verb {
	case proto.VerbSpaceFind, proto.IfSpaceAnswers:
		var q tuples.Query
		if isSwept && x.IsSmall() || !c.parseQuery(&q, op.Val) {
			return true
		}
		ready := x.Prepare(c.ses.id, &q, tuples.Slice, c.now)
		c.spent, use.work = c.spent+x.Work()-use.work, x.Work()
		return ready
	case proto.VerbSpaceWrite:
		return isSwept || !x.MayHandOverOverdue(c.now)
	case proto.VerbSpaceReplace, proto.VerbSpaceRelease:
		return isSwept || !x.MayHandOverOverdue(c.now) && !x.IsOverdue(op.A, c.now)
	case proto.VerbSpaceRemove, proto.VerbSpaceCancel, proto.VerbSpaceRenew, proto.VerbSpaceConfirm, proto.VerbSpaceExtend:
		return isSwept || !x.IsOverdue(op.A, c.now)
	}
	return true
}
