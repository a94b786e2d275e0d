package fsm

import (
	"errors"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// This file has the steps of transactions that concern executors (docs/adr/outbox.md).

// notInSteps are the flags of VerbTaskSubmit that make a submission wait, or tie it to its session.
const notInSteps = proto.SubmitWaits | proto.SubmitWatches | proto.SubmitForks | proto.SubmitFresh | proto.SubmitAwaited | proto.SubmitSharesKey

// A draftedTask identifies a task that an earlier step submits.
type draftedTask struct {
	executor *object
	id       string
}

// checkExecutorStep is checkStep for an executor.
func (c *call) checkExecutorStep(d *draft, st *step, x *executor) proto.Verdict {
	switch {
	case !c.rules.Workflows || !st.byName:
		return proto.Malformed
	case st.op.Verb == proto.VerbTaskWatch:
		return unless(st.op.A == proto.ReadTask, proto.Malformed)
	case st.op.Verb != proto.VerbTaskSubmit || st.op.A&notInSteps != 0:
		return proto.Malformed
	}

	if c.cfg.Deliver != nil { // a process that is alone has no writer that judges
		c.applyRoom(c.judgeRoom())
	}
	c.beforeChange(st.obj) // the check advances the executor's time

	submission := (&call{State: c.State, ses: c.ses, obj: st.obj, op: st.op}).executorCall()
	id, identity, err := x.CheckSubmission(&submission, d.grow(st.obj, 1)-1)
	switch {
	case errors.Is(err, taskqueue.ErrFull):
		return proto.NoRoom
	case errors.Is(err, taskqueue.ErrConflict):
		return proto.Conflicting
	case err != nil:
		return proto.Malformed
	}

	if identity.Signal != "" {
		return x.checkSignalStep(&submission, d, draftedTask{st.obj, id}, identity)
	}
	if earlier, repeated := d.tasks[draftedTask{st.obj, id}]; repeated {
		return unless(earlier.Admits(identity), proto.Conflicting)
	}
	if d.tasks == nil {
		d.tasks = map[draftedTask]work.Identity{}
	}
	d.tasks[draftedTask{st.obj, id}] = identity
	return proto.Applied
}

// answerUnfinished applies a step of VerbTaskWatch. Unlike the operation by itself, it reads no archive and sends
// no result, so one transaction can ask about hundreds of tasks.
func (c *call) answerUnfinished() {
	var unfinished uint64
	if c.obj.stateMachine.(*executor).IsUnfinished(string(c.op.Key)) {
		unfinished = 1
	}
	c.answer(machine.OK, unfinished, 0)
}
