package typecheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// kindCheckSignal asks a node whether an event's handler accepts the value of a signal. The request
// is a SignalQuestion in JSON. The reply is empty if the handler has not decoded such a signal
// there.
const kindCheckSignal = "_signal"

// A SignalQuestion describes a signal that is about to be sent.
type SignalQuestion struct {
	Event  string
	Signal string
	Value  []byte
	Strict bool
}

// CheckSignal implements distgear.Node.CheckSignal.
func (c *Checker) CheckSignal(ctx context.Context, q *SignalQuestion) (none nodeapi.Verdict, _ error) {
	if reply, err := c.checkSignalHere(q); reply != "" || err != nil {
		return verdictOf(reply), err
	}

	// Ask the other nodes that handle the event, until one knows the type.
	question, _ := json.Marshal(q) // cannot fail
	if len(question) > wire.MaxPayload {
		return none, nil
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for _, m := range c.Node.MembersHandling(durable.KindPrefix + q.Event) {
		at := membership.PlaceOf(m)
		if at.Life == c.Host.Here.Life {
			continue
		}

		rep, err := c.Host.Request(ctx, at, kindCheckSignal, question, checkTimeout)
		if err == nil {
			err = c.Host.ReportError(rep, at.Node, q.Event)
		}
		if errors.Is(err, fault.ErrInvalid) {
			return none, err
		}
		if err == nil && len(rep.Payload) > 0 || ctx.Err() != nil {
			return verdictOf(string(rep.Payload)), nil
		}
	}
	return none, nil
}

// serveCheckSignal serves kindCheckSignal.
func (c *Checker) serveCheckSignal(_ context.Context, _ cluster.NodeName, w *wire.Command) ([]byte, error) {
	var q SignalQuestion
	if err := json.Unmarshal(w.Input, &q); err != nil {
		return nil, fmt.Errorf("%w: a question about no signal: %w", fault.ErrNoNode, err)
	}

	reply, err := c.checkSignalHere(&q)
	return []byte(reply), err
}

// checkSignalHere checks a value against the type of its signal. The reply is empty if no handler has decoded
// such a signal on this node.
func (c *Checker) checkSignalHere(q *SignalQuestion) (reply string, _ error) {
	readers := c.signals.readersOf(q.Signal)
	i := slices.IndexFunc(readers, func(r signalReader) bool { return r.event == q.Event })
	if i < 0 {
		return "", nil
	}

	written, err := userjson.Input(q.Value, false)
	if err == nil {
		reply, err = checkWritten(readers[i].typ, written, q.Strict)
	}
	if err != nil {
		return "", fmt.Errorf("%w: signal %s of event %s: %w", fault.ErrInvalid, q.Signal, q.Event, err)
	}
	return reply, nil
}

// MarkWrongSignal is MarkWrongInput for the payload of a signal's value v. The sender does not know the run's event, so
// the value is wrong if this node's handlers have read signals of that name, and none of them can decode it.
func (c *Checker) MarkWrongSignal(signal string, v any, payload []byte) []byte {
	readers := c.signals.readersOf(signal)
	if len(readers) == 0 || slices.ContainsFunc(readers, func(r signalReader) bool { return r.typ == reflect.TypeOf(v) || decodes(r.typ, payload) }) {
		return payload
	}
	if marked := codec.AsMistake(payload); len(marked) <= durable.MaxSignal {
		return marked
	}
	return payload
}

// maxSignalNames bounds the signals whose types a node remembers: a handler may give signals any number of names.
const maxSignalNames = 1000

// signalTypes records the types into which this node's handlers decode signals. The zero value is empty.
type signalTypes struct {
	mu      sync.RWMutex
	readers map[string][]signalReader // by the signal's name; a slice is replaced and never changed
}

type signalReader struct {
	event string
	typ   reflect.Type
}

func (s *signalTypes) readersOf(signal string) []signalReader {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.readers[signal]
}

// RememberSignal records that a handler decodes a signal into the type that v points to. If the table is
// full, it evicts an arbitrary entry.
func (c *Checker) RememberSignal(event, signal string, v any) {
	s, t := &c.signals, reflect.TypeOf(v)
	if t == nil || t.Kind() != reflect.Pointer || slices.Contains(s.readersOf(signal), signalReader{event, t.Elem()}) {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readers == nil {
		s.readers = map[string][]signalReader{}
	}
	if len(s.readers) >= maxSignalNames {
		for old := range s.readers {
			delete(s.readers, old)
			break
		}
	}

	others := slices.DeleteFunc(slices.Clone(s.readers[signal]), func(r signalReader) bool { return r.event == event })
	s.readers[signal] = append(others, signalReader{event, t.Elem()})
}
