package sshhosts

import (
	"bufio"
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

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/programhub/ship"
)

// GuestCommand is the hidden command that bootstrap.sh executes, with the folder of the cache.
const GuestCommand = "program-guest"

// guestLease is how long a guest outlives a connection that has fallen silent. It is longer than
// home's Lease, since a guest cannot tell a cut link from a command that the user has stopped.
const guestLease = 30 * time.Second

var errHomeGone = errors.New("the connection to home has ended")

// A guest is the agent on a host. It is the launch.Hub of the member that it starts, and that
// member's launch.Link, and passes all calls on to home's command.
type guest struct {
	wire   *wire
	stdout *stdoutPipe
	pid    atomic.Int64 // of the member; zero before its start

	chunks atomic.Pointer[net.Conn] // the member's second socket; set before its start

	number  uint32
	drained chan struct{}
	hangUp  context.CancelCauseFunc
}

// Serve is the side of a host. It receives a program over in and out, and runs it as a member until
// the member exits, the connection ends, or ctx ends before the member has started.
//
// Goroutines that are blocked in reading or writing may outlive Serve: the caller is to exit.
func Serve(ctx context.Context, in io.Reader, out io.Writer, cache ship.Cache) error {
	if _, err := io.WriteString(out, "\n"+answerPrefix+answerServes+"\n"); err != nil {
		return err
	}

	connected, hangUp := context.WithCancelCause(context.WithoutCancel(ctx))
	defer hangUp(nil)
	g := &guest{wire: &wire{in: bufio.NewReaderSize(in, pieceSize), out: out}, drained: make(chan struct{}), hangUp: hangUp}
	go g.wire.sendBeats(g.load, connected.Done())
	go func() {
		if g.wire.awaitSilence(guestLease, connected.Done()) {
			hangUp(errHomeGone)
		}
	}()

	var o offer
	prepared := make(chan error, 1) // the goroutine may be the last to end
	go func() { prepared <- g.prepare(cache, &o) }()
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

	var err error
	if g.stdout, err = newStdoutPipe(g.wire); err != nil {
		return g.fail(err)
	}

	inUse := []string{cache.Path(o.Program)}
	if agent := os.Args[0]; filepath.Dir(agent) == filepath.Clean(cache.Dir) { // as bootstrap.sh starts it
		inUse = append(inUse, agent)
	}
	go ship.KeepInUse(connected, inUse...)

	// If the link is cut, the launcher may wait in a write to it. It has killed the member by then.
	ended := make(chan error, 1)
	go func() {
		defer g.stdout.close()
		_, err := launch.Run(connected, launch.Options{
			Binary: cache.Path(o.Program), Name: o.Name, ProcessName: o.Process, Hub: g, Signals: true,
			Stdout: g.stdout.writer, Stderr: (*guestOutput)(g), Grace: o.Grace, Attended: true,
			Started: func(_ int, p *os.Process) { g.pid.Store(int64(p.Pid)) },
		})
		err = g.fail(err)
		_ = g.wire.send(kindGone, nil) // a broken wire tells home the same
		ended <- err
	}()
	select {
	case err := <-ended:
		return err
	case <-connected.Done():
	}

	select {
	case <-ended:
	case <-time.After(closeTimeout):
	}
	return nil
}

// fail tells home of an error, unless it is nil or home is gone.
func (g *guest) fail(err error) error {
	if err == nil || errors.Is(err, errHomeGone) {
		return nil
	}
	if errors.Is(err, os.ErrNotExist) && g.number != 0 { // the program is there, so its loader is not
		err = errors.New("the program needs a C library that is not there: link it statically, or set CGO_ENABLED=0")
	}
	return g.wire.send(kindFails, []byte(err.Error()))
}

// prepare receives the offer and the program, and returns when home has given the process a number.
func (g *guest) prepare(cache ship.Cache, o *offer) error {
	var base string
	var packed []byte
	for {
		k, data, err := g.wire.receive()
		switch {
		case err != nil:
			return errHomeGone
		case k == kindOffer:
			if err = json.Unmarshal(data, o); err == nil && cache.Has(o.Program) {
				err = g.reportReady()
			} else if err == nil {
				base = cache.ChooseBase(o.Bases)
				err = g.wire.send(kindLacks, []byte(base))
			}
		case k == kindPiece && len(data) > 0:
			packed = append(packed, data...)
		case k == kindPiece:
			if err = cache.Put(o.Program, base, packed); err == nil {
				packed, err = nil, g.reportReady()
			}
		case k == kindStart:
			g.number = binary.LittleEndian.Uint32(data)
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (g *guest) reportReady() error {
	host, _ := os.Hostname() // home has a name for a host that has none
	return g.wire.send(kindReady, []byte(host))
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
		_ = g.wire.send(kindDrained, nil) // the other goroutine notices a broken wire
	}()

	go func() {
		// The member is killed rather than told: it would report a lost hub to nobody.
		defer g.hangUp(errHomeGone)
		defer link.end()
		for {
			k, data, err := g.wire.receive()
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
	go g.wire.sendChunks(conn)
}

// Number implements launch.Link.
func (g *guest) Number() uint32 { return g.number }

// Drained implements launch.Link. Home waits for its hub before it acts on the frames that follow.
func (g *guest) Drained() <-chan struct{} { return g.drained }

// Lost implements launch.Link. It sends nothing: a loss may end the run and this connection at once, and
// the launcher has not named the cause yet. Serve reports the loss behind its cause.
func (*guest) Lost() {}

// Left implements launch.Link.
func (g *guest) Left() { _ = g.wire.send(kindLeft, nil) }

// Leave implements launch.Link.
func (g *guest) Leave() { _ = g.wire.send(kindLeave, nil) }

// End implements launch.Link.
func (g *guest) End(code int, text string) {
	_ = g.wire.send(kindEnd, append([]byte{byte(code)}, text[:min(len(text), maxFrame-1)]...))
}

// guestOutput is a guest as the standard error of its launcher.
type guestOutput guest

// Write implements io.Writer.
func (o *guestOutput) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		n := min(len(rest), pieceSize)
		if err := o.wire.send(kindOutput, rest[:n]); err != nil {
			return len(b) - len(rest), err
		}
		rest = rest[n:]
	}
	return len(b), nil
}

// WaitsForRoom implements launch.Link. Only the launcher of home asks, and a guest is a member.
func (*guest) WaitsForRoom() bool { return false }
