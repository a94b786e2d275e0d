package nodeapi

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/runner"
)

// UseAction is the usual advice of RefuseRepeat.
const UseAction = "move it into an action, and write `out, err := action.Run(ctx, r, distgear.Any(), in)`"

// IsGuarded reports whether ctx is that of a durable event's handler, whose changes must be journaled or refused. The
// handler may be that of another node in this process.
func (*Node) IsGuarded(ctx context.Context) bool { return runner.GuardOf(ctx) != nil }

// BeforeChange is RefuseRepeat, followed by BeforeEffect.
func (n *Node) BeforeChange(ctx context.Context, method, advice string) error {
	if !runner.HasHolder(ctx) {
		return nil
	}
	if err := n.RefuseRepeat(ctx, method, advice); err != nil {
		return err
	}
	return runner.BeforeEffect(ctx)
}

// RefuseRepeat parks the run and returns an error if ctx is that of a durable event's handler, which would make a change
// again in each replay. method names the change, and advice has the line to write instead.
func (*Node) RefuseRepeat(ctx context.Context, method, advice string) error {
	guard := runner.GuardOf(ctx)
	if guard == nil {
		return nil
	}
	return guard.RefuseRepeat(fmt.Sprintf(
		"%s in a durable handler would be repeated whenever the run resumes: %s; if repeating it is harmless, pass `distgear.Repeatable(ctx)`", method, advice))
}

// ChangeOnce makes a change with an ID once for all calls of a durable handler, and returns its result to each. method
// names the change, what describes it for an operator, work is the event or action that it starts, if any, and identity
// tells it from others. IsGuarded must be true for ctx, and is false for the context of change.
func ChangeOnce(ctx context.Context, method, what, work string, identity []any, change func(context.Context) ([]byte, error)) ([]byte, error) {
	sum := sha256.New()
	for _, part := range identity {
		b, err := codec.AppendIdentity(nil, part) // stays the same when the type gains a field
		if err != nil {
			b, _ = codec.AppendAny(nil, part) // change reports a value that cannot be encoded
		}
		sum.Write(append(b, 0))
	}
	return runner.GuardOf(ctx).ChangeOnce(runner.AllowRepeats(ctx), method, fmt.Sprintf("%x", sum.Sum(nil)[:16]), what, work, change)
}

// BeforeEffect is runner.BeforeEffect.
func (*Node) BeforeEffect(ctx context.Context) error { return runner.BeforeEffect(ctx) }
