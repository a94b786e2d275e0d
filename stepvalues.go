package distgear

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// An input or a result of a step that is too large for a message goes through the object store, and a reference
// travels instead. The step's sender deletes both: the input when the attempt is over, and the result when the
// run has it. The hub deletes what a killed sender leaves behind.
//
// Plans, journals and handlers see only values. A journal could keep the reference and save a copy, but then the
// hub would have to find references in folded journals, and a fork would depend on the objects of its original.

// transferTimeout limits the time to store or fetch a value of a step.
const transferTimeout = 2 * time.Minute

// resultLimit returns how large the result of the command with a key may be, in bytes.
func resultLimit(key string) int {
	if isStepKey(key) {
		return broker.MaxObject
	}
	return MaxPayload
}

// checkTakesLarge returns an error if a node is of a release that knows no references in steps.
func (n *Node) checkTakesLarge(node cluster.NodeName, what string, size int) error {
	isOlder := func(m *members.Member) bool { return m.Name == string(node) && m.State.Live() && m.PredatesRetention() }
	if !slices.ContainsFunc(n.placement.Members(), isOlder) {
		return nil
	}
	return fmt.Errorf("%w: %s has %d bytes encoded, and node %s is of a release that allows %d: upgrade that node", ErrInvalid, what, size, node, MaxPayload)
}

// storeStepValue stores a value of a command for a node, and returns the encoded reference. run is the ID of the
// command's durable run, or empty.
func (n *Node) storeStepValue(run string, value []byte, to cluster.NodeName) ([]byte, error) {
	ctx, cancel := context.WithTimeout(n.durableRuns.Context(), transferTimeout)
	defer cancel()

	// The hub keeps a value of a durable run while the run goes on, since its next owner may come much later.
	executor := durable.ExecutorName
	if run == "" {
		executor = "fast:" // no executor has such a name
	}
	name := wire.StepObject(executor, run, strconv.FormatUint(rand.Uint64(), 36))
	value = n.keyFor(to).Seal(value, seal.Transfer(name))
	ref := wire.Ref{Name: name, Size: uint64(len(value))}

	if err := n.api.Ledger.ValueStore().Put(ctx, ref.Name, value); err != nil {
		return nil, fmt.Errorf("storing %d bytes of a step: %w", len(value), err)
	}
	return wire.AppendRef(nil, ref), nil
}

// fetchStepValue returns the value that a payload refers to, or the payload itself if it is no reference.
func (n *Node) fetchStepValue(ctx context.Context, payload []byte) ([]byte, error) {
	ref, ok := wire.ParseStepRef(payload)
	if !ok || n.api.Ledger.Alone() {
		return payload, nil
	}

	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	value, err := n.api.Ledger.ValueStore().Get(ctx, ref.Name)
	switch {
	case err != nil:
		return nil, fmt.Errorf("fetching %d bytes of a step: %w", ref.Size, err)
	case uint64(len(value)) != ref.Size:
		return nil, fmt.Errorf("%w: %d bytes of a step were stored, %d are there", ErrInvalid, ref.Size, len(value))
	}
	return n.api.Keys.Open(value, seal.Transfer(ref.Name))
}

// discardStepValue deletes in the background the value that a payload refers to, if any.
func (n *Node) discardStepValue(payload []byte) {
	ref, ok := wire.ParseStepRef(payload)
	if !ok || n.api.Ledger.Alone() {
		return
	}

	n.durableRuns.Background(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, transferTimeout)
		defer cancel()
		_ = n.api.Ledger.ValueStore().Delete(ctx, ref.Name) // after an error the hub sweeps it
	})
}

// fetchStepResult implements runs.Host.FetchResult.
func (n *Node) fetchStepResult(ref []byte, then func(result []byte, err error)) {
	n.durableRuns.Background(func(ctx context.Context) { then(n.fetchStepValue(ctx, ref)) })
}

// withStoredResult replaces the result in a report by a reference, if it is too large for a message to a node.
func (n *Node) withStoredResult(rep wire.Report, run string, to cluster.NodeName) wire.Report {
	if len(rep.Payload) <= MaxPayload || n.api.Ledger.Alone() {
		return rep
	}
	if err := n.checkTakesLarge(to, "the result", len(rep.Payload)); err != nil {
		return fault.Report(Permanent(err))
	}

	ref, err := n.storeStepValue(run, rep.Payload, to)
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

// hasStoredInput reports whether a command is a step with a reference in its input.
func hasStoredInput(c *wire.Command) bool { return anyValue(c, wire.IsRef) && isStep(c) }

// fetchInput replaces the references in the input of a command by their values. With an error it returns the flags
// for the command's report: the sender of a refused command stores the input again.
func (n *Node) fetchInput(ctx *runner.Context, c *wire.Command) (flags uint8, err error) {
	err = convertValues(c, func(payload []byte) ([]byte, error) { return n.fetchStepValue(ctx, payload) })
	if ctx.Cancelled() != nil {
		return fault.Cancelled, ErrCancelled
	}
	return fault.Refused, err
}

// sendStep implements runs.Host.SendCommand.
func (n *Node) sendStep(at membership.Place, c *wire.Command, begin time.Time, lost time.Duration, r transport.Receiver) (runs.SentCommand, error) {
	if !begin.IsZero() {
		c.Start = durations.UnixMillis(n.hubTime(begin))
	}
	if len(c.Input) <= MaxPayload || at.Life == n.id || !anyValue(c, func(value []byte) bool { return len(value) > MaxPayload }) {
		return n.startCommand(at, c, lost, r)
	}

	if err := n.checkTakesLarge(at.Node, "the input of "+c.Kind, len(c.Input)); err != nil {
		return runs.SentCommand{}, err
	}
	if lost != 0 {
		lost = durations.Sum(lost, transferTimeout)
	}

	l := &largeCommand{cmd: *c, node: n, at: at, lost: lost, receiver: r}
	n.pool.Go(l)
	return runs.SentCommand{Local: &l.ctx}, nil
}

// largeCommand is a step for another node whose input has to be stored first. It receives the step's report, and
// passes it on.
type largeCommand struct {
	ctx      runner.Context // ends when the step is to be cancelled
	cmd      wire.Command
	node     *Node
	at       membership.Place
	lost     time.Duration
	receiver transport.Receiver
	stored   [][]byte // references; constant once the command is sent
}

// Run implements runner.Task. It stores the input and sends the command.
func (l *largeCommand) Run() {
	n, began := l.node, time.Now()
	err := convertValues(&l.cmd, l.storeIfLarge)
	switch {
	case l.ctx.Cancelled() != nil:
		l.Report(fault.NeverRan(ErrCancelled, fault.Cancelled))
		return
	case err != nil:
		l.Report(fault.NeverRan(errors.Join(ErrNoNode, err), fault.Refused))
		return
	}

	if l.cmd.Start != 0 { // Queue limits the wait for a worker, and not the transfer
		l.cmd.Start += time.Since(began).Milliseconds()
	}
	sent, err := n.startCommand(l.at, &l.cmd, l.lost, l)
	if err != nil {
		l.Report(fault.NeverRan(err, fault.Refused))
		return
	}
	l.ctx.AfterFunc(func() { n.cancelCommand(l.at, sent) })
}

func (l *largeCommand) storeIfLarge(value []byte) ([]byte, error) {
	if len(value) <= MaxPayload {
		return value, nil
	}

	ref, err := l.node.storeStepValue(l.cmd.Key[:l.cmd.Owner.Run], value, l.at.Node)
	l.stored = append(l.stored, ref)
	return ref, err
}

// Report implements transport.Receiver.
func (l *largeCommand) Report(rep wire.Report) {
	if rep.Outcome != wire.Unknown || rep.Over {
		for _, ref := range l.stored {
			l.node.discardStepValue(ref)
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
