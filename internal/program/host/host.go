// Package host serves one run of a woven program to processes on this machine.
//
//	h := host.New()
//	defer h.Close()
//	home, member := h.Attach(conn1), h.Attach(conn2)
//	<-h.Done()
//	code, text := h.Result()
//
// The host never decides that a process is lost: its launcher does, which knows how the process
// has exited. A process that does not read holds up those that send to it, until it is lost.
//
// The run's heap is in memory up to SetMemory, and in a temporary file beyond that. While the disk is
// full, the run waits.
package host

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/store"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/program/rawsocket"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	readSize   = 256 << 10 // bytes
	maxBacklog = 4 << 20   // bytes that may wait for one process before its senders are paused

	// After a read of largeRead bytes, the reader does a further slice of the machine's work itself. A machine that is
	// behind copies all that arrives into its queue.
	largeRead = 64 << 10

	// keptBacklog is the size in bytes of the largest buffer that is kept once its backlog is written.
	keptBacklog = 1 << 20

	// Frames that a process does not wait for are kept back, up to so many bytes and for so long.
	maxDeferred = 64 << 10
	deferFor    = 50 * time.Millisecond

	// Most such frames are for all processes, such as the news that a channel has waiters. So they wait longer in a
	// run with more than manyProcesses, up to longestStretch times.
	manyProcesses, longestStretch = 8, 6
)

// Host connects a coordinator to the sockets of its processes. It is safe for concurrent use.
//
// Each process has a goroutine that reads. Under mu it applies all frames of one read, and then
// writes the output itself, once for each destination and without blocking: handing the output to
// another goroutine would add a wake-up to every round trip. Only when a socket is full does a
// goroutine take over the writing, until the backlog is gone. Likewise, only work that exceeds one
// slice of the machine goes to another goroutine (heap.go).
type Host struct {
	done       chan struct{}
	goroutines sync.WaitGroup
	file       *store.File

	mu        sync.Mutex
	room      sync.Cond // a paused reader may be able to go on
	machine   *coordinator.Machine
	processes map[uint32]*Process // those not lost
	dirty     []*Process          // those with output since the last flush
	ended     bool                // done is closed
	closed    bool
	usage     protocol.Usage
	activity  protocol.Activity
	heapState
}

// Process is one process of a run, as its launcher sees it.
type Process struct {
	host     *Host
	number   uint32
	conn     net.Conn
	tryWrite func([]byte) int
	drained  chan struct{}

	sent, received atomic.Int64 // see Bytes

	// Guarded by host.mu.
	backlog []byte
	dirty   bool // it is in host.dirty
	writing bool // writeBacklog runs
	broken  bool // its output is dropped
	lost    bool

	chunks       net.Conn // nil before ServeChunks
	readWhenFull int      // bytes read since the disk became full

	// deferredAt is when the oldest frame of backlog was kept back, or zero if none is. The timer is not
	// stopped when the backlog leaves: it fires in vain, and is set again for the frames since then.
	deferredAt time.Time
	timer      *time.Timer // nil unless it is set
}

// New returns the host of a run that has no processes yet.
func New() *Host {
	h := &Host{done: make(chan struct{}), file: store.NewFile(""), processes: map[uint32]*Process{}}
	h.room.L = &h.mu
	h.machine = coordinator.New(h.enqueue)
	h.configureHeap()
	return h
}

// AdmitCopies makes the run one of copies of a server, which has no home. It precedes the first Attach.
func (h *Host) AdmitCopies() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.machine.AdmitCopies()
}

// Attach adds the process at the other end of conn, which the host now owns. The first is home.
func (h *Host) Attach(conn net.Conn) *Process {
	h.mu.Lock()
	defer h.mu.Unlock()

	p := &Process{host: h, number: h.machine.Next(), conn: conn, tryWrite: rawsocket.TryWriter(conn), drained: make(chan struct{})}
	if encrypted, ok := conn.(interface{ TryWrite([]byte) int }); ok {
		p.tryWrite = encrypted.TryWrite
	}
	h.processes[p.number] = p
	h.machine.Join()
	if h.closed {
		p.disconnect()
		close(p.drained)
		return p
	}

	h.flush()
	h.goroutines.Go(p.read)
	return p
}

// Done is closed when the run has ended. The processes may not have received the End yet.
func (h *Host) Done() <-chan struct{} { return h.done }

// Result returns the exit code and the text of the first End, once Done is closed.
func (h *Host) Result() (code int, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine.Result()
}

// Usage returns the last Report of home.
func (h *Host) Usage() protocol.Usage {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.usage
}

// Activity returns that part of home's last Report. The caller must not change it.
func (h *Host) Activity() protocol.Activity {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.activity
}

// Traffic returns the counts of the frames so far, without those of the store.
func (h *Host) Traffic() coordinator.Traffic {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.machine.Traffic()
}

func (h *Host) recordUsage(report []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.usage, h.activity, _ = protocol.ParseReport(report)
}

// Operate calls a function with the coordinator, as a hub does for its operators. Only tests call it.
func (h *Host) Operate(use func(*coordinator.Machine)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	use(h.machine)
	h.flush()
}

// SetQuota makes the files of the run's store and heap count as full at so many bytes each. Zero means
// no quota. Only tests call it.
func (h *Host) SetQuota(bytes int64) {
	h.file.SetQuota(bytes)
	h.heapFile.SetQuota(bytes)
}

// Close ends the run with protocol.ExitFatal unless it has ended, closes all connections, and waits for
// the host's goroutines. It drops output that no socket has taken.
func (h *Host) Close() {
	h.mu.Lock()
	h.closed = true
	h.machine.End(protocol.ExitFatal, "distgear: the hub was closed while the program ran\n")
	h.flush()
	for _, p := range h.processes {
		p.disconnect()
	}
	if h.ticker != nil {
		h.ticker.Stop()
	}
	h.heapFile.Close()
	h.garbage.Wait()
	h.mu.Unlock()

	h.file.Close()
	h.goroutines.Wait()
}

// enqueue takes a frame from the machine.
func (h *Host) enqueue(to uint32, frame []byte, mayWait bool) {
	p := h.processes[to]
	if p == nil || p.broken { // the machine may have queued the loss of the process
		return
	}
	p.backlog = append(p.backlog, frame...)
	p.received.Add(int64(len(frame)))
	if p.dirty {
		return
	}

	if mayWait && len(p.backlog) < maxDeferred {
		p.deferBacklog()
		return
	}
	p.dirty, p.deferredAt = true, time.Time{}
	h.dirty = append(h.dirty, p)
}

// stretch returns how long to wait in this run where a small one waits for the given time. The number of wake-ups that
// let no goroutine go on then stays the same as the run grows.
func (h *Host) stretch(wait time.Duration) time.Duration {
	return min(max(wait*time.Duration(len(h.processes))/manyProcesses, wait), longestStretch*wait)
}

// deferBacklog sees to it that the backlog leaves in time.
func (p *Process) deferBacklog() {
	if p.deferredAt.IsZero() {
		p.deferredAt = time.Now()
	}
	if p.timer == nil {
		p.timer = time.AfterFunc(p.host.stretch(deferFor)-time.Since(p.deferredAt), p.sendDeferred)
	}
}

// sendDeferred runs when the timer fires.
func (p *Process) sendDeferred() {
	p.apply(func(*coordinator.Machine) {
		p.timer = nil
		if !p.deferredAt.IsZero() {
			p.host.enqueue(p.number, nil, time.Since(p.deferredAt) < p.host.stretch(deferFor))
		}
	})
}

// flush sends what the machine has put out, and returns the destinations whose backlog is too long.
func (h *Host) flush() (congested []*Process) {
	for _, p := range h.dirty {
		p.dirty = false
		if !p.writing && len(p.backlog) > 0 {
			p.write()
		}
		if len(p.backlog) > maxBacklog {
			congested = append(congested, p)
		}
	}
	h.dirty = h.dirty[:0]

	if h.machine.Ended() && !h.ended {
		h.ended = true
		close(h.done)
	}
	h.scheduleWork()
	h.room.Broadcast()
	return congested
}

// Number returns the number of the process in its run.
func (p *Process) Number() uint32 { return p.number }

// Progress returns that part of home's last Report. The caller must not change it.
func (p *Process) Progress() protocol.Progress { return p.host.Activity().Progress }

// Bytes returns how much the process has sent so far, and how much was sent to it.
func (p *Process) Bytes() (sent, received int64) { return p.sent.Load(), p.received.Load() }

// Drained is closed when the connection has ended and the machine has all frames read from it. They
// take effect before a member's Lost or End.
// The process does not count as lost before Lost is called.
func (p *Process) Drained() <-chan struct{} { return p.drained }

// Lost removes the process from the run and closes its connection. Unread frames have no effect.
func (p *Process) Lost() {
	p.apply(func(m *coordinator.Machine) {
		p.disconnect()
		m.Lose(p.number)
	})
}

// Left is Lost: this hub keeps no record in which the two would differ.
func (p *Process) Left() { p.Lost() }

// Leave asks a member to exit as soon as nothing would be lost with it.
func (p *Process) Leave() { p.apply(func(m *coordinator.Machine) { m.Leave(p.number) }) }

// End ends the run on behalf of the process, unless the run has ended or the process is lost.
func (p *Process) End(code int, text string) {
	p.apply(func(m *coordinator.Machine) { m.EndFor(p.number, code, text) })
}

func (p *Process) apply(change func(*coordinator.Machine)) {
	h := p.host
	h.mu.Lock()
	defer h.mu.Unlock()

	if !p.lost {
		change(h.machine)
		h.flush()
	}
}

func (p *Process) disconnect() {
	p.lost, p.broken, p.backlog = true, true, nil
	if p.timer != nil {
		p.timer.Stop()
	}
	delete(p.host.processes, p.number)
	p.host.room.Broadcast()
	_ = p.conn.Close()
	if p.chunks != nil {
		_ = p.chunks.Close()
	}
}

func (p *Process) read() {
	h := p.host
	stream := io.Reader(rawsocket.Wrap(p.conn))
	if p.number == protocol.Home {
		server := store.NewServer(stream, store.Config{Backend: h.file.Answer, Local: true, Send: p.sendAnswers, Report: h.recordUsage})
		defer server.Wait()
		stream = server
	}
	defer close(p.drained)

	buffer := make([]byte, readSize)
	for {
		n, err := stream.Read(buffer)
		p.sent.Add(int64(n))

		h.mu.Lock()
		if !p.lost {
			h.machine.Feed(p.number, buffer[:n])
		}
		if h.diskIsFull() {
			p.readWhenFull += n
		}
		congested := h.flush()
		if n >= largeRead && h.machine.Busy() && !h.diskIsFull() {
			h.machine.Work()
			congested = append(congested, h.flush()...)
		}
		for err == nil && p.mustPause(congested) {
			h.room.Wait()
		}
		h.mu.Unlock()

		if err != nil {
			return
		}
	}
}

// sendAnswers sends frames of the store. A large one becomes the backlog, so that it is not copied.
func (p *Process) sendAnswers(frames []byte) {
	h := p.host
	h.mu.Lock()
	defer h.mu.Unlock()

	large := len(frames) > store.Large
	if large && !p.broken {
		h.enqueue(p.number, nil, false) // frames that are kept back would hold up the answer
		h.flush()
	}
	for len(p.backlog) > maxBacklog || large && len(p.backlog) > 0 {
		h.room.Wait()
	}
	if p.broken {
		return
	}

	if large {
		p.backlog, frames = frames, nil
	}
	h.enqueue(p.number, frames, false)
	h.flush()
	for large && p.writing {
		h.room.Wait()
	}
}

// mustPause reports whether reading more from the process would let the host's memory grow.
func (p *Process) mustPause(destinations []*Process) bool {
	if p.lost || p.host.ended {
		return false
	}
	if p.host.diskIsFull() {
		return p.readWhenFull > graceWhenFull
	}
	if p.host.machine.Queued() > maxBacklog {
		return true
	}
	for _, to := range destinations {
		if len(to.backlog) > maxBacklog {
			return true
		}
	}

	// Held frames wait for a Snapshot, which has to be read from home.
	return p.number != protocol.Home && p.host.machine.Held() > maxBacklog
}

// write gives the socket what it takes at once, and leaves the rest to a goroutine.
func (p *Process) write() {
	n := p.tryWrite(p.backlog)
	if n == len(p.backlog) {
		p.backlog = p.backlog[:0]
		return
	}
	p.backlog, p.writing = p.backlog[n:], true
	p.host.goroutines.Go(p.writeBacklog)
}

func (p *Process) writeBacklog() {
	h := p.host
	h.mu.Lock()
	defer h.mu.Unlock()

	// Two buffers take turns. A new one for each write would grow by copying, again and again.
	var spare []byte
	for len(p.backlog) > 0 {
		data := p.backlog
		p.backlog = spare
		h.scheduleWork()
		h.room.Broadcast()

		h.mu.Unlock()
		_, err := p.conn.Write(data)
		h.mu.Lock()

		// The connection stays open: the last frames of a process that has exited still count.
		if err != nil {
			p.broken, p.backlog = true, nil
			h.scheduleWork()
			h.room.Broadcast()
		}
		if spare = data[:0]; cap(spare) > 2*maxBacklog {
			spare = nil // it was a large answer of the store
		}
	}

	if cap(p.backlog) > keptBacklog {
		p.backlog = nil
	}
	p.writing = false
	h.room.Broadcast()
}
