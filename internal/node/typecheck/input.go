package typecheck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// kindCheckInput asks a node whether an event accepts an input. The request is the event's name, a
// zero byte, 's' if the check is strict or '-' if not, and the JSON.
const kindCheckInput = "_input"

// CheckInput implements distgear.Node.CheckInput.
func (c *Checker) CheckInput(ctx context.Context, event string, in []byte, strict bool) (none nodeapi.Verdict, _ error) {
	at, err := c.Placement.FindEvent(event, "", true)
	if err != nil {
		return none, nil // the raise will report it
	}
	if at.Life == c.Host.Here.Life {
		reply, err := c.checkInputHere(event, in, strict)
		return verdictOf(reply), err
	}

	if err := c.Node.CheckPlain(event); err != nil {
		return none, err
	}

	how := byte('-')
	if strict {
		how = 's'
	}
	question := append(append([]byte(event), 0, how), in...)
	if len(question) > wire.MaxPayload {
		return none, nil
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	rep, err := c.Host.Request(ctx, at, kindCheckInput, question, checkTimeout)
	if err == nil {
		err = c.Host.ReportError(rep, at.Node, event)
	}
	if !errors.Is(err, fault.ErrInvalid) {
		return verdictOf(string(rep.Payload)), nil
	}
	return none, err
}

// serveCheckInput serves kindCheckInput.
func (c *Checker) serveCheckInput(_ context.Context, _ cluster.NodeName, w *wire.Command) ([]byte, error) {
	event, in, ok := bytes.Cut(w.Input, []byte{0})
	if !ok || len(in) == 0 {
		return nil, fmt.Errorf("%w: a question about the input of no event", fault.ErrNoNode)
	}

	reply, err := c.checkInputHere(string(event), in[1:], in[0] == 's')
	return []byte(reply), err
}

// checkInputHere checks an input against this node's handler, and returns the reply.
func (c *Checker) checkInputHere(event string, in []byte, strict bool) (reply string, _ error) {
	t := c.InputType(event)
	if t == nil {
		return "", nil
	}

	written, err := userjson.Input(in, false)
	if err != nil {
		return "", fmt.Errorf("%w: input of event %s: %w", fault.ErrInvalid, event, err)
	}
	if reply, err = checkWritten(t, written, strict); err != nil {
		return "", fault.UndecodableInput("event", event, t, payloadOf(written), err)
	}
	return reply, nil
}

// MarkWrongInput returns the payload of an input of the type t, as a caller's mistake if this node's own handler of the
// event cannot decode it. One program has one version, so no change of a type explains that.
func (c *Checker) MarkWrongInput(event string, t reflect.Type, payload []byte) []byte {
	if wanted := c.InputType(event); wanted != nil && wanted != t && !decodes(wanted, payload) {
		return codec.AsMistake(payload)
	}
	return payload
}
