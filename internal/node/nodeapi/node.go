// Package nodeapi is the interface of a node for the packages that build on it: objects, tasks and
// durable runs. It gives them the node's session with the ledger, the means to run commands, and a
// place for their per-node state.
//
//	api := nodeapi.Of(n)
//	reg := api.Value(key{}, func() any { return newRegistry(api) }).(*registry)
//
// # Files
//
//	node.go       Node, and the values that packages keep in it
//	shared.go     values that are held weakly
//	execution.go  the functions by which tasks run on a node
//	registry.go   raw handlers, extra kinds and listeners
//	leave.go      the stages of Leave
//	holders.go    how Leave stops the holders of locks
//	askhub.go     requests to the hub
//	keys.go       which values a node seals, and which it must not send
//	level.go      features that need a level of the cluster
//	stored.go     stored values whose types may have changed
//	replays.go    warnings of calls that a durable handler would repeat
package nodeapi

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/record"
)

// Node is the internal interface of one distgear.Node, and lives as long as that does. When the
// node leaves, the ledger's session ends, but the stored values are not closed.
//
// A Node is safe for concurrent use. Join sets the exported fields, which are constant afterwards.
// It has no goroutines, and calls listeners without holding a lock.
type Node struct {
	Name   string
	Joined time.Time      // when Join returned
	Ledger *ledger.Client // opens its session when it is first used
	Logger *slog.Logger
	Keys   *seal.Ring // nil without encryption

	// Ask sends a request to the hub and waits for the answer. kind is one of the kinds of package
	// ledger. Ask is nil if the node is alone.
	Ask func(ctx context.Context, kind string, in []byte) ([]byte, error)

	// Level returns the cluster's feature level as of the last beat, or 0 if the hub does not say. Level is nil
	// if the node is alone.
	Level func() uint8

	// WatchCertificates is that of the node's membership.Session, or nil if the node is alone.
	WatchCertificates func(context.Context, *certs.Set)

	// AuditUploads is that of the hub in this process, or nil if there is none.
	AuditUploads func(record func(pool.Upload))

	// IsAlone says that no other process takes part in this one's work. Unlike Ledger.Alone, it also holds for
	// a process that has a hub only to keep its data in a directory.
	IsAlone bool

	// IsUnstored reports whether the ledger is only in memory, although the user has not asked for that. It is nil
	// if this node has asked for it.
	IsUnstored func() bool

	// ShortLived is set by the distgear command, before it uses the node. Such a node must not hold work back.
	ShortLived bool

	Execution

	// ReadUnknown has an *atomic.Bool for each reflect.Type of a map's values. It outlasts the handles of maps.
	ReadUnknown sync.Map

	Meters    observe.Meters
	Tracer    observe.Tracer        // nil if the node does not trace
	TaskScope *observe.Scope        // of the attempts of tasks
	RunStates func() map[string]int // counts the node's runs by their record.RunState

	// CountStuck asks the live nodes how many of their runs are stuck. The hub counts those without an owner.
	CountStuck func(ctx context.Context) int

	// CountRuns is runs.Finder.Count.
	CountRuns func(ctx context.Context) (RunCounts, error)

	// IsDurable reports whether the nodes that handle an event declare it durable.
	IsDurable func(event string) bool

	// ListRuns is runs.Finder.ListAfter, with the errors of distgear.Node.SearchRuns.
	ListRuns func(ctx context.Context, q record.Query, cursor string, visit func(rec record.Run, next func() string) bool) error

	// CheckInput and CheckSignal are the methods of distgear.Node.
	CheckInput  func(ctx context.Context, event string, in []byte, strict bool) (Verdict, error)
	CheckSignal func(ctx context.Context, id record.RunID, name string, v []byte, strict bool) (Verdict, error)

	// Waiters pools the waiters of locks. Each node has its own pool, because channels cannot cross
	// the bubbles of testing/synctest.
	Waiters sync.Pool

	// Transactions is set by package objects, for which Value would cost a lock in each transaction.
	Transactions atomic.Value

	// Names answers the questions of an operator who pauses a name.
	Names Names

	askedLevel atomic.Uint32 // the cluster's level, if RequireLevel has learned it before a beat did

	mu     sync.Mutex
	values map[any]*value

	registry registry
}

// value is an entry of Node.values. Value uses the first three fields, and Shared the last.
type value struct {
	once     sync.Once
	v        any
	ready    atomic.Bool // v is set
	loadWeak func() any  // returns nil once the value has been garbage collected
}

// Value returns the value stored under key. The first call for a key stores the result of create,
// which may itself call Value with other keys.
func (n *Node) Value(key any, create func() any) any {
	n.mu.Lock()
	v := n.values[key]
	if v == nil {
		if n.values == nil {
			n.values = map[any]*value{}
		}
		v = &value{}
		n.values[key] = v
	}
	n.mu.Unlock()

	v.once.Do(func() {
		v.v = create()
		v.ready.Store(true)
	})
	return v.v
}

// load returns the value, or nil if it is not created yet or was garbage collected. v may be nil.
func (v *value) load() any {
	switch {
	case v == nil:
		return nil
	case v.loadWeak != nil:
		return v.loadWeak()
	case v.ready.Load():
		return v.v
	}
	return nil
}

// Existing returns what Value or Shared has created for a key, or nil. It creates nothing.
func (n *Node) Existing(key any) any {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.values[key].load()
}

// Values returns all stored values.
func (n *Node) Values() []any {
	n.mu.Lock()
	defer n.mu.Unlock()

	all := make([]any, 0, len(n.values))
	for _, v := range n.values {
		if v.loadWeak != nil {
			if p := v.loadWeak(); p != nil {
				all = append(all, p)
			}
		} else if v.ready.Load() {
			all = append(all, v.v)
		}
	}
	return all
}
