// Package lifecycle reports the progress of durable runs as it happens. A subscriber receives an
// [Event] whenever a run of the cluster is accepted, owned, suspended, parked, stuck or finished.
//
//	s, err := lifecycle.Subscribe(ctx, n, 0)
//	defer s.Close()
//	for e, err := range s.All(ctx) {
//		fmt.Println(e.At, e.ID, e.Event, e.What, e.Node, e.Outcome)
//	}
//
// # Guarantees
//
// While a subscription lasts, it receives every event once and in the ledger's order, whichever
// node and hub the event comes from. Without subscribers the events cost the cluster nothing.
//
// Use events to observe runs, not to trigger work: they are not kept for absent subscribers. To
// learn what happened without a subscription, use [distgear.Node.SearchRuns] and [distgear.Node.FindRun].
//
// # Failures
//
// A subscription that is read too slowly ends with [shared.ErrSlow], and delays no other. One whose
// node was cut off from the hub ends with [shared.ErrSessionLost], and may have missed events:
// subscribe again, and then look at the runs. [distgear.Node.Leave] ends all subscriptions of the
// node.
package lifecycle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// The values of [Event.What]. Programs should ignore values that they do not know.
const (
	Accepted  = record.Accepted               // the ledger stored the run
	Owned     = record.Owned                  // Node drives the run from now on, under Epoch
	Suspended = record.Happening("suspended") // the run waits for a signal, a time, a child or a worker, on no node
	OwnerGone = record.OwnerGone              // Node was lost; another node will own the run
	Parked    = record.SetAside               // an operator must decide; Text says why
	Stuck     = record.BeginStuck             // Step's undo, or Step after the pivot, needs an operator
	Finished  = record.Finished               // the run ended; Outcome is its record.RunState
)

// An Event is a change in the state of a durable run.
type Event struct {
	At      time.Time        `json:"at"` // by the clock of the hub
	ID      record.RunID     `json:"id"`
	Event   string           `json:"event"` // the name of the run's distgear.Event
	What    record.Happening `json:"what"`  // one of this package's constants
	Node    cluster.NodeName `json:"node,omitempty"`
	Epoch   uint64           `json:"epoch,omitempty"`
	Step    string           `json:"step,omitempty"`
	Outcome string           `json:"outcome,omitempty"`
	Text    string           `json:"text,omitempty"`
}

// A Subscription is a stream of events. It is safe for concurrent use; each event goes to one
// reader.
type Subscription struct {
	topic *shared.Subscription[json.RawMessage]
	alone cluster.NodeName // the node's name if it is alone; otherwise empty
	keys  *seal.Ring
}

// Subscribe starts a subscription, which receives all events that happen after Subscribe has
// returned. ctx limits only this call; end the subscription with [Subscription.Close].
//
// At most buffer events, and at most 16 MiB, wait to be read. Beyond that the subscription ends
// with [shared.ErrSlow]. A buffer of 0 means 1,024.
func Subscribe(ctx context.Context, n *distgear.Node, buffer int) (*Subscription, error) {
	s, err := shared.NewTopic[json.RawMessage](n, durable.ExecutorName+proto.LifecycleSuffix).Subscribe(ctx, buffer)
	if err != nil {
		return nil, err
	}

	sub := &Subscription{topic: s, keys: nodeapi.Of(n).Keys}
	if nodeapi.Of(n).Ledger.Alone() {
		sub.alone = n.Name()
	}
	return sub, nil
}

// Next waits for the next event. Once the subscription has ended and its events are read, every
// call returns the reason: [shared.ErrSlow], [shared.ErrSessionLost] or [shared.ErrClosed]. If ctx
// ends, Next returns its cause, and the subscription continues.
func (s *Subscription) Next(ctx context.Context) (e Event, err error) {
	m, err := s.topic.Next(ctx)
	if err != nil {
		return e, err
	}

	type bare Event
	message := struct {
		*bare

		At int64 `json:"at"` // ms since 1970
	}{bare: (*bare)(&e)}
	if err := json.Unmarshal(m.Value, &message); err != nil {
		return e, fmt.Errorf("%w: the hub's report about a run: does the hub run another version? %w", shared.ErrMismatch, err)
	}

	e.At, e.Text = time.UnixMilli(message.At), s.keys.OpenText(e.Text)
	switch e.What { //nolint:exhaustive // the other events have no node
	case Owned, Suspended, OwnerGone, Stuck:
		e.Node = cmp.Or(e.Node, s.alone)
	}
	return e, nil
}

// All returns an iterator over the events. It yields the first error of [Subscription.Next] and
// stops. After Close it stops without yielding [shared.ErrClosed].
func (s *Subscription) All(ctx context.Context) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for {
			e, err := s.Next(ctx)
			if errors.Is(err, shared.ErrClosed) || !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// Close ends the subscription and drops unread events. It does not block, and may be called
// repeatedly.
func (s *Subscription) Close() { s.topic.Close() }
