package hub

import (
	"context"

	"github.com/distgear/distgear/internal/hub/hubapi"
)

// Hub is a running hub. It is safe for concurrent use.
type Hub struct {
	hubHandle // for hubapi.Of

	// This is an *instance. With that type here, the compiler would build the ledger's generic state machines
	// again in each package that uses a Hub, which takes seconds: see TestPublicTypes_HideGenericTypes.
	running interface {
		URL() string
		Prefix() string
		Done() <-chan struct{}
		Err() error
		Close()
		Writer() bool
		Ready(ctx context.Context) error
	}
}

// hubHandle lets Hub embed a hubapi.Handle in an unexported field.
type hubHandle = hubapi.Handle

// Start starts a hub and returns when nodes can connect to it.
//
// With Peers, or on an external NATS, Start first waits until a majority of the servers is up and
// the hub has read the ledger. With Peers it also waits up to 20 s for the hub's own copy of the
// ledger, so that hubs can be restarted one after the other. A node's Join waits until one of the
// hubs is the writer.
func Start(ctx context.Context, cfg Config) (*Hub, error) {
	running, err := startInstance(ctx, cfg)
	if err != nil {
		return nil, err
	}
	return &Hub{hubapi.NewHandle(running), running}, nil
}

// URL returns the address at which nodes connect, or "" if the hub serves this process only.
func (h *Hub) URL() string { return h.running.URL() }

// Prefix returns the prefix of the NATS subjects of the hub's cluster.
func (h *Hub) Prefix() string { return h.running.Prefix() }

// Done returns a channel that is closed when the hub has ended, either by [Hub.Close], or because
// it found an earlier hub of its cluster, a feature level above its own, or a hub that is too old.
func (h *Hub) Done() <-chan struct{} { return h.running.Done() }

// Err returns the reason why the hub stopped on its own. It returns nil while the hub runs, and if
// [Hub.Close] ended it.
func (h *Hub) Err() error { return h.running.Err() }

// Close stops the hub and waits for its goroutines. Another hub, if there is one, takes over
// immediately. Otherwise nodes continue with what they know until their leases lapse.
func (h *Hub) Close() { h.running.Close() }

// Writer reports whether this hub is the ledger's writer now, as far as it knows.
func (h *Hub) Writer() bool { return h.running.Writer() }

// Ready returns nil if this hub can stand in for another one: a writer is alive, and this hub has
// stored and applied what that writer had announced. Otherwise it returns the reason, after at
// most a second.
//
// Two hubs stay ready while the third is away. A hub may be stopped when both others are ready.
func (h *Hub) Ready(ctx context.Context) error { return h.running.Ready(ctx) }
