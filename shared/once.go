package shared

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Once performs one action once in the whole cluster. Create it with NewOnce. It
// is safe for concurrent use.
//
//	err := shared.NewOnce(n, "schema").Do(ctx, createSchema)
//
// The action is done when a function that was passed to Do has returned nil, on any
// node. A function that failed or panicked does not count, and the next Do calls its
// own function.
//
// A function may run again although it succeeded: if its node is lost before the hub
// knows about the success, another node runs its function, perhaps while the first
// one is still running. An action that must never be repeated has to check for that
// itself, or be protected by the Token of a Mutex.
//
// That the action is done is remembered until Destroy. When a node knows it, Do
// sends no message.
type Once struct{ state *onceState }

// onceState is what a node knows about the Once with a name. The ledger has two
// objects for it: a counter, which is 1 when the action is done, and a lock, which is
// held while a function runs.
type onceState struct {
	*objects.Base // the counter
	lock          *Mutex
	name          string

	mu     sync.Mutex
	done   bool   // the node knows that the action is done
	resets uint64 // how often the node had to forget what it knew
}

// NewOnce returns the Once with the given name. It does no I/O.
func NewOnce(n *distgear.Node, name string) *Once {
	h, lock := host(n), NewMutex(n, lockOfOnce(name))
	id := objects.ID{Kind: proto.KindCounter, Name: name, Param: proto.OnceCounter}

	return &Once{objects.Share(h, id, func() *onceState {
		o := &onceState{lock: lock, name: name}
		o.Base = objects.NewBase(h, id, o)
		return o
	}).(*onceState)}
}

// lockOfOnce returns the name that the lock of a Once has in the ledger. A long name
// is replaced by its hash, so that there is room for the prefix.
func lockOfOnce(name string) string {
	const room = 32 // bytes for the prefix
	if len(name) > objects.MaxName-room {
		h := sha256.Sum256([]byte(name))
		name = "\x00" + string(h[:])
	}
	return proto.OncePrefix + name
}

// Do calls f if the action is not done yet. If another function runs, on any node,
// Do waits for its result first.
//
// Do returns the error of f. Other errors mean that f was not called (ctx ended, or
// the session was lost while Do waited), or that f returned nil but the hub may not
// know it, so that another function may run. The context of f ends when the session
// is lost or the node leaves. If f returns nil although ctx has ended or the node is
// leaving, the action is done: Do then waits up to a second for the hub to record that.
//
// If f calls Do of the same Once with its context, it gets ErrHeld.
//
// In the handler of a durable event, the run records the result of Do, and a replay
// gets it without calling f. An error then matches as that of a step does. f may make
// any change with its context, but a call of the Run parks the run.
func (o *Once) Do(ctx context.Context, f func(context.Context) error) error {
	s := o.state
	if !s.Node.IsGuarded(ctx) {
		return s.callUnlessDone(ctx, f)
	}

	what := fmt.Sprintf("Do of the Once %q", s.name)
	_, err := nodeapi.ChangeOnce(ctx, "Once.Do", what, "", []any{s.name}, func(ctx context.Context) ([]byte, error) {
		if err := s.callUnlessDone(ctx, f); err != nil {
			return nil, fault.FromWire(fault.Report(err).Error) // as a replay gets it
		}
		return nil, nil
	})
	return runner.WatchError(ctx, err)
}

// callUnlessDone is Do without a journal.
func (s *onceState) callUnlessDone(ctx context.Context, f func(context.Context) error) error {
	if done, err := s.isDone(ctx); done || err != nil {
		return err
	}

	return s.lock.Do(ctx, func(ctx context.Context, _ Token) error {
		if done, err := s.isDone(ctx); done || err != nil {
			return err
		}
		if err := f(ctx); err != nil {
			return err
		}
		return s.markDone(ctx)
	})
}

// lateMarkTimeout is how long Do waits for the hub to record a success after its context has ended.
const lateMarkTimeout = time.Second

// markDone records that the action is done. ctx is the context of the function that has succeeded.
func (s *onceState) markDone(ctx context.Context) error {
	// The mark is right in any session, so it is sent again when one is lost.
	mark := proto.Op{Verb: proto.VerbCounterStore, A: 1}
	_, err := s.Base.Do(ctx, "mark", mark, true)
	if cause := context.Cause(ctx); err == nil || cause == nil || errors.Is(cause, ErrDestroyed) || errors.Is(cause, ErrSessionLost) {
		return err
	}

	// The program is stopping, but it still holds the lock. Without the mark, the next node would repeat the action.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lateMarkTimeout)
	defer cancel()
	if _, lateErr := s.Base.Do(ctx, "mark", mark, true); lateErr != nil {
		return err
	}
	return nil
}

// Done reports whether the action is done.
func (o *Once) Done(ctx context.Context) (bool, error) { return o.state.isDone(ctx) }

// Destroy forgets, for all nodes, that the action is done. The name may be used
// again. A Do in progress returns ErrDestroyed or ErrSessionLost. Until the news
// reaches them, other nodes may still consider the action done.
func (o *Once) Destroy(ctx context.Context) error {
	return errors.Join(o.state.Destroy(ctx), o.state.lock.Destroy(ctx))
}

func (s *onceState) isDone(ctx context.Context) (bool, error) {
	s.mu.Lock()
	done, resets := s.done, s.resets
	s.mu.Unlock()
	if done {
		return true, nil
	}

	a, err := s.Base.Do(ctx, "load", proto.Op{Verb: proto.VerbCounterLoad}, true)
	if err != nil || a.Num == 0 {
		return false, err
	}

	s.mu.Lock()
	if s.resets == resets { // otherwise the answer may be older than the reset
		s.done = true
	}
	s.mu.Unlock()
	return true, nil
}

func (s *onceState) reset() {
	s.mu.Lock()
	s.done = false
	s.resets++
	s.mu.Unlock()
}

// Event implements ledger.Sink.
func (s *onceState) Event(o *proto.Output) {
	if o.Code == machine.Gone {
		s.reset()
	}
}

// Lost implements ledger.Sink. Without the session, the hub would not report that the
// Once is destroyed.
func (s *onceState) Lost() { s.reset() }
