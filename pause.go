package distgear

import (
	"context"
	"slices"

	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/record"
)

// Pause holds back the durable work of an event, an action or a key in the whole cluster, until [Node.Resume]:
//
//	_, err := n.Pause(ctx, record.PauseRequest{PauseTarget: record.PauseTarget{Action: "charge"}, Reason: "the bank is down"})
//
// New runs and tasks are accepted, and wait. Attempts that have begun continue, and a run that is on a node stops before
// its next step or undo. Timeouts and deadlines keep running. Calls, and runs and tasks that are not durable, are
// never paused. In a process that is alone and has no Config.Dir, no task is durable.
//
// A nil error means that the ledger has stored the pause. The error is [ErrInvalid] for a name or key that the cluster
// does not know, and for a name whose names in Formerly are not paused yet, unless Force is set.
// After [ErrUnknown], repeat the call. Pause needs feature level 11.
func (n *Node) Pause(ctx context.Context, r record.PauseRequest) (record.PauseResult, error) {
	if err := n.api.RefuseRepeat(ctx, "Node.Pause", nodeapi.UseAction); err != nil {
		return record.PauseResult{}, err
	}

	result, err := n.durableRuns.Pause(ctx, r)
	return result, n.notFoundOrLeft(err)
}

// Resume ends the pause that has exactly the target of r. The error is [ErrInvalid] if there is none. Work that
// another pause holds back too keeps waiting.
func (n *Node) Resume(ctx context.Context, r record.PauseRequest) (record.PauseResult, error) {
	if err := n.api.RefuseRepeat(ctx, "Node.Resume", nodeapi.UseAction); err != nil {
		return record.PauseResult{}, err
	}

	result, err := n.durableRuns.EndPause(ctx, r)
	return result, n.notFoundOrLeft(err)
}

// Pauses returns the pauses that are in force, the oldest first. A paused executor is not among them: see package
// executor.
func (n *Node) Pauses(ctx context.Context) ([]record.Pause, error) {
	all, err := n.durableRuns.Pauses(ctx)
	return all, n.notFoundOrLeft(err)
}

// handledActions returns the sorted names of the actions that this node handles.
func (n *Node) handledActions() (names []string) {
	for name, o := range n.offers.Load().byKind {
		if !o.event {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
