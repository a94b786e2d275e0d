package sshhosts

import (
	"bytes"
	"io"
	"sync"

	"github.com/distgear/distgear/internal/program/sshconn"
)

const (
	windowFrames = 128 // of kindStream, which may be under way in each direction
	creditFrames = 32  // so many are confirmed by one frame of kindCredit
)

// A stream is one end of a process's link on the wire.
//
// It has a window, so that the wire's receiver never waits for the link's reader. A process that waits
// for a chunk may not read its link, and then the hub may not either: the chunk must pass both.
type stream struct {
	wire *sshconn.Wire

	unconfirmed chan struct{} // has an element for each frame under way to the other end
	arrived     chan []byte   // the window fits in
	ended       chan struct{}
	endOnce     sync.Once
}

func newStream(w *sshconn.Wire) *stream {
	return &stream{
		wire:        w,
		unconfirmed: make(chan struct{}, windowFrames),
		arrived:     make(chan []byte, windowFrames),
		ended:       make(chan struct{}),
	}
}

// sendFrom sends what it reads from r, until r ends or the wire breaks.
func (s *stream) sendFrom(r io.Reader) {
	s.wire.SendAll(kindStream, r, func() {
		select {
		case s.unconfirmed <- struct{}{}:
		case <-s.ended: // no more credit is received
		}
	})
}

// deliverTo writes what arrives to w. It returns when it has written all that arrived before end.
func (s *stream) deliverTo(w io.Writer) {
	delivered := 0
	for data := range s.arrived {
		_, _ = w.Write(data) // it fails only if the member is gone, which others report
		if delivered++; delivered%creditFrames == 0 {
			_ = s.wire.Send(kindCredit, nil) // the receiver notices a broken wire
		}
	}
}

// handleFrame takes a frame of kindStream or kindCredit. Only the wire's receiver calls it, and end.
func (s *stream) handleFrame(k sshconn.Kind, data []byte) {
	select {
	case <-s.ended:
		return
	default:
	}

	if k == kindStream {
		s.arrived <- bytes.Clone(data)
		return
	}
	for range min(creditFrames, len(s.unconfirmed)) {
		<-s.unconfirmed
	}
}

// end records that no more frames arrive.
func (s *stream) end() {
	s.endOnce.Do(func() {
		close(s.ended)
		close(s.arrived)
	})
}
