package front

// This file carries the bytes of a connection, and decides when that ends.

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A flow waits with a buffer of idleBuffer bytes. While its reads fill that, it borrows a record.
	idleBuffer = 1 << 10
	busyBuffer = len(record{}) - frameHeader

	// After a take-over, a connection stays until the former server's last bytes have not come for lastBytes.
	lastBytes = 250 * time.Millisecond

	// lingerTime is how long the last bytes of a peer that has gone may wait for their reader.
	lingerTime = time.Minute
)

// A record has room for the contents of one record of TLS.
type record [16 << 10]byte

func takeRecord(pool *sync.Pool) *record {
	if r, ok := pool.Get().(*record); ok {
		return r
	}
	return new(record)
}

// A side leads to the client or to the server, directly or through another front.
type side interface {
	io.ReadWriter // Read returns io.EOF only for a clean end that the client or the server has sent
	CloseWrite() error

	// awaitHangUp follows io.EOF. It returns when the side takes no more bytes either.
	awaitHangUp()

	reset()
	closeCleanly()

	// closeAfterDelivery is for a peer that may still send. The kernel would answer that with a reset if the socket were
	// closed, and drop what it has not delivered.
	closeAfterDelivery(context.Context)
}

// A flow is one direction of a connection.
type flow struct {
	began   time.Time
	movedAt atomic.Int64 // since began; the far future while a write is under way
	isWhole atomic.Bool  // the source has sent a clean end, and all before it has been written

	// Exactly one of these is closed when the flow ends.
	sourceGone chan struct{} // the source has failed, or has hung up after its clean end
	refused    chan struct{} // a write has failed
}

func newFlow() *flow {
	return &flow{began: time.Now(), sourceGone: make(chan struct{}), refused: make(chan struct{})}
}

// A flowBuffer gives a flow the room for its next read.
type flowBuffer struct {
	pool *sync.Pool // of records
	busy *record
	idle [idleBuffer]byte
}

// after returns the buffer for the read that follows one of so many bytes.
func (b *flowBuffer) after(read int) []byte {
	if read < idleBuffer {
		if b.busy != nil {
			b.pool.Put(b.busy)
			b.busy = nil
		}
		return b.idle[:]
	}

	if b.busy == nil {
		b.busy = takeRecord(b.pool)
	}
	return b.busy[:busyBuffer]
}

func (w *flow) copy(to, from side, pool *sync.Pool) {
	room := &flowBuffer{pool: pool}
	for buffer := room.after(0); ; {
		n, err := from.Read(buffer)
		if n > 0 {
			w.movedAt.Store(1 << 62)
			_, writeErr := to.Write(buffer[:n])
			if w.movedAt.Store(int64(time.Since(w.began))); writeErr != nil {
				close(w.refused)
				return
			}
		}
		if err == nil {
			buffer = room.after(n)
			continue
		}

		if errors.Is(err, io.EOF) {
			w.isWhole.Store(true)
			_ = to.CloseWrite() // the other flow notices a broken connection
			from.awaitHangUp()
		}
		close(w.sourceGone)
		return
	}
}

func (w *flow) quietFor() time.Duration { return time.Since(w.began) - time.Duration(w.movedAt.Load()) }

// A passage is a client's connection on its way through one front.
//
// A side gets a clean end only if the flow into it is whole, and is reset otherwise. Silence never ends a passage while
// its server has the role: only the client and the server know whether they have finished.
type passage struct {
	client, server side

	// These are nil at the door.
	term         *term  // of the server
	announceStop func() // it is called, on a goroutine of its own, when the front begins to close
}

// carry copies in both directions, and closes both sides.
func (f *Front) carry(p passage) {
	up, down := newFlow(), newFlow()
	var flows sync.WaitGroup
	defer flows.Wait()
	flows.Go(func() { up.copy(p.server, p.client, &f.buffers) })
	flows.Go(func() { down.copy(p.client, p.server, &f.buffers) })

	f.awaitEnd(p, up, down)

	serversLife := f.life
	if p.term != nil {
		serversLife = p.term.ctx
	}
	switch upIsWhole, downIsWhole := up.isWhole.Load(), down.isWhole.Load(); {
	case upIsWhole && downIsWhole:
		p.client.closeCleanly()
		p.server.closeCleanly()
	case downIsWhole:
		p.server.reset()
		p.client.closeAfterDelivery(f.life)
	case upIsWhole:
		p.client.reset()
		p.server.closeAfterDelivery(serversLife)
	default:
		p.client.reset()
		p.server.reset()
	}
}

// awaitEnd returns when a passage can carry nothing more, or must be given up.
func (f *Front) awaitEnd(p passage, up, down *flow) {
	// Each of these channels becomes nil once it has been closed.
	clientGone, upRefused, downRefused := up.sourceGone, up.refused, down.refused
	var closing, takenOver <-chan struct{}
	if p.term != nil {
		closing, takenOver = f.closing, p.term.ctx.Done()
	}

	var takenOverAt time.Time
	var lingered, tick <-chan time.Time
	for {
		select {
		case <-down.sourceGone:
			return
		case <-clientGone:
			// The end that closes first keeps its port for a minute. The door has only one, so the dialer waits for it.
			if p.term == nil || !up.isWhole.Load() || !down.isWhole.Load() {
				return
			}
			clientGone = nil

		// The side that has refused is gone. The other flow finds that too, after the bytes that it has yet to pass on.
		case <-upRefused:
			upRefused, lingered = nil, time.After(lingerTime)
		case <-downRefused:
			downRefused, lingered = nil, time.After(lingerTime)
		case <-lingered:
			return

		// The machine of a former server may be lost, and would then never end the connection.
		case <-takenOver:
			takenOver, takenOverAt, tick = nil, time.Now(), time.After(lastBytes)
		case <-tick:
			if down.quietFor() > lastBytes || time.Since(takenOverAt) > f.config.Grace {
				return
			}
			tick = time.After(lastBytes / 5)

		case <-closing:
			closing = nil
			f.goroutines.Go(p.announceStop)
		case <-f.life.Done():
			f.givenUp.Add(1)
			return
		}
	}
}
