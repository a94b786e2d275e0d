package bypass

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/distgear/distgear/internal/net/transport/direct"
)

// maxHandshakes bounds what strangers can cost.
const maxHandshakes = 256

// doors are the listeners of a home. The user has chosen one, or there is one for each address that a member has needed.
type doors struct {
	place      direct.Place
	greeter    *direct.Greeter
	handshakes chan struct{} // a semaphore

	accept func(net.Listener) // starts a goroutine; set by serve

	mu        sync.Mutex
	listeners map[netip.Addr]net.Listener // the chosen one has the zero address
	closed    bool
}

// openDoors opens the door that the user has chosen, if any, so that its faults show before the run begins.
func openDoors(ctx context.Context, place direct.Place) (d *doors, err error) {
	d = &doors{place: place, handshakes: make(chan struct{}, maxHandshakes), listeners: map[netip.Addr]net.Listener{}}

	// The secret of the greeter is used more than once, so it is encrypted on one machine too.
	if d.greeter, err = direct.NewGreeter(true); err != nil || !place.IsChosen() {
		return d, err
	}

	listener, err := place.Open(ctx)
	if err != nil {
		return nil, fmt.Errorf("DISTGEAR_FORWARD: %w; each direct run on a machine needs an address of its own", err)
	}
	if _, err := place.Announced(ctx, listener); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	d.listeners[netip.Addr{}] = listener
	return d, nil
}

// serve passes each connection that knows the secret to receive, until close. It precedes offerFor.
func (d *doors) serve(ctx context.Context, goroutines *sync.WaitGroup, receive func(*direct.Bulk)) {
	greet := func(tcp net.Conn) {
		defer func() { <-d.handshakes }()
		if conn, err := d.greeter.GreetBulk(ctx, tcp, wrapSocket); err == nil {
			receive(conn)
		}
	}

	d.accept = func(listener net.Listener) {
		goroutines.Go(func() {
			for {
				tcp, err := listener.Accept()
				if err == nil {
					d.handshakes <- struct{}{}
					goroutines.Go(func() { greet(tcp) })
				} else if errors.Is(err, net.ErrClosed) || !pause(ctx) { // as after too many open files
					return
				}
			}
		})
	}
	for _, listener := range d.listeners {
		d.accept(listener)
	}
}

// offerFor returns the offer for a member. local is the address from which home reaches the hub, and hub the one at which
// the member does.
func (d *doors) offerFor(ctx context.Context, local, hub netip.Addr) (offer direct.Offer, err error) {
	place := d.place
	place.Local = cmp.Or(local, netip.AddrFrom4([4]byte{127, 0, 0, 1}))

	// A home that reaches the hub by loopback is on the hub's machine, so the member knows a way there. Behind a tunnel that
	// is not so, and home cannot listen on that address.
	var listener net.Listener
	if place.Local.IsLoopback() && hub.IsValid() && !hub.IsLoopback() && !hub.IsUnspecified() {
		beside := place
		beside.Local = hub
		if listener, _ = d.listen(ctx, beside); listener != nil {
			place = beside
		}
	}
	if listener == nil {
		if listener, err = d.listen(ctx, place); err != nil {
			return offer, err
		}
	}

	offer = d.greeter.Offer
	offer.Address, err = place.Announced(ctx, listener)
	return offer, err
}

// listen returns the listener of a place, which it opens at the first call.
func (d *doors) listen(ctx context.Context, place direct.Place) (net.Listener, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.closed {
		return nil, errors.New("the run has ended")
	}
	if listener := cmp.Or(d.listeners[netip.Addr{}], d.listeners[place.Local]); listener != nil {
		return listener, nil
	}

	listener, err := place.Open(ctx)
	if err == nil {
		d.listeners[place.Local] = listener
		d.accept(listener)
	}
	return listener, err
}

func (d *doors) close() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.closed = true
	for _, listener := range d.listeners {
		_ = listener.Close()
	}
}
