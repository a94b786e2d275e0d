//go:build linux && (amd64 || arm64)

package conformance

// This file starts hubs and built copies as a user does: as processes, which a test can kill and freeze.

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A groupProcess leads a process group, which is killed at the end of the test.
type groupProcess struct {
	t              *testing.T
	pid            int
	stdout, stderr outputOfCopy
	mayExit        atomic.Bool   // otherwise its exit fails the test
	exited         chan struct{} // closed when no process has its streams open
	exitCode       int           // set before exited is closed
}

// startGroup starts a process with no variables but env.
func startGroup(t *testing.T, mayExit bool, env []string, args ...string) *groupProcess {
	p := &groupProcess{t: t, exited: make(chan struct{})}
	p.mayExit.Store(mayExit)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append([]string{}, env...), &p.stdout, &p.stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	p.pid = cmd.Process.Pid

	go func() {
		defer close(p.exited)
		err := cmd.Wait()
		if p.exitCode = cmd.ProcessState.ExitCode(); !p.mayExit.Load() {
			t.Errorf("%s has ended by itself: %v\n%s", args[0], err, &p.stderr)
		}
	}()
	t.Cleanup(func() {
		if t.Failed() && !p.hasExited() {
			t.Logf("%v:\n%s", args, &p.stderr)
		}
		p.kill(-p.pid)
	})
	return p
}

func (p *groupProcess) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// signal signals a process of the group, or with -p.pid all of them.
func (p *groupProcess) signal(target int, signal syscall.Signal) {
	if !p.hasExited() { // the ID may be another's by now
		_ = syscall.Kill(target, signal)
	}
}

// kill kills a target as signal names it, and waits until the whole group has ended.
func (p *groupProcess) kill(target int) {
	p.mayExit.Store(true)
	p.signal(target, syscall.SIGKILL)
	testkit.Receive(p.t, "the end of a killed process", p.exited)
}

func (p *groupProcess) expectExit(code int, text string) {
	p.t.Helper()
	if testkit.Receive(p.t, "the exit of a process", p.exited); p.exitCode != code || !strings.Contains(p.stderr.String(), text) {
		p.t.Errorf("exit code %d, want %d and %q:\n%s", p.exitCode, code, text, &p.stderr)
	}
}

// awaitFirstLine returns the output once it has a line, or the process has ended.
func (p *groupProcess) awaitFirstLine() string {
	testkit.Eventually(p.t, "a line of output", func() bool { return p.hasExited() || strings.Contains(p.stdout.String(), "\n") })
	return p.stdout.String()
}

// hubProcesses is a cluster of one hub or three, with directories.
type hubProcesses struct {
	t                   *testing.T
	addresses, gateways []string
	commands            [][]string
	running             []*groupProcess
}

func startHubProcesses(t *testing.T, tool string, n int) *hubProcesses {
	h := &hubProcesses{t: t, addresses: testkit.FreeAddrs(t, n), gateways: testkit.FreeAddrs(t, n), running: make([]*groupProcess, n)}
	routes := testkit.FreeAddrs(t, n)
	for i := range n {
		command := []string{tool, "hub", "--name", fmt.Sprint("h", i), "--listen", h.addresses[i], "--http", h.gateways[i], "--dir", t.TempDir()}
		if n > 1 {
			command = append(command, "--route", routes[i], "--peers", strings.Join(routes, ","))
		}
		h.commands = append(h.commands, command)
		h.start(i)
	}
	h.awaitReady()
	return h
}

func (h *hubProcesses) start(i int) { h.running[i] = startGroup(h.t, false, nil, h.commands[i]...) }

func (h *hubProcesses) kill(i int) { h.running[i].kill(h.running[i].pid) }

func (h *hubProcesses) killAll() {
	for i := range h.running {
		h.kill(i)
	}
}

func (h *hubProcesses) startAll() {
	for i := range h.running {
		h.start(i)
	}
	h.awaitReady()
}

// copyDirectories copies the directories of hubs that do not run.
func (h *hubProcesses) copyDirectories() (copies []string) {
	for _, command := range h.commands {
		dir := h.t.TempDir()
		must(h.t, os.CopyFS(dir, os.DirFS(command[slices.Index(command, "--dir")+1])))
		copies = append(copies, dir)
	}
	return copies
}

// useDirectories holds for the hubs that start from now on.
func (h *hubProcesses) useDirectories(dirs []string) {
	for i, command := range h.commands {
		command[slices.Index(command, "--dir")+1] = dirs[i]
	}
}

func (h *hubProcesses) awaitReady() {
	client := &http.Client{Timeout: testkit.Patience, Transport: &http.Transport{DisableKeepAlives: true}}
	for _, gateway := range h.gateways {
		testkit.Eventually(h.t, "a hub is ready", func() bool {
			response, err := client.Get("http://" + gateway + "/readyz")
			if err != nil {
				return false
			}
			defer response.Body.Close()
			return response.StatusCode == http.StatusOK
		})
	}
}

// writer returns the hub that has logged the highest epoch.
func (h *hubProcesses) writer() (writer int) {
	highest, line := -1, regexp.MustCompile(`this hub is the writer.* epoch=(\d+)`)
	for i, p := range h.running {
		for _, match := range line.FindAllStringSubmatch(p.stderr.String(), -1) {
			if epoch, _ := strconv.Atoi(match[1]); epoch > highest {
				writer, highest = i, epoch
			}
		}
	}
	if highest < 0 {
		h.t.Fatal("no hub has logged that it is the writer")
	}
	return writer
}
