package typecheck

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// kindSameInput asks a node whether two inputs of an event have the same value.
const kindSameInput = "_alike"

// compareTimeout limits the wait for the reply to kindSameInput.
const compareTimeout = time.Second

// sameInputRequest is the request of kindSameInput, sent as JSON.
type sameInputRequest struct {
	Event string
	A, B  []byte
}

// SameAsStored is SameInput for the JSON of a run's input. The hub compares only bytes, since it does not know the
// event's type.
func (c *Checker) SameAsStored(ctx context.Context, event string, t reflect.Type, stored json.RawMessage, in []byte) bool {
	// The stored input may have been typed by hand, in a spelling that only userjson reads.
	if marked, err := userjson.Input(stored, true); err == nil {
		stored = marked
	}
	was, err := codec.Append(nil, stored)
	return err == nil && c.SameInput(ctx, event, t, was, in)
}

// SameInput reports whether two encoded inputs of an event have the same value. It prefers the handler's type, here or
// on another node, to t, which is the raiser's.
func (c *Checker) SameInput(ctx context.Context, event string, t reflect.Type, a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}

	if wanted := c.InputType(event); wanted != nil {
		return codec.Same(wanted, a, b)
	}
	if same, err := c.askSameInput(ctx, event, a, b); err == nil {
		return same
	}
	return codec.Same(t, a, b)
}

// InputSum returns a checksum of the value that this node's handler of an event reads from a payload. It is the same for
// all versions of the type that have the same fields set.
func (c *Checker) InputSum(event string, payload []byte) (sum uint64) {
	defer func() {
		if recover() != nil { // the handler reports the panic of the user's type
			sum = nodeapi.PayloadSum(payload)
		}
	}()

	if t := c.InputType(event); t != nil {
		if v := reflect.New(t).Interface(); codec.DecodeAny(payload, v) == nil {
			// A type may encode less than it decodes.
			if sparse := codec.Sparse(payload, v); codec.Same(t, payload, sparse) {
				return nodeapi.PayloadSum(sparse)
			}
		}
	}
	return nodeapi.PayloadSum(payload)
}

// askSameInput has a node that handles the event compare two inputs.
func (c *Checker) askSameInput(ctx context.Context, event string, a, b []byte) (same bool, _ error) {
	at, err := c.Placement.Find(membership.Target{}, event, "", 0)
	if err != nil {
		return false, err
	}
	q, err := json.Marshal(sameInputRequest{event, a, b})
	if err != nil || len(q) > wire.MaxPayload {
		return false, errors.Join(fault.ErrInvalid, err)
	}

	r, err := c.Host.Request(ctx, at, kindSameInput, q, compareTimeout)
	if err == nil {
		err = c.Host.ReportError(r, at.Node, event)
	}
	if err != nil {
		return false, err
	}

	err = json.Unmarshal(r.Payload, &same)
	return same, err
}

// serveSameInput serves kindSameInput. It recovers because decoding the user's type may panic.
func (c *Checker) serveSameInput(_ context.Context, _ cluster.NodeName, w *wire.Command) (out []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			out, err = nil, fault.Recovered(v, debug.Stack())
		}
	}()

	var q sameInputRequest
	if err := json.Unmarshal(w.Input, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", fault.ErrInvalid, err)
	}

	t := c.InputType(q.Event)
	if t == nil {
		return nil, fmt.Errorf("%w: this node cannot compare inputs of %q", fault.ErrNoNode, q.Event)
	}
	return json.Marshal(codec.Same(t, q.A, q.B))
}
