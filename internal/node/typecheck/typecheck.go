// Package typecheck judges values by the Go types of an event's handler. Only a node that handles the event knows
// these types, so the others ask it.
//
//	verdict, err := checker.CheckInput(ctx, "order", typedByHand, true)
//	same := checker.SameInput(ctx, "order", raisersType, stored, raised)
//
// # Failures
//
// A check that no node can make finds nothing. A comparison then falls back on the caller's type.
//
// # Files
//
//	typecheck.go  Checker
//	input.go      checking the input of an event
//	signal.go     the types of signals, and checking their values
//	same.go       comparing inputs
package typecheck

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs"
)

// checkTimeout limits how long a check waits for other nodes.
const checkTimeout = 2 * time.Second

// Checker is the package's part of one node. The exported fields are set before its first use, and are constant
// afterwards. It is safe for concurrent use.
type Checker struct {
	Node      *nodeapi.Node
	Host      *runs.Host
	Placement *membership.Placer

	// InputType returns the input type of this node's handler of an event. It returns nil if the node does not handle
	// the event, or has a wrapper, which may change the input.
	InputType func(event string) reflect.Type

	signals signalTypes
}

// AddHandlers adds the handlers of other nodes' questions to the built-in kinds.
func (c *Checker) AddHandlers(builtin map[string]runs.QueryHandler) {
	builtin[kindSameInput] = c.serveSameInput
	builtin[kindCheckInput] = c.serveCheckInput
	builtin[kindCheckSignal] = c.serveCheckSignal
}

// fitsReply begins the reply to a check that has passed. The marks of the names that the type ignores follow. Release
// 0.5.0 sends another reply, or none, if there are such names.
const fitsReply = "fits"

// verdictOf parses the reply to a check.
func verdictOf(reply string) nodeapi.Verdict {
	if ignored, ok := strings.CutPrefix(reply, fitsReply); ok {
		return nodeapi.Verdict{Fits: true, Ignored: ignored}
	}
	return nodeapi.Verdict{}
}

// payloadOf returns the payload of a result of userjson.Input.
func payloadOf(written []byte) []byte { return append([]byte{codec.TagJSON}, written...) }

// checkWritten decodes a result of userjson.Input into t, and returns the reply to the check. Unless strict is set,
// unknown names that look neither misspelt nor renamed are no error: they may be meant for other readers.
func checkWritten(t reflect.Type, written []byte, strict bool) (reply string, _ error) {
	err := codec.DecodeAny(payloadOf(written), reflect.New(t).Interface())
	wrong, ok := errors.AsType[*userjson.Error](err)
	if !ok || strict {
		return fitsReply, err
	}

	faults := slices.DeleteFunc(slices.Clone(wrong.Faults), func(f userjson.Fault) bool { return f.Foreign })
	if len(faults) > 0 {
		return "", &codec.InputError{Err: &userjson.Error{Faults: faults}}
	}

	// Apply the rule of a first reader now, while the sender still gets the error.
	lenient, _ := userjson.Input(userjson.Unmarked(written), true) // it has been parsed before
	change, _ := codec.ReadAny(payloadOf(lenient), reflect.New(t).Interface())
	if misfit := change.Misfit(nil); misfit != nil {
		return "", &codec.InputError{Err: fmt.Errorf("the value %w", misfit)}
	}
	return fitsReply + codec.MarksOfIgnored(t, payloadOf(lenient)), nil
}

// decodes reports whether a payload can be decoded into t.
func decodes(t reflect.Type, payload []byte) bool {
	change, _ := codec.ReadAny(payload, reflect.New(t).Interface()) // it is a pointer
	return change.DecodeError() == nil
}
