package relay

import (
	"encoding/binary"
	"io"
	"net"
	"time"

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

// answerFetches makes requests operations of the session, which need no credit. So the hub
// applies each once, also across a take-over.
func (p *Process) answerFetches(conn net.Conn) {
	request := make([]byte, protocol.FetchSize)
	var answer []byte
	pace := fetchPacer{chunks: firstChunks}
	for {
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		if answer = p.fetchInSteps(&pace, request, answer[:0]); answer == nil {
			answer = binary.LittleEndian.AppendUint32(nil, protocol.NoChunk)
		}
		if _, err := conn.Write(answer); err != nil {
			return
		}
	}
}

// fetchInSteps is fetch for as many chunks at a time as the pacer allows. It changes the request.
func (p *Process) fetchInSteps(pace *fetchPacer, request, answer []byte) []byte {
	order := binary.LittleEndian
	first, count := request[8:12], &request[12]

	for missing := *count; missing > 0; missing -= *count {
		*count = min(missing, pace.chunks)
		began, before := time.Now(), len(answer)
		answer = p.fetch(request, answer)
		if len(answer) < before+4 || order.Uint32(answer[before:]) == protocol.NoChunk {
			return nil
		}

		pace.recordAnswer(*count, time.Since(began))
		order.PutUint32(first, order.Uint32(first)+uint32(*count))
	}
	return answer
}

// fetch appends the hub's answer to buffer. It returns nil if the process is out of its run.
func (p *Process) fetch(request, buffer []byte) []byte {
	f := &fetching{process: p, answer: buffer, whole: make(chan struct{})}
	if _, err := p.object.Start(p.session, f, proto.Op{Verb: proto.VerbProgramFetch, Val: request}); err != nil {
		return nil
	}

	select {
	case <-f.whole:
		p.received.Add(int64(len(f.answer) - len(buffer)))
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
