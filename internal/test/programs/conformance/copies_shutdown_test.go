//go:build linux && (amd64 || arm64)

package conformance

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestOwnShutdown(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/shutdown")
	server.options.Modes = []string{protocol.ModeVerify}

	for i, way := range []string{"signal", "context", "listener", "value", "group", "flag", "quit", "poll", "timer", "condition"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			s := server.withNewState(t)
			if i%2 == 1 {
				s.sharing.Active = protocol.ActiveOne
			}
			shutdownLeavesTheStateAlone(t, s, way)
		})
	}
	for name, test := range map[string]func(*testing.T, copiedServer){
		"unhandled": workIsFinishedWithoutAHandler,
		"newcomer":  aNewConnectionMayBringItsRequest,
		"queue":     aDrainingCopyLeavesTheQueueToOthers,
		"grace":     aCopyEndsAfterItsGrace,
		"shared":    aSharedShutdownIsStored,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

// listenAsDatabase returns an address, and a function that waits for the first connection to it.
func listenAsDatabase(t *testing.T) (address string, accept func() *lineClient) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	return listener.Addr().String(), func() *lineClient {
		must(t, listener.(*net.TCPListener).SetDeadline(time.Now().Add(*hang)))
		conn, err := listener.Accept()
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		return &lineClient{conn, bufio.NewReader(conn)}
	}
}

func shutdownLeavesTheStateAlone(t *testing.T, s copiedServer, way string) {
	// The copy that shuts down has not made the sessions, so it has to fetch them after it has left the state.
	first := s.start(t, way, "")
	first.expect(t, "fill 2000", "ok")
	first.kill(t)

	database, accept := listenAsDatabase(t)
	c := s.start(t, way, database)
	for _, command := range []string{"join ann", "job", "job", "spawn", "order"} {
		c.expect(t, command, "ok")
	}
	signal := syscall.SIGTERM
	if way == "quit" {
		signal = syscall.SIGQUIT
	}
	must(t, c.process.Signal(signal))
	flush := accept()
	if got := flush.answer(); got != "2000 0" {
		t.Errorf("the database has got %q, want all sessions", got)
	}
	if got := c.answer(); got != "EOF" {
		t.Errorf("the client has got %q, want a hang-up", got)
	}

	// The old copy waits for its database meanwhile, and holds the lock.
	next := s.start(t, way, "")
	next.expect(t, "read", "sessions 2000, clients 0, done 4, closed false")
	next.expect(t, "order", "ok")
	testkit.Eventually(t, "the next copy's order", func() bool { return strings.Contains(next.ask("read"), "done 5") })

	flush.send("ok")
	c.awaitExit(t, 0)
	c.stderr.await(t, "because its shutdown code changes it in main.shutDown")
	next.expect(t, "read", "sessions 2000, clients 0, done 5, closed false")
}

func workIsFinishedWithoutAHandler(t *testing.T, s copiedServer) {
	c := s.start(t, "never", "")
	c.expect(t, "job", "ok")

	answer := make(chan string, 1) // it gets one value
	go func() {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+strings.Fields(c.stdout.String())[1], nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			answer <- err.Error()
			return
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		answer <- string(body)
	}()
	c.stdout.await(t, "request")

	must(t, c.process.Signal(syscall.SIGTERM))
	if got := testkit.Receive(t, "the answer", answer); got != "<nil>" {
		t.Errorf("the request has ended with %q", got)
	}
	c.awaitExit(t, 128+int(syscall.SIGTERM))
	s.start(t, "never", "").expect(t, "read", "sessions 0, clients 0, done 2, closed false")
}

// A new connection gets a second. A trial in which this test itself has stood still for that long shows nothing.
func aNewConnectionMayBringItsRequest(t *testing.T, s copiedServer) {
	testkit.Eventually(t, "a trial without a long pause", func() bool {
		answer, took := askLateOnANewConnection(t, s.start(t, "never", ""))
		if took < 900*time.Millisecond && answer != "HTTP/1.0 200 OK\r" {
			t.Fatalf("the request has got %q", answer)
		}
		return took < 900*time.Millisecond
	})
}

// askLateOnANewConnection sends its request when the listener is closed, and the drain has had time for several looks.
func askLateOnANewConnection(t *testing.T, c *runningCopy) (answer string, sinceSignal time.Duration) {
	address := strings.Fields(c.stdout.String())[1]
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	must(t, err)
	defer conn.Close()
	c.stdout.await(t, "connected")

	signalled := time.Now()
	must(t, c.process.Signal(syscall.SIGTERM))
	testkit.Eventually(t, "a refused connection", func() bool {
		other, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		if err == nil {
			_ = other.Close()
		}
		return err != nil
	})

	client := &lineClient{conn, bufio.NewReader(conn)}
	must(t, conn.SetReadDeadline(time.Now().Add(60*time.Millisecond)))
	if _, err := client.answers.Peek(1); !errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Sprint(err), time.Since(signalled)
	}
	answer = client.ask("GET / HTTP/1.0\r\n\r")
	return answer, time.Since(signalled)
}

func aDrainingCopyLeavesTheQueueToOthers(t *testing.T, s copiedServer) {
	c := s.start(t, "never", "")
	c.expect(t, "janitor", "ok")
	for range 10 {
		c.expect(t, "order", "ok")
	}
	must(t, c.process.Signal(syscall.SIGTERM))
	c.awaitExit(t, 128+int(syscall.SIGTERM))
	if text := c.stderr.String(); strings.Contains(text, "stops waiting") {
		t.Errorf("the copy has waited for its janitor: %s", text)
	}

	next := s.start(t, "never", "")
	testkit.Eventually(t, "all orders", func() bool { return strings.Contains(next.ask("read"), "done 10,") })
}

func aCopyEndsAfterItsGrace(t *testing.T, s copiedServer) {
	s.options.Grace = time.Millisecond
	c := s.start(t, "deaf", "")
	c.expect(t, "join ann", "ok")
	must(t, c.process.Signal(syscall.SIGTERM))
	c.awaitExit(t, 128+int(syscall.SIGTERM))
	c.stderr.await(t, "has not exited within its grace")
}

// Settings without the key keep their meaning.
func aSharedShutdownIsStored(t *testing.T, s copiedServer) {
	s.sharing.Shutdown = ""
	database, accept := listenAsDatabase(t)
	c, other := s.start(t, "signal", database), s.start(t, "signal", "")
	c.expect(t, "fill 10", "ok")
	other.expect(t, "read", "sessions 10, clients 0, done 0, closed false")

	must(t, c.process.Signal(syscall.SIGTERM))
	accept().send("ok")
	c.awaitExit(t, 0)
	other.expect(t, "read", "sessions 0, clients 0, done 0, closed true")
}
