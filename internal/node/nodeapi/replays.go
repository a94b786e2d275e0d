package nodeapi

import (
	"context"

	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/net/runner"
)

// A ReplayWarning is about a call that the journal of a durable run does not record.
type ReplayWarning string

// The warnings of WarnIfReplayed.
const (
	RepeatedCall   ReplayWarning = "a durable handler calls or sends an action, and does so again whenever its run resumes: use Action.Run"
	RepeatedRaise  ReplayWarning = "a durable handler raises an event without an ID, and does so again whenever its run resumes: use Event.RaiseFrom or Event.Run"
	RepeatedSubmit ReplayWarning = "a durable handler submits a task without an ID, and does so again whenever its run resumes: use Action.Run, or executor.ID with a durable executor"
)

// loggedWarning is the key under which a node records that it has logged a warning.
type loggedWarning struct {
	text        ReplayWarning
	event, kind string
}

// WarnIfReplayed logs a warning if ctx is that of a durable event's handler, once for each such event and each kind
// that it starts. A node without durable events does not look at ctx.
func (n *Node) WarnIfReplayed(ctx context.Context, text ReplayWarning, kind string) {
	if n.HasDurableEvents.Load() {
		n.warnIfReplayed(ctx, text, kind)
	}
}

func (n *Node) warnIfReplayed(ctx context.Context, text ReplayWarning, kind string) {
	s := observe.ScopeOf(ctx)
	if s == nil || !s.DurableRun {
		return
	}
	n.Value(loggedWarning{text, s.Event, kind}, func() any {
		n.Logger.Warn(string(text), "event", s.Event, "kind", kind)
		return true
	})
}

// BeforeEffect is runner.BeforeEffect. A node without durable events does not look at ctx.
func (n *Node) BeforeEffect(ctx context.Context) error {
	if !n.HasDurableEvents.Load() {
		return nil
	}
	return runner.BeforeEffect(ctx)
}
