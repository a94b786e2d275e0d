package sshhosts

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// A Member is one process on a host, with the connection that it lives and dies with.
type Member struct {
	Name    string // of the host, as the user wrote it
	Machine string // what the host calls itself

	all       *Hosts
	conn      *sshconn.Conn
	isAwaited bool   // the run does not begin without it
	release   func() // see Attach; set by join

	cpu, memory atomic.Int64 // from the last beat

	// The goroutine that receives writes these, and then closes ended.
	hasSpoken bool  // the member has sent something
	hasLeft   bool  // it has exited with code 0
	linkError error // why the connection has ended before the member, if it has
	ended     chan struct{}

	spoken     chan struct{} // closed when hasSpoken is set
	closed     chan struct{}
	goroutines sync.WaitGroup
}

// Load returns the CPU time that the member has used so far, and its memory in bytes.
func (m *Member) Load() (cpu time.Duration, memory int64) {
	return time.Duration(m.cpu.Load()), m.memory.Load()
}

// close ends the connection, and waits for the goroutines that use it.
func (m *Member) close() {
	close(m.closed)
	m.conn.HangUp(sshconn.CloseTimeout)
	m.goroutines.Wait()
}

// join attaches the member to the run, behind home, and has the host start it.
func (m *Member) join(ctx context.Context) error {
	ours, hubs, err := launch.SocketPair()
	if err != nil {
		return err
	}
	chunks, hubsChunks, err := launch.SocketPair()
	if err != nil {
		return errors.Join(err, ours.Close(), hubs.Close())
	}
	link, release, err := m.all.attach(ctx, m, hubs)
	if err != nil {
		return errors.Join(err, ours.Close(), hubs.Close(), chunks.Close(), hubsChunks.Close())
	}
	m.release = release
	link.ServeChunks(hubsChunks)

	_ = m.conn.SendJSON(kindStart, start{link.Number(), m.all.programName, m.Name, m.all.config.Grace}) // the next read says more

	var silent atomic.Bool
	m.goroutines.Go(func() {
		if m.conn.AwaitSilence(sshconn.Lease, m.conn.Exited()) {
			silent.Store(true)
			m.conn.HangUp(0)
		}
	})

	toHub := newStream(m.conn.Wire)
	m.goroutines.Go(func() { sendChunks(m.conn.Wire, chunks) })
	m.goroutines.Go(func() {
		toHub.deliverTo(ours)
		_ = ours.CloseWrite()
	})
	m.goroutines.Go(func() {
		toHub.sendFrom(ours)

		// A hub stops reading from all processes while one of them does not take its output.
		_, _ = io.Copy(io.Discard, ours)
		m.conn.CloseInput() // the hub has dropped the member, which must end too
	})
	m.goroutines.Go(func() {
		<-m.closed
		_ = ours.Close()
		_ = chunks.Close()
	})
	m.goroutines.Go(func() {
		defer close(m.ended)
		defer toHub.end()
		err := m.forwardToHub(toHub, chunks, link)
		if err == nil {
			return
		}

		select {
		case <-m.closed:
		default:
			if silent.Load() {
				err = sshconn.ErrSilent
			}
			m.linkError = err
			m.all.config.Progress.Notify("host %s: %v", m.Name, err)
		}
		m.lose(toHub, link)
	})
	return nil
}

// forwardToHub passes on what the guest sends. It returns nil when the guest has reported the end of
// its member to the hub, and otherwise why it cannot.
func (m *Member) forwardToHub(hub *stream, chunks net.Conn, link launch.Link) error {
	reported := false
	for {
		k, data, err := m.conn.Receive()
		switch {
		case err != nil && reported:
			return nil
		case errors.Is(err, sshconn.ErrMalformed):
			m.conn.HangUp(0)
			return err
		case err != nil:
			return m.conn.Cause()
		case k == kindStream:
			if !m.hasSpoken {
				m.hasSpoken = true
				close(m.spoken)
			}
			hub.handleFrame(k, data)
		case k == kindCredit:
			hub.handleFrame(k, data)
		case k == kindChunks:
			deliverChunks(chunks, data)
		case k == sshconn.KindBeat && len(data) == 16:
			m.cpu.Store(int64(binary.LittleEndian.Uint64(data)))
			m.memory.Store(int64(binary.LittleEndian.Uint64(data[8:])))
		case k == kindOutput && !reported: // afterwards the launcher only repeats the trace that home prints
			_, _ = m.all.config.Stderr.Write(data)
		case k == kindStdout:
			_, _ = m.all.config.Stdout.Write(data) // the writer keeps a failure for the exit code
		case k == sshconn.KindFails:
			m.all.config.Progress.Notify("host %s: %s", m.Name, ship.Printable(string(data)))
		case k == kindDrained:
			m.drain(hub, link)
		case k == kindLeave:
			link.Leave()
		case k == kindLeft:
			reported, m.hasLeft = true, true
			m.drain(hub, link)
			link.Left()
		case k == kindGone && !reported:
			reported = true
			m.lose(hub, link)
		case k == kindEnd && len(data) > 0 && !m.hasSpoken:
			// The runtime has not begun, so this is a fault of the machine and not of the program.
			var said ship.LastWords
			_, _ = said.Write(data[1:])
			m.all.config.Progress.Notify("host %s: the program does not start: %s; if it lacks a library, install that there, link it statically, or set CGO_ENABLED=0", m.Name, &said)
			reported = true
			m.lose(hub, link)
		case k == kindEnd && len(data) > 0:
			reported = true
			link.End(int(data[0]), string(data[1:]))
		}
	}
}

// lose reports that the member is gone. If it has never started, and home still waits for it, the run ends.
func (m *Member) lose(hub *stream, link launch.Link) {
	m.drain(hub, link)
	if !m.hasSpoken && m.isAwaited {
		link.End(exitNeverRan, fmt.Sprintf("distgear: %v: %s\n", ErrMissing, m.Name))
	}
	link.Lost()
}

// exitNeverRan is the command's exit code if nothing was done.
const exitNeverRan = 3

// drain ends the member's stream, and waits until the hub has applied all of it.
func (m *Member) drain(hub *stream, link launch.Link) {
	hub.end()
	select {
	case <-link.Drained():
	case <-m.closed:
	}
}
