package host

import (
	"bytes"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// socket is protocoltest.Pipe with a real socket, to which the host writes directly.
func socket(t testing.TB) (*protocoltest.Peer, net.Conn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	ours, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	theirs, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return protocoltest.New(t, ours), theirs
}

type attached struct {
	*protocoltest.Peer
	*Process
}

func startPair(t testing.TB, link func(testing.TB) (*protocoltest.Peer, net.Conn)) (h *Host, home, member attached) {
	h = New()
	t.Cleanup(h.Close)
	attach := func() attached {
		peer, conn := link(t)
		return attached{peer, h.Attach(conn)}
	}
	home, member = attach(), attach()
	home.Expect(protocol.Welcome)
	home.Admit(member.Peer)
	return h, home, member
}

func TestHost_FramesOfAllSizesKeepTheirOrder(t *testing.T) {
	_, home, member := startPair(t, socket)
	data := make([]byte, 1<<24)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	body := func(i int) []byte { return data[i:][:1<<(i*7%24)] }

	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() {
		for i := range 48 {
			home.Send(protocol.Message{Kind: protocol.Commit, Body: body(i)})
		}
	})
	for i := range 48 {
		if !bytes.Equal(member.Expect(protocol.Commit).Body, body(i)) {
			t.Errorf("commit %d has changed", i)
		}
	}
}

func TestHost_DrainedIsNotLost(t *testing.T) {
	h, home, member := startPair(t, socket)
	member.Send(protocol.Message{Kind: protocol.Commit, Body: []byte("last"), Seen: []protocol.Goroutine{{ID: 1}}})
	member.Conn.Close()
	<-member.Drained()
	home.Expect(protocol.Commit)
	home.Sync()

	member.End(3, "panic")
	<-h.Done()
	if code, text := h.Result(); code != 3 || text != "panic" || home.Expect(protocol.End).Count != 3 {
		t.Errorf("the result is %d, %q", code, text)
	}
}

func TestHost_LostProcessIsFenced(t *testing.T) {
	h, home, member := startPair(t, socket)
	member.Leave()
	member.Expect(protocol.Leave)
	member.Lost()
	member.End(3, "too late")
	member.ExpectEOF()
	home.Expect(protocol.Left)
	home.Sync()

	h.Close()
	late, conn := protocoltest.Pipe(t)
	<-h.Attach(conn).Drained()
	late.ExpectEOF()
}

func TestHost_SenderIsPaused(t *testing.T) {
	const commits = 20 // of 1 MiB
	for name, relieve := range map[string]func(attached){
		"until the receiver is lost": attached.Lost,
		"until the receiver exits":   func(p attached) { p.Conn.Close() },
		"until the run ends":         func(p attached) { p.End(0, "") },
		"until the receiver reads": func(p attached) {
			for range commits {
				p.Expect(protocol.Commit)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, home, member := startPair(t, protocoltest.Pipe)
				var sent atomic.Int32
				go func() {
					for range commits {
						home.Send(protocol.Message{Kind: protocol.Commit, Body: make([]byte, 1<<20)})
						sent.Add(1)
					}
				}()
				if synctest.Wait(); sent.Load() > 2*maxBacklog>>20 {
					t.Errorf("the host has taken %d MiB", sent.Load())
				}

				relieve(member)
				if synctest.Wait(); sent.Load() != commits {
					t.Errorf("the sender is still paused after %d commits", sent.Load())
				}
			})
		})
	}
}

// A countedConn counts the writes to it, and drops them.
type countedConn struct {
	net.Conn

	writes *atomic.Int64
}

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return len(b), nil
}

func TestHost_NewsForAllWakesNoMoreProcessesInALargerRun(t *testing.T) {
	for _, processes := range []int{manyProcesses, manyProcesses * longestStretch} {
		synctest.Test(t, func(t *testing.T) {
			h := New()
			defer h.Close()

			var writes atomic.Int64
			home, conn := net.Pipe()
			h.Attach(countedConn{conn, &writes})
			for range processes - 1 {
				_, conn := net.Pipe()
				greeting := protocol.Message{Kind: protocol.Greeting, Process: h.Attach(countedConn{conn, &writes}).Number()}
				_, _ = home.Write(greeting.Append(nil))
			}
			synctest.Wait()

			const seconds, inASecond = 3, manyProcesses * int64(time.Second/deferFor)
			writes.Store(0)
			news := protocol.Message{Kind: protocol.Commit, Body: []byte("news")}
			news.SetWakes(nil)
			for range seconds * 1000 {
				_, _ = home.Write(news.Append(nil))
				time.Sleep(time.Millisecond)
			}
			if got := writes.Load() / seconds; got > inASecond || got < inASecond/2 {
				t.Errorf("with %d processes there are %d writes in a second, want about %d", processes, got, inASecond)
			}
		})
	}
}

// BenchmarkRoundTrip compares a Sync with an echo over the same kind of socket.
func BenchmarkRoundTrip(b *testing.B) {
	measure := func(b *testing.B, peer *protocoltest.Peer) {
		for b.Loop() {
			peer.Send(protocol.Message{Kind: protocol.Sync})
			peer.Expect(protocol.Sync)
		}
	}
	b.Run("host", func(b *testing.B) {
		_, home, _ := startPair(b, socket)
		measure(b, home.Peer)
	})
	b.Run("echo", func(b *testing.B) {
		peer, conn := socket(b)
		defer conn.Close()
		go func() {
			buffer := make([]byte, 64)
			for n, err := conn.Read(buffer); err == nil; n, err = conn.Read(buffer) {
				_, _ = conn.Write(buffer[:n])
			}
		}()
		measure(b, peer)
	})
}
