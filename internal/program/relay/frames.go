package relay

import (
	"io"
	"sync"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A frameWriter writes a stream that comes in arbitrary pieces. It holds a lock from the beginning
// of a frame to its end, so that others can write whole frames in between.
type frameWriter struct {
	to     io.Writer
	lock   *sync.Mutex
	locked bool
	begins func(protocol.Kind) // unless nil, is called with the kind of each frame

	atKind  bool   // the next byte is the first behind a header
	header  []byte // the beginning of the next frame
	missing int64  // bytes of the present frame, once its header is whole
}

// write drops output for a process that has exited, so that the process delays no other.
func (w *frameWriter) write(data []byte) {
	end := w.advance(data)
	if end > 0 {
		w.writeLocked(data[:end])
		w.unlock()
	}
	if end < len(data) {
		w.writeLocked(data[end:])
	}
}

// advance returns where in data the last frame ends, or zero if none does.
func (w *frameWriter) advance(data []byte) (end int) {
	for at := 0; at < len(data); {
		if w.atKind && w.begins != nil {
			w.begins(protocol.Kind(data[at]))
		}
		w.atKind = false

		if w.missing > 0 {
			n := min(w.missing, int64(len(data)-at))
			at, w.missing = at+int(n), w.missing-n
		} else if w.header, at = append(w.header, data[at]), at+1; len(w.header) == protocol.HeaderSize {
			w.header, w.missing = w.header[:0], protocol.FrameSize(w.header)-protocol.HeaderSize
			w.atKind = w.missing > 0
		}

		if w.missing == 0 && len(w.header) == 0 {
			end = at
		}
	}
	return end
}

func (w *frameWriter) writeLocked(data []byte) {
	if !w.locked {
		w.lock.Lock()
		w.locked = true
	}
	_, _ = w.to.Write(data)
}

func (w *frameWriter) unlock() {
	if w.locked {
		w.locked = false
		w.lock.Unlock()
	}
}
