package bypass

// Both sides run the same build, but an agent for another architecture may be of a later release. So fields may
// only be added.

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A knock is what a member sends in the lobby, as the body of a protocol.Notice.
type knock struct {
	Name, Host string
	Hub        netip.Addr // at which the member reaches the hub

	Ticket  string `json:",omitempty"` // the member has connected with it, and has entered the lobby again
	Failure string `json:",omitempty"` // why the member gives up
}

// An invitation answers a first knock, as the body of a protocol.Greeting.
type invitation struct {
	Offer   []byte // a direct.Offer
	Ticket  string // for this member alone
	Lease   time.Duration
	Refusal string `json:",omitempty"` // why home cannot invite anybody
}

// A member has a connection for each purpose. In one connection a chunk could wait behind a link that is not read,
// and a beat behind both. Frames and windows would prevent that, but cost home a copy and a goroutine for each message.
//
// The dialer begins with its ticket and the purpose, and home confirms those with one byte.
const (
	forControl byte = iota
	forLink
	forChunks
	purposes
)

// ticketSize is the length of the result of rand.Text.
const ticketSize = 26

// The kinds of signals, in the order in which they occur. A member sends one of the verdicts left, lost and ends.
const (
	signalStart   = "start"   // to the member: the Number of its process
	signalBeat    = "beat"    // both ways; to home with the CPU time and Memory of the process
	signalLeave   = "leave"   // to home: the process is to be asked to leave
	signalDrained = "drained" // to the member: its link has ended, and the coordinator has all of it
	signalLeft    = "left"    // to home: the process has exited with code 0
	signalLost    = "lost"    // to home: the process is gone, or is cut off
	signalEnds    = "ends"    // to home: the process ends the program with Code and Text
	signalResult  = "result"  // to the member: the run has ended with Code and Text
	signalDropped = "dropped" // to the member: Text says why it is out of the run
)

// A signal is one line of JSON on the control connection.
type signal struct {
	Kind   string
	Number uint32        `json:",omitempty"`
	CPU    time.Duration `json:",omitempty"`
	Memory int64         `json:",omitempty"`
	Code   int           `json:",omitempty"`
	Text   []byte        `json:",omitempty"`
}

const (
	maxText    = 512 << 10 // bytes; the longest text is the trace of a panic
	maxMessage = 1 << 20   // bytes of a signal, or of a frame in the lobby
)

// A control is one end of a control connection. Any goroutine may send, and one receives.
type control struct {
	conn  net.Conn
	lines *bufio.Scanner
	lease time.Duration

	// silence counts the beats that were due since the last signal. Counting those, and not time, keeps a
	// launcher that was stopped from blaming the other side.
	silence atomic.Int64

	mu sync.Mutex // held while a signal is written
}

func newControl(conn net.Conn, lease time.Duration) *control {
	c := &control{conn: conn, lines: bufio.NewScanner(conn), lease: lease}
	c.lines.Buffer(nil, maxMessage)
	return c
}

// send closes the connection if the other side takes nothing for a lease. The receiver notices any failure.
func (c *control) send(s signal) {
	s.Text = s.Text[:min(len(s.Text), maxText)]
	line, _ := json.Marshal(s) // numbers and bytes

	c.mu.Lock()
	defer c.mu.Unlock()
	_ = c.conn.SetWriteDeadline(time.Now().Add(c.lease))
	_, _ = c.conn.Write(append(line, '\n'))
}

var errEnded = errors.New("the connection has ended")

func (c *control) receive() (s signal, err error) {
	if !c.lines.Scan() {
		return s, errEnded
	}
	c.silence.Store(0)
	return s, json.Unmarshal(c.lines.Bytes(), &s)
}

// A seat is a launcher's place in the lobby, for one session at the hub.
type seat struct {
	*relay.Process

	conn net.Conn // in place of the link of a woven process
}

func takeSeat(ctx context.Context, config relay.Config) (*seat, error) {
	ours, relays := net.Pipe()
	process, err := relay.Attach(ctx, config, relays)
	if err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	return &seat{process, ours}, nil
}

// retakeSeat tries until a hub admits the launcher, or ctx ends. It gives up with relay.ErrNotAdmitted once hubs have done
// nothing but refuse its identity for some time. One refusal may come from a rights file that is half written.
func retakeSeat(ctx context.Context, config relay.Config, patience time.Duration) (*seat, error) {
	for refusedFor := time.Duration(0); ctx.Err() == nil; pause(ctx) {
		switch seat, err := takeSeat(ctx, config); {
		case err == nil:
			return seat, nil
		case !errors.Is(err, relay.ErrNotAdmitted):
			refusedFor = 0
		case refusedFor >= patience:
			return nil, err
		default:
			refusedFor += retryPause
		}
	}
	return nil, ctx.Err()
}

// send does not fail: the next receive tells of a session that has ended.
func (s *seat) send(kind protocol.Kind, to uint32, body any) {
	m := protocol.Message{Kind: kind, Process: to}
	m.Body, _ = json.Marshal(body) // strings, bytes and numbers
	_, _ = s.conn.Write(m.Append(nil))
}

// receive returns the next message, and reports false when the session or the lobby has ended. A message that is too large
// for any launcher comes as the zero value.
func (s *seat) receive() (m protocol.Message, ok bool) {
	header := make([]byte, protocol.HeaderSize)
	if _, err := io.ReadFull(s.conn, header); err != nil {
		return m, false
	}

	size := protocol.FrameSize(header) - protocol.HeaderSize
	if size > maxMessage {
		_, err := io.CopyN(io.Discard, s.conn, size)
		return m, err == nil
	}

	frame := make([]byte, protocol.HeaderSize+size)
	copy(frame, header)
	if _, err := io.ReadFull(s.conn, frame[protocol.HeaderSize:]); err != nil {
		return m, false
	}
	if !m.Parse(frame) {
		return protocol.Message{}, true
	}
	return m, m.Kind != protocol.End
}
