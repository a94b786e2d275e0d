package distgear

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// kindCheckInput asks a node whether an event accepts an input. The request is the event's name, a
// zero byte, 's' if the check is strict or '-' if not, and the JSON.
const kindCheckInput = "_input"

// checkTimeout limits how long CheckInput and CheckSignal wait for other nodes.
const checkTimeout = 2 * time.Second

// CheckInput checks in, JSON written by a person or another program, as the input of an event. It
// does not raise the event. It returns [ErrInvalid] if the event cannot decode in, or would ignore
// a name that looks like a misspelt field. If strict is set, any unknown name is an error. An empty
// in means no input, which an event accepts only if its input type can do without a value.
//
// A node that handles the event does the check. If no node can, CheckInput returns nil, and any
// problem shows when the event is raised.
func (n *Node) CheckInput(ctx context.Context, event string, in json.RawMessage, strict bool) error {
	at, err := n.placement.FindEvent(event, "", true)
	if err != nil {
		return nil
	}
	if at.Life == n.id {
		return n.checkInput(event, in, strict)
	}

	if err := n.api.CheckPlain(event); err != nil {
		return err
	}

	how := byte('-')
	if strict {
		how = 's'
	}
	question := append(append([]byte(event), 0, how), in...)
	if len(question) > MaxPayload {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	rep, err := n.request(ctx, at, kindCheckInput, question, checkTimeout)
	if err == nil {
		err = reportError(rep, at.Node, event)
	}
	if !errors.Is(err, ErrInvalid) { // a node of an earlier version does not know the kind
		return nil
	}
	return err
}

// serveCheckInput serves kindCheckInput.
func (n *Node) serveCheckInput(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	event, in, ok := bytes.Cut(c.Input, []byte{0})
	if !ok || len(in) == 0 {
		return nil, fmt.Errorf("%w: a question about the input of no event", ErrNoNode)
	}
	return nil, n.checkInput(string(event), in[1:], in[0] == 's')
}

// inputChecker is implemented by every Event, whatever its type parameters.
type inputChecker interface {
	checkInput(in []byte, strict bool) error
}

// checkInput checks an input against this node's handler. It accepts anything for a wrapped
// handler, because Config.Wrap may change the input.
func (n *Node) checkInput(event string, in []byte, strict bool) error {
	o := n.offers.Load().byKind[event]
	if o == nil || o.plain == nil {
		return nil
	}
	if e, ok := o.plain.(inputChecker); ok {
		return e.checkInput(in, strict)
	}
	return nil
}

func (e *Event[In, Out]) checkInput(in []byte, strict bool) error {
	written, err := userjson.Input(in, false)
	if err != nil {
		return fmt.Errorf("%w: input of event %s: %w", ErrInvalid, e.Name, err)
	}

	encoded, err := codec.Append(nil, written)
	if err == nil {
		_, err = codec.Of[In]{}.New(encoded)
	}
	if err = ignoreForeignFields(err, strict); err != nil {
		return fault.UndecodableInput[In]("event", e.Name, encoded, err)
	}
	return nil
}

// ignoreForeignFields removes from a decoding error the unknown names that are not misspellings,
// unless strict is set: they may be meant for other readers. It returns nil if no problem remains.
func ignoreForeignFields(err error, strict bool) error {
	wrong, ok := errors.AsType[*userjson.Error](err)
	if !ok || strict {
		return err
	}

	faults := slices.DeleteFunc(slices.Clone(wrong.Faults), func(f userjson.Fault) bool { return f.Foreign })
	if len(faults) == 0 {
		return nil
	}
	return &codec.InputError{Err: &userjson.Error{Faults: faults}}
}
