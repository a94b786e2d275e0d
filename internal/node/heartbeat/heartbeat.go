// Package heartbeat ends the attempts of actions that have stopped reporting progress.
//
//	out, err := heartbeat.Supervise(ctx, action.Heartbeat, action.Do, in)
//
// The node that runs an attempt watches it, so steps, calls and tasks need no messages for that, and no clocks
// are compared. The loss of that node is noticed as for any other attempt.
package heartbeat

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
)

// maxHungPatience is how long a hung action may take to return once its context has ended, or one more
// Heartbeat if that is shorter. An action that heeds its context thus never runs beside its next attempt.
const maxHungPatience = 5 * time.Second

// Supervise returns do(ctx, in). If the attempt of ctx reports no progress for interval, Supervise ends its
// context as a timeout does. If do does not return then, Supervise returns an error and leaves do running. A
// zero interval means no limit.
func Supervise[In, Out any](ctx context.Context, interval time.Duration, do func(context.Context, In) (Out, error), in In) (Out, error) {
	if interval == 0 {
		return do(ctx, in)
	}
	return supervise(ctx, interval, do, in)
}

// supervise is separate from Supervise, whose other callers would pay for the variables that its goroutine shares.
func supervise[In, Out any](ctx context.Context, interval time.Duration, do func(context.Context, In) (Out, error), in In) (Out, error) {
	attempt := runner.CommandOf(ctx)
	if attempt == nil { // no node has started it
		return do(ctx, in)
	}

	var out, none Out
	var err error
	done := make(chan struct{})
	go func() {
		returned := false
		defer close(done)
		defer func() {
			if !returned { // the action has panicked, or ended this goroutine
				err = fault.Recovered(recover(), debug.Stack())
			}
		}()

		out, err = do(ctx, in)
		returned = true
	}()

	if awaitWhileAlive(&attempt.Progress, interval, done) {
		return out, err
	}

	attempt.Cancel(context.DeadlineExceeded)
	hung := fmt.Sprintf("the attempt is considered hung: it has reported no progress within its Heartbeat of %v", interval)
	patience := time.NewTimer(min(interval, maxHungPatience))
	defer patience.Stop()

	select {
	case <-done:
		if err != nil {
			return none, fmt.Errorf("%s: %w", hung, err)
		}
		return out, nil // as after a timeout, a success counts
	case <-patience.C:
		return none, fmt.Errorf("%s; its action ignores its context, and may still be running: %w", hung, context.DeadlineExceeded)
	}
}

// awaitWhileAlive waits until done is closed, and reports false if an interval passes without a report before that.
func awaitWhileAlive(p *runner.Progress, interval time.Duration, done <-chan struct{}) bool {
	timer := time.NewTimer(interval)
	defer timer.Stop()

	for {
		select {
		case <-done:
			return true
		case <-timer.C:
		}

		silence := time.Since(p.AliveAt()) // saturates if there was no report
		if silence >= interval {
			return false
		}
		timer.Reset(interval - silence)
	}
}
