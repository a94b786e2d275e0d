package relay

import (
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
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
	f := &fetcher{
		process: p, conn: conn, pace: fetchPacer{chunks: firstChunks},
		idle: make(chan *fetch, mostFetches), begun: make(chan *fetch, mostFetches),
	}
	for range mostFetches {
		f.idle <- &fetch{process: p, pieces: make(chan piece, mostPieces)}
	}
	p.goroutines.Go(f.forwardRequests)
	p.goroutines.Go(f.forwardAnswers)
}

const (
	// mostFetches is the number of operations under way: the process installs one answer while the next
	// travels, and the hub logs the third.
	mostFetches = 3

	// mostPieces is the number of outputs in the longest answer. The ledger's client must not block on them.
	mostPieces = protocol.MostChunks*protocol.ChunkSize/program.MaxChunk + 1
)

// A fetcher makes requests operations of the session, which need no credit. So the hub applies each
// once, also across a take-over.
type fetcher struct {
	process *Process
	conn    net.Conn
	pace    fetchPacer // belongs to forwardRequests

	idle, begun chan *fetch // each has room for all
}

// A fetch is one operation. It is used again for the sake of its buffer.
type fetch struct {
	process *Process
	chunks  byte
	began   time.Time
	pieces  chan piece

	// These belong to Output while the operation is under way.
	buffer []byte // has the pieces
	took   time.Duration
}

type piece struct {
	data []byte
	last bool
}

// forwardRequests divides each request into operations of the size that the pacer allows.
func (f *fetcher) forwardRequests() {
	defer close(f.begun)

	request := make([]byte, protocol.FetchSize)
	first, count := request[8:12], &request[12]
	for {
		if _, err := io.ReadFull(f.conn, request); err != nil {
			return
		}
		for missing := *count; missing > 0; missing -= *count {
			if *count = min(missing, f.pace.chunks); !f.begin(request, *count) {
				return
			}
			binary.LittleEndian.PutUint32(first, binary.LittleEndian.Uint32(first)+uint32(*count))
		}
	}
}

// begin starts an operation once a fetch is idle, and reports false if the process is out of its run.
func (f *fetcher) begin(request []byte, chunks byte) bool {
	p := f.process
	select {
	case next := <-f.idle:
		if next.chunks > 0 {
			f.pace.recordAnswer(next.chunks, next.took)
		}
		next.chunks, next.began, next.buffer = chunks, time.Now(), next.buffer[:0]
		if _, err := p.object.Start(p.session, next, proto.Op{Verb: proto.VerbProgramFetch, Val: request}); err != nil {
			return false
		}
		f.begun <- next
		return true
	case <-p.done:
		return false
	}
}

// forwardAnswers closes the socket when the process is out of its run. protocol.NoChunk could not follow
// half an answer, and means the same to the process.
func (f *fetcher) forwardAnswers() {
	defer f.conn.Close()

	for answer := range f.begun {
		if !answer.copyTo(f.conn) {
			return
		}
		f.idle <- answer
	}
}

// copyTo passes on each piece as it arrives, and reports whether all have come.
func (f *fetch) copyTo(conn net.Conn) bool {
	for {
		select {
		case next := <-f.pieces:
			f.process.received.Add(int64(len(next.data)))
			if _, err := conn.Write(next.data); err != nil || next.last {
				return err == nil
			}
		case <-f.process.done:
			return false
		}
	}
}

// Output implements ledger.Receiver.
func (f *fetch) Output(o *proto.Output) (last bool) {
	if o.Code != machine.OK {
		f.process.disconnect(refusal("it does not send the parts of large arrays; upgrade all hubs"))
		return true
	}

	before := len(f.buffer)
	f.buffer, f.took = append(f.buffer, o.Val...), time.Since(f.began)
	f.pieces <- piece{f.buffer[before:], o.Num == 0}
	return o.Num == 0
}

// Lost implements ledger.Receiver. copyTo learns of the loss through Process.done.
func (*fetch) Lost() {}
