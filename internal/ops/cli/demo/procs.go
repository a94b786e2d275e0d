package demo

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
)

// fleet manages the worker processes. It is not safe for concurrent use.
type fleet struct {
	exe, hub, root, token string
	procs                 map[cluster.NodeName]*process
}

type process struct {
	cmd    *exec.Cmd
	stdin  io.Closer
	stderr tailBuffer
	exited chan struct{} // closed when cmd.Wait has returned
}

// start starts the named worker, and waits until it reports that it has joined.
func (f *fleet) start(ctx context.Context, name cluster.NodeName) error {
	p := &process{exited: make(chan struct{})}
	p.cmd = exec.Command(f.exe, //nolint:noctx // it ends with the demo, not with this call
		"demo-worker", "--name", string(name), "--hub", f.hub, "--root", f.root)
	p.cmd.Dir = f.root // no distgear.yaml here
	for _, kv := range os.Environ() {
		if !strings.HasPrefix(kv, "DISTGEAR_") || strings.HasPrefix(kv, "DISTGEAR_DEMO_") {
			p.cmd.Env = append(p.cmd.Env, kv)
		}
	}
	p.cmd.Env = append(p.cmd.Env, "DISTGEAR_TOKEN="+f.token)
	p.cmd.Stderr = &p.stderr
	p.cmd.WaitDelay = time.Second
	dieWithParent(p.cmd)

	stdin, err := p.cmd.StdinPipe()
	if err != nil {
		return err
	}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}

	started := make(chan error, 1)
	line := make(chan string, 1) // a worker prints only one line
	go func() {                  // owned by close and kill, which end the process and wait for exited
		runtime.LockOSThread() // the thread must live as long as the process: see dieWithParent
		defer runtime.UnlockOSThread()
		defer close(p.exited)
		err := p.cmd.Start()
		if started <- err; err != nil {
			return
		}
		s, _ := bufio.NewReader(stdout).ReadString('\n') // a missing line means not ready
		line <- s
		_ = p.cmd.Wait() // a failure shows as missing output
	}()
	if err := <-started; err != nil {
		return err
	}
	p.stdin = stdin
	f.procs[name] = p

	select {
	case s := <-line:
		if strings.TrimSpace(s) != "ready" {
			return fmt.Errorf("worker %s ended before it was ready: %s", name, p.stderr.String())
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("worker %s is not ready: %w", name, context.Cause(ctx))
	}
}

// kill ends a worker as kill -9 does.
func (f *fleet) kill(name cluster.NodeName) error {
	p := f.procs[name]
	if p == nil {
		return fmt.Errorf("no worker %s", name)
	}

	err := p.cmd.Process.Kill()
	<-p.exited
	_ = p.stdin.Close()
	delete(f.procs, name)
	return err
}

// close stops all workers. If gently is true, they get two seconds to exit after their standard
// input is closed. Those that remain are killed.
func (f *fleet) close(gently bool) {
	patience := time.Duration(0)
	if gently {
		patience = 2 * time.Second
	}
	late := make(chan struct{})
	t := time.AfterFunc(patience, func() { close(late) })
	defer t.Stop()

	for _, p := range f.procs {
		_ = p.stdin.Close() // the worker may have exited
	}
	for _, p := range f.procs {
		select {
		case <-p.exited:
		case <-late:
		}
	}

	for _, p := range f.procs {
		if err := p.cmd.Process.Kill(); err == nil || errors.Is(err, os.ErrProcessDone) {
			<-p.exited
		}
	}
}

// stderrOutput returns the last output of each worker on standard error.
func (f *fleet) stderrOutput() string {
	var b strings.Builder
	for name, p := range f.procs {
		if s := p.stderr.String(); s != "" {
			fmt.Fprintf(&b, "── %s\n%s\n", name, s)
		}
	}
	return b.String()
}

// tailBuffer keeps the last tailSize bytes written to it. It is safe for concurrent use.
type tailBuffer struct {
	mu  sync.Mutex
	buf []byte
}

const tailSize = 8 << 10 // bytes

func (t *tailBuffer) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.buf = append(t.buf, b...)
	if over := len(t.buf) - tailSize; over > 0 {
		t.buf = append(t.buf[:0], t.buf[over:]...)
	}
	return len(b), nil
}

func (t *tailBuffer) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(bytes.TrimSpace(t.buf))
}
