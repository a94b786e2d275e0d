package host

import (
	"io"
	"net"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// ServeChunks answers the requests on the process's second socket, which the host now owns. It returns at once.
func (p *Process) ServeChunks(conn net.Conn) {
	p.host.mu.Lock()
	defer p.host.mu.Unlock()

	if p.lost {
		_ = conn.Close()
		return
	}
	p.chunks = conn
	p.host.goroutines.Go(func() { p.answerFetches(conn) })
}

// answerFetches never pauses: the thread that has asked may be the one that has to end a congestion.
func (p *Process) answerFetches(conn net.Conn) {
	h := p.host
	request := make([]byte, protocol.FetchSize)
	var answer []byte
	for {
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}

		h.mu.Lock()
		answer = h.machine.Fetch(p.number, request, answer[:0])
		h.flush()
		h.mu.Unlock()

		p.received.Add(int64(len(answer)))
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}
