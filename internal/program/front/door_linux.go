package front

// This file has the connections between fronts.
//
// After the handshake of package direct, the dialer sends one request, and the door sends one answer. Each is a frame
// with two bytes of length. A request begins with its kind, and an answer with its verdict. Later releases may append
// fields. After the verdict taken, the connection carries the client's bytes: see link_linux.go.
//
// Release c4887930 lacks requestStop, and the last field of both requestConnection and its answer.

import (
	"container/list"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The kinds of requests.
const (
	requestCheck      byte = iota + 1 // the answer has the listeners of the door's server
	requestConnection                 // an arrival follows, and the dialer's ID; the answer says whether frames follow
	requestStop                       // the dialer's ID follows; it is stopping, and waits for its connections to end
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

	frameHeader = 2 // bytes

	// maxHandshakes bounds what strangers can cost. A further connection displaces the oldest.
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
	var handshakes handshakeQueue
	for {
		tcp, err := f.door.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(retryPause) // as after too many open files
			continue
		}

		ctx, finish := handshakes.begin(f.life)
		f.goroutines.Go(func() {
			conn, err := f.greeter.Greet(ctx, newWire(tcp))
			if finish(); err == nil {
				f.answer(newLink(conn, false))
			}
		})
	}
}

// A handshakeQueue has the handshakes that are under way at a door, the oldest first.
//
// If new connections had to wait for a free place, idle ones would hold up the standbys. A standby's handshake is over
// long before it is the oldest, and a standby that is displaced dials again.
type handshakeQueue struct {
	mu      sync.Mutex
	cancels list.List // of context.CancelFunc
}

// begin returns the context of a new handshake, and a function to call at its end.
func (q *handshakeQueue) begin(parent context.Context) (ctx context.Context, finish func()) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.cancels.Len() == maxHandshakes {
		cancelOldest := q.cancels.Remove(q.cancels.Front()).(context.CancelFunc)
		cancelOldest()
	}

	ctx, cancel := context.WithCancel(parent)
	element := q.cancels.PushBack(cancel)
	return ctx, func() {
		cancel()
		q.mu.Lock()
		defer q.mu.Unlock()
		q.cancels.Remove(element)
	}
}

// answer serves one connection of another front.
func (f *Front) answer(far *link) {
	defer far.closeCleanly() // unless carry has closed it
	_ = far.SetDeadline(time.Now().Add(exchangeTimeout))
	request, err := readFrame(far)
	if err != nil {
		return
	}

	answer := protocol.Writer{verdictTaken}
	switch request.Byte() {
	case requestCheck:
		f.mu.Lock()
		writeListeners(&answer, describe(f.ofServer()))
		f.mu.Unlock()
	case requestStop:
		f.passStopToServer(request.Uint())
	case requestConnection:
		f.answerConnection(far, request)
		return
	default:
		answer[0] = verdictMalformed
	}
	_ = writeFrame(far, answer) // the dialer notices
}

// answerConnection carries a client's connection, if the server takes it.
func (f *Front) answerConnection(far *link, request *protocol.Reader) {
	a, ok := readArrival(request)
	if !ok {
		_ = writeFrame(far, []byte{verdictMalformed})
		return
	}

	// The server may set its keep-alive before the answer has been sent.
	frames := &frameWriter{link: far, buffers: &f.buffers}
	frames.sending.Lock()

	client, hasFrames := side(far), a.standby != 0
	a.serial = f.serials.Add(1)
	if hasFrames {
		client = frames
		f.forwarded.Store(a.serial, frames)
		defer f.forwarded.Delete(a.serial)
	}

	verdict, near := f.receiveConnection(a)
	answer := protocol.Writer{verdict}
	answer.Bool(hasFrames)
	err := writeFrame(far, answer)
	_ = far.SetDeadline(time.Time{})
	frames.sending.Unlock()

	switch {
	case near == nil:
	case err != nil:
		near.reset()
	default:
		f.carry(passage{client: client, server: near})
	}
}

// passKeepAliveToStandby does not wait for a link that is full. Only the latest value of each connection matters.
func (f *Front) passKeepAliveToStandby(serial uint64, k protocol.KeepAlive) {
	found, _ := f.forwarded.Load(serial)
	if frames, ok := found.(*frameWriter); ok && frames.keepAlive.Swap(&k) == nil {
		f.goroutines.Go(frames.sendKeepAlive)
	}
}

// receiveConnection gives the server one end of a new connection, and returns the other.
func (f *Front) receiveConnection(a arrival) (verdict byte, near *socket) {
	ctx, cancel := context.WithTimeout(f.life, doorPatience)
	defer cancel()

	near, serversEnd, err := f.pairs.make(ctx, a.listeners[a.index].IsUnix)
	if err != nil {
		f.say(fmt.Sprintf("this copy cannot take a forwarded connection: %v", err))
		return verdictNotServing, nil
	}
	defer serversEnd.Close() // the server has a duplicate

	for {
		f.mu.Lock()
		changed := f.changed
		f.mu.Unlock()

		if err = f.passToServer(serversEnd, a); err == nil {
			return verdictTaken, near
		}
		if f.isClosing() || !pause(ctx, changed, err) {
			break
		}
	}

	if near.reset(); errors.Is(err, errNoListener) {
		return verdictNoListener, nil
	}
	return verdictNotServing, nil
}

// forward returns a connection that leads to the server of the term. Its reader calls setKeepAlive when the server has
// changed that option.
func (t *term) forward(ctx context.Context, a arrival, setKeepAlive func(protocol.KeepAlive)) (side, error) {
	request := protocol.Writer{requestConnection}
	writeListeners(&request, a.listeners)
	request.Uint(uint64(a.index))
	request.Text(a.remote)
	request.Text(a.local)
	request.Uint(a.standby)

	select {
	case t.dials <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-t.ctx.Done():
		return nil, context.Cause(t.ctx)
	}
	far, answer, err := t.ask(ctx, request, func() { <-t.dials })
	if err != nil {
		return nil, err
	}

	if hasFrames := len(answer.Rest) > 0 && answer.Bool(); hasFrames {
		return &frameReader{link: far, setKeepAlive: setKeepAlive}, nil
	}
	return far, nil
}

// announceStop tells the server of the term that a standby is stopping, unless it has been told since placedAt. The
// server applies that to the connections that it has at the time.
func (t *term) announceStop(standby uint64, placedAt time.Time) {
	t.announcing.Lock()
	defer t.announcing.Unlock()
	if t.announcedAt.After(placedAt) {
		return
	}

	t.announcedAt = time.Now()
	request := protocol.Writer{requestStop}
	request.Uint(standby)

	// After a failure, the connections last until the grace is over.
	if far, _, err := t.ask(t.ctx, request, func() {}); err == nil {
		far.reset()
	}
}

// ask sends a request to the door. It returns the connection and the rest of the answer, if the verdict is taken. It
// calls dialled after the handshake, since the answer may wait for the server.
func (t *term) ask(ctx context.Context, request []byte, dialled func()) (far *link, answer *protocol.Reader, err error) {
	ctx, cancel := context.WithTimeout(ctx, direct.HandshakeTimeout+exchangeTimeout)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()

	conn, err := direct.DialWrapped(ctx, &t.offer, newWire)
	if dialled(); err != nil {
		return nil, nil, err
	}
	far = newLink(conn, true)
	stop := context.AfterFunc(ctx, far.reset)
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
	far.reset()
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
			far.reset()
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
	_, err := to.Write(appendFrame(nil, body))
	return err
}

func appendFrame(to, body []byte) []byte {
	return append(binary.LittleEndian.AppendUint16(to, uint16(len(body))), body...)
}

func readFrame(from io.Reader) (*protocol.Reader, error) {
	var size [frameHeader]byte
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
	if len(r.Rest) > 0 {
		a.standby = r.Uint()
	}
	if r.Failed || index >= uint64(len(a.listeners)) {
		return a, false
	}

	_, remoteErr := netip.ParseAddrPort(a.remote)
	_, localErr := netip.ParseAddrPort(a.local)
	return a, a.listeners[index].IsUnix || remoteErr == nil && localErr == nil
}
