package txwork

import (
	"context"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Host describes a node. The root package sets it.
type Host struct {
	Node    any // the *distgear.Node
	Cluster string
}

type hostKey struct{}

// SetHost is called once, by Join.
func SetHost(node *nodeapi.Node, h Host) { node.Value(hostKey{}, func() any { return h }) }

// HostOf returns what SetHost has set.
func HostOf(node *nodeapi.Node) Host {
	h, _ := node.Existing(hostKey{}).(Host)
	return h
}

// A LocalQueue is a durable executor in a process that is alone. Its tasks are not in the ledger, so a
// transaction asks it before the commit, and submits to it afterwards.
type LocalQueue interface {
	// Admits returns nil if the queue would take the task after so many earlier ones. The error wraps
	// fault.ErrConflict if it never will.
	Admits(ctx context.Context, w *Work, earlier int) error

	// Start submits a task that was admitted, and noted age ago. It waits if others have taken the room meanwhile.
	Start(ctx context.Context, w *Work, age time.Duration) error

	// Owes reports whether a task that was given to Start has not had its outcome: it has not ended, or
	// has ended only because the node leaves or the executor was shut down.
	Owes(id string) bool
}

type localKey string

// SetLocalQueue registers the queue of an executor, and returns the one that was registered first.
func SetLocalQueue(node *nodeapi.Node, executor string, create func() LocalQueue) LocalQueue {
	return node.Value(localKey(executor), func() any { return create() }).(LocalQueue)
}

// LocalQueueOf returns the queue of an executor, or nil if none is registered.
func LocalQueueOf(node *nodeapi.Node, executor string) LocalQueue {
	q, _ := node.Existing(localKey(executor)).(LocalQueue)
	return q
}

// IsLocal reports whether the tasks of an executor go to a LocalQueue on this node.
func IsLocal(node *nodeapi.Node, executor string) bool {
	return node.Ledger.Alone() && executor != proto.RunsExecutor
}
