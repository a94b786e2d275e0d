package space

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/shared"
)

// evalMemory is how long Eval remembers that a task has written its entry.
const evalMemory = time.Hour

// Eval returns an action that runs a, and writes its result into a space: Linda's eval. Offer it to an
// executor, and submit tasks of it.
//
//	live := space.Eval(results, square)
//	go ex.Work(ctx, 0, live)                     // on each worker
//	_, err := executor.Submit(ctx, ex, live, 12) // need not wait for the future
//
// The worker writes the entry, so the task of a durable executor does not need its submitter any more. A
// task that fails writes nothing. The new action has the name of a, and its Idempotent, Timeout, Heartbeat, QueueTimeout,
// Retries and Backoff; it has no Undo.
//
// A task writes one entry even if it runs again because its worker was lost. For that, the map
// "NAME/evaluated" remembers the task's ID and input for an hour, where NAME is that of the space. Another
// task of that executor with the same ID and input writes nothing during that time.
func Eval[In, T any](s *Space[T], a *distgear.Action[In, T], opts ...WriteOption) *distgear.Action[In, struct{}] {
	live := &distgear.Action[In, struct{}]{
		Name: a.Name, Idempotent: a.Idempotent, Timeout: a.Timeout, Heartbeat: a.Heartbeat, Retries: a.Retries, Backoff: a.Backoff,
		QueueTimeout: a.QueueTimeout,
	}
	if a.Do == nil {
		return live // which is refused as a is
	}

	evaluated := shared.NewMap[string, bool](s.node, s.Name()+"/evaluated")
	live.Do = func(ctx context.Context, in In) (none struct{}, err error) {
		mark := markOf(a.Name, distgear.IdempotencyKey(ctx), in)
		v, err := a.Do(ctx, in)
		switch {
		case err != nil:
			return none, err
		case mark == "":
			_, err = s.Write(ctx, v, opts...)
			return none, err
		}

		steps := []shared.Step{s.ThenWrite(v, opts...), evaluated.IfRevision(mark, 0), evaluated.ThenStore(mark, true, shared.TTL(evalMemory))}
		for {
			err := shared.Commit(ctx, s.node, steps...)
			if errors.Is(err, shared.ErrConflict) {
				return none, nil // an earlier attempt has written it
			}
			if !errors.Is(err, shared.ErrSessionLost) {
				return none, err
			}
		}
	}
	return live
}

// markOf returns what is the same in all attempts of a task, or "" for a plain call, which has no key. The mark holds
// when a later version of the program has reordered the input's fields or added some.
func markOf[In any](action, key string, in In) string {
	if key == "" {
		return ""
	}

	// An input without an encoding runs only within one process, where the key is enough.
	identity, _ := codec.AppendIdentity(fmt.Appendf(nil, "%q %q ", action, key), in)
	return fmt.Sprintf("%.16x", sha256.Sum256(identity))
}
