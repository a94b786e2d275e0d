//go:build linux && (amd64 || arm64)

package conformance

// This file tests what the active server must do for the connections that a standby forwards.

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

func startForwarding(t *testing.T) (active, standby *runningCopy) {
	s := buildCopies(t, "testdata/copies/forwarded").withNewState(t)
	s.options.Grace = 2 * testkit.Patience // no test may need it
	active, _ = s.startWithRole(t)
	standby, _ = s.startWithRole(t)
	return active, standby
}

func (c *lineClient) sendRequest(path, version string) {
	_ = c.conn.SetDeadline(time.Now().Add(testkit.Patience))
	c.send("GET " + path + " " + version + "\r\nHost: test\r\n\r")
}

func (c *lineClient) readResponse(t *testing.T) *http.Response {
	t.Helper()
	response, err := http.ReadResponse(c.answers, nil)
	must(t, err)
	return response
}

func expectBody(t *testing.T, response *http.Response, want string) {
	t.Helper()
	defer response.Body.Close()
	if got, err := io.ReadAll(response.Body); string(got) != want || err != nil {
		t.Errorf("the body is %q with %v, want %q", got, err, want)
	}
}

//nolint:bodyclose // expectBody closes them
func TestForwarded_AStoppingStandbyEndsOnlyWhatTheServerHasFinished(t *testing.T) {
	t.Parallel()
	active, standby := startForwarding(t)

	idle, direct, export, slow := standby.dial(t), active.dial(t), standby.dial(t), standby.dial(t)
	for i, c := range []*lineClient{idle, direct, slow} {
		c.sendRequest("/add", "HTTP/1.1")
		expectBody(t, c.readResponse(t), strconv.Itoa(i+1))
	}
	export.sendRequest("/export", "HTTP/1.0")
	exported := export.readResponse(t)
	slow.sendRequest("/slow", "HTTP/1.1")
	active.stdout.await(t, "begun")

	must(t, standby.process.Signal(syscall.SIGTERM))
	if got := idle.answer(); got != "EOF" {
		t.Errorf("the idle connection reads %q", got)
	}
	testkit.Elapse(2 * time.Second)
	direct.sendRequest("/resume", "HTTP/1.1")
	expectBody(t, direct.readResponse(t), "")

	expectBody(t, exported, "first second")
	response := slow.readResponse(t)
	if expectBody(t, response, "done"); !response.Close {
		t.Error("the response does not say that its connection ends")
	}

	// The clients still have their sockets.
	standby.awaitExit(t, 0)
}

func TestForwarded_AStoppingStandbyFinishesTheCallsOfHTTP2(t *testing.T) {
	t.Parallel()
	active, standby := startForwarding(t)
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	client, base := &http.Client{Transport: transport, Timeout: testkit.Patience}, "http://"+strings.TrimSpace(standby.stdout.String())

	exported, err := client.Get(base + "/export")
	must(t, err)
	must(t, standby.process.Signal(syscall.SIGTERM))
	testkit.Elapse(2 * time.Second)

	resumed, err := client.Get(base + "/resume") // the port is closed, so this has the same connection
	must(t, err)
	expectBody(t, resumed, "")
	expectBody(t, exported, "first second")

	testkit.Eventually(t, "the standby exits", func() bool {
		transport.CloseIdleConnections()
		return len(standby.exit) > 0
	})
	standby.awaitExit(t, 0)
	if text := active.stderr.String() + standby.stderr.String(); strings.Contains(text, "reset") {
		t.Errorf("the copies say:\n%s", text)
	}
}

func TestForwarded_AnAbortAndTheServersDeathAreResets(t *testing.T) {
	t.Parallel()
	active, standby := startForwarding(t)

	aborted := standby.dial(t)
	aborted.sendRequest("/abort", "HTTP/1.0")
	if got := aborted.answer(); !strings.Contains(got, "reset") {
		t.Errorf("the aborted connection reads %q", got)
	}

	client := standby.dial(t)
	client.sendRequest("/export", "HTTP/1.0")
	response := client.readResponse(t)
	defer response.Body.Close()
	active.kill(t)
	if got, err := io.ReadAll(response.Body); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the body is %q with %v, want a reset", got, err)
	}
}

func TestForwarded_ADrainResetsUnfinishedResponses(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/forwarded").withNewState(t)
	s.options.Grace = 2 * testkit.Patience
	active, _ := s.startWithRole(t)
	standby, _ := s.startWithRole(t)

	// The end of the connection would end the first response, and its handler returns when the second is cancelled.
	bodies := map[string]io.Reader{}
	for name, c := range map[string]*runningCopy{"the active copy": active, "the standby": standby} {
		for path, version := range map[string]string{"/export": "HTTP/1.0", "/follow": "HTTP/1.1"} {
			client := c.dial(t)
			client.sendRequest(path, version)
			response := client.readResponse(t)
			t.Cleanup(func() { _ = response.Body.Close() })
			bodies[path+" at "+name] = response.Body
		}
	}

	must(t, active.process.Signal(syscall.SIGTERM))
	for name, body := range bodies {
		if got, err := io.ReadAll(body); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: the body is %q with %v, want a reset", name, got, err)
		}
	}
	active.stdout.await(t, "cancelled")
}

func TestForwarded_ADrainDoesNotCompleteAnUpload(t *testing.T) {
	t.Parallel()
	active, standby := startForwarding(t)
	copies := map[string]*runningCopy{"direct": active, "forwarded": standby, "greeted": active, "spliced": active}
	for name, c := range copies {
		query := map[string]string{"greeted": "?greeting=hello", "spliced": "?greeting=hello"}[name]
		c.dial(t).sendRequest("/upload/"+name+query, "HTTP/1.1")
		active.stdout.await(t, name+" has begun")
	}

	must(t, active.process.Signal(syscall.SIGTERM))
	for name := range copies {
		active.stdout.await(t, name+" has ended")
	}
	if output := active.stdout.String(); strings.Contains(output, "whole: true") {
		t.Errorf("the server takes a cut upload for a whole one:\n%s", output)
	}
}

func TestForwarded_ADrainDoesNotCompleteAnUploadOnAUnixSocket(t *testing.T) {
	t.Parallel()
	active, _ := startForwarding(t)
	client := active.dial(t)
	client.sendRequest("/listen-on-unix", "HTTP/1.1")
	response := client.readResponse(t)
	defer response.Body.Close()
	var address string
	_, err := fmt.Fscanln(response.Body, &address)
	must(t, err)
	conn, err := net.Dial("unix", address)
	must(t, err)
	defer conn.Close()
	active.stdout.await(t, "unix has begun")

	must(t, active.process.Signal(syscall.SIGTERM))
	active.stdout.await(t, "unix has ended, whole: false")
}

func TestForwarded_ADrainReportsInputThatItMayHaveCut(t *testing.T) {
	t.Parallel()
	active, _ := startForwarding(t)
	client := active.dial(t)
	client.sendRequest("/lines", "HTTP/1.1")
	active.stdout.await(t, "greeted")
	_, err := io.WriteString(client.conn, "first\nhalf of the sec")
	must(t, err)
	active.stdout.await(t, "line: first")

	must(t, active.process.Signal(syscall.SIGTERM))
	active.stderr.await(t, "reads io.EOF because this copy shuts down")
}

func TestForwarded_TheClientsSocketHasTheServersKeepAlive(t *testing.T) {
	t.Parallel()
	_, standby := startForwarding(t)
	client := standby.dial(t)
	client.sendRequest("/keep-alive", "HTTP/1.0")

	testkit.Eventually(t, "the keep-alive arrives", func() bool { return keepAliveTowards(t, client.conn) == [...]int{1, 71, 7, 3} })
}

// keepAliveTowards returns the options of the socket with which a launcher within this process serves a client.
func keepAliveTowards(t *testing.T, client net.Conn) (options [4]int) {
	descriptors, err := os.ReadDir("/proc/self/fd")
	must(t, err)
	portOf := func(address syscall.Sockaddr, _ error) int {
		if address, ok := address.(*syscall.SockaddrInet4); ok {
			return address.Port
		}
		return 0
	}

	for _, entry := range descriptors {
		fd, _ := strconv.Atoi(entry.Name())
		if portOf(syscall.Getpeername(fd)) == client.LocalAddr().(*net.TCPAddr).Port && portOf(syscall.Getsockname(fd)) == client.RemoteAddr().(*net.TCPAddr).Port {
			options[0], _ = syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
			for i, name := range []int{syscall.TCP_KEEPIDLE, syscall.TCP_KEEPINTVL, syscall.TCP_KEEPCNT} {
				options[i+1], _ = syscall.GetsockoptInt(fd, syscall.IPPROTO_TCP, name)
			}
		}
	}
	return options
}
