// Package sshconn connects to a host through the user's own ssh, brings the agent and a program there, and
// carries frames to and from the agent.
//
//	conn, err := sshconn.Dial(ctx, host, config)
//	defer conn.HangUp(sshconn.CloseTimeout)
//	err = conn.StartAgent(agent, folder, command) // the command calls Accept
//	machine, err := conn.SendProgram(program)     // and ReceiveProgram
//
// All passes through the standard streams of one ssh, so no port is opened. The host needs only sh and gzip.
//
// # Failures
//
// A *LinkError means that the connection has failed. Any other error is a refusal by the host.
//
// # Files
//
//   - sshconn.go, ssh.go: the talk with the host's sh; the ssh process
//   - detached.go: logins that depend on no other session
//   - shipping.go, bootstrap.sh: the agent and the program
//   - wire.go: frames
//   - names.go, ranges.go: how users write hosts
package sshconn

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
)

// Here is the host that stands for this machine, which needs no ssh.
const Here = ""

// The lines with which a host answers until its agent has started. Other lines are from the
// user's login scripts.
const (
	answerPrefix = "distgear-host "

	answerIs     = "is"     // the system and the processor
	answerLacks  = "lacks"  // the agent; the dialler sends its packed size
	answerReads  = "reads"  // the dialler sends the packed agent
	answerFails  = "fails"  // the reason
	answerServes = "serves" // frames follow
)

const (
	// quietWait is how long a host may take to answer before the user is told.
	quietWait = 2 * time.Second

	// stallTimeout is how long a host that has answered may take for a step of its preparation.
	stallTimeout = time.Minute
)

// prelude defines the functions with which all scripts answer.
const prelude = `answer() { printf '\n` + answerPrefix + `%s\n' "$*"; }
fail() { answer "fails $*"; exit 1; }
`

// askPlatform also asks for the kernel's boot, and for the start of process 1, which is that of a container.
const askPlatform = `answer "is $(uname -sm) $({ cat /proc/sys/kernel/random/boot_id; cut -d' ' -f22 /proc/1/stat; } 2>/dev/null | tr -d '\n')"` + "\n"

// A LinkError means that a connection could not be made, has ended, or has fallen silent.
type LinkError struct {
	Text     string
	IsDenied bool // the login was refused, so another try is unlikely to help
}

// Error implements error.
func (e *LinkError) Error() string { return e.Text }

// ErrSilent is the LinkError of an agent that has sent no beat.
var ErrSilent = silentFor(Lease)

func silentFor(d time.Duration) error {
	return &LinkError{Text: fmt.Sprintf("it has been silent for %v", d)}
}

// Config says how a host is dialled.
type Config struct {
	Options  []string       // further arguments of ssh
	Progress *ship.Progress // nil reports nothing

	// IsDetached makes ssh sign in to the host and its jump hosts without a shared connection, and with no agent but
	// that of SSH_AUTH_SOCK. So the connection does not end with another session, and can be made again later.
	IsDetached bool

	// Patience limits the wait for the first answer. Zero means the user's ConnectTimeout, or else 10 s.
	Patience time.Duration

	// SignedIn, unless nil, is called when the host has answered, has failed, or has turned out to be slow.
	SignedIn func()
}

// A Conn is one ssh process, whose standard streams lead to a sh on the host, and later to the agent.
// One goroutine uses it, but any may send frames and hang up.
type Conn struct {
	*Wire

	System, Arch string        // of the host, as GOOS and GOARCH
	Sent         int64         // bytes of the agent and the program
	Boot         string        // changes when the host restarts
	Lease        time.Duration // how long Next waits for a byte; the constant Lease at first

	isInNext bool
	host     string
	config   Config

	process       *os.Process
	input, output *os.File // our ends of its standard streams
	stderr        ship.LastWords
	exited        chan struct{}
}

// Dial returns when the sh of a host has answered. ctx ends only the dialling.
func Dial(ctx context.Context, host string, config Config) (*Conn, error) {
	config.Progress = cmp.Or(config.Progress, &ship.Progress{To: io.Discard})
	if config.IsDetached && host != Here {
		config.Options = append(detachedOptions(ctx, host), config.Options...)
	}
	c, err := startShell(host, config)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { c.HangUp(0) })()

	c.write(prelude + askPlatform)
	uname, err := c.awaitFirstAnswer(ctx)
	if err != nil {
		return nil, c.explain(err)
	}

	c.System, c.Arch, _ = strings.Cut(strings.ToLower(uname), " ")
	c.Arch, c.Boot, _ = strings.Cut(c.Arch, " ")
	c.Arch = cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[c.Arch], c.Arch)
	return c, nil
}

// Ping returns an error unless the host's sh still answers. It is for a connection without an agent.
func (c *Conn) Ping() error {
	c.write(askPlatform)
	if _, _, err := c.readAnswer(Lease); err != nil {
		return c.explain(err)
	}
	return nil
}

// Prepare has the host's sh run lines that print nothing, such as assignments for a later script.
func (c *Conn) Prepare(lines string) { c.write(lines + "\n") }

// Execute runs a script that either executes an agent, or calls the function fail with a reason.
func (c *Conn) Execute(script string) error {
	// The braces make sh read all of the script first, so that none of it reaches the agent.
	c.write("{\n" + script + "\n}\n")
	return c.awaitAgent(nil)
}

// Quote returns text as one word of a script.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }

// Next returns the agent's next frame that is no beat. A frame of KindFails becomes an error.
func (c *Conn) Next() (Kind, []byte, error) {
	defer c.output.SetReadDeadline(time.Time{}) //nolint:errcheck // a pipe has deadlines
	c.isInNext = true
	defer func() { c.isInNext = false }()

	for {
		switch k, data, err := c.Receive(); {
		case errors.Is(err, os.ErrDeadlineExceeded):
			c.HangUp(0)
			return 0, nil, silentFor(c.Lease)
		case errors.Is(err, ErrMalformed):
			return 0, nil, err
		case err != nil:
			return 0, nil, c.Cause()
		case k == KindFails:
			return 0, nil, errors.New(ship.Printable(string(data)))
		case k != KindBeat:
			return k, data, nil
		}
	}
}

// timedOutput is a Conn as the source of its Wire. The lease counts from the last byte, since a whole frame may take
// longer on a poor link.
type timedOutput Conn

// Read implements io.Reader.
func (c *timedOutput) Read(b []byte) (int, error) {
	if c.isInNext {
		_ = c.output.SetReadDeadline(time.Now().Add(c.Lease)) // a pipe has deadlines
	}
	return c.output.Read(b)
}

// write sends text to the host's sh. If that has ended, the next read says why.
func (c *Conn) write(text string) { _, _ = c.input.WriteString(text) }

// explain hangs up after an error of readAnswer, and returns its cause.
func (c *Conn) explain(err error) error {
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return c.Cause()
	}
	c.HangUp(0)
	return &LinkError{Text: "it does not respond; for a slow host, raise ConnectTimeout in your ssh configuration"}
}

// awaitFirstAnswer is readAnswer for the time in which ssh connects.
func (c *Conn) awaitFirstAnswer(ctx context.Context) (rest string, err error) {
	_, rest, err = c.readAnswer(quietWait)
	if c.config.SignedIn != nil {
		c.config.SignedIn()
	}
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return rest, err
	}

	timeout := cmp.Or(c.config.Patience, connectTimeout)
	patience := timeout - quietWait
	if c.config.Patience == 0 && c.host != Here {
		// With a ConnectTimeout, ssh gives up by itself, and knows more about the cause.
		if configured := configuredTimeout(ctx, c.host); configured > 0 {
			timeout, patience = configured, configured+connectTimeout
		}
		c.config.Progress.Notify("host %s has not responded yet; waiting for up to %v", c.host, timeout)
	}
	_, rest, err = c.readAnswer(patience)
	return rest, err
}

// readAnswer returns the first word of the host's next answer, and the rest of its line.
func (c *Conn) readAnswer(patience time.Duration) (answer, rest string, err error) {
	_ = c.output.SetReadDeadline(time.Now().Add(patience)) // a pipe has deadlines
	defer c.output.SetReadDeadline(time.Time{})            //nolint:errcheck // the same

	for {
		line, err := c.in.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return "", "", err
		}
		if text, ok := strings.CutPrefix(string(line), answerPrefix); ok {
			answer, rest, _ = strings.Cut(ship.Printable(strings.TrimSpace(text)), " ")
			return answer, rest, nil
		}
	}
}
