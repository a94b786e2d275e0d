//go:build linux && (amd64 || arm64)

package conformance

// This file starts copies of the servers in testdata/copies. Such a server prints its address as its first
// line, and answers each line that it is sent with one.

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/config/settings"
	programbuild "github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A copiedServer is a built program with roots. Its options hold for the copies that start from then on.
type copiedServer struct {
	options launch.Options
	sharing launch.Sharing
	hub     launch.ForCopies
}

// buildCopies builds a server as `distgear build` does, once in this process.
func buildCopies(t *testing.T, dir string, flags ...string) copiedServer {
	return buildCopiesWith(t, dir, "distgear.yaml", flags...)
}

// buildCopiesWith is buildCopies with another file of settings. Each file needs flags of its own.
func buildCopiesWith(t *testing.T, dir, file string, flags ...string) copiedServer {
	var s settings.Settings
	must(t, s.Fill(filepath.Join(dir, file)))
	own := ownFolder(t, append([]string{"copies", dir}, flags...)...)
	defer lockFolder(t, own).Close()

	path := filepath.Join(own, filepath.Base(dir))
	if !isBuilt(path) {
		builder, err := programbuild.New(t.Context(), programbuild.Config{Dir: dir, Flags: append(flags, "-buildvcs=false"), Stdout: t.Output(), Stderr: t.Output()})
		must(t, err)
		defer builder.Close()

		binary, err := builder.ExecutableOfCopies(t.Context(), []string{"."}, programbuild.NamesOf(s.Copies))
		must(t, err)
		linkBinary(t, binary, path)
	}
	return copiedServer{options: launch.Options{Binary: path}, sharing: launch.Sharing(s.Copies)}
}

// withNewState returns the server with a hub of its own.
func (s copiedServer) withNewState(t *testing.T) copiedServer {
	s.hub = launch.NewForCopies(&s.options)
	s.options.Hub = s.hub
	t.Cleanup(s.hub.Close)
	if *reimport {
		return s.withReimports(t)
	}
	return s
}

// withStateAt returns the server for a state at a real hub.
func (s copiedServer) withStateAt(config relay.Config) copiedServer {
	s.options.Hub = relayOfCopies(config)
	return s
}

type relayOfCopies relay.Config

func (r relayOfCopies) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	r.Role = relay.Copy
	return relay.Attach(ctx, relay.Config(r), conn)
}

// A runningCopy is one process, and a client of it.
type runningCopy struct {
	*lineClient

	process        *os.Process
	stdout, stderr outputOfCopy
	exit           chan int
}

type outputOfCopy struct {
	mu   sync.Mutex
	text []byte
}

func (o *outputOfCopy) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, p...)
	return len(p), nil
}

func (o *outputOfCopy) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return string(o.text)
}

func (o *outputOfCopy) await(t *testing.T, text string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprintf("the output %q", text), func() bool { return strings.Contains(o.String(), text) })
}

// spawn starts a copy, which is killed at the end of the test.
func (s copiedServer) spawn(t *testing.T, args ...string) *runningCopy {
	c, started := &runningCopy{exit: make(chan int, 1)}, make(chan *os.Process, 1) // each gets one value
	s.options.Args, s.options.Stdout, s.options.Stderr = args, &c.stdout, &c.stderr
	s.options.Started = func(_ int, p *os.Process) { started <- p }

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		exit, err := launch.RunCopies(ctx, s.options, s.sharing)
		if err != nil && ctx.Err() == nil {
			t.Error(err)
		}
		c.exit <- exit
	})
	t.Cleanup(func() {
		cancel()
		if running.Wait(); t.Failed() && c.stderr.String() != "" {
			t.Logf("a copy's standard error:\n%s", &c.stderr)
		}
	})

	c.process = testkit.Receive(t, "the start of a copy", started)
	return c
}

// start is spawn for a server. The copy may not have joined yet.
func (s copiedServer) start(t *testing.T, args ...string) *runningCopy {
	c := s.spawn(t, args...)
	c.stdout.await(t, "\n")
	c.lineClient = c.dial(t)
	return c
}

func (c *runningCopy) awaitExit(t *testing.T, want int) {
	t.Helper()
	if got := testkit.Receive(t, "the exit of a copy", c.exit); got != want {
		t.Fatalf("exit code %d, want %d", got, want)
	}
}

func (c *runningCopy) kill(t *testing.T) {
	t.Helper()
	must(t, c.process.Kill())
	c.awaitExit(t, 128+9)
}

type lineClient struct {
	conn    net.Conn
	answers *bufio.Reader
}

func (c *runningCopy) dial(t *testing.T) *lineClient {
	address, _, _ := strings.Cut(c.stdout.String(), "\n")
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return &lineClient{conn, bufio.NewReader(conn)}
}

// send leaves its error to the next answer.
func (c *lineClient) send(line string) { _, _ = fmt.Fprintln(c.conn, line) }

// answer returns the next line, or the text of an error.
func (c *lineClient) answer() string {
	_ = c.conn.SetReadDeadline(time.Now().Add(*hang))
	line, err := c.answers.ReadString('\n')
	if err != nil {
		return err.Error()
	}
	return strings.TrimSuffix(line, "\n")
}

func (c *lineClient) ask(line string) string {
	c.send(line)
	return c.answer()
}

func (c *lineClient) expect(t *testing.T, line, want string) {
	t.Helper()
	if got := c.ask(line); got != want {
		t.Fatalf("%s: got %q, want %q", line, got, want)
	}
}
