package distgear

import (
	"context"
	"sync"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// A Future is a handle on the result of a run. It is safe for concurrent use.
type Future[T any] struct {
	id   record.RunID
	done chan struct{}
	once sync.Once
	out  T
	err  error

	instance durable.Instance // of a durable run
	waiters  waiterCounter    // nil unless a leaving node needs to know that the future is awaited
}

// A waiterCounter is notified when a caller begins or ends to wait for a future.
type waiterCounter interface {
	addWaiters(delta int)
	addChannelWaiter() // the end of this wait is not known
}

// ID returns the ID of the run.
func (f *Future[T]) ID() record.RunID { return f.id }

// Done returns a channel that is closed when the run has an outcome, which may be [Unknown].
func (f *Future[T]) Done() <-chan struct{} {
	if f.waiters != nil {
		f.waiters.addChannelWaiter()
	}
	return f.done
}

// Wait waits for the run's result. If ctx ends first, Wait returns the cause of ctx, and the run
// continues.
func (f *Future[T]) Wait(ctx context.Context) (T, error) {
	// A result that is ready wins over a context that has ended.
	select {
	case <-f.done:
		return f.out, runner.WatchError(ctx, f.err)
	default:
	}

	if f.waiters != nil {
		f.waiters.addWaiters(+1)
		defer f.waiters.addWaiters(-1)
	}
	select {
	case <-f.done:
		return f.out, runner.WatchError(ctx, f.err)
	case <-ctx.Done():
		var none T
		return none, context.Cause(ctx)
	}
}

// resolve sets the outcome. Only the first call has an effect.
func (f *Future[T]) resolve(out T, err error) {
	f.once.Do(func() {
		f.out, f.err = out, err
		close(f.done)
	})
}
