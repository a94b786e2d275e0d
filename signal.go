package distgear

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// ErrNoReply means that a run has received the signal of [Node.AskRun], and will not reply to it. The run may have
// acted on the signal.
var ErrNoReply = durable.ErrNoReply

// A Signal is a message to a durable run. [Node.TellRun] and [Node.AskRun] send it, and the handler takes it
// with [Run.Receive].
//
// Together with [ID], a Signal is also an option of [Event.Raise], which then raises the run or signals it:
//
//   - If the run is open, it gets the signal, and the input and the other options are ignored. But the raise must have
//     the run's [Key], or none if the run has none. Otherwise it fails with [ErrConflict].
//   - If there is no such run, or it has ended, a new run begins under the ID, with the signal pending.
//   - If the open run ends without taking the signal, the hub begins the next run with it and with the input,
//     unless the run was terminated. A signal begins one run at most.
//
// The future is that of the run which is open when Raise returns. To learn what became of the signal, give
// it an ID and pass it to AskRun afterwards. A new run replaces the record of the ended one. From feature level 11 on,
// a run that has not succeeded stays as ID/@ROUND for [Event.RetainFailed].
type Signal struct {
	// Name is what the handler waits for: 1 to 200 bytes. Names that begin with "approve " are reserved for
	// [Node.ApproveRun].
	Name string

	// Value may be nil, and have 256 KiB when it is encoded.
	Value any

	// ID, if it is not empty, makes the signal count once however often it is sent to the run: at most 200
	// bytes, without spaces. A repeat succeeds even if the run has continued or ended.
	// The same ID with another Name or Value fails with [ErrConflict].
	//
	// The hub remembers an ID for [Event.Retain] after its first use, and as long as the signal is pending.
	ID string
}

// maxSignalText is the length of the longest name or ID of a Signal, in bytes.
const maxSignalText = 200

// checkSignalName returns an error unless a signal can have the name. field is the user's word for it.
func checkSignalName(field, name string) error {
	if name == "" || len(name) > maxSignalText || !runlog.IsUserSignal(name) {
		return fmt.Errorf("%s must have 1 to %d bytes, and not begin with NUL", field, maxSignalText)
	}
	return nil
}

// message encodes the signal, or returns all its faults.
func (s *Signal) message() (runlog.Message, error) {
	faults := []error{checkSignalName("Signal.Name", s.Name)}
	if name, isApproval := strings.CutPrefix(s.Name, journal.ApprovalPrefix); isApproval {
		faults = append(faults, fmt.Errorf("Signal.Name %q is that of an approval: use `distgear runs approve ID %q --yes` or `--no`, "+
			"Node.ApproveRun, or POST /v1/runs/ID/approve", s.Name, name))
	}
	if s.ID != "" {
		faults = append(faults, ids.Check("Signal.ID", s.ID, maxSignalText, ""))
	}

	value, err := encodeSignal(s.Value)
	switch {
	case err != nil:
		faults = append(faults, fmt.Errorf("Signal.Value: %w", err))
	case len(value) > durable.MaxSignal:
		faults = append(faults, fmt.Errorf("%w: Signal.Value has %d bytes encoded, %d are allowed: pass large data by reference", fault.ErrSignalTooLarge, len(value), durable.MaxSignal))
	}

	m := runlog.Message{Name: s.Name, Value: value, ID: s.ID}
	if s.ID != "" && err == nil {
		m.Sums = nodeapi.PlainSums(value, s.Value)
	}
	return m, errors.Join(faults...)
}

func (s Signal) apply(o *raiseOptions) {
	m, err := s.message()
	if err != nil {
		o.faults = append(o.faults, err)
	}
	if o.raising.Signal != "" {
		o.faults = append(o.faults, errors.New("a raise takes one Signal"))
	}

	if m.ID == "" {
		m.ID = durable.NewSignalID()
	}
	o.raising.SignalSums, m.Sums = m.Sums, ""
	o.workflow, o.raising.Signal = "a Signal", string(runlog.AppendMessage(nil, &m))
}

// checkSignal returns an error if the other options of a raise do not go with its Signal.
func (o *raiseOptions) checkSignal() error {
	if o.raising.Signal != "" && (o.id == "" || o.delay != 0) {
		return errors.New("a raise with a Signal needs an ID, and cannot have a Delay")
	}
	return nil
}

// TellRun sends a signal to a durable run. The run keeps the signal until its handler takes it with [Run.Receive].
// If the run ends before that, its record lists the signal as Untaken, and `distgear doctor` fails until an operator
// acknowledges that: see [record.RepairAcknowledge].
//
// A nil error means that the signal is stored, and [ErrUnknown] that it may be. After ErrUnknown, a signal with an
// ID can safely be sent again. If the run has ended, the error is [ErrInvalid].
func (n *Node) TellRun(ctx context.Context, id record.RunID, s Signal) error {
	if n.api.IsGuarded(ctx) {
		return n.tellOnce(ctx, id, s)
	}

	m, err := s.message()
	if err != nil {
		return fmt.Errorf("%w: signal to run %s: %w", ErrInvalid, id, err)
	}

	m.Value = n.types.MarkWrongSignal(s.Name, s.Value, m.Value)
	if m.ID == "" {
		return n.durableRuns.Signal(ctx, string(id), journal.Signal{Name: m.Name, Value: m.Value})
	}

	return n.durableRuns.Tell(ctx, string(id), &m)
}

// AskRun sends a signal to a durable run, waits for [Message.Reply], and decodes the value into reply. If reply
// is nil, the value is discarded. The wait outlasts the loss of the run's node and of the hub.
//
// If the signal has an ID that the run has already received, AskRun sends nothing, and returns the reply to the first one.
// The hub keeps a reply for [Event.Retain].
//
// The error is a [*RemoteError] if the handler has called [Message.Fail]. It is [ErrNoReply] if the run has ended
// or continued without a reply. If ctx ends first, the error is [ErrUnknown], and the run keeps the signal. Other
// errors are those of [Node.TellRun].
func (n *Node) AskRun(ctx context.Context, id record.RunID, s Signal, reply any) error {
	m, err := s.message()
	if reply != nil { // before the signal has an effect
		err = errors.Join(err, checkPointer("reply", reply))
	}
	if err != nil {
		return fmt.Errorf("%w: signal to run %s: %w", ErrInvalid, id, err)
	}

	if m.ID == "" {
		m.ID = durable.NewSignalID()
	}
	m.Value = n.types.MarkWrongSignal(s.Name, s.Value, m.Value)
	node, report, err := n.askOnce(ctx, id, &s, m)
	if err == nil {
		err = runner.WatchError(ctx, reportError(report, cluster.NodeName(node), s.Name))
	}
	if err != nil || reply == nil {
		return err
	}

	change, _ := codec.ReadAny(report.Payload, reply) // it is a pointer
	if err := change.Refusal(); err != nil {
		return fmt.Errorf("%w: run %s has replied to %s, but the reply cannot be decoded: %w", ErrInvalid, id, s.Name, err)
	}
	return nil
}

func checkPointer(field string, v any) error {
	if p := reflect.ValueOf(v); p.Kind() != reflect.Pointer || p.IsNil() {
		return fmt.Errorf("%s must be nil, or a pointer to a variable", field)
	}
	return nil
}
