package distgear

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// This file connects the readers and writers of stored values with the rule for changed types. Package codec has the
// rule, and package runs decides what it means for a run.

// readInput decodes a value in the input of a command. what and kind name the value. misfit sends the command to
// another node.
func readInput[T any](c *Command, of codec.Of[T], what, kind string, data []byte) (v T, misfit, err error) {
	v, change := of.Read(data)
	if change == nil {
		return v, nil, nil
	}
	misfit, err = c.judge(what+" "+kind, data, change)
	return v, misfit, err
}

// judge says what a difference between a value of the command and its type means. A value that cannot be decoded is its
// sender's mistake, unless it was stored and so may be that of another version.
func (c *Command) judge(what string, data []byte, change *codec.Change) (misfit, err error) {
	switch {
	case change.Refusal() == nil, change.Err == nil && isHubEvent(c.Kind):
		return nil, nil
	case change.Err != nil && (!c.isStored || codec.IsCallers(data)):
		return nil, change.Err
	case c.isStored:
		return fault.Misfit(fmt.Errorf("%s %w", what, change.Misfit(nil))), nil
	}
	return fault.Misfit(fmt.Errorf("%w: %s %w", ErrInvalid, what, change.Misfit(nil))), nil
}

// progressMisfit is the error of LastProgress for a value that does not fit.
type progressMisfit struct{ error }

func (e progressMisfit) Unwrap() error { return e.error }

// failure returns the error that the action reports for the error of Do. An attempt that has only given up on the
// progress of an earlier one goes to another node, if it can be repeated.
func (a *Action[In, Out]) failure(c *Command, err error) error {
	if progress, ok := errors.AsType[progressMisfit](err); ok && c.isStored && (a.Idempotent || fault.IsClean(err)) {
		return fault.Misfit(progress)
	}
	return err
}

// checkNestedInput refuses the command of an event that is not durable, if its input does not fit. No run has begun
// then. It is separate from Serve, whose stack frame is retained while the handler waits.
//
//go:noinline
func (e *Event[In, Out]) checkNestedInput(c *Command) error {
	if !c.isStored && (codec.Of[In]{}).KnowsAll(c.Input) {
		return nil
	}
	_, misfit, _ := readInput(c, codec.Of[In]{}, "the input of event", e.Name, c.Input)
	return misfit
}

// acceptInput returns an error if the handler must not be called with the input of a run. A durable run may be parked
// then.
func (e *Event[In, Out]) acceptInput(r *Run, input []byte, change *codec.Change) error {
	if isHubEvent(e.Name) && change.DecodeError() == nil { // the hub's record has more fields, and omits some
		return nil
	}

	err := r.inner.AcceptInput(&runs.StoredValue{What: "the input", Data: input, Type: e.inputType(), Change: change, Replayed: true})
	if err != nil {
		return fault.UndecodableInput("event", e.Name, e.inputType(), input, err)
	}
	return nil
}

// decodeSignal decodes the value of a signal into v.
func (r *Run) decodeSignal(m *runs.Message, v any) error {
	change, err := codec.ReadAny(m.Value, v)
	if err == nil && (change != nil || codec.IsCallers(m.Value)) {
		err = r.inner.AcceptValue(&runs.StoredValue{
			What: "the signal " + m.Name, Data: m.Value, Type: reflect.TypeOf(v).Elem(), Change: change, Replayed: m.Replayed, IsSignal: true,
		})
		if err != nil && change.DecodeError() == nil { // leave no part of a value that does not fit
			_ = codec.DecodeAny(nil, v)
		}
	}
	return invalidValue("signal "+m.Name, err)
}

// invalidValue returns the error for a value that a handler cannot use, or nil if err is nil. A run that was parked
// for the value is only suspended.
func invalidValue(what string, err error) error {
	if err == nil || errors.Is(err, ErrSuspended) {
		return err
	}
	return fmt.Errorf("%w: %s: %w", ErrInvalid, what, err)
}

// markInput returns the payload of the input of a durable run, marked as a caller's if no type of the handler has
// written it.
func (e *Event[In, Out]) markInput(n *Node, in In, payload []byte) []byte {
	if e.On == nil { // otherwise In is the handler's type
		payload = codec.MarkUntyped(payload, in, broker.MaxObject)
	}
	return n.types.MarkWrongInput(e.Name, e.inputType(), payload)
}

// appendInput appends the payload of an action's input to an empty buffer, marked as a caller's if it has no type.
func (a *Action[In, Out]) appendInput(buf []byte, in In) ([]byte, error) {
	b, err := a.codecs.Get().In.Append(buf, in)
	if a.Do == nil { // otherwise In is the handler's type
		b = codec.MarkUntyped(b, in, MaxPayload)
	}
	return b, err
}

// encodeSignal returns the payload of a signal's value, marked as a caller's if it has no type.
func encodeSignal(v any) ([]byte, error) {
	b, err := codec.AppendAny(nil, v)
	return codec.MarkUntyped(b, v, durable.MaxSignal), err
}
