package objects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// MaxBacklog is the maximum size of the messages that wait to be read, in bytes. A single message may be
// larger.
const MaxBacklog = 16 << 20

// A Message is a message of a topic that was not read yet.
type Message struct {
	Number, From uint64
	Val          []byte
	X            any // instead of Val, in a process that is alone
}

// A Subscription receives the messages of a topic and keeps them until they are read. It ends when its
// session is lost, when the topic is destroyed, when its reader is too slow, and by Close.
//
// Outputs of the ledger call push and end; readers call Next.
type Subscription struct {
	base    *Base
	obj     *ledger.Object
	session machine.Session
	request uint64        // its number
	limit   int           // of messages that wait
	begun   chan struct{} // closed when the hub has answered, or never will
	ready   chan struct{} // has an element if there may be something for the next reader

	mu        sync.Mutex
	confirmed bool // the hub has accepted the subscription
	queue     []Message
	head      int   // index of the first message in queue that was not read
	bytes     int   // size of the messages that wait
	err       error // why the subscription has ended; readers get it after the last message
}

// Subscribe subscribes to a topic. Up to limit messages wait to be read.
func Subscribe(ctx context.Context, b *Base, limit int) (*Subscription, error) {
	if b.Err != nil {
		return nil, b.Err
	}

	for {
		s := &Subscription{base: b, obj: b.object(), limit: limit, begun: make(chan struct{}), ready: make(chan struct{}, 1)}
		err := s.begin(ctx)
		switch {
		case err == nil:
			return s, nil
		case !errors.Is(err, errTryAgain):
			return nil, err
		}
	}
}

// begin asks the hub for the subscription and waits for the answer. It returns errTryAgain if the session was
// lost before the hub was asked.
func (s *Subscription) begin(ctx context.Context) (err error) {
	const op = "subscribe"
	if err := context.Cause(ctx); err != nil {
		return err
	}

	if s.session, err = s.obj.Open(ctx); err != nil {
		return s.base.userError(op, err)
	}
	if s.request, err = s.obj.Start(s.session, s, proto.Op{Verb: proto.VerbTopicSubscribe}); err != nil {
		if errors.Is(err, ledger.ErrLost) {
			return errTryAgain
		}
		return s.base.userError(op, err)
	}

	select {
	case <-s.begun:
	case <-ctx.Done():
		s.unsubscribe(s.request)
		return context.Cause(ctx)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.confirmed {
		return s.err
	}
	return nil
}

// Close ends the subscription and drops the messages that were not read.
func (s *Subscription) Close() {
	s.mu.Lock()
	hadEnded := s.err != nil
	s.err, s.queue, s.head, s.bytes = ErrClosed, nil, 0, 0
	s.wake()
	s.mu.Unlock()

	if !hadEnded {
		s.unsubscribe(s.request)
	}
}

// unsubscribe ends the subscription at the hub. If the session is lost, it has ended there already.
func (s *Subscription) unsubscribe(request uint64) {
	_, _ = s.obj.Start(s.session, nil, proto.Op{Verb: proto.VerbTopicUnsubscribe, A: request})
}

// Next waits for the next message. When the subscription has ended and all messages were read, it always
// returns the reason.
func (s *Subscription) Next(ctx context.Context) (Message, error) {
	for {
		if m, ok, err := s.pop(); ok || err != nil {
			return m, err
		}

		select {
		case <-s.ready:
		case <-ctx.Done():
			return Message{}, context.Cause(ctx)
		}
	}
}

func (s *Subscription) pop() (m Message, ok bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.head == len(s.queue) {
		if s.err != nil {
			s.wake() // the next reader, too
		}
		return m, false, s.err
	}

	m = s.queue[s.head]
	s.queue[s.head] = Message{}
	s.head++
	s.bytes -= len(m.Val)

	// Move the rest to the front when it is at most half of the queue. So each message is moved once on
	// average.
	if 2*s.head >= len(s.queue) {
		n := copy(s.queue, s.queue[s.head:])
		clear(s.queue[n:])
		s.queue, s.head = s.queue[:n], 0
	}

	if len(s.queue) > s.head || s.err != nil {
		s.wake()
	}
	return m, true, nil
}

// push adds a message. It returns false if there is no room: then the subscription has ended with ErrSlow.
func (s *Subscription) push(o *proto.Output) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.err != nil {
		return true // it has ended, and the hub will know soon
	}

	waiting := len(s.queue) - s.head
	if waiting >= s.limit || waiting > 0 && s.bytes+len(o.Val) > MaxBacklog {
		s.err = fmt.Errorf("%w: topic %q, message %d, when %d waited to be read", ErrSlow, s.base.Name, o.Num, waiting)
		return false
	}

	s.queue = append(s.queue, Message{o.Num, o.Aux, slices.Clone(o.Val), o.Local})
	s.bytes += len(o.Val)
	s.wake()
	return true
}

// end ends the subscription, unless it has ended before. Readers still get the messages that wait.
func (s *Subscription) end(reason error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = reason
	}
	s.wake()
}

func (s *Subscription) wake() {
	select {
	case s.ready <- struct{}{}:
	default:
	}
}

// setBegun notes the first answer of the hub, or that there will be none. It returns false if that was known
// before.
func (s *Subscription) setBegun(confirmed bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	select {
	case <-s.begun:
		return false
	default:
	}
	s.confirmed = confirmed
	close(s.begun)
	return true
}

// Output implements ledger.Receiver.
func (s *Subscription) Output(o *proto.Output) (done bool) {
	switch o.Code {
	case machine.Message:
		if !s.push(o) {
			s.unsubscribe(o.Req)
		}
		return false
	case machine.OK: // the answer to Subscribe, and then to Unsubscribe
		return !s.setBegun(true)

	case machine.Refused:
		s.end(fmt.Errorf("%w: topic %q: its node is too far behind", ErrSlow, s.base.Name))
	case machine.Gone:
		s.end(s.base.userError("subscription", ledger.ErrGone))
	default:
		s.end(fmt.Errorf("%w: subscription to topic %q", ErrInvalid, s.base.Name))
	}
	s.setBegun(false)
	return true
}

// Lost implements ledger.Receiver.
func (s *Subscription) Lost() {
	s.end(fmt.Errorf("%w: messages of topic %q may be missing from here on", s.base.lostError(), s.base.Name))
	s.setBegun(false)
}
