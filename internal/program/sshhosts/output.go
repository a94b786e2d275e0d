package sshhosts

import (
	"io"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/distgear/distgear/internal/program/sshconn"
)

// largestPipe is the most that Linux lets an ordinary user's pipe hold by default.
const largestPipe = 1 << 20

// A stdoutPipe is the real standard output of a guest's member, which its child processes inherit. The guest sends
// what arrives there to home.
//
// A goroutine that only copies the pipe would not do: the member's next message could overtake the output of a child
// that has exited, and the program could end before that output arrives. So the pipe is emptied before each message.
type stdoutPipe struct {
	wire           *sshconn.Wire
	reader, writer *os.File
	raw            syscall.RawConn // of reader

	mu     sync.Mutex // held from a read until its bytes are sent
	buffer []byte
}

// newStdoutPipe returns a pipe whose content is sent until close is called.
func newStdoutPipe(w *sshconn.Wire) (*stdoutPipe, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p := &stdoutPipe{wire: w, reader: reader, writer: writer, buffer: make([]byte, largestPipe)}
	if p.raw, err = reader.SyscallConn(); err != nil {
		p.close()
		return nil, err
	}

	go func() {
		for err := error(nil); err == nil; {
			err = p.raw.Read(p.sendAvailable)
		}
	}()
	return p, nil
}

// sendAvailable sends what the pipe holds, and reports whether there was anything.
func (p *stdoutPipe) sendAvailable(fd uintptr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	n := readAvailable(fd, p.buffer)
	for piece := range slices.Chunk(p.buffer[:n], sshconn.PieceSize) {
		_ = p.wire.Send(kindStdout, piece) // the receiver notices a broken wire
	}
	return n > 0
}

// before returns a reader of the member's link that yields a message only when all earlier output has been sent.
func (p *stdoutPipe) before(link io.Reader) io.Reader { return linkBehindOutput{link, p} }

func (p *stdoutPipe) close() { _, _ = p.reader.Close(), p.writer.Close() }

type linkBehindOutput struct {
	link io.Reader
	pipe *stdoutPipe
}

// Read implements io.Reader.
func (l linkBehindOutput) Read(b []byte) (int, error) {
	n, err := l.link.Read(b)
	_ = l.pipe.raw.Control(func(fd uintptr) { l.pipe.sendAvailable(fd) }) // it fails only when the guest has ended
	return n, err
}
