//go:build linux && (amd64 || arm64)

package conformance

// This file counts how often copies wait for the tokens of many small locks. A wait costs two ledger rounds.

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A wantCounter is a hub that counts the Wants of its copies, and what it asks of them for guesses.
type wantCounter struct {
	launch.Hub
	waits, guesses, pleas atomic.Int64
}

func (s *copiedServer) countWants() *wantCounter {
	counter := &wantCounter{Hub: s.hub}
	s.options.Hub = counter
	return counter
}

func (h *wantCounter) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	return h.Hub.Attach(ctx, &countedConn{Conn: conn, counter: h})
}

type countedConn struct {
	net.Conn
	counter         *wantCounter
	unread, written []byte
}

func (c *countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.unread = c.counter.count(append(c.unread, p[:n]...))
	return n, err
}

func (c *countedConn) Write(p []byte) (int, error) {
	c.written = c.counter.count(append(c.written, p...))
	return c.Conn.Write(p)
}

// count returns what follows the last whole frame.
func (h *wantCounter) count(stream []byte) (rest []byte) {
	for len(stream) >= protocol.HeaderSize && protocol.FrameSize(stream) <= int64(len(stream)) {
		size := protocol.FrameSize(stream)
		var m protocol.Message
		switch isGuess := m.Parse(stream[:size]) && m.Count == protocol.Guess; {
		case isGuess && m.Kind == protocol.Want:
			h.guesses.Add(1)
		case isGuess && (m.Kind == protocol.Recall || m.Kind == protocol.Invalidate):
			h.pleas.Add(1)
		case m.Kind == protocol.Want:
			h.waits.Add(1)
		}
		stream = stream[size:]
	}
	return stream
}

// A sweepTrial is three copies of testdata/copies/sweeps. The last checks the runtime's invariants.
type sweepTrial struct {
	*testing.T
	counter *wantCounter
	server  copiedServer
	a, b, c *runningCopy
}

func newSweepTrial(t *testing.T, built copiedServer, fill string) sweepTrial {
	s := sweepTrial{T: t, server: built.withNewState(t)}
	s.counter = s.server.countWants()

	verified := s.server
	verified.options.Modes = []string{protocol.ModeVerify}
	s.a, s.b, s.c = s.server.start(t), s.server.start(t), verified.start(t)
	s.a.expect(t, fill, "ok")
	return s
}

// count returns the Wants that some requests cause.
func (s sweepTrial) count(requests func()) (waits, guesses int64) {
	waits, guesses = s.counter.waits.Load(), s.counter.guesses.Load()
	requests()
	return s.counter.waits.Load() - waits, s.counter.guesses.Load() - guesses
}

func (s sweepTrial) expectAtMost(c *runningCopy, line, want string, mostWaits, mostGuesses int64) {
	s.Helper()
	waits, guesses := s.count(func() { c.expect(s.T, line, want) })
	if s.Logf("%s: %d waits, %d guesses", line, waits, guesses); waits > mostWaits || guesses > mostGuesses {
		s.Errorf("%s: %d waits and %d guesses, want at most %d and %d", line, waits, guesses, mostWaits, mostGuesses)
	}
}

// The bar is 50 ledger rounds for a thousand sessions. A few of those go to the commit, and to fetching entries.
const mostWaitsOfSweep = 22

func TestSweeps(t *testing.T) {
	t.Parallel()
	built := buildCopies(t, "testdata/copies/sweeps")

	// Each way changes what it reads next time, so a token that came without its data would show.
	inTurn := func(container string, n int, way string) func(*testing.T) {
		return func(t *testing.T) {
			s := newSweepTrial(t, built, fmt.Sprint("fill ", container, " ", n))
			mostWaits := int64(mostWaitsOfSweep * max(n/1000, 1))
			for i, c := range []*runningCopy{s.b, s.c, s.a, s.b} {
				// By now the copy has all entries of a map, and its range says how many uses will come.
				if container == "map" && i == 3 {
					mostWaits = mostWaitsOfSweep
				}

				switch way {
				case "count", "write":
					s.expectAtMost(c, "sweep "+way, fmt.Sprint(n, (i+1)*n), mostWaits, int64(n)+2)
				case "read", "load":
					writer := []*runningCopy{s.a, s.b, s.c, s.a}[i]
					writer.ask(map[string]string{"read": "sweep write", "load": "sweep swap"}[way])
					s.expectAtMost(c, "sweep "+way, fmt.Sprint(n, (i+1)*n), mostWaits, int64(n)+2)
				case "delete":
					s.expectAtMost(c, "sweep delete", fmt.Sprint(n, 0), mostWaits, 1002)
					n -= n / 10
				default:
					s.expectAtMost(c, "sweep "+way, fmt.Sprint(n, 0), mostWaits, int64(n)+2)
				}
			}
		}
	}

	t.Run("map", inTurn("map", 1000, "count"))
	for name, test := range sampleOfMap(t, 2, map[string]func(*testing.T){
		"ten times as many": inTurn("map", 10_000, "count"),
		"outside the lock":  inTurn("map", 1000, "outside"),
		"deleting":          inTurn("map", 1000, "delete"),
		"few are absent":    func(t *testing.T) { testFewAbsent(newSweepTrial(t, built, "fill slice 10000")) },
		"small map":         inTurn("map", 400, "write"),
		"sync.Map":          inTurn("sync.Map", 1000, "count"),
		"slice":             inTurn("slice", 1000, "read"),
		"list":              inTurn("list", 1000, "load"),
		"read locks":        inTurn("shards", 1024, "read"),
		"atomic words":      inTurn("shards", 1024, "load"),
	}) {
		t.Run(name, test)
	}

	for name, test := range sampleOfMap(t, 3, map[string]func(sweepTrial){
		"a few sessions move alone": testFewSessions, "tokens come back together": testWayBack, "a held lock stays": testHeldLockStays,
		"locks follow each other": testLocksInARow, "all at once": testSweepsAtOnce,
		"one lock": testOneLock,
	}) {
		t.Run(name, func(t *testing.T) { test(newSweepTrial(t, built, "fill slice 1000")) })
	}
}

func testFewSessions(s sweepTrial) {
	s.expectAtMost(s.b, "touch 0 12", "ok", 13, 0)

	// Requests on one connection are no sweep.
	if _, guesses := s.count(func() {
		for id := range 100 {
			s.b.expect(s.T, fmt.Sprint("touch ", 100+id, " 1"), "ok")
		}
	}); guesses > 0 {
		s.Errorf("single requests have made %d guesses", guesses)
	}

	// A request for twenty sessions passes for a sweep only once.
	s.expectAtMost(s.c, "touch 300 20", "ok", 21, 1000)
	s.a.expect(s.T, "sweep lock", "1000 132")
	s.expectAtMost(s.c, "touch 400 20", "ok", 21, 0)
}

func testWayBack(s sweepTrial) {
	serve := func() {
		for id := range 200 {
			s.b.expect(s.T, fmt.Sprint("touch ", 500+id, " 1"), "ok")
		}
	}
	serve()
	s.c.expect(s.T, "sweep lock", "1000 200")
	if waits, guesses := s.count(serve); waits > 5 || guesses > 200 {
		s.Errorf("200 sessions have come back with %d waits and %d guesses", waits, guesses)
	}
}

// One copy sweeps again and again, and lacks only the hundredth of the sessions that is in use.
func testFewAbsent(s sweepTrial) {
	serve := func() {
		for id := range 100 {
			s.b.expect(s.T, fmt.Sprint("touch ", 97*id, " 1"), "ok")
		}
	}
	serve()
	s.expectAtMost(s.a, "sweep lock", "10000 100", 10, 100)
	if waits, _ := s.count(serve); waits > 20 {
		s.Errorf("100 sessions have come back with %d waits", waits)
	}
}

func testOneLock(s sweepTrial) {
	var clients sync.WaitGroup
	for _, c := range []*runningCopy{s.a, s.b, s.c, s.a, s.b, s.c} {
		client := c.dial(s.T)
		clients.Go(func() {
			for range 100 {
				client.ask("short")
			}
		})
	}
	clients.Wait()
	if waits, guesses := s.counter.waits.Load(), s.counter.guesses.Load(); waits == 0 || guesses > 0 {
		s.Errorf("%d waits and %d guesses, want only waits", waits, guesses)
	}
}

// The shop's locks follow each other in no regular way, whether or not its customers stay with one copy.
func shopMakesNoGuess(t *testing.T, server copiedServer) {
	server = server.withNewState(t)
	counter := server.countWants()
	s := startSiteAtItsHub(t, server)

	for customer := range 24 {
		v, stride := s.newVisitor(t), customer/12
		for i, line := range []string{"POST /session", "POST /cart/tea", "GET /cart", "POST /cart/coffee", "POST /checkout", "GET /stock"} {
			v.ask(customer+i*stride, line)
		}
	}
	s.newVisitor(t).expect(0, "GET /stock", `{"coffee":976,"tea":976,"teapot":10}`)
	if waits, guesses := counter.waits.Load(), counter.guesses.Load(); waits == 0 || guesses > 0 {
		t.Errorf("%d waits and %d guesses, want only waits", waits, guesses)
	}
}

// A guess for a lock that is read must not block further readers, as a waiting writer would.
func testHeldLockStays(s sweepTrial) {
	s.a.expect(s.T, "read 900", "ok")
	s.b.expect(s.T, "read 900", "ok")
	s.b.expect(s.T, "hold 901", "ok")
	if _, guesses := s.count(func() {
		s.c.expect(s.T, "write 0 500", "ok")
		s.c.expect(s.T, "touch 0 500", "ok")
	}); guesses < 1900 {
		s.Fatalf("only %d guesses", guesses)
	}

	for _, line := range []string{"read 900", "unread 900", "unread 900", "free 901", "touch 901 1"} {
		s.expectAtMost(s.b, line, "ok", 0, 0)
	}
	s.a.expect(s.T, "unread 900", "ok")
	s.c.expect(s.T, "sweep write", "1000 1500")
}

func testLocksInARow(s sweepTrial) {
	copies, count := []*runningCopy{s.a, s.b, s.c}, 0
	chain := func() {
		for i := range 30 {
			count++
			copies[i%3].expect(s.T, "chain 7", fmt.Sprint(count))
		}
	}
	chain()
	if waits, _ := s.count(chain); waits > 36 {
		s.Errorf("30 requests with three locks have waited %d times", waits)
	}

	short := func() {
		for i := range 9 {
			copies[i%3].expect(s.T, "short", "ok")
		}
	}
	short()
	if _, guesses := s.count(short); guesses > 0 {
		s.Errorf("%d guesses for locks that no longer follow", guesses)
	}
}

// testSweepsAtOnce lets guesses cross each other, ordinary Wants and a death.
func testSweepsAtOnce(s sweepTrial) {
	rounds := testkit.Sized(1, 3)
	victim := s.server.start(s.T)
	var clients sync.WaitGroup
	for _, c := range []*runningCopy{s.a, s.b, s.c} {
		for _, lines := range [][]string{{"touch 0 1000", "write 0 300"}, {"sweep outside", "sweep read", "sweep swap"}, {"touch 990 10", "chain 5"}} {
			client := c.dial(s.T)
			clients.Go(func() {
				for i := range rounds * len(lines) {
					client.ask(lines[i%len(lines)])
				}
			})
		}
	}
	victim.expect(s.T, "touch 0 0", "ok")
	victim.ask("sweep outside")
	victim.send("sweep outside")
	victim.kill(s.T)
	clients.Wait()
	s.Logf("%d waits, %d guesses", s.counter.waits.Load(), s.counter.guesses.Load())

	s.a.expect(s.T, "sweep lock", fmt.Sprint(1000, 3*rounds*1011))
	s.b.expect(s.T, "sweep read", fmt.Sprint(1000, 3*rounds*300))
	s.c.expect(s.T, "sweep load", fmt.Sprint(1000, 3*rounds*1000))
}
