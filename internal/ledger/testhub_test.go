package ledger_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/distgear/distgear/internal/base/assert"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/fsm"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(8)
	goleak.VerifyTestMain(m)
}

// testHub is the ledger of a hub without a log: it confirms entries as soon as it
// has applied them. A test that holds mu has a hub that does not answer.
type testHub struct {
	conn  *broker.Conn
	mu    sync.Mutex
	state *fsm.State
	drop  func(entry []byte) bool // reports whether an entry is lost on its way; nil: none
	mute  func(frame []byte) bool // reports whether a frame is lost on its way; nil: none
	stop  func()
	to    machine.Session // of the last frame
}

const prefix = "dg.test"

func startTestHub(t *testing.T) (*testHub, *broker.Server) {
	t.Helper()
	s, err := broker.StartServer(broker.ServerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	conn, err := broker.Dial(t.Context(), broker.ConnConfig{Server: s})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	h := &testHub{conn: conn}
	h.state = fsm.New(fsm.Config{Send: h.send, Violated: assert.InOwnTests()})
	h.state.Lead(1)
	h.stop, err = conn.Subscribe(ledger.EntrySubject(prefix), h.apply)
	if err != nil {
		t.Fatal(err)
	}
	quit := make(chan struct{})
	var ticker sync.WaitGroup
	ticker.Go(func() {
		for {
			select {
			case <-time.After(10 * time.Millisecond):
				h.tick()
			case <-quit:
				return
			}
		}
	})
	t.Cleanup(func() { close(quit); ticker.Wait() })
	return h, s
}

func (h *testHub) send(to machine.Session, frame []byte) {
	h.to = to
	if h.mute == nil || !h.mute(frame) {
		_ = h.conn.Publish(ledger.FrameSubject(prefix, to), frame)
	}
}

func (h *testHub) apply(entry []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.drop != nil && h.drop(entry) {
		return
	}
	h.state.Apply(time.Now().UnixMilli(), entry)
	if r := h.state.Cut(); r != nil {
		r.Release()
	}
}

// tick applies what is due.
func (h *testHub) tick() {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now().UnixMilli()
	if due := h.state.Due(); due == 0 || due > now {
		return
	}
	h.state.Apply(now, nil)
	if r := h.state.Cut(); r != nil {
		r.Release()
	}
}

// expire ends a session, and notifies its client.
func (h *testHub) expire(id machine.Session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.state.Apply(time.Now().UnixMilli(), proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: id}))
	h.state.Cut().Release()
}

// awaitStarted waits until n operations of a client wait for their answers.
func awaitStarted(t *testing.T, c *ledger.Client, n int) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint(n, " operations have started"), func() bool { return c.Receivers() >= n })
}

// join returns a client with a connection of its own.
func join(t *testing.T, s *broker.Server, ttl time.Duration) *ledger.Client {
	t.Helper()
	conn, err := broker.Dial(t.Context(), broker.ConnConfig{Server: s})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	c := ledger.New(ledger.Config{Conn: conn, Prefix: prefix, Name: t.Name(), TTL: ttl})
	t.Cleanup(c.Close)
	return c
}

func add(n int64) proto.Op { return proto.Op{Verb: proto.VerbCounterAdd, A: uint64(n)} }
