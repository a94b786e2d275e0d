package sshhosts

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/programhub/ship"
)

// Load returns the CPU time that the host's member has used so far, and its memory in bytes.
func (h *Host) Load() (cpu time.Duration, memory int64) {
	return time.Duration(h.cpu.Load()), h.memory.Load()
}

// Join attaches a member to a run, behind home, and has the host start it.
func (h *Host) Join(ctx context.Context, hub launch.Hub) error {
	ours, hubs, err := launch.SocketPair()
	if err != nil {
		return err
	}
	chunks, hubsChunks, err := launch.SocketPair()
	if err != nil {
		return errors.Join(err, ours.Close(), hubs.Close())
	}
	link, err := hub.Attach(ctx, hubs)
	if err != nil {
		return errors.Join(err, ours.Close(), chunks.Close(), hubsChunks.Close())
	}
	link.ServeChunks(hubsChunks)

	_ = h.conn.send(kindStart, binary.LittleEndian.AppendUint32(nil, link.Number())) // the next read says more

	var silent atomic.Bool
	h.goroutines.Go(func() {
		if h.conn.awaitSilence(Lease, h.conn.exited) {
			silent.Store(true)
			h.conn.hangUp(0)
		}
	})

	toHub := newStream(&h.conn.wire)
	h.goroutines.Go(func() { h.conn.sendChunks(chunks) })
	h.goroutines.Go(func() {
		toHub.deliverTo(ours)
		_ = ours.CloseWrite()
	})
	h.goroutines.Go(func() {
		toHub.sendFrom(ours)

		// A hub stops reading from all processes while one of them does not take its output.
		_, _ = io.Copy(io.Discard, ours)
		_ = h.conn.input.Close() // the hub has dropped the member, which must end too
	})
	h.goroutines.Go(func() {
		<-h.closed
		_ = ours.Close()
		_ = chunks.Close()
	})
	h.goroutines.Go(func() {
		defer toHub.end()
		err := h.forwardToHub(toHub, chunks, link)
		if err == nil {
			return
		}

		select {
		case <-h.closed:
		default:
			if silent.Load() {
				err = errSilent
			}
			h.all.config.Progress.Notify("host %s: %v", h.Name, err)
		}
		h.lose(toHub, link)
	})
	return nil
}

// forwardToHub passes on what the guest sends. It returns nil when the guest has reported the end of
// its member to the hub, and otherwise why it cannot.
func (h *Host) forwardToHub(hub *stream, chunks net.Conn, link launch.Link) error {
	reported := false
	for {
		k, data, err := h.conn.receive()
		switch {
		case err != nil && reported:
			return nil
		case errors.Is(err, errMalformed):
			h.conn.hangUp(0)
			return err
		case err != nil:
			return h.conn.cause()
		case k == kindStream:
			h.hasSpoken = true
			hub.handleFrame(k, data)
		case k == kindCredit:
			hub.handleFrame(k, data)
		case k == kindChunks:
			deliverChunks(chunks, data)
		case k == kindBeat && len(data) == 16:
			h.cpu.Store(int64(binary.LittleEndian.Uint64(data)))
			h.memory.Store(int64(binary.LittleEndian.Uint64(data[8:])))
		case k == kindOutput && !reported: // afterwards the launcher only repeats the trace that home prints
			_, _ = h.all.config.Stderr.Write(data)
		case k == kindStdout:
			_, _ = h.all.config.Stdout.Write(data) // the writer keeps a failure for the exit code
		case k == kindFails:
			h.all.config.Progress.Notify("host %s: %s", h.Name, ship.Printable(string(data)))
		case k == kindDrained:
			h.drain(hub, link)
		case k == kindLeave:
			link.Leave()
		case k == kindLeft:
			reported = true
			h.drain(hub, link)
			link.Left()
		case k == kindGone && !reported:
			reported = true
			h.lose(hub, link)
		case k == kindEnd && len(data) > 0 && !h.hasSpoken:
			// The runtime has not begun, so this is a fault of the machine and not of the program.
			var said ship.LastWords
			_, _ = said.Write(data[1:])
			h.all.config.Progress.Notify("host %s: the program does not start: %s; if it lacks a library, install that there, link it statically, or set CGO_ENABLED=0", h.Name, &said)
			reported = true
			h.lose(hub, link)
		case k == kindEnd && len(data) > 0:
			reported = true
			link.End(int(data[0]), string(data[1:]))
		}
	}
}

// lose reports that the member is gone. If it has never started, home still waits for it, and the run
// may begin without it only if the user allows that.
func (h *Host) lose(hub *stream, link launch.Link) {
	h.drain(hub, link)
	if !h.hasSpoken && !h.all.config.AllowMissing {
		link.End(exitNeverRan, fmt.Sprintf("distgear: %v: %s\n", ErrMissing, h.Name))
	}
	link.Lost()
}

// exitNeverRan is the command's exit code if nothing was done.
const exitNeverRan = 3

// drain ends the member's stream, and waits until the hub has applied all of it.
func (h *Host) drain(hub *stream, link launch.Link) {
	hub.end()
	select {
	case <-link.Drained():
	case <-h.closed:
	}
}
