package membership

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	// askTimeout is how long Ask waits for an answer. It allows for another hub to take over.
	askTimeout = 5 * time.Second

	// maxPendingAsks limits the unanswered requests. While no hub runs, each occupies a slot of the
	// link that the session needs too. Further requests wait for their turn.
	maxPendingAsks = 16
)

// errNoHub is Ask's error when no hub answers.
var errNoHub = fmt.Errorf("%w: no hub responds (does one run? of three, do two?)", fault.ErrNoNode)

// Asker sends read-only requests to the hub. It is safe for concurrent use.
type Asker struct {
	Endpoint *transport.Endpoint
	Done     <-chan struct{} // closing it ends all waits

	once    sync.Once
	pending chan struct{} // a semaphore of the requests without a final report
}

// question is a request of an Asker in flight.
type question struct {
	answer   chan wire.Report // buffer of 1, for the first report: the caller may be gone
	finished atomic.Bool      // its place in pending is free
	pending  chan struct{}
}

// Report implements transport.Receiver.
func (q *question) Report(r wire.Report) {
	if (r.Outcome != wire.Unknown || r.Over) && !q.finished.Swap(true) {
		<-q.pending
	}

	select {
	case q.answer <- r:
	default:
	}
}

type patienceKey struct{}

// WithPatience returns a context with which Ask waits for a longer time than usual.
func WithPatience(ctx context.Context, patience time.Duration) context.Context {
	return context.WithValue(ctx, patienceKey{}, patience)
}

// Ask sends a command to the hub and returns its result. It returns fault.ErrNoNode if no hub
// answers in time or the hub refuses, and fault.ErrLeft if Done is closed.
func (a *Asker) Ask(ctx context.Context, kind string, in []byte) ([]byte, error) {
	patience, _ := ctx.Value(patienceKey{}).(time.Duration)
	patience = max(patience, askTimeout)
	timeout := time.NewTimer(patience)
	defer timeout.Stop()

	for {
		rep, err := a.send(ctx, &wire.Command{Kind: kind, Input: in}, patience, timeout.C)
		switch {
		case err != nil:
			return nil, err
		case transport.WasLost(&rep): // a hub was starting or taking over, and answers now
		case rep.Outcome == wire.OK:
			return rep.Payload, nil
		case rep.Outcome != wire.Unknown && rep.Error != nil:
			return nil, fmt.Errorf("%w: the hub: %s", errNoHub, rep.Error.Message)
		default:
			return nil, errNoHub
		}
	}
}

// send sends a command once, and returns its first report. It returns errNoHub when timeout fires.
func (a *Asker) send(ctx context.Context, c *wire.Command, patience time.Duration, timeout <-chan time.Time) (rep wire.Report, err error) {
	a.once.Do(func() { a.pending = make(chan struct{}, maxPendingAsks) })
	select {
	case a.pending <- struct{}{}:
	case <-timeout:
		return rep, errNoHub
	case <-a.Done:
		return rep, fault.ErrLeft
	case <-ctx.Done():
		return rep, context.Cause(ctx)
	}

	q := &question{answer: make(chan wire.Report, 1), pending: a.pending}
	if _, err := a.Endpoint.Start(transport.Hub, c, patience, q); err != nil {
		<-a.pending
		if errors.Is(err, transport.ErrClosed) {
			err = fault.ErrLeft
		}
		return rep, err
	}

	select {
	case rep = <-q.answer:
		return rep, nil
	case <-timeout:
		return rep, errNoHub
	case <-a.Done:
		return rep, fault.ErrLeft
	case <-ctx.Done():
		return rep, context.Cause(ctx)
	}
}
