package sshhosts

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// GuestCommand is the hidden command that a host executes, with the folder of the cache.
const GuestCommand = "program-guest"

var errHomeGone = errors.New("the connection to home has ended")

// A guest is the agent on a host. It is the launch.Hub of the member that it starts, and that
// member's launch.Link, and passes all calls on to home's command.
type guest struct {
	wire   *sshconn.Wire
	stdout *stdoutPipe
	pid    atomic.Int64 // of the member; zero before its start

	chunks atomic.Pointer[net.Conn] // the member's second socket; set before its start

	program string // its path
	start   start
	drained chan struct{}
	hangUp  context.CancelCauseFunc
}

// Serve is the side of a host. It receives a program over in and out, and runs it as a member until
// the member exits, the connection ends, or ctx ends before the member has started.
//
// Goroutines that are blocked in reading or writing may outlive Serve: the caller is to exit.
func Serve(ctx context.Context, in io.Reader, out io.Writer, cache ship.Cache) error {
	wire, err := sshconn.Accept(in, out)
	if err != nil {
		return err
	}

	connected, hangUp := context.WithCancelCause(context.WithoutCancel(ctx))
	defer hangUp(nil)
	g := &guest{wire: wire, drained: make(chan struct{}), hangUp: hangUp}
	go g.wire.SendBeats(g.load, connected.Done())
	go func() {
		if g.wire.AwaitSilence(sshconn.AgentLease, connected.Done()) {
			hangUp(errHomeGone)
		}
	}()

	prepared := make(chan error, 1) // the goroutine may be the last to end
	go func() { prepared <- g.prepare(cache) }()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-connected.Done():
		return context.Cause(connected)
	case err := <-prepared:
		if err != nil {
			return g.fail(err)
		}
	}

	if g.stdout, err = newStdoutPipe(g.wire); err != nil {
		return g.fail(err)
	}

	inUse := []string{g.program}
	if agent := os.Args[0]; filepath.Dir(agent) == filepath.Clean(cache.Dir) { // as sshconn starts it
		inUse = append(inUse, agent)
	}
	go ship.KeepInUse(connected, inUse...)

	// If the link is cut, the launcher may wait in a write to it. It has killed the member by then.
	ended := make(chan error, 1)
	go func() {
		defer g.stdout.close()
		_, err := launch.Run(connected, launch.Options{
			Binary: g.program, Name: g.start.Name, ProcessName: g.start.Process, Hub: g, Signals: true,
			Stdout: g.stdout.writer, Stderr: (*guestOutput)(g), Grace: g.start.Grace, Attended: true, StderrIsHomes: true,
			Started: func(_ int, p *os.Process) { g.pid.Store(int64(p.Pid)) },
		})
		err = g.fail(err)
		_ = g.wire.Send(kindGone, nil) // a broken wire tells home the same
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-connected.Done():
	}

	select {
	case <-ended:
	case <-time.After(sshconn.CloseTimeout):
	}
	return nil
}

// fail tells home of an error, unless it is nil or home is gone.
func (g *guest) fail(err error) error {
	if err == nil || errors.Is(err, errHomeGone) {
		return nil
	}
	if errors.Is(err, os.ErrNotExist) && g.start.Number != 0 { // the program is there, so its loader is not
		err = errors.New("the program needs a C library that is not there: link it statically, or set CGO_ENABLED=0")
	}
	return g.wire.Send(sshconn.KindFails, []byte(err.Error()))
}

// prepare receives the program, and returns when home has given the process a number.
func (g *guest) prepare(cache ship.Cache) (err error) {
	if g.program, err = sshconn.ReceiveProgram(g.wire, cache); err != nil {
		return err
	}
	for {
		if k, data, err := g.wire.Receive(); err != nil {
			return errHomeGone
		} else if k == kindStart {
			return json.Unmarshal(data, &g.start)
		}
	}
}

// load returns the content of a beat.
func (g *guest) load() []byte {
	cpu, memory := launch.ReadLoad(int(g.pid.Load()))
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(cpu)), uint64(memory))
}

// Attach implements launch.Hub.
func (g *guest) Attach(_ context.Context, conn net.Conn) (launch.Link, error) {
	link := newStream(g.wire)
	go link.deliverTo(conn)
	go func() {
		defer close(g.drained)
		link.sendFrom(g.stdout.before(conn))
		_ = g.wire.Send(kindDrained, nil) // the other goroutine notices a broken wire
	}()

	go func() {
		// The member is killed rather than told: it would report a lost hub to nobody.
		defer g.hangUp(errHomeGone)
		defer link.end()
		for {
			k, data, err := g.wire.Receive()
			if err != nil {
				return
			}
			if k == kindStream || k == kindCredit {
				link.handleFrame(k, data)
			} else if chunks := g.chunks.Load(); k == kindChunks && chunks != nil {
				deliverChunks(*chunks, data)
			}
		}
	}()
	return g, nil
}

// ServeChunks implements launch.Link.
func (g *guest) ServeChunks(conn net.Conn) {
	g.chunks.Store(&conn)
	go sendChunks(g.wire, conn)
}

// Number implements launch.Link.
func (g *guest) Number() uint32 { return g.start.Number }

// Drained implements launch.Link. Home waits for its hub before it acts on the frames that follow.
func (g *guest) Drained() <-chan struct{} { return g.drained }

// Lost implements launch.Link. It sends nothing: a loss may end the run and this connection at once, and
// the launcher has not named the cause yet. Serve reports the loss behind its cause.
func (*guest) Lost() {}

// Left implements launch.Link.
func (g *guest) Left() { _ = g.wire.Send(kindLeft, nil) }

// Leave implements launch.Link.
func (g *guest) Leave() { _ = g.wire.Send(kindLeave, nil) }

// End implements launch.Link.
func (g *guest) End(code int, text string) {
	_ = g.wire.Send(kindEnd, append([]byte{byte(code)}, text[:min(len(text), sshconn.MaxFrame-1)]...))
}

// guestOutput is a guest as the standard error of its launcher.
type guestOutput guest

// Write implements io.Writer.
func (o *guestOutput) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(len(rest), sshconn.PieceSize)
		if err := o.wire.Send(kindOutput, rest[:n]); err != nil {
			return len(b) - len(rest), err
		}
		rest = rest[n:]
	}
	return len(b), nil
}

// WaitsForRoom implements launch.Link. Only the launcher of home asks, and a guest is a member.
func (*guest) WaitsForRoom() bool { return false }
