package work

import (
	"bytes"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// LifecycleEvent reports a change of a task to subscribers. Its JSON is that of lifecycle.Event.
type LifecycleEvent struct {
	At      int64  `json:"at"` // ms since 1970
	ID      string `json:"id"`
	Event   string `json:"event"`
	What    string `json:"what"`
	Node    string `json:"node,omitempty"`
	Epoch   uint32 `json:"epoch,omitempty"`
	Step    string `json:"step,omitempty"`
	Outcome string `json:"outcome,omitempty"`
	Text    string `json:"text,omitempty"`
}

// publishMove publishes the lifecycle event for a TaskMoved effect.
func (x *Executor) publishMove(c *Call, e *taskqueue.Effect[string]) {
	t := e.Task
	event := &LifecycleEvent{At: c.Now, ID: t.ID, Event: t.Kind(), What: e.Text}
	if e.To.Session != 0 {
		event.Node = c.Ledger.Node(e.To.Session)
	}

	switch e.Text {
	case taskqueue.MoveOwned:
		event.Epoch = t.Epoch
	case taskqueue.MoveParked:
		if event.Text = t.Reason(); t.Cause == taskqueue.CauseTooManyLosses {
			event.Text = runlog.ParkedReason(event.Text)
		}
	case taskqueue.MoveFinished:
		event.Outcome, event.Text = x.outcome(t), t.Reason()
	}
	c.Ledger.Publish(event)
}

// outcome returns how a task has ended, in the words of its record.
func (x *Executor) outcome(t *taskqueue.Task[string]) string {
	if x.endState != "" {
		return x.endState
	}
	switch {
	case t.Outcome == taskqueue.OK:
		return "ok"
	case t.Cause == taskqueue.CauseCancelled, t.Outcome == taskqueue.NeverRan:
		return "cancelled"
	}
	return "failed"
}

// reportStuck records and publishes that an undo of a run needs an operator.
func (x *Executor) reportStuck(c *Call, t *taskqueue.Task[string], step string) {
	x.ensureRun(t).Note(runlog.Note{At: c.Now, Verb: "stuck", Node: c.Ledger.Node(c.By), Text: step}, c.Strict)
	if c.Observed {
		c.Ledger.Publish(&LifecycleEvent{At: c.Now, ID: t.ID, Event: t.Kind(), What: "stuck", Node: c.Ledger.Node(c.By), Step: step})
	}
}

// addNote records what an operator did to a run.
func (x *Executor) addNote(c *Call, t *taskqueue.Task[string], verb string, text []byte) {
	by, _ := SplitOperator(&c.Op)
	x.ensureRun(t).Note(runlog.Note{At: c.Now, Verb: verb, Node: c.Ledger.Node(c.By), By: string(by), Text: string(text)}, c.Strict)
}

// SplitOperator splits op.Val into the operator's name, its first op.B bytes, and the rest.
func SplitOperator(op *proto.Op) (who, rest []byte) {
	n := 0
	if len(op.Key) > 0 && op.B <= uint64(len(op.Val)) {
		n = int(op.B)
	}
	return op.Val[:n], op.Val[n:]
}

// handleNote handles RunNote, whose value has a verb and a text, separated by a zero byte.
func (x *Executor) handleNote(c *Call, t *taskqueue.Task[string]) {
	_, rest := SplitOperator(&c.Op)
	verb, text, ok := bytes.Cut(rest, []byte{0})
	if !ok || len(verb) == 0 {
		x.invalid(c)
		return
	}

	x.addNote(c, t, string(verb), text)
	x.answer(c, nil)
}
