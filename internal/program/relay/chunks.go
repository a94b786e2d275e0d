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
	f := &fetcher{process: p, conn: conn, pace: fetchPacer{chunks: firstChunks}, pieces: make(chan piece, mostPieces)}
	p.goroutines.Go(f.serve)
}

// mostPieces is the number of outputs in the longest answer. The ledger's client must not block on them.
const mostPieces = protocol.MostChunks*protocol.ChunkSize/program.MaxChunk + 1

// A fetcher makes requests operations of the session, which need no credit. So the hub applies each
// once, also across a take-over. It passes each piece of an answer on at once, so that the process
// installs one chunk while the next travels.
type fetcher struct {
	process *Process
	conn    net.Conn
	pace    fetchPacer

	buffer []byte // has the pieces; belongs to Output while an operation is under way
	pieces chan piece
}

type piece struct {
	data    []byte
	last    bool
	arrived time.Time
}

// serve closes the socket when the process is out of its run. protocol.NoChunk could not follow half an
// answer, and means the same to the process.
func (f *fetcher) serve() {
	defer f.conn.Close()

	request := make([]byte, protocol.FetchSize)
	first, count := request[8:12], &request[12]
	for {
		if _, err := io.ReadFull(f.conn, request); err != nil {
			return
		}
		for missing := *count; missing > 0; missing -= *count {
			if *count = min(missing, f.pace.chunks); !f.fetch(request, *count) {
				return
			}
			binary.LittleEndian.PutUint32(first, binary.LittleEndian.Uint32(first)+uint32(*count))
		}
	}
}

// fetch passes on the answer to one operation, and reports whether all of it has come.
func (f *fetcher) fetch(request []byte, chunks byte) bool {
	p, began := f.process, time.Now()
	f.buffer = f.buffer[:0]
	if _, err := p.object.Start(p.session, f, proto.Op{Verb: proto.VerbProgramFetch, Val: request}); err != nil {
		return false
	}

	for {
		select {
		case next := <-f.pieces:
			p.received.Add(int64(len(next.data)))
			if _, err := f.conn.Write(next.data); err != nil {
				return false
			}
			if next.last {
				f.pace.recordAnswer(chunks, next.arrived.Sub(began))
				return true
			}
		case <-p.done:
			return false
		}
	}
}

// Output implements ledger.Receiver.
func (f *fetcher) Output(o *proto.Output) (last bool) {
	if o.Code != machine.OK {
		f.process.disconnect(refusal("it does not send the parts of large arrays; upgrade all hubs"))
		return true
	}

	before := len(f.buffer)
	f.buffer = append(f.buffer, o.Val...)
	f.pieces <- piece{f.buffer[before:], o.Num == 0, time.Now()}
	return o.Num == 0
}

// Lost implements ledger.Receiver. fetch learns of the loss through Process.done.
func (*fetcher) Lost() {}
