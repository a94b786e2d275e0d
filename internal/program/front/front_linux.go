package front

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Config describes a Front. Its durations and Notify are required.
type Config struct {
	// Listen is the address of the door, and Announce the one that other fronts dial. Either may lack its host or its
	// port. By default the door has a free port of Local, and that is announced.
	Listen, Announce string
	Local            netip.Addr

	Label string // what operators call the copy

	Hold  time.Duration // how long a connection may wait for a server
	Grace time.Duration // how long Close may take

	// Doubt is how long a standby stays ready after it has last reached the active copy. It should outlast a take-over.
	Doubt time.Duration

	Notify func(line string) // gets lines for the user, each only once
}

// A Front is safe for concurrent use, but calls of Attach and Close must not overlap.
//
// One goroutine reads the server's packets, one serves the door, and one checks the way to the active copy. Each
// listener has one for its chute, and one while the front accepts there. Each connection has its own.
//
// Whenever mu is free, the front accepts at exactly those listeners at which its server does not. mu is a leaf lock.
type Front struct {
	config  Config
	id      uint64 // random, and not 0
	door    net.Listener
	greeter *direct.Greeter
	offer   []byte // of the door
	pairs   pairMaker
	buffers sync.Pool // of records

	serials   atomic.Uint64 // the last that the door has given to a connection
	forwarded sync.Map      // the *frameWriter of each connection at the door that has one, by its serial
	givenUp   atomic.Int64  // how many connections were still open at the end of life

	life       context.Context // it ends when Close has waited long enough
	end        context.CancelFunc
	closing    chan struct{} // closed at the beginning of Close
	handOver   chan struct{} // one request may wait for the launcher
	slots      chan struct{} // has an element for each connection that waits for a server
	goroutines sync.WaitGroup

	mu        sync.Mutex
	changed   chan struct{} // closed and replaced at each change of what follows
	server    *server       // nil before the first Attach
	phase     protocol.Phase
	listeners []*listener

	term          *term  // nil while no copy is known to be active
	next          []byte // the offer of the door that would follow
	servingAtOnce uint64
	isPassedOver  bool

	reachedAt time.Time // when the front has last reached an active copy
	said      map[string]bool
}

// A term is the time in which one copy is active.
type term struct {
	door  []byte
	offer direct.Offer
	isOwn bool
	dials chan struct{} // has an element for each handshake that is made for a client

	ctx context.Context // it ends with the term
	end context.CancelFunc

	announcing  sync.Mutex
	announcedAt time.Time // when the last requestStop has begun; announcing guards it

	// These are the results of the last check. Front.mu guards them.
	listeners []protocol.Listener
	err       error
}

// maxWaiting is the number of connections that may wait for a server. Further ones stay in the kernel's queue.
const maxWaiting = 4096

// Open opens the door. The caller must call Close.
func Open(ctx context.Context, config Config) (*Front, error) {
	f := &Front{
		config: config, closing: make(chan struct{}), handOver: make(chan struct{}, 1), slots: make(chan struct{}, maxWaiting),
		changed: make(chan struct{}), said: map[string]bool{}, id: rand.Uint64() | 1,
	}
	if err := f.openDoor(ctx); err != nil {
		return nil, err
	}

	f.life, f.end = context.WithCancel(context.Background())
	f.goroutines.Go(f.serveDoor)
	return f, nil
}

// HandOver receives a value when an operator wants another copy to be the active one.
func (f *Front) HandOver() <-chan struct{} { return f.handOver }

// Close follows the exit of the server. It closes the listeners, and lets the connections finish that the front has
// accepted. It resets them after Config.Grace, or when ctx ends.
func (f *Front) Close(ctx context.Context) {
	f.awaitServer()
	f.update(func() {
		close(f.closing)
		for len(f.listeners) > 0 {
			f.takeBacklog(f.listeners[0])
			f.closeListener(f.listeners[0])
		}
	})
	_ = f.door.Close()

	grace, cancel := context.WithTimeout(ctx, f.config.Grace)
	defer cancel()
	context.AfterFunc(grace, f.end)
	f.goroutines.Wait()
	f.pairs.close()

	if n := f.givenUp.Load(); n > 0 && ctx.Err() == nil {
		f.config.Notify(fmt.Sprintf("the grace of %v is over, so this copy has reset the forwarded connections that were still open: %d", f.config.Grace, n))
	}
}

func (f *Front) isClosing() bool {
	select {
	case <-f.closing:
		return true
	default:
		return false
	}
}

// update makes a change that goroutines may wait for.
func (f *Front) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()

	change()
	for _, l := range f.listeners {
		f.setAccepting(l, l.chute == nil || !f.serves())
	}
	close(f.changed)
	f.changed = make(chan struct{})
}

// serves reports whether the server takes connections. mu is held.
func (f *Front) serves() bool { return f.phase == protocol.Serves || f.phase == protocol.Settled }

// sayOnce is called with mu held.
func (f *Front) sayOnce(line string) {
	if !f.said[line] {
		f.said[line] = true
		f.config.Notify(line)
	}
}

// beginTerm records which door is that of the active copy. mu is held.
func (f *Front) beginTerm(door []byte) {
	if f.term != nil && bytes.Equal(door, f.term.door) {
		return
	}
	if f.term != nil {
		f.term.end()
		f.term = nil
	}

	offer, ok := direct.ParseOffer(door)
	if !ok || !offer.Address.IsValid() || len(offer.Certificate) == 0 {
		return
	}
	t := &term{door: door, offer: offer, isOwn: bytes.Equal(door, f.offer), dials: make(chan struct{}, maxDials)}
	t.ctx, t.end = context.WithCancel(f.life)
	if f.term = t; !t.isOwn {
		f.goroutines.Go(func() { f.checkDoor(t) })
	}
}

// guessSuccessor takes the hub's preferred standby for the active copy, when no server is left to pass on the hub's
// messages. A wrong guess only makes connections wait. mu is held.
func (f *Front) guessSuccessor() {
	next := f.next
	if f.next = nil; bytes.Equal(next, f.offer) {
		next = nil
	}
	f.beginTerm(next)
}

// WhyNotActive returns why the server does not answer clients by itself now, or "".
func (f *Front) WhyNotActive() string {
	f.mu.Lock()
	serves, server := f.serves(), f.server
	f.mu.Unlock()

	if !serves {
		return "it is not the active copy"
	}
	return server.whyNotLinked()
}

// WhyNotReady returns why clients should not come to this copy, or "". A standby is ready when its server could take
// over, and it has reached the active copy.
func (f *Front) WhyNotReady() string {
	f.mu.Lock()
	reason, server := f.whyNotForwarding(), f.server
	f.mu.Unlock()

	if reason != "" {
		return reason
	}
	return server.whyNotLinked()
}

func (f *Front) whyNotForwarding() string {
	hasReached := time.Since(f.reachedAt) < f.config.Doubt
	switch t := f.term; {
	case f.isClosing():
		return "it is stopping"
	case f.phase < protocol.StandsBy:
		return "its server is starting"
	case f.phase >= protocol.Serves:
		return ""
	case f.servingAtOnce > 0:
		return waitForOtherMode
	case f.isPassedOver: // a rollout must stop before it has replaced the copies that can serve
		return buildHasFailed
	case t != nil && !f.hasCounterpart(t):
		return "the active copy has none of its listeners; give all copies the same ports"
	case hasReached:
		return ""
	case t != nil && t.isOwn:
		return "it takes over"
	case t != nil && t.err != nil:
		return describeUnreachable(t)
	}
	return "it has not reached the active copy yet"
}

const (
	waitForOtherMode = "it waits until all copies have stopped that were built without active: one"
	buildHasFailed   = "its build has died on taking over; deploy another, or stop the copies of other builds to try it again"
)

func describeUnreachable(t *term) string {
	return fmt.Sprintf("it does not reach the active copy at %v: %v; that copy's DISTGEAR_FORWARD and DISTGEAR_ANNOUNCE choose the address", t.offer.Address, t.err)
}

// hasCounterpart reports false if no client of this copy could be served by the active one. A new build may have added a
// listener, so one counterpart is enough. mu is held.
func (f *Front) hasCounterpart(t *term) bool {
	own := describe(f.listeners)
	for i := range own {
		if findCounterpart(own, i, t.listeners) >= 0 {
			return true
		}
	}
	return len(own) == 0 || !slices.ContainsFunc(t.listeners, func(l protocol.Listener) bool { return !l.IsLate })
}
