package fsm

import (
	"errors"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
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

// A taskIdentity is what two submissions with one ID must share.
type taskIdentity struct {
	kind      string
	sum       uint64 // of the input of a run
	debounced bool   // the ID may not become that of a run

	// Of a raise with a signal: see checkSignalStep.
	signal     string
	raiseBytes int
}

// checkExecutorStep is checkStep for an executor.
func (c *call) checkExecutorStep(d *draft, st *step, x *executor) proto.Verdict {
	switch {
	case !c.hasWorkflows() || !st.byName:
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
	id, identity, err := x.checkSubmission(&submission, d.grow(st.obj, 1)-1)
	switch {
	case errors.Is(err, taskqueue.ErrFull):
		return proto.NoRoom
	case errors.Is(err, taskqueue.ErrConflict):
		return proto.Conflicting
	case err != nil:
		return proto.Malformed
	}

	if identity.signal != "" {
		return x.checkSignalStep(&submission, d, draftedTask{st.obj, id}, identity)
	}
	if earlier, repeated := d.tasks[draftedTask{st.obj, id}]; repeated {
		return unless(earlier == identity, proto.Conflicting)
	}
	if d.tasks == nil {
		d.tasks = map[draftedTask]taskIdentity{}
	}
	d.tasks[draftedTask{st.obj, id}] = identity
	return proto.Applied
}

// checkSubmission returns an error unless submit would accept the single task in c after so many earlier ones.
// Whatever submit can refuse must be refused here: a transaction cannot take its other steps back.
func (x *Executor) checkSubmission(c *Call, earlier int) (id string, identity taskIdentity, err error) {
	x.advance(c)
	defer func() {
		clear(x.items)
		x.items, x.raising = x.items[:0], runlog.Raising{}
		x.dropCopies()
	}()

	specs, wellFormed := x.cutRaising(c)
	err = taskqueue.ParseSpecs(specs, func(s *taskqueue.Spec, val []byte) {
		x.items = append(x.items, taskqueue.Item[string]{Spec: *s, Val: string(val)})
	})
	if err != nil || !wellFormed || len(x.items) != 1 || x.items[0].Spec.ID == "" || c.OfRuns != (c.Op.A&proto.SubmitRuns != 0) {
		return "", identity, taskqueue.ErrInvalid
	}

	it := x.items[0]
	id, identity.kind = it.Spec.ID, it.Spec.Kind
	if c.OfRuns {
		if _, isChild := rootOf(id); isChild {
			return id, identity, taskqueue.ErrInvalid
		}
		if x.raising.Signal != "" {
			raise := x.submittedRaise(c, &it)
			identity.signal, identity.raiseBytes = x.raising.Signal, raise.Size()
		}
		if x.raising.Signal == "" || x.find(id) == nil { // without a run, a raise with a signal is like any other
			if err := x.checkRuns(c); err != nil {
				return id, identity, err
			}
		}
		identity.sum, identity.debounced = x.raising.Sum(it.Val, c.Op.Key), x.raising.Debounce.Key != ""
	}

	if err = x.queue.Admits(&it.Spec, earlier); err == nil && c.NoRoom {
		err = taskqueue.ErrFull
	}
	return id, identity, err
}

// answerUnfinished applies a step of VerbTaskWatch. Unlike the operation by itself, it reads no archive and sends
// no result, so one transaction can ask about hundreds of tasks.
func (c *call) answerUnfinished() {
	var unfinished uint64
	if c.obj.stateMachine.(*executor).isUnfinished(string(c.op.Key)) {
		unfinished = 1
	}
	c.answer(machine.OK, unfinished, 0)
}
