package ledger

import (
	"context"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/runner"
)

// Near its memory limit, a hub refuses operations that would make its state larger (docs/adr/memory-limit.md).
// It keeps a reserve for work that it has accepted, which only the node can recognize.

// NoMemoryError is ErrOverloaded because a hub is near its memory limit. Nothing was done.
type NoMemoryError struct {
	sentinel error // ErrOverloaded, or fault.ErrOverloaded after UserError
}

// Error says what to do.
func (*NoMemoryError) Error() string { return proto.NoMemoryReason }

// Unwrap returns the sentinel.
func (e *NoMemoryError) Unwrap() error { return e.sentinel }

// IsWork reports whether ctx is that of an action, a handler or a task, which may use the hub's reserve.
func IsWork(ctx context.Context) bool { return ctx.Value(runner.Key{}) != nil }

func isNoMemory(err error) bool {
	_, refused := errors.AsType[*NoMemoryError](err)
	return refused
}

// The pauses between the tries of accepted work double. Together they last about half a minute, so that a step does
// not fail while other steps free memory.
const (
	firstMemoryPause = 125 * time.Millisecond
	lastMemoryPause  = 16 * time.Second
)

// pauseForMemory waits for *pause, and sets it to the next one. It reports false if the caller should give up.
func (c *Client) pauseForMemory(ctx context.Context, pause *time.Duration) (again bool) {
	if *pause > lastMemoryPause || ctx.Err() != nil {
		return false
	}
	over := time.After(*pause)
	*pause = max(*pause*2, firstMemoryPause)

	select {
	case <-over:
		return true
	case <-ctx.Done():
	case <-c.quit:
	}
	return false
}

// uploadsPerQuestion is how many bytes of large inputs a node stores before it asks the hub for memory again.
const uploadsPerQuestion = 4 << 20

// CheckUpload returns a *NoMemoryError if the hub would refuse a new task of an executor, whose input of size bytes
// is about to be put into ValueStore. A hub without a directory would keep that input in memory although it refuses
// the task. CheckUpload returns no other error: the submission reports those.
func (c *Client) CheckUpload(ctx context.Context, executor, id string, size int) error {
	if c.alone != nil || c.uploadCredit.Add(-int64(size)) >= 0 {
		return nil
	}

	diskFull := c.whenDiskFull()
	err := c.readyUntil(ctx, diskFull)
	if session, live := c.Session(); err == nil && live {
		withoutHandle := &Object{c: c}
		_, err = withoutHandle.doIn(ctx, session, proto.AskForMemory(executor, id), once, nil, diskFull)
	}

	if isNoMemory(err) {
		c.uploadCredit.Store(0)
		return UserError(err, Wording{Subject: "the input was not stored"})
	}
	c.uploadCredit.Store(uploadsPerQuestion)
	return nil
}
