package distgear

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"

	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/typecheck"
	"github.com/distgear/distgear/record"
)

// CheckInput checks in, JSON written by a person or another program, as the input of an event. It
// does not raise the event. It returns [ErrInvalid] if the event cannot decode in, or would ignore
// a name that looks like a misspelt or renamed field. If strict is set, any unknown name is an error.
// An empty in means no input, which an event accepts only if its input type can do without a value.
//
// A node that handles the event does the check. If no node can, CheckInput returns nil, and any
// problem shows when the event is raised.
func (n *Node) CheckInput(ctx context.Context, event string, in json.RawMessage, strict bool) error {
	_, err := n.types.CheckInput(ctx, event, in, strict)
	return err
}

// CheckSignal checks v, JSON written by a person or another program, as the value of the named
// signal to a durable run. It does not send the signal. It returns [ErrInvalid] if the handler
// cannot decode v, or would ignore a name that looks like a misspelt or renamed field. If strict
// is set, any unknown name is an error.
//
// The type is known only from what the handler passes to [Message.Decode]. So the check needs a node on
// which the event's handler has decoded such a signal since the node started. If there is none,
// CheckSignal returns nil, and Message.Decode reports any problem.
func (n *Node) CheckSignal(ctx context.Context, id record.RunID, name string, v json.RawMessage, strict bool) error {
	_, err := n.checkSignal(ctx, id, name, v, strict)
	return err
}

// checkSignal implements nodeapi.Node.CheckSignal.
func (n *Node) checkSignal(ctx context.Context, id record.RunID, name string, v []byte, strict bool) (none nodeapi.Verdict, _ error) {
	rec, err := n.FindRun(ctx, id)
	if err != nil {
		return none, nil //nolint:nilerr // sending the signal will report it
	}

	if err := n.durableRuns.CheckPlainSignal(ctx, string(id)); errors.Is(err, ErrSealed) {
		return none, err
	}
	return n.types.CheckSignal(ctx, &typecheck.SignalQuestion{Event: rec.Event, Signal: name, Value: v, Strict: strict})
}

// inputTypeOf implements typecheck.Checker.InputType.
func (n *Node) inputTypeOf(event string) reflect.Type {
	if o := n.offers.Load().byKind[event]; o != nil {
		if e, ok := o.plain.(interface{ inputType() reflect.Type }); ok {
			return e.inputType()
		}
	}
	return nil
}

func (e *Event[In, Out]) inputType() reflect.Type { return reflect.TypeFor[In]() }
