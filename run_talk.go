package distgear

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// SetStatus publishes v as the run's status: [Node.FindRun] and [Node.WatchRun] return it as JSON, also while no
// node owns the run, and after its end. It returns [ErrInvalid] if v cannot be encoded in 16 KiB.
//
// SetStatus does not wait, and adds nothing to the journal. The latest status of a durable run is sent with
// the run's next entry, or separately after 100ms. When the handler is called again, the calls that it has made
// before change nothing. They are recognized by their count, so the handler should make the same calls each time.
func (r *Run) SetStatus(v any) error {
	b, err := encodeWithin("status", v, runs.MaxStatus)
	if err == nil && r.inner.Durable() {
		err = r.requireTalk("Run.SetStatus")
	}
	if err == nil {
		r.inner.SetStatus(b)
	}
	return err
}

// A Message is a signal that a handler has received. It is safe for concurrent use.
type Message struct {
	Name string // of the signal

	run   *Run
	inner runs.Message
}

// Receive waits for a signal that has one of the names, and returns the one that arrived first. Each signal is
// received once. When the handler is called again, it receives the same messages in the same order, provided
// that no two of its goroutines wait for the same name.
//
// The run must be durable, and may be suspended as in [Run.Sleep]. A timeout of ctx restarts if the run is
// suspended before it first uses ctx. To limit the wait, prefer [Run.ReceiveWithin].
func (r *Run) Receive(ctx context.Context, names ...string) (*Message, error) {
	return r.receive(ctx, runs.SignalQuery{Names: names, Replies: true})
}

// ReceiveWithin is [Run.Receive] for at most d, counted from when the run first reached this call. ok is false
// if the hub has accepted no signal by then, even if the run resumes later. With a d of zero it does not wait, and so can drain the pending signals.
func (r *Run) ReceiveWithin(ctx context.Context, d time.Duration, names ...string) (m *Message, ok bool, err error) {
	m, err = r.receive(ctx, runs.SignalQuery{Names: names, Replies: true, Limited: true, Within: d})
	if errors.Is(err, runs.ErrNoMessage) {
		return nil, false, nil
	}
	return m, err == nil, err
}

func (r *Run) receive(ctx context.Context, q runs.SignalQuery) (*Message, error) {
	if len(q.Names) == 0 {
		return nil, fmt.Errorf("%w: Receive needs the name of a signal", ErrInvalid)
	}
	for _, name := range q.Names {
		if err := checkSignalName("each of names", name); err != nil {
			return nil, fmt.Errorf("%w: Receive: %w", ErrInvalid, err)
		}
	}
	if err := r.requireTalk("Run.Receive"); err != nil {
		return nil, err
	}

	m, err := r.inner.AwaitMessage(ctx, q)
	if err != nil {
		return nil, err
	}
	return &Message{Name: m.Name, run: r, inner: m}, nil
}

// Decode decodes the signal's value into v. [Node.CheckSignal] checks later values against the type of v.
//
// The error is [ErrInvalid] for a sender's mistake, such as JSON that was written by hand, or text instead of a struct.
// If the value seems to be that of another version of the type, the run is parked, and the error wraps [ErrSuspended].
func (m *Message) Decode(v any) error {
	m.run.node.types.RememberSignal(m.run.inner.Event(), m.inner.Name, v)
	return m.run.decodeSignal(&m.inner, v)
}

// Reply responds to the caller of [Node.AskRun] with v, which may be nil. The handler may reply at any time before
// it returns, and need not know whether a caller waits. Only the first reply to a message counts.
//
// Reply does not wait: the hub stores the reply together with all that the run has done before. It returns
// [ErrInvalid] if v cannot be encoded in 256 KiB, and the caller then gets that error too. On any other error the
// handler must return, as after [Run.Sleep].
func (m *Message) Reply(v any) error {
	b, err := encodeWithin("reply to "+m.inner.Name, v, durable.MaxSignal)
	identity, _ := codec.AppendIdentity(nil, v) // err reports a value that cannot be encoded
	if stopped := m.run.inner.Reply(&m.inner, b, identity, err); stopped != nil {
		return stopped
	}
	return err
}

// Fail is [Message.Reply] with an error, which the caller gets as a [*RemoteError]. The run continues.
func (m *Message) Fail(err error) error {
	if err == nil {
		return fmt.Errorf("%w: Fail needs an error: use Reply", ErrInvalid)
	}
	return m.run.inner.Reply(&m.inner, nil, nil, err)
}

// Continue returns an error for the handler of a durable run to return. The run then begins its next round:
// the handler is called with the input in and an empty journal. So a run can continue indefinitely.
//
//	return State{}, r.Continue(next)
//
// The run keeps its ID, its status and its pending signals, and futures and a parent keep waiting for its end.
// [Event.Timeout] and [Run.Version] are reset, and the keys of steps differ from those of earlier rounds.
//
// A round that has continued is final. No cancellation, parent or fork undoes or repeats its plans, and messages
// that it has not replied to get [ErrNoReply]. A run that is cancelled ends instead of continuing.
//
// If in is not a valid input of the event, the run fails with [ErrInvalid].
func (r *Run) Continue(in any) error {
	b, err := encodeWithin("input of the next round", in, broker.MaxObject)
	if err == nil {
		err = r.requireTalk("Run.Continue")
	}
	if err != nil {
		return err
	}
	return &runs.Continuation{Run: &r.inner, NextRound: journal.NextRound{Input: codec.MarkUntyped(b, in, broker.MaxObject)}}
}

// Round returns how many rounds the run has had before this one: see [Run.Continue]. A run that a [Signal] has
// raised under the ID of an ended one continues the count.
func (r *Run) Round() int { return int(r.inner.Round()) }

// continuation returns the Continuation of r in the error of its handler, if there is one, or else the error.
func (e *Event[In, Out]) continuation(r *Run, err error) (*runs.Continuation, error) {
	next, ok := errors.AsType[*runs.Continuation](err)
	if !ok || next.Run != &r.inner {
		return nil, err
	}

	// This very handler has written the input, so what does not fit is its mistake, and no change of the type.
	_, change := codec.Of[In]{}.Read(next.Input)
	if err := change.Refusal(); err != nil {
		return nil, fault.UndecodableInput("event", e.Name, e.inputType(), next.Input, err)
	}

	next.Version = e.Version
	return next, nil
}

// encodeWithin encodes a value that a handler sends to the hub, in at most limit bytes.
func encodeWithin(what string, v any, limit int) ([]byte, error) {
	b, err := codec.AppendAny(nil, v)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %s: %w", ErrInvalid, what, err)
	case len(b) > limit:
		return nil, fmt.Errorf("%w: %s has %d bytes encoded, %d are allowed: pass large data by reference", ErrInvalid, what, len(b), limit)
	}
	return b, nil
}

// requireTalk returns ErrInvalid unless the run is durable.
func (r *Run) requireTalk(what string) error {
	if !r.inner.Durable() {
		return fmt.Errorf("%w: %s is for durable events, and %s is not one", ErrInvalid, what, r.inner.Event())
	}

	return nil
}
