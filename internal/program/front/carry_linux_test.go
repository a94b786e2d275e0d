package front

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A forwarding is a standby with its active copy.
type forwarding struct {
	active, standby *fakeCopy
	address         string // of the standby
}

func newForwarding(t *testing.T, ofStandby Config) forwarding {
	f := forwarding{active: newCopy(t, Config{}), standby: newCopy(t, ofStandby)}
	f.active.listen("tcp", anyPort, protocol.Listener{})
	f.active.serve()
	f.address = f.standby.listen("tcp", anyPort, protocol.Listener{})
	f.standby.standBy(f.active)
	return f
}

// connect returns the ends of a connection in which the server has sent last.
func (f forwarding) connect(t *testing.T) (client, server *net.TCPConn) {
	t.Helper()
	client = dial(t, "tcp", f.address).(*net.TCPConn)
	accepted, _ := f.active.accept()
	expectCarried(t, client, accepted)
	expectCarried(t, accepted, client)
	return client, accepted.(*net.TCPConn)
}

func abort(conn *net.TCPConn) {
	must(0, conn.SetLinger(0))
	conn.Close()
}

// A server pauses within a response, or works on one call of HTTP/2 after it has answered another. A client pauses within
// an upload, after the server's greeting.
func TestCarry_AStoppingStandbyTakesNoPauseForAnEnd(t *testing.T) {
	t.Parallel()
	f := newForwarding(t, Config{})
	client, server := f.connect(t)

	stopped := f.standby.stop()
	testkit.Elapse(2 * time.Second)
	expectCarried(t, server, client)
	expectCarried(t, client, server)

	// The client keeps its socket, but nothing more can pass.
	server.Close()
	expectEnd(t, client)
	testkit.Receive(t, "the end of the standby", stopped)
}

func TestCarry_TheEndOfTheGraceIsAReset(t *testing.T) {
	t.Parallel()
	f := newForwarding(t, Config{Grace: 50 * time.Millisecond})
	client, server := f.connect(t)
	uploader, receiver := f.connect(t)
	must(0, receiver.CloseWrite())
	expectEnd(t, uploader)

	f.standby.stop()
	expectReset(t, client)
	expectReset(t, server)
	expectReset(t, receiver)
	f.standby.expectLine("has reset the forwarded connections that were still open: 2")
}

func TestCarry_PassesEachEndOnAsItIs(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(t *testing.T, first, second *net.TCPConn){
		"close": func(t *testing.T, first, second *net.TCPConn) {
			first.Close()
			expectEnd(t, second)
			testkit.Eventually(t, "a write fails", func() bool {
				_, err := second.Write([]byte("late"))
				return err != nil && !os.IsTimeout(err)
			})
		},
		"reset": func(t *testing.T, first, second *net.TCPConn) {
			abort(first)
			expectReset(t, second)
		},
		"half-close": func(t *testing.T, first, second *net.TCPConn) {
			must(0, first.CloseWrite())
			expectEnd(t, second)
			testkit.Elapse(4 * lastBytes)
			expectCarried(t, second, first)
			second.Close()
			expectEnd(t, first)
		},
		"half-close and reset": func(t *testing.T, first, second *net.TCPConn) {
			must(0, first.CloseWrite())
			expectEnd(t, second)
			abort(second)
			expectReset(t, first)
		},
	} {
		for _, actor := range []string{"client", "server"} {
			t.Run(name+" by the "+actor, func(t *testing.T) {
				t.Parallel()
				f := newForwarding(t, Config{})
				first, second := f.connect(t)
				if actor == "server" {
					first, second = second, first
				}

				stopped := f.standby.stop()
				end(t, first, second)
				testkit.Receive(t, "the end of the standby", stopped)
				testkit.Receive(t, "the end of the active copy", f.active.stop())
			})
		}
	}
}

func TestCarry_AHalfCloseOutlastsAQuietMinute(t *testing.T) {
	testkit.Long(t, "it waits for over a minute")
	t.Parallel()
	client, server := newForwarding(t, Config{}).connect(t)
	must(0, server.CloseWrite())
	expectEnd(t, client)

	testkit.Elapse(lingerTime + 20*time.Second) // a probe of the keep-alive follows that
	expectCarried(t, limit(t, client), limit(t, server))
}

// The server has gone when the client's end arrives, and parts of the response are in the buffers of each front.
func TestCarry_ASlowClientGetsAllOfAClosedServersResponse(t *testing.T) {
	t.Parallel()
	f := newForwarding(t, Config{})
	for size := 64 << 10; size <= 16<<20; size *= 2 {
		client, server := f.connect(t)
		want := bytes.Repeat([]byte("abcdefg"), size/7)
		go func() {
			_, _ = server.Write(want) // the reader notices
			server.Close()
		}()

		testkit.Elapse(100 * time.Millisecond)
		must(0, client.CloseWrite())
		if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d of %d bytes have arrived, or others: %v", len(got), len(want), err)
		}
	}
}

func TestCarry_ShortConnectionsLeaveAStandbyItsPorts(t *testing.T) {
	t.Parallel()
	f := newForwarding(t, Config{})
	for range 25 {
		client, server := f.connect(t)
		server.Close()
		expectEnd(t, client)
		client.Close()

		client, server = f.connect(t)
		client.Close()
		expectEnd(t, server)
		server.Close()

		client, server = f.connect(t)
		must(0, server.CloseWrite())
		expectEnd(t, client)
		client.Close()
		expectEnd(t, server)
		server.Close()

		// As with TLS, the server still writes after the client has gone.
		client, server = f.connect(t)
		client.Close()
		expectEnd(t, server)
		must(server.Write([]byte("goodbye")))
		server.Close()
	}
	testkit.Receive(t, "the end of the standby", f.standby.stop())

	const timeWait = "06"
	door, waiting := fmt.Sprintf(":%04X", f.active.door.Addr().(*net.TCPAddr).Port), 0
	for line := range strings.Lines(string(must(os.ReadFile("/proc/net/tcp")))) {
		if fields := strings.Fields(line); strings.HasSuffix(fields[2], door) && fields[3] == timeWait {
			waiting++
		}
	}

	// A few may be of an earlier listener with the door's port.
	if waiting > 10 {
		t.Errorf("%d ports of the standby are in TIME_WAIT", waiting)
	}
}

// envActive has the offer of the active copy for a standby in another process, or "self".
const envActive = "FRONT_TEST_ACTIVE"

// startOtherProcess runs a test again with envActive, and returns the line that it prints.
func startOtherProcess(t *testing.T, active string) (process *os.Process, line string) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), envActive+"="+active)
	output := must(cmd.StdoutPipe())
	must(0, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // it is killed
	return cmd.Process, strings.TrimSpace(must(bufio.NewReader(output).ReadString('\n')))
}

func TestCarry_TheDeathOfAStandbyIsAReset(t *testing.T) {
	t.Parallel()
	c := newCopy(t, Config{})
	address := c.listen("tcp", anyPort, protocol.Listener{})
	if offer := os.Getenv(envActive); offer != "" {
		c.hear(must(hex.DecodeString(offer)), nil)
		fmt.Println(address)
		testkit.Elapse(testkit.Patience)
		return
	}

	c.serve()
	standby, address := startOtherProcess(t, hex.EncodeToString(c.offer))
	client, server := forwarding{active: c, address: address}.connect(t)
	must(0, standby.Kill())
	expectReset(t, client)
	expectReset(t, server)
}

func TestCarry_TheDeathOfTheActiveFrontIsAReset(t *testing.T) {
	t.Parallel()
	c := newCopy(t, Config{})
	address := c.listen("tcp", anyPort, protocol.Listener{})
	if os.Getenv(envActive) != "" {
		c.serve()
		fmt.Println(hex.EncodeToString(c.offer))
		server, _ := c.accept()
		_, _ = io.Copy(server, server) // until it is killed
		return
	}

	active, offer := startOtherProcess(t, "self")
	c.hear(must(hex.DecodeString(offer)), nil)
	client := dial(t, "tcp", address)
	expectCarried(t, client, client)
	must(0, active.Kill())
	expectReset(t, client)
}

func TestSocket_AResetThatAWriteHasFoundIsNoCleanEnd(t *testing.T) {
	t.Parallel()
	var pairs pairMaker
	defer pairs.close()
	near, peer, err := pairs.make(t.Context(), false)
	defer must(near, err).reset()

	peer.reset()
	near.awaitHangUp()
	if _, err := near.Write([]byte("late")); err == nil {
		t.Fatal("the write succeeds")
	}
	expectReset(t, near)
}

func TestSocket_DeliversItsLastBytesToAPeerThatStillSends(t *testing.T) {
	t.Parallel()
	var pairs pairMaker
	defer pairs.close()
	near, peer, err := pairs.make(t.Context(), false)
	limit(t, must(peer, err))

	// The write fills the buffers of both ends.
	must(0, near.SetWriteDeadline(time.Now().Add(500*time.Millisecond)))
	written, _ := near.stream.Write(make([]byte, 32<<20))
	var closing sync.WaitGroup
	defer closing.Wait()
	closing.Go(func() { near.closeAfterDelivery(t.Context()) })

	testkit.Elapse(100 * time.Millisecond)
	must(peer.Write([]byte("late")))
	if n, err := io.Copy(io.Discard, peer); n != int64(written) || err != nil {
		t.Errorf("%d of %d bytes have arrived: %v", n, written, err)
	}
}

func TestFlow_KeepsALargeBufferOnlyWhileItIsBusy(t *testing.T) {
	t.Parallel()
	room := &flowBuffer{pool: new(sync.Pool)}
	for _, step := range [][2]int{{0, idleBuffer}, {idleBuffer, busyBuffer}, {busyBuffer, busyBuffer}, {5, idleBuffer}} {
		if got := len(room.after(step[0])); got != step[1] {
			t.Errorf("a read of %d bytes is followed by a buffer of %d, want %d", step[0], got, step[1])
		}
	}

	source, from := must2(makeUnixPair())
	to, sink := must2(makeUnixPair())
	go newFlow().copy(newSocket(limit(t, to).(stream)), newSocket(limit(t, from).(stream)), room.pool)
	want := bytes.Repeat([]byte("abcdefg"), busyBuffer)
	go func() {
		_, _ = source.Write(want) // the reader notices
		source.Close()
	}()
	if got, err := io.ReadAll(limit(t, sink)); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d of %d bytes have arrived, or others: %v", len(got), len(want), err)
	}
}

func must2(a, b stream, err error) (first, second stream) { return must(a, err), b }
