package runs

import (
	"bytes"
	"context"
	"runtime"
	"runtime/debug"
	"time"
)

// A handler that ignores fault.ErrSuspended in a loop would spin for ever, since each further call fails immediately. Its
// goroutine is ended once it has made maxRefusedCalls such calls over at least maxSpin. A loop that only skips its
// remaining items is done before that.
const (
	maxRefusedCalls = 3
	maxSpin         = 2 * time.Second
)

// refusals counts the calls that one goroutine has made after this node had stopped.
type refusals struct {
	count int
	since time.Time
}

// enterCall locks the run for a call of the handler. If this node has stopped or the call is refused, it leaves the run
// unlocked and returns the reason, or ends the calling goroutine.
func (ds *durableState) enterCall(ctx context.Context) error {
	if err := ds.refuseWithinChange(ctx); err != nil {
		return err
	}

	r := ds.run
	r.mu.Lock()
	if ds.stopErr == nil {
		return nil
	}

	id := goroutineID()
	seen, ok := ds.refused[id]
	if !ok {
		seen.since = time.Now()
	}
	seen.count++
	if ds.refused == nil {
		ds.refused = map[string]refusals{}
	}
	ds.refused[id] = seen
	r.mu.Unlock()

	err := ds.cancelIfStopped()
	if seen.count >= maxRefusedCalls && time.Since(seen.since) >= maxSpin {
		r.host.Log.Error("a durable handler keeps calling its run after ErrSuspended, so its goroutine is ended: return that error",
			"event", r.event, "run", r.id, "calls", seen.count, "stack", string(debug.Stack()))
		runtime.Goexit()
	}
	return err
}

// goroutineID returns the number of the calling goroutine, from the first line of its stack.
func goroutineID() string {
	var space [40]byte
	id, _, _ := bytes.Cut(space[:runtime.Stack(space[:], false)], []byte("["))
	return string(id)
}
