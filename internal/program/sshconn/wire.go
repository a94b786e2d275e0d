package sshconn

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// A Kind says what a frame means. The agent of a job may be of an earlier release than the command that
// attaches to it, so the form of a frame and the exported kinds must not change.
type Kind byte

// The kinds that all agents know.
const (
	KindBeat  Kind = iota // both ways: a sign of life
	KindFails             // from the agent: why it cannot go on
	kindOffer             // to the agent: an offer, as JSON
	kindLacks             // from the agent: the cache does not have the program; the hash of a base that it has, if any
	kindPiece             // to the agent: the next bytes of the packed program; none at its end
	kindReady             // from the agent: the program is there; the name of the machine

	FirstOwnKind Kind = 16 // this and all higher kinds belong to the caller
)

// The sizes of frames, in bytes.
const (
	headerSize = 5         // the kind, and the length of the rest
	PieceSize  = 64 << 10  // of a file or a stream in one frame
	MaxFrame   = 512 << 10 // the longest frame has the trace of a panic
)

const (
	// Lease is how long an agent may be silent before it is given up. It is the default at a hub too.
	Lease = 9 * time.Second

	// AgentLease is how long an agent outlives a connection that has fallen silent. It is longer than
	// Lease, since an agent cannot tell a cut link from a command that the user has stopped.
	AgentLease = 30 * time.Second

	beatEvery  = 500 * time.Millisecond
	notWaiting = -1 << 40 // a count of beats that never reaches zero
)

// ErrMalformed is the error of Receive for bytes that are no frame.
var ErrMalformed = errors.New("it has sent something that is not from distgear")

// A Wire carries frames. Any goroutine may send, and one receives.
type Wire struct {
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

// NewWire returns one end of a wire.
func NewWire(in io.Reader, out io.Writer) *Wire {
	w := &Wire{in: bufio.NewReaderSize(in, PieceSize), out: out}
	w.stall.Store(notWaiting)
	return w
}

// Accept is the agent's first step. It tells the dialler that frames follow.
func Accept(in io.Reader, out io.Writer) (*Wire, error) {
	_, err := io.WriteString(out, "\n"+answerPrefix+answerServes+"\n")
	return NewWire(in, out), err
}

// Send sends a frame of at most MaxFrame bytes.
func (w *Wire) Send(k Kind, data []byte) error {
	frame := append(make([]byte, 0, headerSize+len(data)), byte(k))
	frame = append(binary.LittleEndian.AppendUint32(frame, uint32(len(data))), data...)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.stall.Store(0)
	defer w.stall.Store(notWaiting)
	_, err := w.out.Write(frame)
	return err
}

// SendJSON sends a frame with a value as JSON.
func (w *Wire) SendJSON(k Kind, value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return w.Send(k, data)
}

// SendAll sends what it reads from r, until either side ends. It calls awaitRoom before each frame.
func (w *Wire) SendAll(k Kind, r io.Reader, awaitRoom func()) {
	buffer := make([]byte, PieceSize)
	for {
		awaitRoom()
		n, err := r.Read(buffer)
		if n > 0 && w.Send(k, buffer[:n]) != nil || err != nil {
			return
		}
	}
}

// Receive returns the next frame, whose data is valid until the next call.
func (w *Wire) Receive() (Kind, []byte, error) {
	w.silence.Store(0)
	defer w.silence.Store(notWaiting)

	var header [headerSize]byte
	if _, err := io.ReadFull(w.in, header[:]); err != nil {
		return 0, nil, err
	}
	size := int(binary.LittleEndian.Uint32(header[1:]))
	if size > MaxFrame {
		return 0, nil, ErrMalformed
	}

	if size > cap(w.buffer) {
		w.buffer = make([]byte, size)
	}
	_, err := io.ReadFull(w.in, w.buffer[:size])
	return Kind(header[0]), w.buffer[:size], err
}

// AwaitSilence reports true when the other end has been silent for the lease, and false when done is
// closed. It counts ticks and not time, so that a pause of this process is not taken for silence.
func (w *Wire) AwaitSilence(lease time.Duration, done <-chan struct{}) bool {
	ticker := time.NewTicker(beatEvery)
	defer ticker.Stop()

	for {
		select {
		case <-done:
			return false
		case <-ticker.C:
			// A hub stops reading from a process that takes no output, so silence alone may never show.
			silence, stall := w.silence.Add(1), w.stall.Add(1)
			if silence > int64(lease/beatEvery) || silence < 0 && stall > int64(AgentLease/beatEvery) {
				return true
			}
		}
	}
}

// SendBeats sends what content returns at every beat, until done is closed or the wire breaks.
func (w *Wire) SendBeats(content func() []byte, done <-chan struct{}) {
	ticker := time.NewTicker(beatEvery)
	defer ticker.Stop()

	for {
		select {
		case <-done:
			return
		case <-ticker.C:
			if w.Send(KindBeat, content()) != nil {
				return
			}
		}
	}
}
