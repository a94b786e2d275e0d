package distgear

import (
	"context"
	"fmt"
	"iter"

	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// KeyOf returns the idempotency key of the command that ctx belongs to. It does not return the key
// that [Key] or [WithKey] has set.
//
// Deprecated: Use [IdempotencyKey].
func KeyOf(ctx context.Context) string { return IdempotencyKey(ctx) }

// StepKeyOf returns the idempotency key that the Do and the Undo of a step share. It does not return
// the key that [Step.Key] has set.
//
// Deprecated: Use [StepIdempotencyKey].
func StepKeyOf(ctx context.Context) string { return StepIdempotencyKey(ctx) }

// Runs returns an iterator over all runs.
//
// Deprecated: Use [Node.SearchRuns] with the zero [record.Query].
func (n *Node) Runs(ctx context.Context) iter.Seq2[record.Run, error] {
	return n.SearchRuns(ctx, record.Query{})
}

// SignalRun sends a signal with the value v, which may be nil, to a durable run. It is [Node.TellRun]
// for a signal without an ID, except that it does not check the length of the name.
//
// Deprecated: Use [Node.TellRun].
func (n *Node) SignalRun(ctx context.Context, id record.RunID, name string, v any) error {
	b, err := encodeSignal(v)
	if err != nil {
		return fmt.Errorf("%w: signal %s: %w", ErrInvalid, name, err)
	}
	return n.durableRuns.Signal(ctx, string(id), journal.Signal{Name: name, Value: n.types.MarkWrongSignal(name, v, b)})
}

// Signal waits for the named signal and decodes its value into v, as [Run.Receive] and [Message.Decode]
// do. If v is nil, the value is discarded. The handler cannot reply, so [Node.AskRun] returns [ErrNoReply].
//
// Unlike Receive, Signal works at every feature level, does not check the length of the name, and makes
// the type of v known to [Node.CheckSignal] before the signal arrives.
//
// Deprecated: Use [Run.Receive] and [Message.Decode]. Open runs can make this change without a new
// [Event.Version].
func (r *Run) Signal(ctx context.Context, name string, v any) error {
	r.node.types.RememberSignal(r.inner.Event(), name, v)

	m, err := r.inner.AwaitMessage(ctx, runs.SignalQuery{Names: []string{name}})
	if err != nil || v == nil {
		return err
	}
	return r.decodeSignal(&m, v)
}
