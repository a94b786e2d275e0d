package shared

import (
	"context"

	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/objects"
	"github.com/distgear/distgear/internal/node/objects/lockcache"
)

// A Lease is a Mutex or RWMutex that is held. The zero Lease holds nothing. A
// Lease may be copied. Any goroutine may unlock it, once.
type Lease struct {
	lock  *objects.Lock
	token lockcache.Token
	hold  *runner.Hold
}

// Token returns the token of the lease; see Token.
func (s Lease) Token() Token { return Token(s.token) }

// Unlock releases the lock. It returns ErrSessionLost or ErrDestroyed if the lock
// had been lost before, and ErrNotHeld if the lease does not hold the lock, or was
// unlocked already.
//
// Unlock does not block. What the node sent to the hub while it held the lock
// arrives there before the release.
func (s Lease) Unlock() error {
	if s.lock == nil {
		return ErrNotHeld
	}
	s.hold.Release()
	return s.lock.Release(s.token)
}

// Lost returns a channel that is closed when the lock is lost: the session with
// the hub was lost, or the lock was destroyed. Unlock does not close the channel,
// but a call of Lost after Unlock returns a closed one.
//
// The channel is closed before the hub gives the lock to another node, unless
// this process was stopped at that moment. Only the Token protects against that
// case.
//
// The channel is also closed when the node leaves. The caller then has a second to
// finish and unlock; then the lock passes on in any case.
func (s Lease) Lost() <-chan struct{} {
	c := make(chan struct{})
	if s.lock == nil {
		close(c)
		return c
	}

	s.lock.CallOnLost(s.token, func() { close(c) })
	return c
}

// acquire waits for a lock.
func acquire(ctx context.Context, l *objects.Lock, m lockcache.Mode) (Lease, error) {
	token, err := l.Acquire(ctx, m)
	if err != nil {
		return Lease{}, err
	}
	return Lease{l, token, runner.NoteHold(ctx, l)}, nil
}

// tryAcquire takes a lock that nobody uses, and reports whether it did.
func tryAcquire(ctx context.Context, l *objects.Lock, m lockcache.Mode) (Lease, bool, error) {
	token, ok, err := l.TryAcquire(ctx, m)
	if err != nil || !ok {
		return Lease{}, false, err
	}
	return Lease{l, token, runner.NoteHold(ctx, l)}, true, nil
}

// runLocked waits for a lock, calls f and releases the lock.
func runLocked(ctx context.Context, l *objects.Lock, m lockcache.Mode, f func(context.Context, Token) error) error {
	token, err := l.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer runner.NoteHold(ctx, l).Release()
	return l.RunAndRelease(ctx, token, func(ctx context.Context) error { return f(ctx, Token(token)) })
}
