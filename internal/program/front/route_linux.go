package front

// This file takes an accepted connection to a server.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// retryPause follows a failure of which no change is announced, and busyPause one at a full chute.
	retryPause = 100 * time.Millisecond
	busyPause  = 5 * time.Millisecond

	// listenerPatience is how long a connection waits for a server that has no listener for it. A server may open one
	// just after its take-over.
	listenerPatience = 3 * time.Second
)

// Why a server has not taken a connection.
var (
	errNotServing = errors.New("the copy is not the active one")
	errNoListener = errors.New("the active copy has no such listener")
	errBusy       = errors.New("the server does not accept")
)

// An arrival describes a client's connection.
type arrival struct {
	listeners     []protocol.Listener // of the front that has accepted it
	index         int                 // of its listener
	remote, local string

	standby uint64 // the ID of that front; 0 for one of release c4887930
	serial  uint64 // what the door and its server call the connection; 0 unless it has come through the door
}

// admit takes over the descriptor of a connection. It calls placed when the connection no longer waits. mu is held.
func (f *Front) admit(l *listener, fd int, placed func()) {
	// A listener that an earlier server has left behind is no sibling of the present ones.
	siblings := f.ofServer()
	if !slices.Contains(siblings, l) {
		siblings = slices.Clone(f.listeners)
	}
	if !slices.Contains(siblings, l) {
		siblings = append(siblings, l)
	}
	a := arrival{listeners: describe(siblings), index: slices.Index(siblings, l), standby: f.id}

	f.goroutines.Go(func() {
		conn, err := adoptSocket(fd)
		if err != nil || conn.RemoteAddr() == nil { // the client has gone already
			if placed(); err == nil {
				conn.Close()
			}
			return
		}

		client := newSocket(conn.(stream))
		a.remote, a.local = client.RemoteAddr().String(), client.LocalAddr().String()
		far, t, err := f.place(client, a)
		switch placed(); {
		case err != nil:
			client.reset()
		case far == nil:
			client.Close() // the server has a duplicate
		default:
			f.warnIfUnix(a.listeners[a.index])
			placedAt := time.Now()
			f.carry(passage{client: client, server: far, term: t, announceStop: func() { t.announceStop(f.id, placedAt) }})
		}
	})
}

func (f *Front) warnIfUnix(l protocol.Listener) {
	if l.IsUnix {
		f.say(fmt.Sprintf("this copy forwards the clients of %s, and a Unix socket cannot be reset: a response or upload that a stop "+
			"or a failure cuts off looks complete, unless the protocol marks its end; use TCP if it does not", l.Address))
	}
}

// place waits until a server has taken a connection. If that is the server of another front, it returns the
// connection to that front and its term.
func (f *Front) place(client *socket, a arrival) (far side, t *term, err error) {
	ctx, cancel := context.WithTimeout(f.life, f.config.Hold)
	defer cancel()

	for lacksSince := (time.Time{}); ; {
		f.mu.Lock()
		changed := f.changed
		t = f.term
		f.mu.Unlock()

		if t == nil || t.isOwn {
			err = f.passClientToServer(client, a)
		} else {
			far, err = t.forward(ctx, a, client.setKeepAlive)
		}
		if err == nil {
			return far, t, nil
		}

		if !errors.Is(err, errNoListener) {
			lacksSince = time.Time{}
		} else if lacksSince.IsZero() {
			lacksSince = time.Now()
		} else if time.Since(lacksSince) > listenerPatience {
			f.say(fmt.Sprintf("the clients of %s are turned away: %v; give all copies the same ports", a.listeners[a.index].Address, err))
			return nil, nil, err
		}

		if f.isClosing() && !f.mayStillPlace(t, err) {
			return nil, nil, err
		}
		if !pause(ctx, changed, err) {
			f.say(fmt.Sprintf("a client has waited %v for an active copy, and is turned away", f.config.Hold))
			return nil, nil, err
		}
	}
}

func (f *Front) say(line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.life.Err() == nil {
		f.sayOnce(line)
	}
}

// mayStillPlace reports whether a closing front knows of a door to try after a failure in a term.
func (f *Front) mayStillPlace(t *term, err error) (may bool) {
	if errors.Is(err, errNotServing) && t != nil && !t.isOwn {
		return true
	}

	f.update(func() {
		if f.term == t {
			f.guessSuccessor()
		}
		may = f.term != nil
	})
	return may
}

// pause waits until another attempt is worthwhile, and reports false if ctx has ended.
func pause(ctx context.Context, changed <-chan struct{}, cause error) bool {
	duration := retryPause
	if errors.Is(cause, errBusy) {
		duration = busyPause
	}

	select {
	case <-changed:
	case <-time.After(duration):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// passClientToServer gives the front's own server the client's socket as the kernel has made it.
func (f *Front) passClientToServer(client *socket, a arrival) error {
	setResetOnClose(client.stream, false)
	err := f.passToServer(client, a)
	if err != nil {
		setResetOnClose(client.stream, true)
	}
	return err
}

// passToServer gives the front's own server a duplicate of a socket, without waiting.
func (f *Front) passToServer(conn syscall.Conn, a arrival) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if !f.serves() {
		return errNotServing
	}
	listeners := f.ofServer()
	i := findCounterpart(a.listeners, a.index, describe(listeners))
	if i < 0 {
		return errNoListener
	}

	packet := protocol.Writer{protocol.ChuteConnection}
	packet.Text(a.remote)
	packet.Text(a.local)
	packet.Uint(a.serial)
	packet.Uint(a.standby)

	var sendErr error
	raw, err := conn.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { sendErr = sendDescriptor(listeners[i].chute, packet, int(fd)) })
	}
	switch {
	case errors.Is(sendErr, syscall.EAGAIN):
		return errBusy
	case err != nil || sendErr != nil: // the server has just begun to drain, or has died
		return errNotServing
	}
	return nil
}

// passStopToServer tells the front's own server that a standby is stopping. It uses all chutes, so that the packet follows
// each connection of that standby.
func (f *Front) passStopToServer(standby uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	packet := protocol.Writer{protocol.ChuteStandbyStops}
	packet.Uint(standby)
	for _, l := range f.ofServer() {
		_ = sendPacket(l.chute, packet, nil) // with a full chute, the standby waits until its grace is over
	}
}
