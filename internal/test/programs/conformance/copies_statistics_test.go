//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestStatistics(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/statistics")
	for name, test := range map[string]func(*testing.T, copiedServer){
		"operations": statisticsAllowAllOperations,
		"history":    loadsSeeAnsweredAdditions,
		"messages":   countingCostsNoMessage,
		"scraper":    aScraperStarvesNoAnswer,
		"ends":       onlyAKillLosesAdditions,
		"sections":   sectionsMayLoadCounters,
		"lazy":       countersMayComeAndGo,
		"one active": aSuccessorHasTheCounters,
		"first":      firstReadsComeTogether,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

// startJoined starts three copies, and returns when they serve.
func startJoined(t *testing.T, s copiedServer) (copies [3]*runningCopy) {
	for i := range copies {
		copies[i] = s.start(t)
		copies[i].expect(t, "nothing", "ok")
	}
	return copies
}

// number returns -1 for an answer that is none.
func (c *lineClient) number(line string) int64 {
	n, err := strconv.ParseInt(c.ask(line), 10, 64)
	if err != nil {
		return -1
	}
	return n
}

func statisticsAllowAllOperations(t *testing.T, s copiedServer) {
	s.options.Modes = []string{protocol.ModeVerify}
	copies := startJoined(t, s)
	each := func(lines ...string) {
		for _, c := range copies {
			for _, line := range lines {
				c.expect(t, line, "ok")
			}
		}
	}
	a, b, c := copies[0], copies[1], copies[2]

	each("request", "get 7", "get 7", "view 1", "collect")
	a.expect(t, "requests", "3")
	b.expect(t, "stats", "12")
	c.expect(t, "views 1", "3")

	// A store comes behind the additions that other copies have not committed yet.
	each("request")
	a.expect(t, "store 1000", "ok")
	each("request")
	b.expect(t, "draw", "1004")

	// So does an assignment under the lock that the adders have held for reading. The text between the counters travels too.
	each("get 7")
	c.expect(t, "reset 7", "ok")
	a.expect(t, "get 7", "ok")
	b.expect(t, "stats", "2")
	b.expect(t, "name 7", "reset")

	// Assembly may have written anywhere in this shard, for a critical section that is still open.
	a.dial(t).send("mix 9")
	a.stderr.await(t, "mixed")
	a.expect(t, "hit 9", "ok")
	b.expect(t, "hits 9", "1")
}

// An additionHistory bounds what a load of one counter may return.
type additionHistory struct{ begun, answered, loaded atomic.Int64 }

func (h *additionHistory) add(t *testing.T, c *lineClient, line string) {
	h.begun.Add(1)
	if got := c.ask(line); got != "ok" {
		t.Errorf("%s: %s", line, got)
	}
	h.answered.Add(1)
}

func (h *additionHistory) load(t *testing.T, c *lineClient, line string) {
	answered, earlier := h.answered.Load(), h.loaded.Load()
	got := c.number(line)
	if begun := h.begun.Load(); got < answered || got < earlier || got > begun {
		t.Errorf("%s: got %d after %d answered additions and a load of %d; %d have begun", line, got, answered, earlier, begun)
	}
	for earlier < got && !h.loaded.CompareAndSwap(earlier, got) {
		earlier = h.loaded.Load()
	}
}

// Copies with another list, and with none, come and go amid the history. The latter say to the hub what those of release
// 0.3.0 do, and store whole numbers.
func loadsSeeAnsweredAdditions(t *testing.T, s copiedServer) {
	var hits, requests, fills additionHistory
	var drained, rounds atomic.Int64
	work := func(c *lineClient, i int) {
		hits.add(t, c, "hit 0")
		requests.add(t, c, "request")
		fills.add(t, c, "fill")
		switch i % 8 {
		case 1:
			requests.load(t, c, "requests")
		case 4:
			drained.Add(c.number("drain"))
		}
		rounds.Add(1)
	}

	copies := startJoined(t, s)
	var isOver atomic.Bool
	var clients sync.WaitGroup
	defer clients.Wait()
	defer isOver.Store(true)
	for i := range 2 * len(copies) {
		c := copies[i%len(copies)].dial(t)
		clients.Go(func() {
			for n := i; !isOver.Load() && !t.Failed(); n++ {
				work(c, n)
			}
		})
	}

	goOn := func() {
		until := rounds.Load() + int64(testkit.Sized(60, 2000))
		for i := 0; rounds.Load() < until && !t.Failed(); i++ {
			hits.load(t, copies[i%len(copies)].lineClient, "hits 0")
		}
	}
	for _, list := range [][]string{nil, {"main.requests"}} {
		goOn()
		other := s
		other.sharing.Statistics = list
		stranger := other.start(t)
		for i := range testkit.Sized(16, 300) {
			work(stranger.lineClient, i)
		}
		hits.load(t, stranger.lineClient, "hits 0")
		stranger.send("exit")
		stranger.awaitExit(t, 0)
	}
	goOn()
	isOver.Store(true)
	clients.Wait()

	// A copy that joins now has the hub's numbers, and they are those of the others.
	for _, c := range append(copies[:], s.start(t)) {
		hits.load(t, c.lineClient, "hits 0")
		requests.load(t, c.lineClient, "requests")
		drained.Add(c.number("drain"))
	}
	if drained.Load() != fills.answered.Load() {
		t.Errorf("the swaps have taken %d of %d additions", drained.Load(), fills.answered.Load())
	}
}

func countingCostsNoMessage(t *testing.T, s copiedServer) {
	s.options.Env = append(os.Environ(), "GOGC=off") // a collection would send some
	copies := startJoined(t, s)
	for _, c := range copies {
		c.expect(t, "get 0", "ok")
	}

	// Each copy commits once a second at most.
	expectFrames := func(what string, most uint64, work func()) {
		before, began := s.hub.Traffic().In.Frames, time.Now()
		work()
		frames := s.hub.Traffic().In.Frames - before
		if most += uint64(len(copies)) * uint64(2+time.Since(began)/time.Second); frames > most {
			t.Errorf("%s took %d messages, and %d would do", what, frames, most)
		}
	}
	expectFrames("600 reads", 0, func() {
		for i := range 300 {
			copies[i%len(copies)].expect(t, "get 0", "ok")
			copies[i%len(copies)].expect(t, fmt.Sprint("hit ", i), "ok")
		}
	})
	expectFrames("5120 loads", 3, func() { copies[1].expect(t, "stats", "906") })
	expectFrames("5120 further loads", 0, func() { copies[1].expect(t, "stats", "906") })
}

func aScraperStarvesNoAnswer(t *testing.T, s copiedServer) {
	copies := startJoined(t, s)
	copies[0].expect(t, "scrape", "ok")
	copies[1].expect(t, "scrape", "ok")
	for i := range 30 {
		copies[i%len(copies)].expect(t, fmt.Sprint("hit ", i), "ok")
	}
	copies[2].expect(t, "stats", "30")
}

func onlyAKillLosesAdditions(t *testing.T, s copiedServer) {
	s.options.Env = append(os.Environ(), "GOGC=off")
	survivor := s.start(t)
	survivor.expect(t, "requests", "0")
	count := func() *runningCopy {
		c := s.start(t)
		for range 10 {
			c.expect(t, "request", "ok")
		}
		return c
	}

	c := count()
	c.send("exit")
	c.awaitExit(t, 0)
	survivor.expect(t, "requests", "10")

	c = count()
	must(t, c.process.Signal(syscall.SIGTERM))
	c.awaitExit(t, 128+int(syscall.SIGTERM))
	survivor.expect(t, "requests", "20")

	// An answer that waits for a commit covers the earlier additions, and a counter that is not listed loses nothing.
	c = count()
	c.expect(t, "vote", "ok")
	c.kill(t)
	c.stderr.await(t, "may lack what copy 1 has added in its last second")
	survivor.expect(t, "votes", "1")
	survivor.expect(t, "requests", "30")

	// Otherwise the copy commits by itself. After the vote, that is the only message that it can send.
	c = count()
	c.expect(t, "vote", "ok")
	before := s.hub.Traffic().In.Frames
	c.expect(t, "request", "ok")
	testkit.Eventually(t, "a commit", func() bool { return s.hub.Traffic().In.Frames > before })
	c.kill(t)
	survivor.expect(t, "requests", "41")
}

// The holder of a lock waits for the statistics, while their holder waits for that lock.
func sectionsMayLoadCounters(t *testing.T, s copiedServer) {
	copies, rounds := startJoined(t, s), testkit.Sized(20, 500)
	var requests additionHistory
	var clients sync.WaitGroup
	for i := range 2 * len(copies) {
		c := copies[i%len(copies)].dial(t)
		clients.Go(func() {
			for n := 0; n < rounds && !t.Failed(); n++ {
				requests.add(t, c, "request")
				requests.begun.Add(1)
				requests.load(t, c, "audit")
				requests.answered.Add(1)
			}
		})
	}
	clients.Wait()
	copies[0].expect(t, "requests", fmt.Sprint(requests.answered.Load()))
}

// Two copies fetch the objects only when they count. One is short of memory, and lets go of them again.
func countersMayComeAndGo(t *testing.T, s copiedServer) {
	short := s
	short.options.Memory = 4 << 20
	maker := s.start(t)
	maker.expect(t, "crowd 1", "0")

	forgetful := short.start(t)
	for range 2 {
		forgetful.expect(t, "crowd 1", "0")
		for range 3 {
			forgetful.expect(t, "collect", "ok")
		}
	}
	s.start(t).expect(t, "crowd 0", "3600")
	maker.expect(t, "crowd 1", "0")
	forgetful.expect(t, "crowd 0", "4800")
}

func aSuccessorHasTheCounters(t *testing.T, s copiedServer) {
	s.sharing.Active = protocol.ActiveOne
	first, _ := s.startWithRole(t)
	second, role := s.startWithRole(t)

	client := first.dial(t)
	for range 10 {
		client.expect(t, "request", "ok")
	}
	client.expect(t, "requests", "10")

	must(t, first.process.Signal(syscall.SIGTERM))
	testkit.Eventually(t, "the second copy is active", func() bool { return role.WhyNotActive() == "" })
	second.dial(t).expect(t, "draw", "11")
}

// Each request reads another shard, under its lock.
func firstReadsComeTogether(t *testing.T, s copiedServer) {
	counter := &wantCounter{Hub: s.hub}
	s.options.Hub = counter
	copies := startJoined(t, s)
	for shard := range 1024 {
		copies[1].expect(t, fmt.Sprint("get ", shard), "ok")
	}
	if waits := counter.waits.Load(); waits > 50 {
		t.Errorf("the first reads of 1024 shards have waited %d times", waits)
	}
}
