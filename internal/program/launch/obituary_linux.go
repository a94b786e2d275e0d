package launch

// This file finds out that a member has run out of memory, and tells the other processes.

import (
	"errors"
	"io"
	"io/fs"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// obituaryDelay limits the wait for the exit of a process whose stream has ended. It may only have closed its socket.
const obituaryDelay = outputDelay + time.Second

// A memberStream is what a member sends, followed by its launcher's obituary. So the cause of a loss reaches home just
// ahead of the loss, by every kind of Link and through the hubs of all releases. The hub's goroutine reads the stream.
//
// A member that dies amid a frame gets no obituary: the hub would take that for the rest of the frame.
type memberStream struct {
	socket   io.Reader
	obituary chan []byte // has room for the one frame, which may be empty

	hasSpoken bool
	header    []byte // the beginning of the next frame
	missing   int64  // bytes of the present frame, once its header is whole

	err  error  // with which the socket has ended
	rest []byte // of the obituary

	hasObituary atomic.Bool // the hub gets one; any goroutine may ask
}

func newMemberStream(socket io.Reader) *memberStream {
	return &memberStream{socket: socket, obituary: make(chan []byte, 1)}
}

// endWith sets the frame that follows the process's own, or none with nil. Only the first call counts.
func (s *memberStream) endWith(frame []byte) {
	select {
	case s.obituary <- frame:
	default:
	}
}

// Read implements io.Reader.
func (s *memberStream) Read(b []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.socket.Read(b)
		s.followFrames(b[:n])
		if s.err != nil {
			s.awaitObituary()
		}
		if n > 0 {
			return n, nil
		}
	}

	if len(s.rest) == 0 {
		return 0, s.err
	}
	n = copy(b, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

func (s *memberStream) followFrames(data []byte) {
	for len(data) > 0 {
		s.hasSpoken = true
		if s.missing > 0 {
			n := min(s.missing, int64(len(data)))
			data, s.missing = data[n:], s.missing-n
		} else if s.header, data = append(s.header, data[0]), data[1:]; len(s.header) == protocol.HeaderSize {
			s.header, s.missing = s.header[:0], protocol.FrameSize(s.header)-protocol.HeaderSize
		}
	}
}

func (s *memberStream) awaitObituary() {
	// A hub may take the first bytes as the sign that the program can start on this machine.
	if !s.hasSpoken || s.missing > 0 || len(s.header) > 0 || errors.Is(s.err, net.ErrClosed) {
		return
	}
	select {
	case s.rest = <-s.obituary:
		s.hasObituary.Store(len(s.rest) > 0)
	case <-time.After(obituaryDelay):
	}
}

// killedWithin is the longest time from the kernel's choice of a victim to its exit. Freeing much memory takes seconds.
const killedWithin = 10 * time.Second

// A killWatch tells the kernel's kills for lack of memory from other SIGKILLs. Only a privileged process may read whom
// the kernel has killed. But all may read how many, so a kill counts as the kernel's if that number has just risen.
type killWatch struct {
	root fs.FS

	mu        sync.Mutex
	kills     int64 // at the last look
	unclaimed int64
	risenAt   time.Time
}

func newKillWatch(root fs.FS) *killWatch { return &killWatch{root: root, kills: memlimit.Kills(root)} }

// look reads the kernel's count. It must be called regularly, or an old kill would pass for a new one.
func (w *killWatch) look(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if now.Sub(w.risenAt) > killedWithin {
		w.unclaimed = 0
	}
	if kills := memlimit.Kills(w.root); kills > w.kills {
		w.unclaimed += kills - w.kills
		w.kills, w.risenAt = kills, now
	}
}

// claim reports whether the kernel has just killed a process. Each kill explains one death.
func (w *killWatch) claim(now time.Time) bool {
	w.look(now)

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.unclaimed == 0 {
		return false
	}
	w.unclaimed--
	return true
}
