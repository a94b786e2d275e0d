package distgear

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Progress reports the progress of the action that runs with ctx, in a step, a call or a task. The report is a
// sign of life for [Action.Heartbeat], operators see it, and the next attempt gets it from [LastProgress].
//
// An attempt that reports a new value is taken to have advanced, so the nodes that were lost before it no longer
// count: see [Action.Idempotent]. An action that always restarts from the beginning should report a constant.
//
// Progress may be called often. It encodes v and waits for nothing, and only some of the reports are sent while
// the attempt runs. Outside an action it does nothing. In an Undo it is only a sign of life.
//
// It returns [ErrInvalid], and reports nothing, if v cannot be encoded or has more than 16 KiB.
//
// The submitter of a task does not receive v. To show it how much of the task is done, use executor.Progress.
func Progress[T any](ctx context.Context, v T) error {
	b, err := codec.Append(make([]byte, 0, initialPayloadCap), v)
	if err != nil {
		return fmt.Errorf("%w: progress: %w", ErrInvalid, err)
	}
	if len(b) > wire.MaxProgress {
		return fmt.Errorf("%w: the progress has %d bytes encoded, %d are allowed: report a position, and keep the data elsewhere", ErrInvalid, len(b), wire.MaxProgress)
	}

	if c := runner.CommandOf(ctx); c != nil {
		c.Progress.SetValue(string(b))
	}
	return nil
}

// LastProgress decodes into v the last value that this attempt or an earlier one has passed to [Progress]. If
// there is none, it leaves v as it is and returns false.
//
// After an attempt that has failed, or that [Node.Leave] has stopped, the value is exactly the last one. After the
// loss of a node it is a recent one, so the work that follows the value may have been done already.
//
// The error wraps [ErrInvalid] if the value does not fit v, as after a field was renamed. The action may then
// start over. If it returns the error instead, and is idempotent or marks the error as [Clean], a durable task or the
// step of a durable run goes to a node whose type fits, or is parked.
func LastProgress[T any](ctx context.Context, v *T) (found bool, err error) {
	if v == nil {
		return false, fmt.Errorf("%w: last progress: v is nil", ErrInvalid)
	}
	c := runner.CommandOf(ctx)
	if c == nil {
		return false, nil
	}
	value := c.Progress.Value()
	if value == "" {
		return false, nil
	}

	last, change := codec.Of[T]{}.Read([]byte(value))
	if misfit := change.Misfit(nil); misfit != nil {
		return false, fmt.Errorf("%w: %w", ErrInvalid, progressMisfit{fmt.Errorf("the last progress %w", misfit)})
	}
	*v = last
	return true, nil
}

// withLastProgress ends the progress of a command, and adds it to the command's report.
func withLastProgress(ctx *runner.Context, rep wire.Report) wire.Report {
	return wire.WithProgress(rep, wire.Progress{Value: ctx.Progress.Finish().Value})
}

// flushProgress sends the progress that the running commands hold back. A node that leaves does so while their
// senders still listen.
func (n *Node) flushProgress() {
	for _, ctx := range n.pool.Running() {
		ctx.Progress.Flush()
	}
}

// ProgressRoute implements runner.ProgressSource.
func (l *localCommand) ProgressRoute() runner.ProgressRoute {
	return runner.ProgressRoute{Resumed: l.Resumed, Sink: l, Interval: transport.ProgressInterval}
}

// SendProgress implements runner.ProgressSink.
func (l *localCommand) SendProgress(p wire.Progress) {
	if to, ok := l.receiver.(transport.ProgressReceiver); ok && p.Value != "" {
		to.Progressed(p.Value)
	}
}
