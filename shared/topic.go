package shared

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/objects"
)

// A Topic sends messages to all its subscribers, in the same order to each of them. Create it
// with NewTopic. It is safe for concurrent use.
//
//	news := shared.NewTopic[string](n, "news")
//	sub, err := news.Subscribe(ctx, 0)
//	if err != nil {
//		return err
//	}
//	defer sub.Close()
//
//	subscribers, err := news.Publish(ctx, "hello")
//	for m, err := range sub.All(ctx) { … m.Value … }
//
// A subscriber gets every message that is published while it is subscribed, once and in
// order. Messages are not stored: a message without subscribers is lost. Messages that a
// subscriber has not read yet wait in the memory of its node. A subscriber that is too slow is
// cut off with ErrSlow, and delays no other subscriber.
//
// All users of a name should use the same T. A message that cannot be decoded into T is
// reported as ErrMismatch.
type Topic[T any] struct {
	base  *objects.Base
	codec codec.Of[T]
	fault error // why values of T cannot be sent, or nil
}

// NewTopic returns the topic with the given name. It does no I/O.
func NewTopic[T any](n *distgear.Node, name string) *Topic[T] {
	base := objects.Get(host(n), objects.ID{Kind: proto.KindTopic, Name: name}, nil)
	return &Topic[T]{base, codec.ForRoundTrip[T](), objects.CheckType[T](base, "the messages")}
}

// A PublisherID identifies the publisher of a message: a node, for as long as its session with
// the hub lasts.
type PublisherID uint64

// A Message is a message of a Topic.
type Message[T any] struct {
	Value T

	// Number grows by 1 with each message of the topic. It may grow by more after Destroy,
	// and while the topic has no subscribers.
	Number uint64

	Publisher PublisherID
}

// Publish sends v to all subscribers, including those of its own node, and returns the number
// of subscriptions. It does not wait until they have received v. If Publish fails with a
// LostError or the cause of ctx, v may have been sent or not.
//
// v may have 700 KiB when it is encoded. A larger value is refused with ErrInvalid, except in a
// process that is alone, which does not measure values.
func (t *Topic[T]) Publish(ctx context.Context, v T) (subscribers int, err error) {
	if err := t.base.Node.RefuseRepeat(ctx, "Topic.Publish", nodeapi.UseAction); err != nil {
		return 0, err
	}

	if t.fault != nil {
		return 0, t.fault
	}

	op := proto.Op{Verb: proto.VerbTopicPublish}
	if t.base.Node.Ledger.Alone() {
		if v, err = objects.AsSent(t.base, t.codec, v, 0); err != nil {
			return 0, err
		}
		op.Local = v
	} else if op.Val, err = t.codec.Append(nil, v); err != nil {
		return 0, fmt.Errorf("%w: a message of topic %q: %w", ErrInvalid, t.base.Name, err)
	}

	a, err := t.base.Do(ctx, "publish", op, false)
	return int(a.Aux), err
}

// Destroy destroys the topic for all nodes. Subscriptions end with ErrDestroyed. The name may
// be used again.
func (t *Topic[T]) Destroy(ctx context.Context) error { return t.base.Destroy(ctx) }

const defaultBacklog = 1024 // messages

// Subscribe subscribes to the topic. The subscription gets all messages that are published after
// Subscribe has returned. ctx applies to Subscribe only; the subscription lasts until Close.
//
// Up to buffer messages wait to be read; 0 means 1,024. The subscription is cut off with ErrSlow
// if there are more, if they have more than 16 MiB, or if the node is 32 MiB behind the hub.
func (t *Topic[T]) Subscribe(ctx context.Context, buffer int) (*Subscription[T], error) {
	if buffer == 0 {
		buffer = defaultBacklog
	}
	if buffer < 0 {
		return nil, fmt.Errorf("%w: subscription to topic %q with a buffer of %d", ErrInvalid, t.base.Name, buffer)
	}
	if t.fault != nil {
		return nil, t.fault
	}

	sub, err := objects.Subscribe(ctx, t.base, buffer)
	if err != nil {
		return nil, err
	}
	return &Subscription[T]{sub, t.base, t.codec}, nil
}

// A Subscription receives the messages of a Topic. It is safe for concurrent use: each message
// is returned by one call of Next.
type Subscription[T any] struct {
	sub   *objects.Subscription
	base  *objects.Base
	codec codec.Of[T]
}

// Next waits for the next message and returns it.
//
// When the subscription has ended and all its messages were read, Next always returns the
// reason: ErrSlow, if the subscriber was cut off; ErrSessionLost, if messages may be missing;
// ErrDestroyed; or ErrClosed, after Close.
//
// Two errors do not end the subscription: the cause of ctx, and ErrMismatch, which means that
// one message could not be decoded.
func (s *Subscription[T]) Next(ctx context.Context) (m Message[T], err error) {
	next, err := s.sub.Next(ctx)
	if err != nil {
		return m, err
	}
	m.Number, m.Publisher = next.Number, PublisherID(next.From)

	if s.base.Node.Ledger.Alone() {
		var ok bool
		if m.Value, ok = next.X.(T); !ok && next.X != nil {
			return m, fmt.Errorf("%w: message %d of topic %q is a %T", ErrMismatch, next.Number, s.base.Name, next.X)
		}
		m.Value, err = objects.AsReceived(s.base, s.codec, m.Value)
		return m, err
	}

	if err := s.codec.Decode(next.Val, &m.Value); err != nil {
		return m, fmt.Errorf("%w: message %d of topic %q: %w", ErrMismatch, next.Number, s.base.Name, err)
	}
	return m, nil
}

// All returns an iterator over the messages. It ends after the first error of Next, which it
// yields, unless that is ErrClosed.
func (s *Subscription[T]) All(ctx context.Context) iter.Seq2[Message[T], error] {
	return func(yield func(Message[T], error) bool) {
		for {
			m, err := s.Next(ctx)
			if errors.Is(err, ErrClosed) || !yield(m, err) || err != nil {
				return
			}
		}
	}
}

// Close ends the subscription and drops the messages that were not read. It does not block, and
// may be called more than once.
func (s *Subscription[T]) Close() { s.sub.Close() }
