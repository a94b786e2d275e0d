package tasks

import (
	"fmt"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// A durable task keeps the key with which it was submitted: its workers seal progress, errors and the result with
// that key too, so its submitter can read them. For a plain task they use their own key, and name it to the ledger.
// The attempts of a FastQueue are sealed by the transport.

// sealInput returns the input of a durable task as the ledger gets it, and the ID of its key, if any.
func sealInput(node *nodeapi.Node, executor, kind string, in []byte) ([]byte, sealed.KeyID, error) {
	if node.Keys == nil && !node.OthersSeal() || sealed.Is(in) { // the input of a schedule is sealed already
		return in, sealed.KeyOf(in), nil
	}

	k, err := node.KeyForWork(MemberKind(executor))
	if err != nil {
		return nil, "", err
	}
	return k.Seal(in, seal.Input(kind)), k.ID(), nil
}

// requireKey makes a task go only to workers with a key. The empty ID changes nothing.
func requireKey(s *Spec, id sealed.KeyID) {
	if id != "" {
		s.Labels = sealed.WithKeys(s.Labels, id)
	}
}

// open sets the input of an attempt, and the key for what the attempt reports. That is own if the task is plain.
func (a *durableAttempt) open(in []byte, own *seal.Key) (err error) {
	node := a.holder.q.node
	if a.sealer = node.Keys.Find(sealed.KeyOf(in)); a.sealer == nil {
		a.sealer, a.bringsKey = own, own != nil
	}

	if sealed.Is(a.resumed) {
		resumed, err := node.Keys.Open([]byte(a.resumed), seal.Status(a.id))
		if err != nil {
			return fmt.Errorf("the progress of task %s: %w", a.id, err)
		}
		a.resumed = string(resumed)
	}

	if a.Input, err = node.Keys.Open(in, seal.Input(a.Kind)); err != nil {
		return fmt.Errorf("the input of task %s: %w", a.id, err)
	}
	return nil
}

// reportResult ends the job of a durable task that is OK. A large result must have been fetched.
func (q *ledgerQueue) reportResult(j *Job, id string, payload []byte) {
	payload, err := q.node.Keys.Open(payload, seal.Result(id))
	if err != nil {
		j.End(fmt.Errorf("task %s is OK, but its result cannot be retrieved: %w", id, err))
		return
	}
	j.Report(q.node, &wire.Report{Outcome: wire.OK, Over: true, Payload: payload}, "")
}

// openFailure is parseFailure for a failure that may be sealed.
func openFailure(keys *seal.Ring, id string, b []byte) (node string, e *wire.Error) {
	node, e = parseFailure(b)
	return node, keys.OpenError(e, seal.Result(id))
}

// openTasks opens the values in a page of the ledger, as far as this node can.
func openTasks(keys *seal.Ring, tasks []TaskState) {
	for i := 0; keys != nil && i < len(tasks); i++ {
		t := &tasks[i]
		t.Checkpoint = keys.Peek(t.Checkpoint, seal.Status(t.ID))
		if t.State == "ok" {
			t.Val = keys.Peek(t.Val, seal.Result(t.ID))
		} else {
			t.Val = keys.Peek(t.Val, seal.Input(t.Kind))
		}

		if len(t.Failure) > 0 {
			node, e := openFailure(keys, t.ID, t.Failure)
			t.Failure = appendFailure(node, e)
		}
	}
}

// withholdValues replaces the values and errors in the answer to a node that lacks a key.
func withholdValues(p *proto.Page, id sealed.KeyID) {
	placeholder := sealed.Placeholder(id)
	hideText := func(text *string) {
		if *text != "" {
			*text = placeholder
		}
	}
	hide := func(value *[]byte) {
		if len(*value) > 0 {
			*value = []byte("r" + placeholder) // as package codec encodes a string
		}
	}

	for i := range p.Tasks {
		t := &p.Tasks[i]
		hide(&t.Val)
		hide(&t.Checkpoint)
		hideText(&t.Message)
		t.Failure = nil
		for j := range t.History {
			hideText(&t.History[j].Message)
		}
	}
	for i := range p.Executors {
		for j := range p.Executors[i].LastFailed {
			hideText(&p.Executors[i].LastFailed[j].Message)
		}
	}
}
