package nodeapi

import (
	"context"
	"net/http"
	"time"

	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// IsStarting reports whether a call with ctx is part of the program's start: it comes soon after Join, and neither
// from a handler, an action or a task, nor from an HTTP request.
func (n *Node) IsStarting(ctx context.Context) bool {
	if observe.ScopeOf(ctx) != nil || ctx.Value(http.ServerContextKey) != nil { // a handler may run before Joined is set
		return false
	}
	return time.Since(n.Joined) < taskqueue.DeclarationWindow*time.Millisecond
}
