// Package stepvalues moves the inputs and results of steps that are too large for a message.
//
// Such a value goes through the object store, and a reference travels instead. The step's sender deletes both: the
// input when the attempt is over, and the result when the run has it. The hub deletes what a killed sender leaves behind.
//
// Plans, journals and handlers see only values. A journal could keep the reference and save a copy, but then the
// hub would have to find references in folded journals, and a fork would depend on the objects of its original.
package stepvalues

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// Carrier moves the values of one node. Its fields are set before its first use, and are constant afterwards. It is safe
// for concurrent use.
type Carrier struct {
	Node      *nodeapi.Node
	Host      *runs.Host
	Placement *membership.Placer

	// KeyFor returns the key that seals a value for a node, or nil.
	KeyFor func(cluster.NodeName) *seal.Key

	// HubTime converts a time of this node's clock to the hub's.
	HubTime func(time.Time) time.Time

	// Start sends a command whose input fits into a message.
	Start func(at membership.Place, c *wire.Command, lost time.Duration, r transport.Receiver) (runs.SentCommand, error)
}

// transferTimeout limits the time to store or fetch a value of a step.
const transferTimeout = 2 * time.Minute

// store stores a value of a command for a node, and returns the encoded reference. run is the ID of the
// command's durable run, or empty.
func (v *Carrier) store(run string, value []byte, to cluster.NodeName) ([]byte, error) {
	ctx, cancel := context.WithTimeout(durable.ClientOf(v.Node).Context(), transferTimeout)
	defer cancel()

	// The hub keeps a value of a durable run while the run goes on, since its next owner may come much later.
	executor := durable.ExecutorName
	if run == "" {
		executor = "fast:" // no executor has such a name
	}
	name := wire.StepObject(executor, run, strconv.FormatUint(rand.Uint64(), 36))
	value = v.KeyFor(to).Seal(value, seal.Transfer(name))
	ref := wire.Ref{Name: name, Size: uint64(len(value))}

	if err := v.Node.Ledger.ValueStore().Put(ctx, ref.Name, value); err != nil {
		return nil, fmt.Errorf("storing %d bytes of a step: %w", len(value), err)
	}
	return wire.AppendRef(nil, ref), nil
}

// fetch returns the value that a payload refers to, or the payload itself if it is no reference.
func (v *Carrier) fetch(ctx context.Context, payload []byte) ([]byte, error) {
	ref, ok := wire.ParseStepRef(payload)
	if !ok || v.Node.Ledger.Alone() {
		return payload, nil
	}

	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	value, err := v.Node.Ledger.ValueStore().Get(ctx, ref.Name)
	switch {
	case err != nil:
		return nil, fmt.Errorf("fetching %d bytes of a step: %w", ref.Size, err)
	case uint64(len(value)) != ref.Size:
		return nil, fmt.Errorf("%w: %d bytes of a step were stored, %d are there", fault.ErrInvalid, ref.Size, len(value))
	}
	return v.Node.Keys.Open(value, seal.Transfer(ref.Name))
}

// Discard deletes in the background the value that a payload refers to, if any.
func (v *Carrier) Discard(payload []byte) {
	ref, ok := wire.ParseStepRef(payload)
	if !ok || v.Node.Ledger.Alone() {
		return
	}

	durable.ClientOf(v.Node).Background(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, transferTimeout)
		defer cancel()
		_ = v.Node.Ledger.ValueStore().Delete(ctx, ref.Name) // after an error the hub sweeps it
	})
}

// FetchResult implements runs.Host.FetchResult.
func (v *Carrier) FetchResult(ref []byte, then func(result []byte, err error)) {
	durable.ClientOf(v.Node).Background(func(ctx context.Context) { then(v.fetch(ctx, ref)) })
}

// WithStoredResult replaces the result in a report by a reference, if it is too large for a message to a node.
func (v *Carrier) WithStoredResult(rep wire.Report, run string, to cluster.NodeName) wire.Report {
	if len(rep.Payload) <= wire.MaxPayload || v.Node.Ledger.Alone() {
		return rep
	}

	ref, err := v.store(run, rep.Payload, to)
	if err != nil {
		return fault.Report(err) // the action has run, but its result is lost
	}
	rep.Payload = ref
	return rep
}

// anyValue reports whether is holds for a value in the input of a command: the input itself or, of an undo, the
// input or the result of its step.
func anyValue(c *wire.Command, is func(value []byte) bool) bool {
	if c.Flags&wire.Undo == 0 {
		return is(c.Input)
	}
	u, err := wire.ParseUndo(c.Input)
	return err == nil && (is(u.In) || is(u.Out))
}

// convertValues replaces each value in the input of a command by the result of convert.
func convertValues(c *wire.Command, convert func(value []byte) ([]byte, error)) (err error) {
	if c.Flags&wire.Undo == 0 {
		c.Input, err = convert(c.Input)
		return err
	}

	u, err := wire.ParseUndo(c.Input)
	if err == nil {
		u.In, err = convert(u.In)
	}
	if err == nil {
		u.Out, err = convert(u.Out)
	}
	c.Input = wire.AppendUndo(nil, &u)
	return err
}

// HasStoredInput reports whether the input of a step's command has a reference.
func HasStoredInput(c *wire.Command) bool { return anyValue(c, wire.IsRef) }

// FetchInput replaces the references in the input of a command by their values. With an error it returns the flags
// for the command's report: the sender of a refused command stores the input again.
func (v *Carrier) FetchInput(ctx *runner.Context, c *wire.Command) (flags uint8, err error) {
	err = convertValues(c, func(payload []byte) ([]byte, error) { return v.fetch(ctx, payload) })
	if ctx.Cancelled() != nil {
		return fault.Cancelled, fault.ErrCancelled
	}
	return fault.Refused, err
}

// Send implements runs.Host.SendCommand.
func (v *Carrier) Send(at membership.Place, c *wire.Command, begin time.Time, lost time.Duration, r transport.Receiver) (runs.SentCommand, error) {
	if !begin.IsZero() {
		c.Start = durations.UnixMillis(v.HubTime(begin))
	}
	if len(c.Input) <= wire.MaxPayload || at.Life == v.Host.Here.Life || !anyValue(c, func(value []byte) bool { return len(value) > wire.MaxPayload }) {
		return v.Start(at, c, lost, r)
	}

	if lost != 0 {
		lost = durations.Sum(lost, transferTimeout)
	}

	l := &largeCommand{cmd: *c, carrier: v, at: at, lost: lost, receiver: r}
	v.Node.Pool.Go(l)
	return runs.SentCommand{Local: &l.ctx}, nil
}

// largeCommand is a step for another node whose input has to be stored first. It receives the step's report, and
// passes it on.
type largeCommand struct {
	ctx      runner.Context // ends when the step is to be cancelled
	cmd      wire.Command
	carrier  *Carrier
	at       membership.Place
	lost     time.Duration
	receiver transport.Receiver
	stored   [][]byte // references; constant once the command is sent
}

// Run implements runner.Task. It stores the input and sends the command.
func (l *largeCommand) Run() {
	v, began := l.carrier, time.Now()
	err := convertValues(&l.cmd, l.storeIfLarge)
	switch {
	case l.ctx.Cancelled() != nil:
		l.Report(fault.NeverRan(fault.ErrCancelled, fault.Cancelled))
		return
	case err != nil:
		l.Report(fault.NeverRan(errors.Join(fault.ErrNoNode, err), fault.Refused))
		return
	}

	if l.cmd.Start != 0 { // Queue limits the wait for a worker, and not the transfer
		l.cmd.Start += time.Since(began).Milliseconds()
	}
	sent, err := v.Start(l.at, &l.cmd, l.lost, l)
	if err != nil {
		l.Report(fault.NeverRan(err, fault.Refused))
		return
	}
	l.ctx.AfterFunc(func() { v.Host.CancelCommand(l.at, sent) })
}

func (l *largeCommand) storeIfLarge(value []byte) ([]byte, error) {
	if len(value) <= wire.MaxPayload {
		return value, nil
	}

	ref, err := l.carrier.store(l.cmd.Key[:l.cmd.Owner.Run], value, l.at.Node)
	l.stored = append(l.stored, ref)
	return ref, err
}

// Report implements transport.Receiver.
func (l *largeCommand) Report(rep wire.Report) {
	if rep.Outcome != wire.Unknown || rep.Over {
		for _, ref := range l.stored {
			l.carrier.Discard(ref)
		}
	}
	l.receiver.Report(rep)
}

// Progressed implements transport.ProgressReceiver.
func (l *largeCommand) Progressed(value string) {
	if to, ok := l.receiver.(transport.ProgressReceiver); ok {
		to.Progressed(value)
	}
}
