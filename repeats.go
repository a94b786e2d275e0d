package distgear

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/record"
)

// Repeatable declares that the calls with the returned context may be repeated.
//
// The handler of a durable event is called again whenever its run resumes. So a change with its context, such as
// [Action.Call] or a write to a shared map, parks the run unless its journal can record the change. Use Repeatable
// where a repetition does no harm, as for an action that only reads:
//
//	price, err := quote.Call(distgear.Repeatable(ctx), r.Node(), distgear.Any(), item)
//
// The result is not recorded either, so the handler's later calls must not depend on it. In any other context,
// Repeatable has no effect.
func Repeatable(ctx context.Context) context.Context { return runner.AllowRepeats(ctx) }

// The lines that a durable handler writes in place of a change that its journal cannot record.
const (
	useActionRun = "write `out, err := action.Run(ctx, r, distgear.Any(), in)`"
	useRaiseFrom = "write `id, err := event.RaiseFrom(ctx, r, in)`, or `out, err := event.Run(ctx, r, distgear.Any(), in)` to wait for it"
	useEventRun  = "write `out, err := event.Run(ctx, r, distgear.Any(), in)`, or add `Durable: true` to the event and write `id, err := event.RaiseFrom(ctx, r, in)`"
	useSignalID  = "give the signal an ID, as in `distgear.Signal{Name: name, Value: v, ID: string(r.ID()) + \"-1\"}`"
)

// raiseOnce is Raise with the context of a durable handler. wanted is the ID in opts, if any.
func (e *Event[In, Out]) raiseOnce(ctx context.Context, n *Node, in In, wanted string, opts []RaiseOption) (*Future[Out], error) {
	signal, at := findSignal(opts)
	isDurable := e.Durable || n.isDurable(e.Name)
	if wanted == "" || at >= 0 && signal.ID == "" || !isDurable {
		advice := useRaiseFrom
		if !isDurable {
			advice = useEventRun
		}
		if err := n.api.RefuseRepeat(ctx, "Event.Raise", advice); err != nil {
			return nil, err
		}
		return e.Raise(Repeatable(ctx), n, in, opts...)
	}

	var f *Future[Out]
	what := fmt.Sprintf("raise of %s with the ID %q", e.Name, wanted)
	recorded, err := nodeapi.ChangeOnce(ctx, "Event.Raise", what, e.Name, []any{wanted, signal.ID, in}, func(ctx context.Context) (_ []byte, err error) {
		if f, err = e.Raise(ctx, n, in, opts...); err != nil {
			return nil, err
		}

		instance := f.instance
		if instance == 0 { // the response to a raise does not tell it for a run in the archive
			if found, err := e.Find(ctx, n, f.id); err == nil {
				instance = found.instance
			}
		}
		return append(binary.AppendUvarint(nil, uint64(instance)), f.id...), nil
	})
	if err != nil {
		return nil, err
	}
	if f != nil {
		return f, nil
	}

	// The run may be forgotten by now, which matters only to a handler that waits for it.
	r := binenc.NewReader(recorded)
	instance, id := r.Uvarint(), record.RunID(r.Rest())
	if f, err = e.Find(ctx, n, id); err == nil && (f.id != id || uint64(f.instance) != instance) {
		err = errors.New(fault.RunReplaced)
	}
	if err != nil {
		var none Out
		f = &Future[Out]{id: id, done: make(chan struct{})}
		f.resolve(none, fmt.Errorf("%w: run %s was raised before this replay: %w", ErrUnknown, id, err))
	}
	return f, nil
}

// tellOnce is TellRun with the context of a durable handler.
func (n *Node) tellOnce(ctx context.Context, id record.RunID, s Signal) error {
	_, err := n.signalOnce(ctx, "Node.TellRun", id, &s, func(ctx context.Context) ([]byte, error) { return nil, n.TellRun(ctx, id, s) })
	return err
}

// askOnce sends m, which encodes s, and waits for the reply. A durable handler gets the recorded reply, if there is one.
func (n *Node) askOnce(ctx context.Context, id record.RunID, s *Signal, m runlog.Message) (node string, report wire.Report, err error) {
	if !n.api.IsGuarded(ctx) {
		return n.durableRuns.Ask(ctx, string(id), m)
	}

	encoded, err := n.signalOnce(ctx, "Node.AskRun", id, s, func(ctx context.Context) ([]byte, error) {
		from, reply, failure := n.durableRuns.Ask(ctx, string(id), m)
		return encodeReply(from, &reply), failure
	})
	if err != nil {
		return "", report, err
	}
	node, report = decodeReply(encoded)
	return node, report, nil
}

// encodeReply encodes the reply to a signal, and the node that has sent it, for the journal of the run that has asked.
func encodeReply(node string, reply *wire.Report) []byte {
	b := binenc.AppendBytes(binenc.AppendBytes([]byte{byte(reply.Outcome)}, node), reply.Payload)
	if reply.Error != nil {
		b = wire.AppendError(b, reply.Error)
	}
	return b
}

// decodeReply is the inverse of encodeReply.
func decodeReply(b []byte) (node string, reply wire.Report) {
	r := binenc.NewReader(b)
	reply.Outcome, reply.Over = wire.Outcome(r.Byte()), true
	node, reply.Payload = r.Text(), r.Bytes()
	if rest := r.Rest(); len(rest) > 0 {
		reply.Error, _ = wire.ParseError(rest) // nil reads as "unknown"
	}
	return node, reply
}

// signalOnce calls send, which sends s to a run, once for all calls of the durable handler of ctx.
func (n *Node) signalOnce(ctx context.Context, method string, id record.RunID, s *Signal, send func(context.Context) ([]byte, error)) ([]byte, error) {
	if s.ID != "" {
		return nodeapi.ChangeOnce(ctx, method, fmt.Sprintf("signal %q to run %s", s.Name, id), "", []any{id, s.Name, s.ID, s.Value}, send)
	}
	if err := n.api.RefuseRepeat(ctx, method, useSignalID); err != nil {
		return nil, err
	}
	return send(Repeatable(ctx))
}

// endOnce calls end, which ends a run. In a durable handler it returns the recorded error instead, if there is a record:
// the ID may belong to a new run by then.
func (n *Node) endOnce(ctx context.Context, method string, id record.RunID, end func(context.Context) error) error {
	if !n.api.IsGuarded(ctx) {
		return end(ctx)
	}
	_, err := nodeapi.ChangeOnce(ctx, method, fmt.Sprintf("%s of run %s", method, id), "", []any{id}, func(ctx context.Context) ([]byte, error) { return nil, end(ctx) })
	return err
}
