package distgear

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// inputComparer compares encoded inputs by the values that a handler of In would receive. The order
// of an object's members, white space and the notation of numbers make no difference.
type inputComparer[In any] struct{}

// Same reports whether two encoded inputs have the same value.
func (inputComparer[In]) Same(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	switch reflect.TypeFor[In]() {
	case reflect.TypeFor[json.RawMessage](), reflect.TypeFor[any](): // only the handler knows the type
		return sameJSON(a, b)
	}

	x, err := codec.Of[In]{}.New(a)
	if err != nil {
		return false
	}
	y, err := codec.Of[In]{}.New(b)
	return err == nil && reflect.DeepEqual(x, y)
}

// raisedWithSameInput reports whether the durable run id was raised with the same value as in,
// though in a different encoding. The hub compares only bytes, since it does not know the event's
// type.
func raisedWithSameInput[In any](ctx context.Context, n *Node, kind string, id record.RunID, in []byte) bool {
	stored, ok := n.finder().DurableInput(ctx, kind, id)
	if !ok {
		return false
	}

	// The stored input may have been typed by hand, in a spelling that only userjson reads.
	if marked, err := userjson.Input(stored, true); err == nil {
		stored = marked
	}
	was, err := codec.Append(nil, stored)
	return err == nil && sameEventInput[In](ctx, n, kind, was, in)
}

// sameEventInput reports whether two encoded inputs of an event have the same value. It may ask
// another node.
func sameEventInput[In any](ctx context.Context, n *Node, kind string, was, in []byte) bool {
	if bytes.Equal(was, in) {
		return true
	}

	// Prefer the handler's type, here or on another node, to the raiser's.
	if same, err := n.sameInput(kind, was, in); err == nil {
		return same
	}
	if same, err := n.askSameInput(ctx, kind, was, in); err == nil {
		return same
	}
	return inputComparer[In]{}.Same(was, in)
}

// sameInput reports whether this node's handler of an event would receive the same value for two
// inputs. It returns ErrNoNode if the node does not handle the event, or a wrapper hides the Event.
func (n *Node) sameInput(kind string, a, b []byte) (bool, error) {
	if o := n.offers.Load().byKind[kind]; o != nil && o.plain != nil {
		if e, ok := o.plain.(interface{ sameInput(a, b []byte) bool }); ok {
			return e.sameInput(a, b), nil
		}
	}
	return false, fmt.Errorf("%w: here nobody can compare inputs of %q", ErrNoNode, kind)
}

// kindSameInput asks a node whether two inputs of an event have the same value. Nodes of earlier
// versions reply that they do not handle the kind.
const kindSameInput = "_alike"

// sameInputRequest is the request of kindSameInput, sent as JSON.
type sameInputRequest struct {
	Event string
	A, B  []byte
}

// askSameInput calls sameInput on a node that handles the event, and so knows its type.
func (n *Node) askSameInput(ctx context.Context, kind string, a, b []byte) (same bool, _ error) {
	at, err := n.placement.Find(membership.Target{}, kind, "", 0)
	if err != nil {
		return false, err
	}
	q, err := json.Marshal(sameInputRequest{kind, a, b})
	if err != nil || len(q) > MaxPayload {
		return false, errors.Join(ErrInvalid, err)
	}

	r, err := n.request(ctx, at, kindSameInput, q, hubTimeout)
	if err == nil && r.Outcome != wire.OK {
		err = reportError(r, at.Node, kind)
	}
	if err != nil {
		return false, err
	}

	err = json.Unmarshal(r.Payload, &same)
	return same, err
}

// serveSameInput serves kindSameInput. It recovers because decoding the user's type may panic.
func (n *Node) serveSameInput(_ context.Context, _ cluster.NodeName, w *wire.Command) (out []byte, err error) {
	defer func() {
		if v := recover(); v != nil {
			out, err = nil, fault.Recovered(v, debug.Stack())
		}
	}()

	var q sameInputRequest
	if err := json.Unmarshal(w.Input, &q); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}

	same, err := n.sameInput(q.Event, q.A, q.B)
	if err != nil {
		return nil, err
	}
	return json.Marshal(same)
}

// sameInput reports whether the event would be given the same value for two inputs.
func (e *Event[In, Out]) sameInput(a, b []byte) bool { return inputComparer[In]{}.Same(a, b) }

// sameJSON reports whether two payloads have the same JSON value. Numbers are compared exactly,
// without rounding to float64.
func sameJSON(a, b []byte) bool {
	x, err := readJSON(a)
	if err != nil {
		return false
	}
	y, err := readJSON(b)
	return err == nil && reflect.DeepEqual(x, y)
}

// readJSON decodes a payload into a generic JSON value with normalized numbers.
func readJSON(payload []byte) (v any, err error) {
	b, err := codec.ToJSON(payload)
	if err != nil {
		return nil, err
	}

	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return nil, err
	}
	if d.More() {
		return nil, errors.New("more than one value")
	}
	return normalizeNumbers(v), nil
}

// normalizeNumbers applies normalizeNumber to all numbers in v, in place.
func normalizeNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		return normalizeNumber(string(v))
	case []any:
		for i := range v {
			v[i] = normalizeNumbers(v[i])
		}
	case map[string]any:
		for k := range v {
			v[k] = normalizeNumbers(v[k])
		}
	}
	return v
}

// normalizeNumber rewrites a JSON number as its significant digits and an exponent, so that 1, 1.0
// and 10e-1 become equal.
func normalizeNumber(s string) json.Number {
	digits, negative := strings.CutPrefix(s, "-")
	exponent := 0
	if i := strings.IndexAny(digits, "eE"); i >= 0 {
		e, err := strconv.Atoi(digits[i+1:])
		if err != nil || e > 1<<30 || e < -1<<30 {
			return json.Number(s)
		}
		digits, exponent = digits[:i], e
	}

	whole, fraction, _ := strings.Cut(digits, ".")
	exponent -= len(fraction)
	digits = strings.TrimLeft(whole+fraction, "0")
	short := strings.TrimRight(digits, "0")
	if short == "" {
		return "0"
	}

	exponent += len(digits) - len(short)
	if negative {
		short = "-" + short
	}
	return json.Number(short + "e" + strconv.Itoa(exponent))
}
