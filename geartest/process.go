package geartest

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/config/settings"
)

// Child describes a child process for [Start].
type Child struct {
	Role  string        // a name in Main's Roles; empty if Path is another program
	Path  string        // the program; empty means this test binary
	Args  []string      // nil means none
	Env   []string      // "KEY=value", on top of this process's environment; nil means none
	Dir   string        // working directory; empty means this process's
	Host  *Host         // where it runs; nil means in the test's own network
	Ready string        // prefix of the line that signals readiness; empty means "ready" (see Ready)
	Wait  time.Duration // how long to wait for that line; zero means 30 s

	keepStdout bool // keep all standard output, not only the last lines
}

// A Process is a child process of a test. It is safe for concurrent use.
type Process struct {
	t     testing.TB
	name  string
	cmd   *exec.Cmd
	ready string
	stdin *os.File // our end of a pipe
	out   output
	done  chan struct{} // closed when the process ended and its output was read
	err   error         // result of cmd.Wait; valid once done is closed
}

// Start starts a child and waits until it signals that it is ready. The test fails if the child
// exits first or takes too long. When the test ends the child is killed, and its output is logged
// if the test failed.
func Start(t testing.TB, c Child) *Process {
	t.Helper()
	p, err := startProcess(t, c)
	if err != nil {
		t.Fatalf("starting %s: %v", c.name(), err)
	}

	prefix, within := c.Ready, c.Wait
	if prefix == "" {
		prefix = "ready"
	}
	if within == 0 {
		within = defaultTimeout
	}

	rest, ok := p.out.nextLine(prefix, within, p.done)
	if !ok {
		select {
		case <-p.done:
			t.Fatalf("%s ended before it was ready: %v", p.name, p.state())
		default:
			t.Fatalf("%s was not ready after %v", p.name, within)
		}
	}
	p.ready = rest
	return p
}

func (c Child) name() string {
	switch {
	case c.Role != "":
		return c.Role
	case c.Path != "":
		return c.Path[strings.LastIndexByte(c.Path, '/')+1:]
	}
	return "child"
}

// startProcess starts a child without waiting for it to be ready. It is killed when the test ends.
func startProcess(t testing.TB, c Child) (*Process, error) {
	p, err := spawn(t, c)
	if err == nil {
		t.Cleanup(p.cleanup)
	}
	return p, err
}

// askForMemory returns the variable that lets a child keep durable work in memory, unless its settings name a directory.
func (c *Child) askForMemory() []string {
	file, _ := settings.OfFile(filepath.Join(c.Dir, distgear.ConfigFile)) // the child reports a faulty file
	if file.Dir != "" || os.Getenv("DISTGEAR_DIR") != "" {
		return nil
	}
	return []string{"DISTGEAR_DIR=" + distgear.InMemory}
}

// spawn is startProcess for a caller that calls Process.cleanup itself.
func spawn(t testing.TB, c Child) (*Process, error) {
	if _, child := os.LookupEnv(roleEnv); child {
		return nil, errors.New("this is a child itself: TestMain must call geartest.Main")
	}

	path := c.Path
	if path == "" {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		path = self
	}

	argv := append(c.Host.commandPrefix(), path)
	p := &Process{t: t, name: c.name(), done: make(chan struct{})}
	if c.keepStdout {
		p.out.fullStdout = new(bytes.Buffer)
	}

	p.cmd = exec.Command(argv[0], append(argv[1:], c.Args...)...) //nolint:noctx // it ends when the test says so, in its own way
	p.cmd.Dir = c.Dir
	p.cmd.Env = slices.Concat(os.Environ(), c.askForMemory(), c.Env)
	if os.Getenv("GORACE") == "" {
		// By default the race detector delays each exit by a second.
		p.cmd.Env = append(p.cmd.Env, "GORACE=atexit_sleep_ms=10")
	}
	if c.Role != "" {
		p.cmd.Env = append(p.cmd.Env, roleEnv+"="+c.Role)
	}
	p.cmd.Stdout, p.cmd.Stderr = &p.out, p.out.stderr()
	p.cmd.SysProcAttr = sysProcAttr()
	p.cmd.WaitDelay = time.Second // a grandchild may keep the output open

	stdin, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = stdin.Close() }() // the child has its own copy
	p.cmd.Stdin, p.stdin = stdin, w

	started := make(chan error, 1) // one send, which need not wait for the receiver
	go p.run(started)
	if err := <-started; err != nil {
		_ = w.Close()
		return nil, err
	}
	return p, nil
}

// run starts the process and waits for it. It stays on one OS thread, because the kernel sends the
// parent-death signal when the thread that started the child exits.
func (p *Process) run(started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	err := p.cmd.Start()
	started <- err
	if err != nil {
		return
	}

	if err := p.cmd.Wait(); !errors.Is(err, exec.ErrWaitDelay) { // which means exit code 0
		p.err = err
	}
	p.out.flush()
	close(p.done)
}

// cleanup kills the process at the end of the test, and fails the test if it had a data race.
func (p *Process) cleanup() {
	if err := killGroup(p.cmd.Process); err != nil {
		p.t.Errorf("killing %s: %v", p.name, err)
	}
	<-p.done
	_ = p.stdin.Close()

	if strings.Contains(p.Output(), "WARNING: DATA RACE") {
		p.t.Errorf("%s has a data race", p.name)
	}
	if p.t.Failed() {
		p.t.Logf("%s (pid %d, %v) printed:\n%s", p.name, p.Pid(), p.state(), p.Output())
	}
}

// Ready returns the rest of the line with which the process signalled that it is ready.
func (p *Process) Ready() string { return p.ready }

// Pid returns the id of the process.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for the process to exit. It returns nil for exit code 0, and otherwise an
// [*exec.ExitError]. The test fails after 30 s.
func (p *Process) Wait() error {
	p.t.Helper()
	select {
	case <-p.done:
		return p.err
	case <-time.After(defaultTimeout):
		p.t.Fatalf("%s has not ended after %v", p.name, defaultTimeout)
		return nil
	}
}

// Kill kills the process with SIGKILL, even if it is paused, and returns when it has exited.
func (p *Process) Kill() {
	p.t.Helper()
	p.signal(syscall.SIGKILL)
	<-p.done
}

// Stop sends SIGTERM, which ends a role's context, and then waits like [Process.Wait].
func (p *Process) Stop() error {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	return p.Wait()
}

// Pause suspends the process with SIGSTOP, and returns when all its threads have stopped. This
// imitates a long garbage collection, a suspended machine or a debugger: connections stay open,
// and the kernel keeps acknowledging data.
func (p *Process) Pause() {
	p.t.Helper()
	p.signal(sigPause)

	var err error
	if !poll(defaultTimeout, func() bool {
		var is bool
		is, err = isStopped(p.Pid())
		return is || err != nil
	}) {
		p.t.Fatalf("%s has not stopped after %v", p.name, defaultTimeout)
	}
	if err != nil {
		p.t.Fatalf("pausing %s: %v", p.name, err)
	}
}

// Resume continues a paused process.
func (p *Process) Resume() {
	p.t.Helper()
	p.signal(sigResume)
}

// signal sends s. If the process has already exited, the test fails unless s is SIGKILL or SIGTERM.
func (p *Process) signal(s syscall.Signal) {
	p.t.Helper()
	err := p.cmd.Process.Signal(s)
	if err == nil || errors.Is(err, os.ErrProcessDone) && (s == syscall.SIGKILL || s == syscall.SIGTERM) {
		return
	}
	p.t.Fatalf("sending %v to %s: %v", s, p.name, err)
}

// Say writes a line to the process's standard input.
func (p *Process) Say(line string) {
	p.t.Helper()
	if _, err := p.stdin.WriteString(line + "\n"); err != nil {
		p.t.Fatalf("telling %s %q: %v", p.name, line, err)
	}
}

// Line waits for the next line of standard output that begins with prefix, and discards the lines
// before it. It returns the rest of the line without surrounding spaces. The test fails if the
// process exits first, or after 30 s.
func (p *Process) Line(prefix string) string {
	p.t.Helper()
	rest, ok := p.out.nextLine(prefix, defaultTimeout, p.done)
	if !ok {
		p.t.Fatalf("%s (%v) printed no line that begins with %q", p.name, p.state(), prefix)
	}
	return rest
}

// Output returns the last 2,000 lines of the process's standard output and standard error.
func (p *Process) Output() string { return p.out.String() }

// state describes whether and how the process has exited.
func (p *Process) state() string {
	select {
	case <-p.done:
		return p.cmd.ProcessState.String()
	default:
		return "running"
	}
}
