package sshhosts

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/ship"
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
	link, err := hub.Attach(ctx, hubs)
	if err != nil {
		return errors.Join(err, ours.Close())
	}

	// If the host has gone since it was ready, the member is lost like any other.
	_ = h.conn.send(kindStart, binary.LittleEndian.AppendUint32(nil, link.Number()))

	var silent atomic.Bool
	h.goroutines.Go(func() {
		if h.conn.awaitSilence(Lease, h.conn.exited) {
			silent.Store(true)
			h.conn.hangUp(0)
		}
	})
	h.goroutines.Go(func() {
		h.conn.sendStream(ours)

		// A hub stops reading from all processes while one of them does not take its output.
		_, _ = io.Copy(io.Discard, ours)
		_ = h.conn.input.Close() // the hub has dropped the member, which must end too
	})
	h.goroutines.Go(func() {
		<-h.closed
		_ = ours.Close()
	})
	h.goroutines.Go(func() {
		err := h.forwardToHub(ours, link)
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
		h.drain(ours, link)
		link.Lost()
	})
	return nil
}

// forwardToHub passes on what the guest sends. It returns nil when the guest has reported the end of
// its member to the hub, and otherwise why it cannot.
func (h *Host) forwardToHub(hub *net.UnixConn, link launch.Link) error {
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
			_, _ = hub.Write(data) // it fails only if the hub has dropped the member
		case k == kindBeat && len(data) == 16:
			h.cpu.Store(int64(binary.LittleEndian.Uint64(data)))
			h.memory.Store(int64(binary.LittleEndian.Uint64(data[8:])))
		case k == kindOutput && reported:
			// The launcher repeats the trace that home prints, or names the signal that has killed the member.
			if signal, ok := strings.CutPrefix(string(data), "signal: "); ok {
				h.all.config.Progress.Notify("host %s: a signal has ended its member: %s", h.Name, ship.Printable(strings.TrimSpace(signal)))
			}
		case k == kindOutput:
			_, _ = h.all.config.Stderr.Write(data)
		case k == kindFails:
			h.all.config.Progress.Notify("host %s: %s", h.Name, ship.Printable(string(data)))
		case k == kindDrained:
			h.drain(hub, link)
		case k == kindLeave:
			link.Leave()
		case k == kindLost:
			reported = true
			h.drain(hub, link)
			link.Lost()
		case k == kindEnd && len(data) > 0:
			reported = true
			link.End(int(data[0]), string(data[1:]))
		}
	}
}

// drain ends the member's stream, and waits until the hub has applied all of it.
func (h *Host) drain(hub *net.UnixConn, link launch.Link) {
	_ = hub.CloseWrite()
	select {
	case <-link.Drained():
	case <-h.closed:
	}
}
