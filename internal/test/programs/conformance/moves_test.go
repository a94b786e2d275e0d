//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// largestPiece bounds the frames in which data moves.
const largestPiece = 512 << 10

// prepareMove sets a run of the probe moves to home and one member. A small GOGC would add the messages
// of collections, and their commits.
func (r *run) prepareMove(way string, size int) {
	r.spreadAll()
	r.Processes, r.Args, r.Modes = 2, []string{way, strconv.Itoa(size)}, nil
	r.Env = append(r.Env, "GOGC=100")
}

// executeMove executes the run, and checks the sizes of its frames.
func (r *run) executeMove() {
	r.t.Helper()
	var largest atomic.Int64
	inner := r.wrap
	r.wrap = func(conn net.Conn) net.Conn {
		if inner != nil {
			conn = inner(conn)
		}
		return &framedConn{Conn: conn, largest: &largest}
	}

	r.execute()
	r.wantExit(0)
	if !strings.HasSuffix(r.stdout.String(), "right\n") || largest.Load() > largestPiece {
		r.fatalf("the largest frame has %d bytes; want at most %d, and the right result", largest.Load(), largestPiece)
	}
}

// A framedConn notes the size of the largest frame that is read from it or from others.
type framedConn struct {
	net.Conn
	largest *atomic.Int64
	header  []byte
	missing int64 // of the present frame
}

func (c *framedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for rest := p[:n]; len(rest) > 0; {
		if skipped := min(c.missing, int64(len(rest))); skipped > 0 {
			rest, c.missing = rest[skipped:], c.missing-skipped
			continue
		}

		if c.header, rest = append(c.header, rest[0]), rest[1:]; len(c.header) == protocol.HeaderSize {
			c.header, c.missing = c.header[:0], protocol.FrameSize(c.header)-protocol.HeaderSize
			for size := c.largest.Load(); size < c.missing; size = c.largest.Load() {
				c.largest.CompareAndSwap(size, c.missing)
			}
		}
	}
	return n, err
}

// A buffer that is only read is in each process once. One that is rewritten has twins in the writer.
func TestMoves_ABufferTakesAtMostTwiceItsSize(t *testing.T) {
	const fixed = 16 << 20 // blocks and huge pages that are partly used
	size := testkit.Sized(48, 256) << 20
	repeat(t, buildProbe(t, woven, "moves"), 1, func(r *run) {
		r.prepareMove("buffer", size)
		r.executeMove()

		var read, written [2]int
		_, err := fmt.Sscan(r.stdout.String(), &read[0], &read[1], &written[0], &written[1])
		must(t, err)
		t.Logf("a buffer of %d KiB: the peaks grow by %v KiB when it is read, and by %v when it is rewritten", size>>10, read, written)
		if max(read[0], read[1])<<10 > size+fixed || max(written[0], written[1])<<10 > size*21/10+fixed {
			r.fatalf("the peaks are too high for a buffer of %d KiB", size>>10)
		}
		r.wantBytesToHub(4 * size * 103 / 100)
	})
}

func (r *run) wantBytesToHub(most int) {
	r.t.Helper()
	const others = 200 << 10 // the program's variables, and the greeting
	got := int(r.host.Traffic().In.Bytes)
	r.t.Logf("the hub has got %d bytes, of at most %d", got, most+others)
	if got > most+others {
		r.fatalf("the hub has got %d bytes, want at most %d", got, most+others)
	}
}

func TestMoves_TakeFewBytes(t *testing.T) {
	binary := buildProbe(t, woven, "moves")
	for _, test := range []struct {
		way         string
		size, bytes int
	}{
		{"pixels", 4 << 20, 2 * (4 << 20) * 116 / 100}, // each process sends all words and a mask
		{"column", 50_000, 50_000 * 10},
		{"tree", 100_000, 100_000 * 30},
		{"entries", 50_000, 50_000 * 60},
	} {
		t.Run(test.way, func(t *testing.T) {
			repeat(t, binary, 1, func(r *run) {
				r.prepareMove(test.way, test.size)
				r.executeMove()
				r.wantBytesToHub(test.bytes)
			})
		})
	}
}

// An interruptedConn calls interrupt once so many bytes were read from it. If that returns an error, the
// stream ends there.
type interruptedConn struct {
	net.Conn
	left      int
	interrupt func() error
}

func (c *interruptedConn) Read(p []byte) (int, error) {
	if c.left == 0 {
		if err := c.interrupt(); err != nil {
			return 0, err
		}
		c.left = -1
	}
	if c.left > 0 {
		p = p[:min(len(p), c.left)]
	}

	n, err := c.Conn.Read(p)
	c.left -= n
	return n, err
}

// interruptCommit prepares a run in which the first member sends one large commit, and calls interrupt
// when the hub has all of its changes and half of its new buffer.
func (r *run) interruptCommit(interrupt func() error) {
	const size = 2 << 20
	r.prepareMove("interrupted", size)

	var attached atomic.Int32
	r.wrap = func(conn net.Conn) net.Conn {
		if attached.Add(1) != protocol.Home+1 {
			return conn
		}
		return &interruptedConn{Conn: conn, left: size * 3 / 2, interrupt: interrupt}
	}
}

// The member's goroutine starts again at home, and must find nothing of what it has written.
func TestMoves_ALargeCommitIsLostAsAWhole(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "moves"), 1, 4, func(r *run) {
		member := make(chan *os.Process, 1) // it starts before it sends
		r.Started = func(number int, p *os.Process) {
			if number != protocol.Home {
				member <- p
			}
		}

		var killed atomic.Bool
		r.interruptCommit(func() error {
			if !killed.Swap(true) {
				_ = (<-member).Kill() // it is waiting for the hub to read on
			}
			return io.EOF
		})

		r.executeMove()
		if !killed.Load() {
			r.fatalf("the member has sent no large commit")
		}
	})
}

func TestMoves_AMemberJoinsAmidALargeCommit(t *testing.T) {
	repeatSized(t, buildProbe(t, woven, "moves"), 1, 4, func(r *run) {
		input := r.openInput()
		ctx, cancel := context.WithCancel(t.Context())
		var late sync.WaitGroup
		defer late.Wait()
		defer cancel()

		r.interruptCommit(func() error {
			attached, noteAttached := context.WithCancel(ctx)
			options := launch.Options{Binary: r.Binary, Hub: r, Env: append(os.Environ(), r.Env...)}
			options.Started = func(_ int, p *os.Process) {
				fmt.Fprintln(input, p.Pid)
				noteAttached()
			}
			late.Go(func() {
				defer noteAttached()
				_, _ = launch.Run(ctx, options) // home reports what becomes of it
			})

			<-attached.Done()
			return nil
		})
		r.executeMove()
	})
}
