package durable

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/internal/net/runner"
)

func TestCallbackQueue_Flush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := &callbackQueue{pool: new(runner.Pool)}
		defer q.pool.Close()
		if !q.flush(t.Context()) {
			t.Error("an empty queue is not flushed")
		}

		release, called := make(chan struct{}), false
		q.push(func() { <-release })
		q.push(func() { called = true })

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if q.flush(ctx) {
			t.Error("it has not waited for a function that blocks")
		}

		time.AfterFunc(time.Second, func() { close(release) })
		if !q.flush(t.Context()) || !called {
			t.Error("it has returned before the last function")
		}
	})
}
