package tasks

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// fetchAndEnqueue fetches an attempt's stored input in the background, and then enqueues the attempt.
func (s *workerServer) fetchAndEnqueue(w *Worker, x *inboundAttempt, ref wire.Ref) {
	s.mu.Lock()
	s.fetching[x] = true
	s.mu.Unlock()
	s.node.Pool.Go(&inboundFetch{w, x, ref})
}

// inboundFetch is the part of fetchAndEnqueue that runs on a goroutine of the node.
type inboundFetch struct {
	w   *Worker
	x   *inboundAttempt
	ref wire.Ref
}

// Run implements runner.Task.
func (f *inboundFetch) Run() {
	x, s := f.x, f.x.server
	in, err := fetchTransferred(x, s.node, f.ref)
	s.mu.Lock()
	delete(s.fetching, x)
	s.mu.Unlock()

	var rep wire.Report
	switch {
	case x.Cancelled() != nil:
		rep = fault.NeverRan(fault.ErrCancelled, fault.Cancelled)
	case err != nil:
		rep = fault.NeverRan(fmt.Errorf("fetching its input of %d bytes: %w", f.ref.Size, err), 0)
	default:
		x.Input = in
		s.enqueue(f.w, x)
		return
	}
	x.HandleReport(nil, &rep)
}

// inboundStore stores a large result and reports the reference, on a goroutine of the node.
type inboundStore struct {
	x       *inboundAttempt
	payload []byte
	held    bool // Leave waits for the store
}

// Run implements runner.Task.
func (t *inboundStore) Run() {
	x := t.x
	if t.held {
		defer x.server.node.Release()
	}

	ref, err := storeValue(context.WithoutCancel(x), x.server.node, x.server.node.Links.KeyFor(x.in.From()), fastNamespace(x.server.name), x.Name(), "out", t.payload)
	rep := wire.Report{Outcome: wire.OK, Over: true, Payload: ref}
	if err != nil {
		rep = fault.Report(err) // the action has run, but its result is lost
	}
	x.HandleReport(nil, &rep)
}
