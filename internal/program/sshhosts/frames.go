package sshhosts

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/programhub/ship"
)

// A kind says what a frame between home's command and a guest means. Both ends are the same
// executable, so the frames may change freely.
type kind byte

// The kinds of frames, in the order in which they first occur.
const (
	kindOffer   kind = iota // to the guest: an offer, as JSON
	kindLacks               // to home: the cache does not have the program; the hash of a base that it has, if any
	kindPiece               // to the guest: the next bytes of the packed program; none at its end
	kindReady               // to home: the program is there; the name of the host
	kindFails               // to home: why the guest cannot take part
	kindStart               // to the guest: the number of its process
	kindStream              // both ways: the next bytes between the process and its hub
	kindCredit              // both ways: creditFrames frames of the stream have been delivered
	kindChunks              // both ways: the next bytes on the process's second socket; none at their end
	kindBeat                // both ways: a sign of life; to home with the CPU time and memory of the process
	kindOutput              // to home: from the process's real standard error
	kindStdout              // to home: from the process's real standard output
	kindDrained             // to home: the process has closed its link
	kindLeave               // to home: the process is to be asked to leave
	kindLeft                // to home: the process has exited with code 0
	kindEnd                 // to home: the process ends the program; the exit code, and the text
	kindGone                // to home, last: the process has exited, or has never started
)

// An offer tells a guest what to run.
type offer struct {
	Program ship.ID
	Bases   []ship.ID
	Name    string // of the program
	Process string // the name of the process
	Grace   time.Duration
}

const (
	headerSize = 5         // the kind, and the length of the rest
	pieceSize  = 64 << 10  // bytes of a file or a stream in one frame
	maxFrame   = 512 << 10 // bytes; the longest frame has the trace of a panic

	beatEvery  = 500 * time.Millisecond
	notWaiting = -1 << 40 // a count of beats that never reaches zero
)

var errMalformed = errors.New("it has sent something that is not from distgear")

// A wire carries frames. Any goroutine may send, and one receives.
type wire struct {
	in     *bufio.Reader
	buffer []byte

	// silence counts the beats that were due while the receiver waited. It is negative while the
	// receiver does something else, so that a full buffer on this side is not taken for silence.
	silence atomic.Int64

	// stall counts those that were due while a frame was being written, and is negative otherwise.
	stall atomic.Int64

	mu  sync.Mutex // held while a frame is written
	out io.Writer
}

func (w *wire) send(k kind, data []byte) error {
	frame := append(make([]byte, 0, headerSize+len(data)), byte(k))
	frame = append(binary.LittleEndian.AppendUint32(frame, uint32(len(data))), data...)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.stall.Store(0)
	defer w.stall.Store(notWaiting)
	_, err := w.out.Write(frame)
	return err
}

func (w *wire) sendJSON(k kind, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return w.send(k, data)
}

// sendChunks sends what it reads from a second socket, and then its end.
func (w *wire) sendChunks(r io.Reader) {
	w.sendAll(kindChunks, r, func() {})
	_ = w.send(kindChunks, nil) // the receiver notices a broken wire
}

// deliverChunks passes on a frame of kindChunks. It needs no window, since the reader is waiting for it.
func deliverChunks(to io.WriteCloser, data []byte) {
	if len(data) == 0 {
		_ = to.Close()
		return
	}
	_, _ = to.Write(data) // it fails only if the member is gone
}

// sendAll sends what it reads from r, until either side ends. It calls awaitRoom before each frame.
func (w *wire) sendAll(k kind, r io.Reader, awaitRoom func()) {
	buffer := make([]byte, pieceSize)
	for {
		awaitRoom()
		n, err := r.Read(buffer)
		if n > 0 && w.send(k, buffer[:n]) != nil || err != nil {
			return
		}
	}
}

// receive returns the next frame, whose data is valid until the next call.
func (w *wire) receive() (kind, []byte, error) {
	w.silence.Store(0)
	defer w.silence.Store(notWaiting)

	var header [headerSize]byte
	if _, err := io.ReadFull(w.in, header[:]); err != nil {
		return 0, nil, err
	}
	size := int(binary.LittleEndian.Uint32(header[1:]))
	if size > maxFrame {
		return 0, nil, errMalformed
	}

	if size > cap(w.buffer) {
		w.buffer = make([]byte, size)
	}
	_, err := io.ReadFull(w.in, w.buffer[:size])
	return kind(header[0]), w.buffer[:size], err
}

// awaitSilence reports true when the other end has been silent for the lease, and false when done is
// closed. It counts ticks and not time, so that a process which was stopped blames nobody else.
func (w *wire) awaitSilence(lease time.Duration, done <-chan struct{}) bool {
	ticker := time.NewTicker(beatEvery)
	defer ticker.Stop()

	for {
		select {
		case <-done:
			return false
		case <-ticker.C:
			// A hub stops reading from a process that takes no output, so silence alone may never show.
			silence, stall := w.silence.Add(1), w.stall.Add(1)
			if silence > int64(lease/beatEvery) || silence < 0 && stall > int64(guestLease/beatEvery) {
				return true
			}
		}
	}
}

// sendBeats sends what content returns at every beat, until done is closed or the wire breaks.
func (w *wire) sendBeats(content func() []byte, done <-chan struct{}) {
	ticker := time.NewTicker(beatEvery)
	defer ticker.Stop()

	for {
		select {
		case <-done:
			return
		case <-ticker.C:
			if w.send(kindBeat, content()) != nil {
				return
			}
		}
	}
}
