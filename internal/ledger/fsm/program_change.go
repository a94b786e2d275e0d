package fsm

// This file applies the steps in which an operator changes the state of copies.

import (
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// change applies a VerbProgramChange.
func (x *wovenProgram) change(c *call) {
	if !c.rules.StateTools || !x.HasRoots() {
		c.invalid()
		return
	}

	run, op := x.Coordinator(), c.op
	step, attempt := proto.SplitChangeStep(op.A)
	if step != proto.ChangeReserve && !run.IsReservedBy(uint64(c.ses.id)) {
		c.invalid()
		return
	}

	isDone := true
	switch step {
	case proto.ChangeReserve:
		isDone = run.Reserve(uint64(c.ses.id))
	case proto.ChangePause:
		run.AskForPause(attempt, time.Duration(op.B), op.Val)
	case proto.ChangeGiveUp:
		run.GiveUpPause()
	case proto.ChangeStage:
		isDone = run.Stage(op.Val)
	case proto.ChangeApply:
		if isDone = run.Stage(op.Val); isDone {
			run.Change(attempt, op.B)
		}
	case proto.ChangeLook:
	default:
		c.invalid()
		return
	}

	x.emitOutputs(c)
	if pause := run.Pause(); isDone {
		c.answer(machine.OK, proto.ChangeStep(pause.Phase).OfAttempt(pause.Attempt), 0)
	} else {
		c.answer(machine.Refused, 0, 0)
	}
}
