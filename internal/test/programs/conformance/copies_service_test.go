//go:build linux && (amd64 || arm64)

package conformance

// This file tests copies and home as a service manager starts and stops them. The test's process is their launcher.

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestService(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/service")
	for name, test := range map[string]func(*testing.T, copiedServer){
		"signals of a copy": func(t *testing.T, s copiedServer) { signalsArriveOnce(t, s, copiedServer.spawn) },
		"signals of home":   func(t *testing.T, s copiedServer) { signalsArriveOnce(t, s, copiedServer.spawnAsHome) },
		"late signal":       lateSignalIsNoEcho,
		"variables":         variablesNameTheServer,
		"no root, tcp":      func(t *testing.T, s copiedServer) { copyWithoutItsRootAnswersNobody(t, s, "tcp") },
		"no root, udp":      func(t *testing.T, s copiedServer) { copyWithoutItsRootAnswersNobody(t, s, "udp") },
		"late root, tcp":    func(t *testing.T, s copiedServer) { lateRootIsShared(t, s, "tcp") },
		"late root, udp":    func(t *testing.T, s copiedServer) { lateRootIsShared(t, s, "udp") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

// spawnAsHome is spawn for a program run with one member.
func (s copiedServer) spawnAsHome(t *testing.T, args ...string) *runningCopy {
	home, started := &runningCopy{}, make(chan *os.Process, 2) // home comes first
	o := s.options
	o.Hub, o.Processes, o.Home, o.Lease = nil, 2, []string{"all"}, testkit.TTL
	o.Args, o.Stdout, o.Stderr = args, &home.stdout, &home.stderr
	o.Started = func(_ int, p *os.Process) { started <- p }

	var running sync.WaitGroup
	running.Go(func() {
		if _, err := launch.Run(t.Context(), o); context.Cause(t.Context()) == nil {
			t.Errorf("the program has ended: %v\n%s", err, &home.stderr)
		}
	})
	t.Cleanup(running.Wait)

	home.process = testkit.Receive(t, "the start of home", started)
	return home
}

// signal sends a signal as the launcher or as another process, and waits until the program has printed it so
// many times in all.
func (c *runningCopy) signal(t *testing.T, signal syscall.Signal, asLauncher bool, total int) {
	t.Helper()
	if asLauncher {
		must(t, c.process.Signal(signal))
	} else {
		must(t, exec.Command("sh", "-c", fmt.Sprintf("kill -%d %d", signal, c.process.Pid)).Run())
	}

	// The kernel merges a signal with one that is pending. It delivers lower numbers first, so none is behind this mark.
	marks := c.timesPrinted(syscall.SIGWINCH)
	must(t, c.process.Signal(syscall.SIGWINCH))
	testkit.Eventually(t, "the signal and its mark", func() bool {
		return c.timesPrinted(syscall.SIGWINCH) > marks && c.timesPrinted(signal) >= total
	})
	if got := c.timesPrinted(signal); got != total {
		t.Fatalf("%v has arrived %d times, want %d", signal, got, total)
	}
}

func (c *runningCopy) timesPrinted(signal syscall.Signal) (times int) {
	for line := range strings.Lines(c.stdout.String()) {
		if line == fmt.Sprintln(int(signal)) {
			times++
		}
	}
	return times
}

const forwarded, direct = true, false

func signalsArriveOnce(t *testing.T, s copiedServer, spawn func(copiedServer, *testing.T, ...string) *runningCopy) {
	s.options.Env = append(os.Environ(), protocol.EnvEcho+"=3600000")
	c := spawn(s, t, "tcp", "never")
	c.stdout.await(t, "\n")

	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP} {
		for _, step := range []struct {
			way   bool
			total int
		}{
			{forwarded, 1}, {direct, 1}, // to all processes
			{direct, 2}, {forwarded, 2}, // again, in the other order
			{direct, 3}, {direct, 4}, {forwarded, 4}, {forwarded, 4}, // twice, with a slow launcher
			{forwarded, 5}, {forwarded, 6}, // twice to the launcher alone
		} {
			c.signal(t, signal, step.way, step.total)
		}
	}
}

func lateSignalIsNoEcho(t *testing.T, s copiedServer) {
	c := s.spawn(t, "tcp", "never")
	c.stdout.await(t, "\n")
	c.signal(t, syscall.SIGTERM, direct, 1)
	testkit.Elapse(1100 * time.Millisecond)
	c.signal(t, syscall.SIGTERM, forwarded, 2)
}

func variablesNameTheServer(t *testing.T, s copiedServer) {
	launcher := strconv.Itoa(os.Getpid())
	s.options.Env = append(os.Environ(), "LISTEN_PID="+launcher, "WATCHDOG_PID="+launcher, "SYSTEMD_EXEC_PID=0", "OTHER_PID="+launcher)
	c := s.start(t, "tcp", "never")
	c.expect(t, "variables", fmt.Sprintf("%d %[1]d 0 %s", c.process.Pid, launcher))
}

// startDeployed starts a copy as with DISTGEAR_STATE. It has no client yet.
func (s copiedServer) startDeployed(t *testing.T, args ...string) *runningCopy {
	s.options.Env = append(os.Environ(), protocol.EnvMustJoin+"=DISTGEAR_STATE")
	c := s.spawn(t, args...)
	c.stdout.await(t, "\n")
	return c
}

func (c *runningCopy) connect(t *testing.T, network string) {
	address, _, _ := strings.Cut(c.stdout.String(), "\n")
	conn, err := new(net.Dialer).DialContext(t.Context(), network, address)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	c.lineClient = &lineClient{conn, bufio.NewReader(conn)}
}

func copyWithoutItsRootAnswersNobody(t *testing.T, s copiedServer, network string) {
	c := s.startDeployed(t, network, "never")
	c.connect(t, network)
	c.send("count")
	c.awaitExit(t, protocol.ExitRefused)
	c.stderr.await(t, "the state that DISTGEAR_STATE names: the program has not made the root main.main.visits")

	// On loopback, an answer would be there by now.
	must(t, c.conn.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	if answer, err := c.answers.ReadString('\n'); err == nil {
		t.Errorf("the copy has answered %q", answer)
	}
}

func lateRootIsShared(t *testing.T, s copiedServer, network string) {
	for _, want := range []string{"1", "2"} {
		c := s.startDeployed(t, network, "late")
		c.signal(t, syscall.SIGUSR1, forwarded, 1)
		c.connect(t, network)
		c.expect(t, "count", want)
	}
}
