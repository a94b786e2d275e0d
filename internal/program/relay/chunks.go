package relay

import (
	"encoding/binary"
	"io"
	"net"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// ServeChunks answers the requests on the process's second socket, which the relay now owns. It returns at once.
func (p *Process) ServeChunks(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.disconnected {
		_ = conn.Close()
		return
	}
	p.chunks = conn
	p.goroutines.Go(func() { p.answerFetches(conn) })
}

// answerFetches makes each request an operation of the session, which needs no credit. So the hub
// applies it once, also across a take-over.
func (p *Process) answerFetches(conn net.Conn) {
	request := make([]byte, protocol.FetchSize)
	var answer []byte
	for {
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		if answer = p.fetch(request, answer[:0]); answer == nil {
			answer = binary.LittleEndian.AppendUint32(nil, protocol.NoChunk)
		}
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}

// fetch returns the hub's answer in buffer, or nil if the process is out of its run.
func (p *Process) fetch(request, buffer []byte) []byte {
	f := &fetching{process: p, answer: buffer, whole: make(chan struct{})}
	if _, err := p.object.Start(p.session, f, proto.Op{Verb: proto.VerbProgramFetch, Val: request}); err != nil {
		return nil
	}

	select {
	case <-f.whole:
		p.received.Add(int64(len(f.answer)))
		return f.answer
	case <-p.done:
		return nil
	}
}

// fetching is a ledger.Receiver that joins the pieces of an answer.
type fetching struct {
	process *Process
	answer  []byte
	whole   chan struct{}
}

// Output implements ledger.Receiver.
func (f *fetching) Output(o *proto.Output) (last bool) {
	if o.Code != machine.OK {
		f.process.disconnect(refusal("it does not send the parts of large arrays; upgrade all hubs"))
		return true
	}

	f.answer = append(f.answer, o.Val...)
	if o.Num == 0 {
		close(f.whole)
	}
	return o.Num == 0
}

// Lost implements ledger.Receiver. fetch learns of the loss through Process.done.
func (*fetching) Lost() {}
