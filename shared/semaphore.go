package shared

import (
	"context"
	"fmt"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Semaphore is a number of permits. Callers acquire as many of them as
// they need. Create it with NewSemaphore. It is safe for concurrent use.
//
//	s := shared.NewSemaphore(n, "licences", 10)
//	p, err := s.Acquire(ctx, 3) // waits until 3 of the 10 are free
//	if err != nil {
//		return err
//	}
//	defer p.Release()
//
// The hub never grants more permits than there are. Callers are served in the
// order in which the hub receives their requests, so that small requests do not
// delay a large one indefinitely. When a node leaves or is lost, its permits are free
// again; see also Permits.Lost.
//
// Acquire takes a round trip to the hub, and Release one message.
type Semaphore struct {
	granter *objects.Granter
	size    int
}

// NewSemaphore returns the semaphore with the given name and number of permits. It
// does no I/O. If size is less than 1, all operations return ErrInvalid.
//
// Nodes may pass different sizes, as during a deploy; see Sizes in the package comment.
// If one node passes two sizes, operations with the second return ErrMismatch.
func NewSemaphore(n *distgear.Node, name string, size int) *Semaphore {
	var fault error
	if size < 1 {
		fault = fmt.Errorf("%w: semaphore %q has %d permits: at least 1", ErrInvalid, name, size)
	}

	id := objects.ID{Kind: proto.KindSemaphore, Name: name, Param: uint64(size)}
	return &Semaphore{objects.GetGranter(host(n), id, fault), size}
}

// Acquire waits until k permits are free and acquires them. If k is less than 1 or
// greater than this node's size, it returns ErrInvalid. If Acquire returns an error, the
// caller holds no permits: ctx has ended, or the session with the hub was lost
// while Acquire waited (ErrSessionLost).
func (s *Semaphore) Acquire(ctx context.Context, k int) (Permits, error) {
	g, _, err := s.acquire(ctx, k, false)
	return Permits{g}, err
}

// TryAcquire acquires k permits if they are free now and no caller is waiting for permits.
// It reports whether it did. ctx limits the time for the round trip to the hub.
func (s *Semaphore) TryAcquire(ctx context.Context, k int) (Permits, bool, error) {
	g, ok, err := s.acquire(ctx, k, true)
	return Permits{g}, ok, err
}

func (s *Semaphore) acquire(ctx context.Context, k int, try bool) (*objects.Grant, bool, error) {
	if s.granter.Err == nil && (k < 1 || k > s.size) {
		return nil, false, fmt.Errorf("%w: %d permits of semaphore %q, which has %d", ErrInvalid, k, s.granter.Name, s.size)
	}

	op := proto.Op{Verb: proto.VerbSemaphoreAcquire, A: uint64(k), B: flag(try)}
	release := proto.Op{Verb: proto.VerbSemaphoreRelease, A: uint64(k)}
	return s.granter.Acquire(ctx, "acquire", op, release)
}

// Do acquires k permits, calls f, and releases them, even if f panics. If the
// permits are lost while f runs, the context of f ends with the cause
// ErrSessionLost or ErrDestroyed, and Do returns an error that wraps the cause.
// For a node that leaves, see Mutex.Do.
func (s *Semaphore) Do(ctx context.Context, k int, f func(context.Context, Token) error) error {
	g, _, err := s.acquire(ctx, k, false)
	if err != nil {
		return err
	}
	return runHolding(ctx, g, "release", f)
}

// Destroy destroys the semaphore for all nodes. Callers that wait for permits get
// ErrDestroyed, and permits that are held are lost. The name may be used again.
func (s *Semaphore) Destroy(ctx context.Context) error { return s.granter.Destroy(ctx) }

// Permits are permits of a Semaphore that are held. The zero value holds none.
// Permits may be copied. Any goroutine may release them, once and all together.
type Permits struct{ grant *objects.Grant }

// Token returns the token of the permits; see Token.
func (p Permits) Token() Token { return Token(p.grant.Token()) }

// Release releases the permits. It returns ErrSessionLost or ErrDestroyed if they
// had been lost before, and ErrNotHeld if they are not held, or were released
// already.
//
// Release does not block. What the node sent to the hub while it held the permits
// arrives there before the release.
func (p Permits) Release() error { return p.grant.Release("release") }

// Lost returns a channel that is closed when the permits are lost: the session
// with the hub was lost, or the semaphore was destroyed. Release does not close
// the channel, but a call of Lost after Release returns a closed one.
//
// The channel is closed before the hub gives the permits to others, unless this
// process was stopped at that moment. Only the Token protects against that case.
//
// The channel is also closed when the node leaves; see Lease.Lost.
func (p Permits) Lost() <-chan struct{} { return p.grant.Lost() }

// runHolding calls f and then releases the grant g. The texts of errors call the
// release by the given name.
func runHolding(ctx context.Context, g *objects.Grant, release string, f func(context.Context, Token) error) error {
	return g.RunAndRelease(ctx, release, func(ctx context.Context) error { return f(ctx, Token(g.Token())) })
}

// flag returns a truth value as operations have it: 1 or 0.
func flag(on bool) uint64 {
	if on {
		return 1
	}
	return 0
}
