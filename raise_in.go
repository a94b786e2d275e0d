package distgear

import (
	"context"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/txwork"
	"github.com/distgear/distgear/record"
)

// A Tx is a transaction in which events can be raised and tasks submitted: a *shared.Tx, or what package outbox
// makes of a transaction of an SQL database. Programs do not implement it.
type Tx interface{ Sink() txwork.Sink }

// RaiseIn raises a durable event as part of a transaction, and returns the ID of its run. If the transaction
// commits, the event is raised once. Otherwise it is never raised.
//
//	id, err := Order.RaiseIn(ctx, box.Tx(tx), order)
//
// [Event.Find] finds the run once the ledger has it: at the commit of a *shared.Tx, and shortly after that of an
// SQL transaction. The function of a *shared.Tx may run several times, and only the ID of the last time counts.
// The options are those of [Event.Raise], and a [Delay] counts from this call.
//
// With [Debounce], the ID is that of the raise, because only the commit decides which run the raise joins. The future
// of [Event.Find] has the run's ID. The quiet time counts from when the ledger gets the raise.
//
// After an error the event is not part of the transaction, which should then be rolled back. Only the ledger
// knows whether an [ID] belongs to a run with another input or [Key]. A *shared.Tx then fails with [ErrConflict], and an
// outbox keeps the row as refused.
func (e *Event[In, Out]) RaiseIn(ctx context.Context, tx Tx, in In, opts ...RaiseOption) (record.RunID, error) {
	o, err := parseRaiseOptions(opts)
	if tx == nil {
		err = errors.Join(err, errors.New("the transaction is nil"))
	}
	if err != nil {
		return "", fmt.Errorf("%w: %s: %w", ErrInvalid, e.Name, err)
	}
	if err := fault.NotSent(ctx, e.Name); err != nil {
		return "", err
	}

	b, err := codec.Append(make([]byte, 0, initialPayloadCap), in)
	if err != nil {
		return "", fmt.Errorf("%w: input of %s: %w", ErrInvalid, e.Name, err)
	}
	if len(b) > broker.MaxObject {
		return "", fault.InputAbove(broker.MaxObject, e.Name, len(b))
	}

	sink := tx.Sink()
	n := txwork.HostOf(sink.Node()).Node.(*Node)
	if !e.Durable && !n.isDurable(e.Name) {
		return "", fmt.Errorf("%w: RaiseIn is for durable events, and %s is not known to be one: set Durable", ErrInvalid, e.Name)
	}
	o.setValueSums(b, in)
	return n.raiseInto(ctx, sink, e.Name, e.Version, e.markInput(n, in, b), &o)
}

// raiseInto adds a run with an encoded input to a transaction.
func (n *Node) raiseInto(ctx context.Context, sink txwork.Sink, event string, version int, input []byte, o *raiseOptions) (_ record.RunID, err error) {
	if err := errors.Join(n.checkDurableRaise(event), n.api.RequireStorage("event", event)); err != nil {
		return "", err
	}

	if err := n.api.RefuseRepeat(ctx, "Event.RaiseIn", useRaiseFrom); err != nil {
		return "", err
	}
	if err := n.api.BeforeEffect(ctx); err != nil {
		return "", err
	}

	id := record.RunID(o.id)
	if id == "" {
		id = n.runs.NewID()
	}

	if n.cfg.Tracer == nil {
		o.trace = observe.Outgoing(ctx, nil)
	} else {
		raising := n.startCallerSpan(ctx, observe.Raise, event, string(id))
		o.trace = raising.Trace()
		defer func() { endCallerSpan(raising, err) }()
	}

	spec := o.runSpec(event, version, id, input)
	if err := n.durableRuns.Seal(spec); err != nil {
		return "", err
	}

	w, err := txwork.New(proto.RunsExecutor, spec.Submission())
	if err != nil {
		return "", err
	}
	if err := sink.Add(ctx, w); err != nil {
		return "", err
	}
	return id, nil
}
