package work

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// The executor of the runs keeps the pauses of the whole cluster in its table. They take effect in three places:
//
//   - Its own queue leases no run of a paused event or key.
//   - The queue of every other executor leases no task of a paused action or key. It copies the pauses at each call.
//   - The ledger never sees a step, so the owners of runs get the pauses and hold back the steps. Such a run is
//     suspended with runlog.WaitResume.

// keyPause is followed by the hash of a target. The value is the proto.Pause.
const keyPause = "Zp"

// pauseState is the part of an Executor that concerns pauses. Only the executor of the runs uses it.
type pauseState struct {
	pauses        []proto.Pause // in the order of their keys in the table
	pauseSet      runlog.PauseSet
	pausesChanged bool // by this call
}

func pauseKey(t runlog.PauseTarget) string {
	sum := sha256.Sum256(runlog.AppendPauseTarget(nil, t))
	return keyPause + string(sum[:16])
}

// applyOperatorVerb handles the forms of VerbTaskOperate that came with proto.LevelChecks.
func (x *Executor) applyOperatorVerb(c *Call) {
	switch c.Op.A {
	case proto.OperatorPause, proto.OperatorResume:
		x.changePause(c)
	case proto.OperatorDelete:
		x.deleteEnded(c)
	case proto.OperatorErase:
		c.Ledger.NoteDeletion()
		x.answer(c, nil)
	default:
		x.invalid(c)
	}
}

// changePause handles proto.OperatorPause and proto.OperatorResume.
func (x *Executor) changePause(c *Call) {
	p, ok := proto.ParsePause(c.Op.Val)
	pauses := c.Op.A == proto.OperatorPause
	switch {
	case !ok || !x.keepsRuns():
		x.invalid(c)
		return
	case pauses == x.isPaused(p.PauseTarget):
		x.reply(c, machine.OK, 0, 0)
		return
	case pauses && len(x.pauses) >= proto.MaxPauses:
		x.answer(c, taskqueue.ErrFull)
		return
	case pauses:
		p.Reason, p.By, p.Since = taskqueue.ShortenMessage(p.Reason), taskqueue.ShortenMessage(p.By), c.Now
		x.ensureTable(c).Put(pauseKey(p.PauseTarget), string(proto.AppendPause(nil, &p)))
	default:
		x.table.Delete(pauseKey(p.PauseTarget))
	}

	// The owners get the pauses before any lease that follows from them.
	x.loadPauses()
	for _, w := range x.queue.Workers() {
		x.sendPauses(c, w.Session)
	}
	x.queue.SetPauses(x.pauseSet.Events)
	x.queue.LeaseReady(&x.out)
	x.UpdateNeeds(c.Ledger.Serves)

	x.pausesChanged = true
	x.reply(c, machine.OK, 1, 0)
}

// loadPauses reads the pauses from the table.
func (x *Executor) loadPauses() {
	var targets []runlog.PauseTarget
	x.pauses = nil
	for key, value := range x.table.From(keyPause) {
		if !strings.HasPrefix(key, keyPause) {
			break
		}
		p, _ := proto.ParsePause([]byte(value)) // changePause has checked it
		x.pauses, targets = append(x.pauses, p), append(targets, p.PauseTarget)
	}
	x.pauseSet = runlog.NewPauseSet(targets)
}

func (x *Executor) isPaused(t runlog.PauseTarget) bool {
	return slices.ContainsFunc(x.pauses, func(p proto.Pause) bool { return p.PauseTarget == t })
}

// isResumed reports whether a wait is for the end of a pause that has ended.
func (x *Executor) isResumed(wait string) bool {
	target, ok := runlog.ParseWaitResume(wait)
	return ok && !x.isPaused(target)
}

// greetOwner gives the pauses to a session that becomes an owner of runs.
func (x *Executor) greetOwner(c *Call) {
	if len(x.pauses) > 0 {
		x.sendPauses(c, c.By)
	}
}

func (x *Executor) sendPauses(c *Call, to machine.Session) {
	var list []byte
	for i := range x.pauses {
		list = runlog.AppendPauseTarget(list, x.pauses[i].PauseTarget)
	}
	c.Ledger.Emit(machine.Who{Session: to}, &proto.Output{Code: machine.Message, Aux: proto.AuxPauses, Val: list})
}

// copyPauses gives the queue of a user's executor the cluster's pauses.
func (x *Executor) copyPauses(c *Call) {
	var pauses *taskqueue.Pauses
	if runs := c.Ledger.Executor(proto.RunsExecutor); runs != nil {
		pauses = runs.pauseSet.Actions
	}
	x.queue.SetPauses(pauses)
}

// TakePauseChange reports whether the last call has changed the pauses. The host then calls FollowPauses on all
// other executors.
func (x *Executor) TakePauseChange() (changed bool) {
	changed, x.pausesChanged = x.pausesChanged, false
	return changed
}

// FollowPauses applies a change of the pauses to a user's executor.
func (x *Executor) FollowPauses(c *Call) {
	x.advance(c)
	x.queue.LeaseReady(&x.out)
	x.flushEffects(c)
}

// HasUsersTasks reports whether the tasks are neither runs nor tickets.
func (x *Executor) HasUsersTasks() bool { return x.role == roleTasks }

// Pauses returns the pauses of the cluster, if x is the executor of the runs.
func (x *Executor) Pauses() []proto.Pause { return slices.Clone(x.pauses) }

// CountHeld returns how many of the runs or tasks a pause of the target holds back now, or would. hasAny reports
// whether the queue has one that matches, in whatever state.
func (x *Executor) CountHeld(t runlog.PauseTarget) (waiting int, hasAny bool) {
	if x.role == roleRuns && t.Action == "" || x.role == roleTasks && t.Event == "" {
		waiting, hasAny = x.queue.CountSelected(taskqueue.Selector{Kind: t.Event + t.Action, Key: t.Key})
	}
	if n := x.needs[runlog.WaitResume(t)]; n != nil {
		waiting += n.waiting
	}
	return waiting, hasAny
}

// pauseOf describes the pause that holds back a task or a run, or returns "".
func (x *Executor) pauseOf(t *task) string {
	switch s, paused := x.queue.PauseOf(t); {
	case paused && x.role == roleRuns:
		return runlog.PauseTarget{Event: s.Kind, Key: s.Key}.String()
	case paused:
		return runlog.PauseTarget{Action: s.Kind, Key: s.Key}.String()
	}

	if r := x.runs[t.Number]; r != nil && len(x.pauses) > 0 && t.State == taskqueue.Delayed {
		for _, wait := range r.Waits() {
			if target, ok := runlog.ParseWaitResume(wait); ok && x.isPaused(target) {
				return target.String()
			}
		}
	}
	return ""
}
