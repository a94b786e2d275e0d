// Tasks have contexts of their own, which end with their parents and at their deadlines.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"corpus/internal/steps"
)

type key struct{}

var errLate, errEnough = errors.New("late"), errors.New("enough")

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func describe(ctx context.Context) string {
	return fmt.Sprint(isClosed(ctx.Done()), ", ", ctx.Err(), ", ", context.Cause(ctx))
}

// Each task gets a parent that main has made.
var tasks = []func(parent context.Context, cancelParent context.CancelCauseFunc) any{
	func(parent context.Context, _ context.CancelCauseFunc) any {
		ctx, cancel := context.WithTimeout(context.WithValue(parent, key{}, "value"), time.Hour)
		before := describe(ctx)
		cancel()
		return fmt.Sprint(before, "; ", describe(ctx), "; ", ctx.Value(key{}), "; ", parent.Err())
	},
	func(context.Context, context.CancelCauseFunc) any {
		ctx, cancel := context.WithTimeoutCause(context.Background(), 3*time.Millisecond, errLate)
		defer cancel()
		<-ctx.Done()
		deadline, _ := ctx.Deadline()
		return fmt.Sprint(describe(ctx), "; ", !time.Now().Before(deadline))
	},
	func(parent context.Context, _ context.CancelCauseFunc) any {
		ctx, cancel := context.WithTimeout(parent, time.Millisecond)
		for ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		cancel()
		return describe(ctx)
	},

	// A descendant has ended when the cancellation of its ancestor returns.
	func(parent context.Context, cancelParent context.CancelCauseFunc) any {
		child, cancelChild := context.WithTimeout(parent, time.Hour)
		defer cancelChild()
		grandchild, cancelGrandchild := context.WithCancel(child)
		defer cancelGrandchild()
		cancelParent(errEnough)
		return describe(grandchild)
	},
	func(parent context.Context, cancelParent context.CancelCauseFunc) any {
		ctx, cancel := context.WithCancelCause(parent)
		cancelParent(errEnough)
		cancel(errLate)
		return describe(ctx)
	},
	func(parent context.Context, cancelParent context.CancelCauseFunc) any {
		ctx, cancel := context.WithCancel(parent)
		defer cancel()
		done := ctx.Done()
		cancelParent(errEnough)
		<-done
		return describe(ctx)
	},
	func(parent context.Context, cancelParent context.CancelCauseFunc) any {
		cancelParent(errEnough)
		ctx, cancel := context.WithTimeout(parent, time.Hour)
		defer cancel()
		return describe(ctx)
	},
}

func main() {
	// Of two goroutines in turn, at least one runs in a member.
	for i := range 2 * len(tasks) {
		parent, cancel := context.WithCancelCause(context.Background())
		steps.InTurn(func() { fmt.Println(i/2, tasks[i/2](parent, cancel)) })
		cancel(nil)
	}

	// A context outlives the task that has made it, and gets a child elsewhere.
	for range 2 {
		parent, cancel := context.WithCancelCause(context.Background())
		var child context.Context
		var cancelChild context.CancelFunc
		steps.InTurn(func() { child, cancelChild = context.WithTimeout(parent, time.Hour) })
		grandchild, cancelGrandchild := context.WithCancel(child)
		cancel(errEnough)
		fmt.Println(describe(grandchild))
		cancelGrandchild()
		cancelChild()
	}
}
