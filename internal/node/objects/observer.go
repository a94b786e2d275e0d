package objects

import (
	"context"
	"errors"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// An Observer receives the changes of an object for as long as its session lasts, and keeps the latest.
// Elections have observers.
type Observer struct {
	base    *Base
	obj     *ledger.Object
	session machine.Session
	request uint64        // its number
	changed chan struct{} // has an element if there is something that Next has not returned

	mu          sync.Mutex
	latest      Observation
	sessionLost bool
	err         error // why the observation has ended, unless the session was lost
}

// An Observation is the state of an object that an Observer has received.
type Observation struct {
	Key string
	Aux uint64
}

// Observe begins to observe the object. The first observation is its present state.
func (b *Base) Observe(ctx context.Context) (*Observer, error) {
	const op = "observe"
	if b.Err != nil {
		return nil, b.Err
	}

	for {
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}

		o := &Observer{base: b, obj: b.object(), changed: make(chan struct{}, 1)}
		var err error
		if o.session, err = o.obj.Open(ctx); err != nil {
			return nil, b.userError(op, err)
		}

		o.request, err = o.obj.Start(o.session, o, proto.Op{Verb: proto.VerbElectionObserve})
		switch {
		case err == nil:
			return o, nil
		case !errors.Is(err, ledger.ErrLost):
			return nil, b.userError(op, err)
		}
		// The session was lost before the operation was sent: try the next one.
	}
}

// Next waits for a change and returns the latest state. If sessionLost is true, the observation has ended,
// and the caller may begin another one.
func (o *Observer) Next(ctx context.Context) (latest Observation, sessionLost bool, err error) {
	select {
	case <-o.changed:
	case <-ctx.Done():
		return latest, false, context.Cause(ctx)
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	return o.latest, o.sessionLost, o.err
}

// Stop ends the observation.
func (o *Observer) Stop() {
	_, _ = o.obj.Start(o.session, nil, proto.Op{Verb: proto.VerbAbandon, A: o.request}) // if the session is lost, it has ended already
}

// Output implements ledger.Receiver.
func (o *Observer) Output(out *proto.Output) (done bool) {
	o.mu.Lock()
	defer o.mu.Unlock()

	switch out.Code {
	case machine.OK, machine.Changed:
		o.latest = Observation{string(out.Key), out.Aux}
	case machine.Refused: // the answer to Stop
		return true
	case machine.Gone:
		o.err, done = o.base.userError("observe", ledger.ErrGone), true
	default:
		o.err, done = o.base.invalidError("observe"), true
	}
	o.wake()
	return done
}

// Lost implements ledger.Receiver.
func (o *Observer) Lost() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.sessionLost = true
	o.wake()
}

func (o *Observer) wake() {
	select {
	case o.changed <- struct{}{}:
	default:
	}
}
