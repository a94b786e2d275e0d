//go:build linux

package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

const root = "../../.."

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return data
}

func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, data, 0o600))
}

// run runs a command that must succeed, and returns its standard output.
func run(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	out, err := output(t.Context(), dir, env, args...)
	must(t, err)
	return out
}

// await waits until check returns nil. A wait in vain also reports the last error of check.
func await(t *testing.T, check func() error) {
	t.Helper()
	var err error
	defer func() {
		if err != nil {
			t.Log("the last attempt:", err)
		}
	}()

	testkit.Eventually(t, "the check passes", func() bool {
		if err = check(); err == nil {
			return true
		}
		if t.Failed() { // a process has failed
			t.FailNow()
		}
		testkit.Elapse(100 * time.Millisecond) // most checks start a process
		return false
	})
}

// A process is a server that runs until stop, or until the end of its test.
type process struct {
	name   string
	cmd    *exec.Cmd
	exited chan struct{}
	log    bytes.Buffer // may be read after exited
}

// start starts a process with no variables but env. The test fails if the process does.
func start(t *testing.T, name string, env []string, args ...string) *process {
	t.Helper()
	p := &process{name: name, cmd: exec.CommandContext(t.Context(), args[0], args[1:]...), exited: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env = t.TempDir(), append([]string{}, env...)
	p.cmd.Stdout, p.cmd.Stderr = &p.log, &p.log
	must(t, p.cmd.Start())

	go func() {
		defer close(p.exited)
		if err := p.cmd.Wait(); err != nil && t.Context().Err() == nil {
			t.Errorf("%s: %v", name, err)
		}
	}()
	t.Cleanup(func() {
		<-p.exited
		if t.Failed() {
			lines := strings.SplitAfter(p.log.String(), "\n")
			t.Logf("%s:\n%s", name, strings.Join(lines[max(0, len(lines)-30):], ""))
		}
	})
	return p
}

func (p *process) stop(t *testing.T) {
	t.Helper()
	must(t, p.cmd.Process.Signal(syscall.SIGTERM))
	testkit.Receive(t, "the end of "+p.name, p.exited)
}
