package tasks

import (
	"context"
	"fmt"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/transport/wire"
)

// fetch puts an attempt when its input is here, which is too large for the lease.
func (s *stand) fetch(w *Worker, x *inbound, ref wire.Ref) {
	s.mu.Lock()
	s.fetching[x] = true
	s.mu.Unlock()
	s.room.Pool.Go(&standFetching{w, x, ref})
}

// fetching fetches an input, on a goroutine of the node.
type standFetching struct {
	w   *Worker
	x   *inbound
	ref wire.Ref
}

// Run implements runner.Task.
func (f *standFetching) Run() {
	x, s := f.x, f.x.stand
	in, err := Fetch(x, s.room, f.ref)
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
		if f.w.Enqueue(&x.Attempt) {
			return
		}
		rep = GiveBack()
	}
	x.HandleReport(nil, &rep)
}

// storing stores a result that is too large for a report, on a goroutine of the
// node, and then reports it.
type standStoring struct {
	x       *inbound
	payload []byte
}

// Run implements runner.Task.
func (t *standStoring) Run() {
	x := t.x
	defer x.stand.room.Release()
	ref, err := Store(context.WithoutCancel(x), x.stand.room, ValuesFast(x.stand.name), x.Name(), "out", t.payload)
	rep := wire.Report{Outcome: wire.OK, Over: true, Payload: ref}
	if err != nil {
		rep = fault.Report(err) // what was done is known no more
	}
	x.HandleReport(nil, &rep)
}
