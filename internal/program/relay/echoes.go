package relay

import (
	"bufio"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// longestLease is more than the bytes of a lease with the largest protocol.Diagnosis.
const longestLease = 64 << 10

// An echoFilter reads the stream of a copy without the leases that the copy sends back. In the hub's log, those
// would keep the disk of an idle state busy. One goroutine calls Read, and any may call heard and hasJoined.
type echoFilter struct {
	source  listener
	stream  *bufio.Reader // of source
	missing int64         // bytes of the frame that is being passed on
	enters  atomic.Int32  // frames of that kind so far
	accepts atomic.Bool   // the copy has said that it takes clients before its join
	watch   *copyWatch
	lease   []byte // the frame of the last one
}

func newEchoFilter(from io.Reader, watch *copyWatch) *echoFilter {
	f := &echoFilter{source: listener{from: from}, watch: watch}
	f.stream = bufio.NewReaderSize(&f.source, 32<<10)
	return f
}

// Read implements io.Reader. It returns all frames that have arrived, so that a commit and its Sync travel together.
func (f *echoFilter) Read(b []byte) (n int, err error) {
	const headSize = protocol.HeaderSize + 1 // with the kind
	wouldWait := func(size int64) bool { return n > 0 && int64(f.stream.Buffered()) < size }

	for n < len(b) && err == nil && !wouldWait(1) {
		if f.missing > 0 {
			var read int
			read, err = f.stream.Read(b[n:min(int64(len(b)), int64(n)+f.missing)])
			n, f.missing = n+read, f.missing-int64(read)
			continue
		}

		if wouldWait(headSize) {
			break
		}
		var head []byte
		if head, err = f.stream.Peek(headSize); err != nil {
			break
		}

		switch size, kind := protocol.FrameSize(head), protocol.Kind(head[protocol.HeaderSize]); {
		case kind == protocol.Enter:
			f.enters.Add(1)
			f.missing = size
		case kind == protocol.Sync:
			f.watch.noteSync()
			f.missing = size
		case kind != protocol.Lease:
			f.missing = size
		case wouldWait(size):
			return n, nil
		default:
			err = f.takeLease(int(size))
		}
	}
	return n, err
}

// takeLease reads a lease that the copy has sent back, and passes its diagnosis on.
func (f *echoFilter) takeLease(size int) error {
	if size > longestLease {
		_, err := f.stream.Discard(size)
		return err
	}

	f.lease = slices.Grow(f.lease[:0], size)[:size]
	if _, err := io.ReadFull(f.stream, f.lease); errors.Is(err, io.ErrUnexpectedEOF) {
		return io.EOF // a copy may die at any byte
	} else if err != nil {
		return err
	}

	var m protocol.Message
	if !m.Parse(f.lease) {
		return nil
	}
	if m.Write {
		f.accepts.Store(true)
	}
	if len(m.Body) > 0 {
		f.watch.noteDiagnosis(m.Body)
	}
	return nil
}

// hasJoined implements Process.HasJoined. A copy sends one Enter to ask for its turn, and one to end that.
func (f *echoFilter) hasJoined() bool { return f.enters.Load() >= 2 }

// heard implements Process.Heard.
func (f *echoFilter) heard() uint64 {
	if !f.source.waits.Load() {
		f.source.signs.Add(1)
	}
	return f.source.signs.Load()
}

// A listener counts the reads of a stream.
type listener struct {
	from  io.Reader
	waits atomic.Bool
	signs atomic.Uint64
}

// Read implements io.Reader.
func (l *listener) Read(b []byte) (int, error) {
	l.waits.Store(true)
	n, err := l.from.Read(b)
	l.signs.Add(1)
	l.waits.Store(false)
	return n, err
}
