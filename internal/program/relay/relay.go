// Package relay attaches a woven process on this machine to a named run on a hub.
//
//	p, err := relay.Attach(ctx, relay.Config{Hub: url, Name: "render", Build: id}, conn)
//	defer p.Close()
//	<-p.Done()
//	code, text := p.Result()
//
// # Guarantees
//
// Frames of any size arrive in order and once, in both directions, also across new connections
// and, for a durable run, across a change of the hub. Once the hub counts a process as lost,
// nothing that the process sends has an effect.
//
// # Failures
//
// Each process is one session with a lease. When the lease ends, because the link is cut, the hub
// is gone or this process stood still, the relay closes the woven process's socket, and Err returns
// ErrFenced. Config.Patience puts that off for as long as no hub has said that the session is over.
//
// The relay renews the lease of a woven process that is stopped: the launcher has to
// notice that, and call Lost. For a copy it must not do so before the process is dead.
package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The errors of Process.Err. After each, the run may go on without the process.
var (
	ErrFenced = errors.New("lost contact with the hub")
	ErrClosed = errors.New("the process was taken out of its run")
)

// closeTimeout limits the wait for the hub to confirm a Close. The lease ends the session otherwise.
const closeTimeout = time.Second

// Process is one process of a run, as its launcher sees it. It is safe for concurrent use.
//
// One goroutine forwards each direction, so the process can read while its writes wait for credit.
// The ledger's client calls sink, which never blocks: the window bounds the inbox. All operations
// name the first session, since the client would open another after a loss. mu is a leaf lock.
type Process struct {
	conn    net.Conn
	hubName string // for messages
	isCopy  bool
	build   string
	bypass  Bypass // nil but for the home of a lobby

	// Set before Attach returns.
	hub      *broker.Conn
	client   atomic.Pointer[ledger.Client]
	object   *ledger.Object
	session  machine.Session
	number   uint32
	place    proto.ProgramAnswer
	reporter *reporter                         // nil if the hub takes no reports
	activity atomic.Pointer[protocol.Activity] // home's latest
	will     Will
	patience time.Duration
	echoes   *echoFilter // nil but for a copy
	watch    copyWatch

	arrivals atomic.Int64 // the members that have joined after this process
	left     atomic.Bool  // Left has been called
	detached atomic.Bool  // see Detached

	patienceEnded atomic.Bool // EndPatience has been called

	sent, received atomic.Int64 // bytes of the streams to and from the hub

	writing    sync.Mutex // held while a frame is written to conn
	leaseClock leaseClock

	sentMuch    chan struct{} // one signal may wait for askForRoom
	reconnected chan struct{} // one signal may wait for checkHubAfterReconnects
	admitted    chan struct{}
	drained     chan struct{}
	done        chan struct{}
	closeOnce   sync.Once
	goroutines  sync.WaitGroup

	mu           sync.Mutex
	changed      sync.Cond // of inbox, credit, pacer, heldFor or disconnected
	inbox        []byte    // for the process
	credit       int       // bytes that may be sent to the hub
	pacer        pacer
	chunks       net.Conn // nil before ServeChunks
	pausedFor    string   // see program.Paused
	heldFor      string   // see askForRoom
	disconnected bool
	finished     bool // done is closed
	code         int
	text         string
	err          error
}

func newProcess(conn net.Conn, hubName string) *Process {
	p := &Process{
		conn: conn, hubName: hubName, credit: program.Window, pacer: pacer{limit: firstPace}, sentMuch: make(chan struct{}, 1),
		reconnected: make(chan struct{}, 1), admitted: make(chan struct{}), drained: make(chan struct{}), done: make(chan struct{}),
	}
	p.changed.L = &p.mu
	return p
}

// Number returns the number of the process in its run.
func (p *Process) Number() uint32 { return p.number }

// Drained is closed when the socket has ended and the hub has all frames read from it, or
// when the process is out of the run. The end of the socket alone does not make the process lost.
func (p *Process) Drained() <-chan struct{} { return p.drained }

// Done is closed when the run has ended, or the process is out of it: see Err. The process may not
// have received the End yet.
func (p *Process) Done() <-chan struct{} { return p.done }

// Result returns the run's exit code and text, once Done is closed. If Err is not nil, they are
// protocol.ExitFatal and a line about the error, which the process has not received. After Close,
// the text of a member has the name and host of a process that was lost.
func (p *Process) Result() (code int, text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.code, p.text
}

// Err returns why the process dropped out before the end of its run, or nil if it has not.
func (p *Process) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// Leave asks a member to exit as soon as nothing would be lost with it.
func (p *Process) Leave() { p.send(proto.Op{Verb: proto.VerbProgramLeave}) }

// End ends the run on behalf of the process, unless the run has ended or the process is lost. It
// waits for Done, which without a hub takes until the lease ends, and for code 0 the patience too.
// It does not wait for a hub that has no room. The text is cut at 128 KiB.
func (p *Process) End(code int, text string) {
	if code != 0 {
		p.EndPatience()
	}
	p.send(proto.Op{Verb: proto.VerbProgramEnd, A: uint64(code), Val: []byte(text[:min(len(text), program.MaxChunk)])})
	for {
		select {
		case <-p.done:
			return
		case <-time.After(closeTimeout):
			if p.WaitsForRoom() {
				return
			}
		}
	}
}

// Lost removes the process from the run. It is Close under the name that package host has.
func (p *Process) Lost() { p.Close() }

// Left is Lost for a member that has exited in good order. Only its last report differs.
func (p *Process) Left() {
	p.left.Store(true)
	p.Close()
}

// Close closes the socket, ends the session and waits for the relay's goroutines. If the run goes
// on, the process is lost.
func (p *Process) Close() {
	p.closeOnce.Do(func() {
		p.disconnect(ErrClosed)
		if p.reporter != nil { // the last report must precede the end of the connection
			p.reporter.closes.Store(true)
			p.reporter.sendReport()
			p.reporter.labelResult()
		}

		if client := p.client.Load(); client != nil {
			ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
			defer cancel()
			if p.session != 0 {
				p.sendAndWait(ctx, proto.Op{Verb: proto.VerbClose})
				p.detached.Store(client.LeaseValid(p.session) && client.AllConfirmed(p.session))
			}
			client.Close()
			if p.hub.Up() {
				_ = p.hub.Flush(ctx)
			}
		}
		if p.hub != nil {
			p.hub.Close()
		}
		p.goroutines.Wait()
	})
}

func (p *Process) forwardToHub(stream io.Reader) {
	defer close(p.drained)

	buffer := make([]byte, program.MaxChunk)
	for {
		n, err := stream.Read(buffer[:p.awaitPace()])
		probed, ok := p.takeCredit(n)
		if !ok {
			return
		}

		p.countSent(int64(n))
		op := proto.Op{Verb: proto.VerbProgramWrite, Val: buffer[:n]}
		switch {
		case err != nil && n == 0 && p.echoes != nil && p.client.Load().AllConfirmed(p.session):
			return // other copies wait for the locks of this one
		case err != nil:
			p.sendAndWait(context.Background(), op)
			return
		case probed > 0:
			_, _ = p.object.Start(p.session, &probe{p, probed, time.Now()}, op) // as in send: credit rules out ErrOverloaded
		default:
			p.send(op)
		}
	}
}

// awaitPace waits until the pacer allows a write, and returns the most bytes that it may have.
func (p *Process) awaitPace() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.pacer.isFull() && !p.disconnected {
		p.changed.Wait()
	}
	return p.pacer.writeSize()
}

// takeCredit waits until size bytes may be sent, and reports false if they never may. probed is that of
// pacer.recordWrite.
func (p *Process) takeCredit(size int) (probed int, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for (p.credit < size || p.heldFor != "" && size > 0) && !p.disconnected {
		p.changed.Wait()
	}
	p.credit -= size
	return p.pacer.recordWrite(size), !p.disconnected
}

func (p *Process) forwardToProcess() {
	writer := frameWriter{to: p.conn, lock: &p.writing, begins: p.noteFrame}
	defer writer.unlock()

	var data []byte
	consumed := 0
	for {
		if data = p.takeInbox(data[:0]); data == nil {
			return
		}
		writer.write(data)

		if consumed += len(data); consumed >= program.CreditStep {
			p.send(proto.Op{Verb: proto.VerbProgramConsumed, A: uint64(consumed)})
			consumed = 0
		}
	}
}

// noteFrame precedes each frame to the process.
func (p *Process) noteFrame(kind protocol.Kind) {
	if kind == protocol.Sync && p.isCopy {
		p.watch.noteConfirmation()
	}
	p.countArrival(kind)
}

// takeInbox waits for output and exchanges it for an empty buffer. It returns nil after disconnect.
func (p *Process) takeInbox(empty []byte) (data []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.inbox) == 0 && !p.disconnected {
		p.changed.Wait()
	}
	if p.disconnected {
		return nil
	}
	data, p.inbox = p.inbox, empty
	return data
}

// send starts an operation. That fails only if the session is over, of which sink is notified.
func (p *Process) send(op proto.Op) { _, _ = p.object.Start(p.session, nil, op) }

// sendAndWait returns when the hub has applied an operation, the session is over, or ctx ends.
func (p *Process) sendAndWait(ctx context.Context, op proto.Op) {
	answered := make(receipt)
	if _, err := p.object.Start(p.session, answered, op); err != nil {
		return
	}
	select {
	case <-answered:
	case <-ctx.Done():
	}
}

// disconnect closes the socket, upon which a woven process exits.
func (p *Process) disconnect(cause error) {
	p.finish(protocol.ExitFatal, "distgear: "+cause.Error()+"\n", cause)
	p.update(func() { p.disconnected = true })
	_ = p.conn.Close()
	if p.chunks != nil { // it does not change any more
		_ = p.chunks.Close()
	}
}

// finish records the first result.
func (p *Process) finish(code int, text string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.finished {
		p.finished, p.code, p.text, p.err = true, code, text, err
		close(p.done)
	}
}

// update makes a change that a forwarding goroutine may wait for.
func (p *Process) update(change func()) {
	p.mu.Lock()
	change()
	p.mu.Unlock()
	p.changed.Broadcast()
}

// sink is a Process as a ledger.Sink.
type sink Process

// Event implements ledger.Sink.
func (s *sink) Event(o *proto.Output) {
	p := (*Process)(s)
	switch o.Code {
	case program.Stream:
		p.received.Add(int64(len(o.Val)))
		p.update(func() { p.inbox = append(p.inbox, o.Val...) })
	case program.Credit:
		p.update(func() { p.credit += int(o.Num) })
	case program.Paused:
		p.update(func() { p.pausedFor = string(o.Val) })
	case program.Admitted:
		p.number = uint32(o.Num)
		close(p.admitted)
	case program.Rejected:
		p.disconnect(cmp.Or(asBypassError(string(o.Val), p.build), refusal(string(o.Val))))
	case program.Ended:
		p.finish(int(o.Num), string(o.Val), nil)
	case machine.Gone:
		p.disconnect(fmt.Errorf("%w, which was destroyed at the hub", ErrClosed))
	default: // a newer hub may have more to say
	}
}

// Lost implements ledger.Sink.
func (s *sink) Lost() {
	p := (*Process)(s)
	if p.isCopy && p.client.Load().Loss().WithinLease {
		p.reportBrokenLease("the hub was restored from a backup or started without its directory, or this machine was paused")
		return
	}
	p.disconnect(fmt.Errorf("%w at %s: %s", ErrFenced, p.hubName, p.causeOfLoss()))
}

// receipt is a ledger.Receiver that is closed by the answer, or by the end of the session.
type receipt chan struct{}

// Output implements ledger.Receiver.
func (r receipt) Output(*proto.Output) bool { close(r); return true }

// Lost implements ledger.Receiver.
func (r receipt) Lost() { close(r) }
