package bypass

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A guest is a member that home has invited.
type guest struct {
	home       *Home
	name, host string
	ticket     string

	// Guarded by home.mu. The connections do not change once the guest is served.
	conns     [purposes]*direct.Bulk
	isServed  bool
	inLobbyAs uint32 // its number there, or 0
	beatsLeft int    // while it is not in the lobby: until it is dropped

	cpu, memory atomic.Int64 // of its process, from the last beat
}

func (g *guest) closeConnections() {
	for _, conn := range g.conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
}

// receiveConnection gives a connection to the guest whose ticket it has. With its last one, the guest joins the run.
func (h *Home) receiveConnection(conn *direct.Bulk) {
	var hello [ticketSize + 1]byte
	_ = conn.SetReadDeadline(time.Now().Add(direct.HandshakeTimeout))
	_, err := io.ReadFull(conn, hello[:])
	_ = conn.SetReadDeadline(time.Time{})
	purpose := hello[ticketSize]

	h.mu.Lock()
	defer h.mu.Unlock()
	g := h.guests[string(hello[:ticketSize])]
	if err != nil || g == nil || g.isServed || purpose >= purposes || h.closing {
		_ = conn.Close()
		return
	}

	if earlier := g.conns[purpose]; earlier != nil { // the member has given that one up
		_ = earlier.Close()
	}
	g.conns[purpose] = conn
	_, _ = conn.Write([]byte{purpose}) // the socket has room, and the reader notices a failure

	if g.isServed = !slices.Contains(g.conns[:], nil); g.isServed {
		h.serving.Go(g.serve)
	}
}

// serve attaches the guest's process to the run, and returns when it is gone.
func (g *guest) serve() {
	h := g.home
	load := func() (time.Duration, int64) { return time.Duration(g.cpu.Load()), g.memory.Load() }
	p := h.attach(g.conns[forLink], Label{Name: g.name, Host: g.host, Load: load})
	p.ServeChunks(g.conns[forChunks])
	c := newControl(g.conns[forControl], h.lease)
	c.send(signal{Kind: signalStart, Number: p.Number()})

	var watching sync.WaitGroup
	connected, hangUp := context.WithCancel(h.life)
	watching.Go(func() {
		if err := g.watch(connected, c, p); err != nil {
			h.config.Notify(fmt.Sprintf("member %s: %v", protocol.Label(g.name, g.host), err))
			c.send(signal{Kind: signalDropped, Text: []byte(err.Error())})
		}
		_ = c.conn.Close()
	})

	g.applySignals(c, p)
	if h.hasEnded() { // the watcher may not have got to this
		g.sendResult(c)
	}
	hangUp()
	watching.Wait()

	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.guests, g.ticket)
	g.closeConnections()
}

// applySignals returns when it has told the coordinator how the process has gone.
func (g *guest) applySignals(c *control, p *process) {
	for {
		s, err := c.receive()
		switch {
		case err != nil || s.Kind == signalLost:
			p.Lost()
			return
		case s.Kind == signalLeft:
			p.Left()
			return
		case s.Kind == signalEnds:
			p.End(s.Code, string(s.Text))
			select { // the end counts behind the commits that wait
			case <-g.home.coordinator.Done():
			case <-g.home.life.Done():
			}
			return
		case s.Kind == signalLeave:
			p.Leave()
		case s.Kind == signalBeat:
			g.cpu.Store(int64(s.CPU))
			g.memory.Store(s.Memory)
		}
	}
}

// watch sends the signals of home until ctx ends, or returns why the guest must be dropped.
func (g *guest) watch(ctx context.Context, c *control, p *process) error {
	h := g.home
	beats := time.NewTicker(h.lease / beatsPerLease)
	defer beats.Stop()

	drained, ended := p.Drained(), h.coordinator.Done()
	for beatsWithoutLink := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-drained:
			drained = nil
			c.send(signal{Kind: signalDrained})
		case <-ended:
			ended = nil
			g.sendResult(c)
		case <-beats.C:
			c.send(signal{Kind: signalBeat})
			if drained == nil {
				beatsWithoutLink++
			}

			switch {
			case c.silence.Add(1) > beatsPerLease:
				return fmt.Errorf("it has been silent for %v", h.lease)
			case beatsWithoutLink > beatsPerLease: // its launcher has not noticed that
				return errors.New("its connection has broken")
			case g.countAbsence():
				return errors.New("it has lost contact with the hub, or the hub no longer admits it")
			}
		}
	}
}

// countAbsence counts a beat, and reports whether the guest has been out of the lobby for too long.
func (g *guest) countAbsence() bool {
	g.home.mu.Lock()
	defer g.home.mu.Unlock()

	if g.inLobbyAs != 0 || g.home.seat == nil {
		return false
	}
	g.beatsLeft--
	return g.beatsLeft < 0
}

func (g *guest) sendResult(c *control) {
	code, text := g.home.coordinator.Result()
	c.send(signal{Kind: signalResult, Code: code, Text: []byte(text)})
}
