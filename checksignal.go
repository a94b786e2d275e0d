package distgear

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// kindCheckSignal asks a node whether an event's handler accepts the value of a signal. The request
// is a checkSignalRequest in JSON. The reply is empty if the handler has not waited for that signal
// there.
const kindCheckSignal = "_signal"

// checkSignalRequest describes a signal that is about to be sent.
type checkSignalRequest struct {
	Event  string
	Signal string
	Value  []byte
	Strict bool
}

// CheckSignal checks v, JSON written by a person or another program, as the value of the named
// signal to a durable run. It does not send the signal. It returns [ErrInvalid] if the handler
// cannot decode v, or would ignore a name that looks like a misspelt field. If strict is set, any
// unknown name is an error.
//
// The type is known only from what the handler passes to [Run.Signal]. So the check needs a node on
// which the event's handler has waited for this signal since the node started. If there is none,
// CheckSignal returns nil, and any problem shows when the signal is sent.
func (n *Node) CheckSignal(ctx context.Context, id record.RunID, name string, v json.RawMessage, strict bool) error {
	rec, err := n.FindRun(ctx, id)
	if err != nil {
		return nil // SignalRun will report it
	}

	if err := n.durableRuns.CheckPlainSignal(ctx, string(id)); errors.Is(err, ErrSealed) {
		return err
	}

	q := checkSignalRequest{Event: rec.Event, Signal: name, Value: v, Strict: strict}
	s := n.session.Load()
	if known, err := n.signals.check(&q); known || s == nil {
		return err
	}

	// Ask the other nodes that handle the event, until one knows the type.
	question, err := json.Marshal(&q)
	if err != nil || len(question) > MaxPayload {
		return nil // as CheckInput
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for _, m := range s.View().Handling(durableKindPrefix + q.Event) {
		at := membership.PlaceOf(m)
		if at.Life == n.id {
			continue
		}

		rep, err := n.request(ctx, at, kindCheckSignal, question, checkTimeout)
		if err == nil {
			err = reportError(rep, at.Node, q.Event)
		}
		if errors.Is(err, ErrInvalid) {
			return err
		}
		if err == nil && len(rep.Payload) > 0 || ctx.Err() != nil {
			return nil
		}
	}
	return nil
}

// serveCheckSignal serves kindCheckSignal.
func (n *Node) serveCheckSignal(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	var q checkSignalRequest
	if err := json.Unmarshal(c.Input, &q); err != nil {
		return nil, fmt.Errorf("%w: a question about no signal: %w", ErrNoNode, err)
	}

	known, err := n.signals.check(&q)
	if !known {
		return nil, nil
	}
	return []byte("known"), err
}

// maxSignalTypes bounds the types that a node remembers: a handler may give signals any number of
// names.
const maxSignalTypes = 1000

// signalTypes records the types into which this node's handlers decode signals. The zero value is
// empty.
type signalTypes struct {
	mu    sync.RWMutex
	types map[signalName]reflect.Type
}

type signalName struct{ event, signal string }

// remember records that a handler decodes a signal into the type that v points to. If the table is
// full, it evicts an arbitrary entry.
func (s *signalTypes) remember(event, signal string, v any) {
	t := reflect.TypeOf(v)
	if t == nil || t.Kind() != reflect.Pointer {
		return
	}

	name := signalName{event, signal}
	s.mu.RLock()
	known := s.types[name] == t.Elem()
	s.mu.RUnlock()
	if known {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.types == nil {
		s.types = map[signalName]reflect.Type{}
	}
	if len(s.types) >= maxSignalTypes {
		for old := range s.types {
			delete(s.types, old)
			break
		}
	}
	s.types[name] = t.Elem()
}

// check checks a value against the type of its signal. known is false if no handler has waited for
// that signal on this node.
func (s *signalTypes) check(q *checkSignalRequest) (known bool, err error) {
	s.mu.RLock()
	t := s.types[signalName{q.Event, q.Signal}]
	s.mu.RUnlock()
	if t == nil {
		return false, nil
	}

	written, err := userjson.Input(q.Value, false)
	if err == nil {
		var encoded []byte
		if encoded, err = codec.Append(nil, written); err == nil {
			err = ignoreForeignFields(codec.DecodeAny(encoded, reflect.New(t).Interface()), q.Strict)
		}
	}
	if err != nil {
		err = fmt.Errorf("%w: signal %s of event %s: %w", ErrInvalid, q.Signal, q.Event, err)
	}
	return true, err
}
