package membership

import (
	"context"
	"sync"
	"time"
)

// farewellTimeout is how long a node that has left waits for the other nodes to acknowledge that.
// Meanwhile it refuses the commands that they still send.
const farewellTimeout = 500 * time.Millisecond

// stragglerTime is how long the node goes on refusing commands after the last acknowledgement.
const stragglerTime = time.Millisecond

// Farewell tracks which nodes have acknowledged that this node left; they send it no more commands.
// The zero value is ready to use.
type Farewell struct {
	mu    sync.Mutex
	heard map[string]bool
	wake  chan struct{} // closed at the next change; nil: nobody waits
}

// Heard records the acknowledgement of a node. With an empty name it only makes Wait check again,
// because the set of other nodes may have changed.
func (f *Farewell) Heard(from string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if from != "" {
		if f.heard == nil {
			f.heard = map[string]bool{}
		}
		f.heard[from] = true
	}
	if f.wake != nil {
		close(f.wake)
		f.wake = nil
	}
}

// nextChange returns a channel that the next Heard closes, or nil if all others have acknowledged.
func (f *Farewell) nextChange(others func() []string) chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, name := range others() {
		if !f.heard[name] {
			if f.wake == nil {
				f.wake = make(chan struct{})
			}
			return f.wake
		}
	}
	return nil
}

// Wait waits until all others have acknowledged, ctx ends, or farewellTimeout has passed.
func (f *Farewell) Wait(ctx context.Context, others func() []string) {
	t := time.NewTimer(farewellTimeout)
	defer t.Stop()

	for {
		c := f.nextChange(others)
		if c == nil {
			f.awaitStragglers(ctx)
			return
		}
		select {
		case <-c:
		case <-t.C:
			return
		case <-ctx.Done():
			return
		}
	}
}

// awaitStragglers waits for commands that were sent at the same moment as an acknowledgement. If one reaches
// the node as that disconnects, its refusal is lost, and the outcome of the call is unknown.
func (f *Farewell) awaitStragglers(ctx context.Context) {
	f.mu.Lock()
	heardAny := len(f.heard) > 0
	f.mu.Unlock()

	if heardAny {
		_ = sleep(ctx, stragglerTime)
	}
}
