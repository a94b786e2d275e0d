package front

// This file has the connections between fronts.
//
// After the handshake of package direct, the dialer sends one request, and the door sends one answer. Each is a frame
// with two bytes of length. A request begins with its kind, and an answer with its verdict. Later releases may append
// fields. After the verdict taken, the connection carries the client's bytes.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The kinds of requests.
const (
	requestCheck      byte = iota + 1 // the answer has the listeners of the door's server
	requestConnection                 // an arrival follows
)

// The verdicts.
const (
	verdictTaken byte = iota + 1
	verdictNotServing
	verdictNoListener
	verdictMalformed
)

const (
	// doorPatience is how long a door keeps a connection for its server, before it lets the dialer think again.
	doorPatience = time.Second

	// exchangeTimeout limits a request and its answer.
	exchangeTimeout = doorPatience + direct.HandshakeTimeout

	checkEvery = 2 * time.Second

	// maxHandshakes bounds what strangers can cost.
	maxHandshakes = 256

	// maxDials bounds the handshakes that a front makes at once. If all clients of a burst had theirs at once, each
	// would time out and be repeated.
	maxDials = 32
)

func (f *Front) openDoor(ctx context.Context) (err error) {
	place := direct.Place{Listen: f.config.Listen, Announce: f.config.Announce, Local: f.config.Local}
	if f.door, err = place.Open(ctx); err != nil {
		return fmt.Errorf("DISTGEAR_FORWARD: %w; each copy on a machine needs an address of its own", err)
	}

	announced, err := place.Announced(ctx, f.door)
	if err != nil {
		f.door.Close()
		return err
	}

	// Unlike two nodes, two fronts encrypt on one machine too: the secret of a door is used more than once.
	if f.greeter, err = direct.NewGreeter(true); err != nil {
		f.door.Close()
		return err
	}
	f.greeter.Offer.Address = announced
	f.offer = f.greeter.Offer.Bytes()
	return nil
}

func (f *Front) serveDoor() {
	handshakes := make(chan struct{}, maxHandshakes)
	for {
		tcp, err := f.door.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(retryPause) // as after too many open files
			continue
		}

		handshakes <- struct{}{}
		f.goroutines.Go(func() {
			conn, err := f.greeter.Greet(f.life, tcp)
			if <-handshakes; err == nil {
				f.answer(conn.(stream))
			}
		})
	}
}

// answer serves one connection of another front.
func (f *Front) answer(far stream) {
	defer far.Close()
	_ = far.SetDeadline(time.Now().Add(exchangeTimeout))
	request, err := readFrame(far)
	if err != nil {
		return
	}

	kind := request.Byte()
	if kind == requestCheck {
		answer := protocol.Writer{verdictTaken}
		f.mu.Lock()
		writeListeners(&answer, describe(f.ofServer()))
		f.mu.Unlock()
		_ = writeFrame(far, answer) // the dialer asks again
		return
	}

	verdict, near := verdictMalformed, stream(nil)
	if a, ok := readArrival(request); kind == requestConnection && ok {
		verdict, near = f.receiveConnection(a)
	}
	if err := writeFrame(far, []byte{verdict}); near != nil && err != nil {
		reset(near)
	} else if near != nil {
		_ = far.SetDeadline(time.Time{})
		f.carry(far, near, nil)
	}
}

// receiveConnection gives the server one end of a new connection, and returns the other.
func (f *Front) receiveConnection(a arrival) (verdict byte, near stream) {
	ctx, cancel := context.WithTimeout(f.life, doorPatience)
	defer cancel()

	near, serversEnd, err := f.pairs.make(ctx, a.listeners[a.index].IsUnix)
	if err != nil {
		f.say(fmt.Sprintf("this copy cannot take a forwarded connection: %v", err))
		return verdictNotServing, nil
	}
	defer serversEnd.Close()

	for {
		f.mu.Lock()
		changed := f.changed
		f.mu.Unlock()

		if err = f.passToServer(serversEnd.(syscall.Conn), a); err == nil {
			return verdictTaken, near
		}
		if f.isClosing() || !pause(ctx, changed, err) {
			break
		}
	}

	if near.Close(); errors.Is(err, errNoListener) {
		return verdictNoListener, nil
	}
	return verdictNotServing, nil
}

// forward returns a connection that leads to the server of the term.
func (t *term) forward(ctx context.Context, a arrival) (stream, error) {
	request := protocol.Writer{requestConnection}
	writeListeners(&request, a.listeners)
	request.Uint(uint64(a.index))
	request.Text(a.remote)
	request.Text(a.local)

	select {
	case t.dials <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-t.ctx.Done():
		return nil, context.Cause(t.ctx)
	}
	far, _, err := t.ask(ctx, request, func() { <-t.dials })
	return far, err
}

// ask sends a request to the door. It returns the connection and the rest of the answer, if the verdict is taken. It
// calls dialled after the handshake, since the answer may wait for the server.
func (t *term) ask(ctx context.Context, request []byte, dialled func()) (far stream, answer *protocol.Reader, err error) {
	ctx, cancel := context.WithTimeout(ctx, direct.HandshakeTimeout+exchangeTimeout)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()

	conn, err := direct.Dial(ctx, &t.offer)
	if dialled(); err != nil {
		return nil, nil, err
	}
	far = conn.(stream)
	stop := context.AfterFunc(ctx, func() { reset(conn.(stream)) })
	if err = writeFrame(far, request); err == nil {
		answer, err = readFrame(far)
	}
	if !stop() {
		err = context.Cause(ctx)
	}

	if err == nil {
		switch answer.Byte() {
		case verdictTaken:
			return far, answer, nil
		case verdictNotServing:
			err = errNotServing
		case verdictNoListener:
			err = errNoListener
		default:
			err = errors.New("the active copy does not understand the request")
		}
	}
	far.Close()
	return nil, nil, err
}

// checkDoor finds out, for as long as a term lasts, whether the front reaches the active copy.
func (f *Front) checkDoor(t *term) {
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	f.goroutines.Go(func() {
		select {
		case <-f.closing:
			cancel()
		case <-ctx.Done():
		}
	})

	// The first checks follow each other quickly, since the server may still be opening its listeners.
	for began, wait := time.Now(), retryPause; ; wait = min(2*wait, checkEvery) {
		var listeners []protocol.Listener
		far, answer, err := t.ask(ctx, []byte{requestCheck}, func() {})
		if err == nil {
			far.Close()
			listeners = readListeners(answer)
		}

		f.update(func() {
			switch t.err = err; {
			case ctx.Err() != nil || f.isClosing():
			case err == nil:
				t.listeners, f.reachedAt = listeners, time.Now()
				if f.phase == protocol.StandsBy {
					f.borrowListeners(t)
				}
			case time.Since(began) > f.config.Doubt && time.Since(f.reachedAt) > f.config.Doubt:
				f.sayOnce(fmt.Sprintf("this standby does not reach the active copy at %v; that copy's DISTGEAR_FORWARD and DISTGEAR_ANNOUNCE choose the address", t.offer.Address))
			}
		})

		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

func writeFrame(to io.Writer, body []byte) error {
	if len(body) > math.MaxUint16 {
		return errors.New("the server has too many listeners")
	}
	_, err := to.Write(append(binary.LittleEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

func readFrame(from io.Reader) (*protocol.Reader, error) {
	var size [2]byte
	if _, err := io.ReadFull(from, size[:]); err != nil {
		return nil, err
	}
	body := make([]byte, binary.LittleEndian.Uint16(size[:]))
	_, err := io.ReadFull(from, body)
	return &protocol.Reader{Rest: body}, err
}

func writeListeners(w *protocol.Writer, listeners []protocol.Listener) {
	w.Uint(uint64(len(listeners)))
	for _, l := range listeners {
		w.Listener(l)
	}
}

func readListeners(r *protocol.Reader) (listeners []protocol.Listener) {
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		listeners = append(listeners, r.Listener())
	}
	return listeners
}

// readArrival refuses a connection without addresses. Its server would take the client for one on its own machine.
func readArrival(r *protocol.Reader) (a arrival, ok bool) {
	a.listeners = readListeners(r)
	index := r.Uint()
	a.index, a.remote, a.local = int(index), r.Text(), r.Text()
	if r.Failed || index >= uint64(len(a.listeners)) {
		return a, false
	}

	_, remoteErr := netip.ParseAddrPort(a.remote)
	_, localErr := netip.ParseAddrPort(a.local)
	return a, a.listeners[index].IsUnix || remoteErr == nil && localErr == nil
}
