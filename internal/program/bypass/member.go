package bypass

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/program/rawsocket"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// leastPatience is how long a member outlives a home that has fallen silent, unless the lease is longer. A member cannot
	// tell a cut link from a command that the user has stopped.
	leastPatience = 30 * time.Second

	copyBuffer = 256 << 10 // bytes
)

var (
	// ErrUnreachable is the error of Join if the member cannot connect to home.
	ErrUnreachable = errors.New("it cannot connect to home")

	// ErrLobbyGone is the error of Join if the run has ended, or its hub has, before the member was invited. The caller may try again.
	ErrLobbyGone = errors.New("the run has closed its lobby")

	// ErrCutOff is an error of Member.Err.
	ErrCutOff = errors.New("lost contact with home")
)

// A Member is the launch.Link of a process that has joined a direct run from another launcher. It is safe for concurrent use.
//
// One goroutine copies each direction of the process's two sockets. One receives the signals of home, one sends the beats, and
// one keeps the member in the lobby.
type Member struct {
	config  relay.Config
	ticket  string
	conns   [purposes]*direct.Bulk
	control *control
	number  uint32

	beatEvery time.Duration
	warning   string

	life       context.Context //nolint:containedctx // Close ends it
	endLife    context.CancelFunc
	linked     context.Context //nolint:containedctx // it ends with the process's sockets
	unlink     context.CancelFunc
	goroutines sync.WaitGroup

	hasSpoken atomic.Bool   // the process has sent something
	hasEnded  atomic.Bool   // the process has closed its link
	drained   chan struct{} // see launch.Link
	hungUp    chan struct{} // no more signals arrive
	drainOnce sync.Once
	verdict   sync.Once

	mu     sync.Mutex
	result *signal // nil until the run has ended
	err    error
}

// Join connects the process at the other end of conn to a direct run, and returns when the process has its number.
// config.Build is that of a relay.BypassError. ctx ends only this wait.
//
// After success the member owns conn, and the caller must call Close. With namesItself, Join reports the cause of
// a failure to home.
func Join(ctx context.Context, config relay.Config, conn net.Conn, namesItself bool) (*Member, error) {
	config.Role, config.Visits = relay.Member, true
	if config.Host == "" {
		config.Host, _ = os.Hostname() // without it the process has only its number
	}
	seat, err := takeSeat(ctx, config)
	if err != nil {
		return nil, err
	}

	m := &Member{config: config, warning: seat.Warning(), drained: make(chan struct{}), hungUp: make(chan struct{})}
	if err := m.connect(ctx, seat); err != nil {
		if namesItself && errors.Is(err, ErrUnreachable) {
			m.reportFailure(seat, err)
		}
		seat.Close()
		m.closeConnections()
		return nil, err
	}

	m.life, m.endLife = context.WithCancel(context.WithoutCancel(ctx))
	m.linked, m.unlink = context.WithCancel(m.life)
	m.goroutines.Go(m.receiveSignals)
	m.goroutines.Go(m.sendBeats)
	m.goroutines.Go(func() { m.stayInLobby(seat) })
	m.carry(conn, m.conns[forLink], &m.hasSpoken, func() {
		m.hasEnded.Store(true)
		_ = m.conns[forLink].CloseWrite() // the other goroutine notices a failure
	})
	return m, nil
}

func (m *Member) knock(seat *seat, failure string) {
	seat.send(protocol.Notice, protocol.Home, knock{Name: m.config.ProcessName, Host: m.config.Host, Hub: seat.HubAddress(), Ticket: m.ticket, Failure: failure})
}

// connect gets an invitation, and follows it.
func (m *Member) connect(ctx context.Context, seat *seat) error {
	invited, err := m.awaitInvitation(ctx, seat)
	if err != nil {
		return err
	}
	offer, ok := direct.ParseOffer(invited.Offer)
	if !ok || invited.Lease < beatsPerLease || len(offer.Certificate) == 0 {
		return fmt.Errorf("%w, which opens no port: %s", ErrUnreachable, cmp.Or(invited.Refusal, "its invitation is malformed"))
	}
	m.ticket, m.beatEvery = invited.Ticket, invited.Lease/beatsPerLease

	inTime, cancel := context.WithTimeout(ctx, invited.Lease)
	defer cancel()
	for purpose := byte(0); purpose < purposes && err == nil; purpose++ {
		m.conns[purpose], err = m.dialPatiently(inTime, &offer, purpose)
	}
	if err == nil {
		m.control = newControl(m.conns[forControl], max(invited.Lease, leastPatience))
		err = m.awaitStart(inTime)
	}

	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return fmt.Errorf("%w at %v: %w; DISTGEAR_FORWARD and DISTGEAR_ANNOUNCE at home choose the address", ErrUnreachable, offer.Address, err)
	}
	return nil
}

func (m *Member) awaitInvitation(ctx context.Context, seat *seat) (invited invitation, err error) {
	defer context.AfterFunc(ctx, seat.Close)()

	m.knock(seat, "")
	for message, ok := seat.receive(); ok; message, ok = seat.receive() {
		if message.Kind == protocol.Greeting {
			return invited, json.Unmarshal(message.Body, &invited)
		}
	}
	return invited, cmp.Or(context.Cause(ctx), ErrLobbyGone)
}

// dialPatiently repeats a dial that has taken too long: many members may come at once, to a home that is busy.
func (m *Member) dialPatiently(ctx context.Context, offer *direct.Offer, purpose byte) (*direct.Bulk, error) {
	for {
		conn, err := m.dial(ctx, offer, purpose)
		wasSlow := errors.Is(err, context.DeadlineExceeded) || os.IsTimeout(err) || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
		if !wasSlow || !pause(ctx) {
			return conn, err
		}
	}
}

func (m *Member) dial(ctx context.Context, offer *direct.Offer, purpose byte) (*direct.Bulk, error) {
	conn, err := direct.DialBulk(ctx, offer, wrapSocket)
	if err != nil {
		return nil, err
	}

	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	if _, err = conn.Write(append([]byte(m.ticket), purpose)); err == nil {
		_, err = io.ReadFull(conn, make([]byte, 1))
	}
	if !stop() || err != nil {
		_ = conn.Close()
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return conn, nil
}

func (m *Member) awaitStart(ctx context.Context) error {
	stop := context.AfterFunc(ctx, m.closeConnections)
	start, err := m.control.receive()
	if m.number = start.Number; !stop() {
		return context.Cause(ctx)
	}
	return err
}

// reportFailure returns when the hub has the report, or is slow.
func (m *Member) reportFailure(seat *seat, err error) {
	m.knock(seat, err.Error())
	_ = seat.conn.Close()
	select {
	case <-seat.Drained():
	case <-time.After(closeTimeout):
	}
}

// stayInLobby shows home that the hub still admits this member, until Close.
func (m *Member) stayInLobby(seat *seat) {
	config := m.config
	config.Notify = nil

	for seat != nil {
		stop := context.AfterFunc(m.life, seat.Close)
		for ok := true; ok; {
			_, ok = seat.receive()
		}
		stop()
		seat.Close()

		// Most lobbies end with their run, so Close comes during the pause.
		if seat = nil; pause(m.life) {
			seat, _ = retakeSeat(m.life, config, math.MaxInt64) // home decides when the member is out
		}
		if seat != nil {
			m.knock(seat, "")
		}
	}
}

// carry copies between a socket of the process and a connection to home. It sets used when the process has sent
// something, and calls ended when it has closed the socket.
func (m *Member) carry(socket net.Conn, home *direct.Bulk, used *atomic.Bool, ended func()) {
	socket = rawsocket.Wrap(socket)
	m.goroutines.Go(func() {
		<-m.linked.Done()
		_, _ = socket.Close(), home.Close()
	})

	m.goroutines.Go(func() {
		defer ended()
		for buffer := make([]byte, copyBuffer); ; {
			n, err := socket.Read(buffer)
			if err != nil {
				return
			}
			used.Store(true)
			if _, err := home.Write(buffer[:n]); err != nil {
				m.cutOff(errEnded)
				return
			}
		}
	})

	m.goroutines.Go(func() {
		for buffer := make([]byte, copyBuffer); ; {
			n, err := home.Read(buffer)
			if err != nil {
				m.cutOff(errEnded)
				return
			}
			_, _ = socket.Write(buffer[:n]) // what is meant for a process that has exited is dropped, so that it delays no other
		}
	})
}

// cutOff takes the process out of the run, and closes its sockets, upon which it exits. The verdict comes first: the
// launcher would report that exit as a failure of the program.
func (m *Member) cutOff(cause error) {
	m.sendVerdict(signal{Kind: signalLost}, fmt.Errorf("%w: %w", ErrCutOff, cause))
	m.unlink()
	m.drainOnce.Do(func() { close(m.drained) })
}

// sendVerdict tells home how the process has gone, unless it has done so. err is for Err.
func (m *Member) sendVerdict(verdict signal, err error) {
	m.verdict.Do(func() {
		m.mu.Lock()
		m.err = cmp.Or(m.err, err)
		m.mu.Unlock()
		m.control.send(verdict)
	})
}

func (m *Member) receiveSignals() {
	defer close(m.hungUp)
	for {
		s, err := m.control.receive()
		switch {
		case err != nil:
			m.cutOff(err)
			return
		case s.Kind == signalDrained && m.hasEnded.Load():
			m.drainOnce.Do(func() { close(m.drained) })
		case s.Kind == signalDrained: // the link has broken on home's side
			m.cutOff(errEnded)
		case s.Kind == signalResult:
			m.mu.Lock()
			m.result = &s
			m.mu.Unlock()
		case s.Kind == signalDropped:
			m.mu.Lock()
			m.err = fmt.Errorf("%w, which has dropped this member: %s", ErrCutOff, s.Text)
			m.mu.Unlock()
		}
	}
}

func (m *Member) sendBeats() {
	beats := time.NewTicker(m.beatEvery)
	defer beats.Stop()

	for {
		select {
		case <-m.hungUp:
			return
		case <-beats.C:
		}

		beat := signal{Kind: signalBeat}
		if m.config.Load != nil {
			beat.CPU, beat.Memory = m.config.Load()
		}
		m.control.send(beat)

		if patience := m.control.lease; m.control.silence.Add(1) > int64(patience/m.beatEvery) {
			m.cutOff(fmt.Errorf("it has been silent for %v", patience))
			_ = m.control.conn.Close()
		}
	}
}

// Warning is that of relay.Process.
func (m *Member) Warning() string { return m.warning }

// Number implements launch.Link.
func (m *Member) Number() uint32 { return m.number }

// ServeChunks implements launch.Link.
func (m *Member) ServeChunks(conn net.Conn) {
	m.carry(conn, m.conns[forChunks], new(atomic.Bool), func() {})
}

// Drained implements launch.Link.
func (m *Member) Drained() <-chan struct{} { return m.drained }

// WaitsForRoom implements launch.Link. Only the launcher of home asks.
func (*Member) WaitsForRoom() bool { return false }

// Leave implements launch.Link.
func (m *Member) Leave() { m.control.send(signal{Kind: signalLeave}) }

// Lost implements launch.Link.
func (m *Member) Lost() { m.finish(signal{Kind: signalLost}) }

// Left implements launch.Link.
func (m *Member) Left() { m.finish(signal{Kind: signalLeft}) }

// End implements launch.Link.
func (m *Member) End(code int, text string) {
	m.finish(signal{Kind: signalEnds, Code: code, Text: []byte(text)})
}

// HasSpoken reports whether the process has sent anything.
func (m *Member) HasSpoken() bool { return m.hasSpoken.Load() }

// finish sends a verdict, and waits for home to hang up. The result of the run may come before that.
func (m *Member) finish(verdict signal) {
	m.sendVerdict(verdict, relay.ErrClosed)
	select {
	case <-m.hungUp:
	case <-time.After(closeTimeout):
	}
	_ = m.control.conn.Close()
}

// Result returns the exit code and the text of the run, if Err is nil.
func (m *Member) Result() (code int, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.result == nil {
		return protocol.ExitFatal, ""
	}
	return m.result.Code, string(m.result.Text)
}

// Err returns why the process has dropped out before the end of its run, or nil if it has not.
func (m *Member) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.result != nil {
		return nil
	}
	return m.err
}

// Close ends all connections, and waits for the member's goroutines. If the run goes on, the process is lost.
func (m *Member) Close() {
	m.Lost()
	m.endLife()
	m.closeConnections()
	m.goroutines.Wait()
}

func (m *Member) closeConnections() {
	for _, conn := range m.conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
}
